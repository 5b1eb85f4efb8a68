// Mutants of the leader, scout and commander.
#include "simulation/mutants.hpp"

#include "synod/actors/leader/leader_role.hpp"
#include "synod/actors/leader/pvalues.hpp"
#include "synod/apps/simulation/faults/rewriting.hpp"
#include "synod/messages/batch.hpp"

#include <limits>
#include <map>

namespace synod::test {

using simulation::part;
using simulation::rewriting;

namespace {

// -- altered options ----------------------------------------------------------

/// Returns a leader whose options are modified by `change`.
template <class Change>
std::function<role_definition()> with_options(Change change) {
  return [change] {
    auto role = leader_role();
    role.spawn = [change](const role_context& context) -> caf::expected<caf::actor> {
      auto options = leader_options(context);
      change(options);
      return caf::actor_cast<caf::actor>(context.environment->system().spawn<leader>(context.environment, options));
    };
    return role;
  };
}

// -- altered messages ---------------------------------------------------------

template <class Filter>
role_definition with_filter() {
  auto role = leader_role();
  role.spawn = [](const role_context& context) -> caf::expected<caf::actor> {
    return caf::actor_cast<caf::actor>(
      context.environment->system().spawn<rewriting<leader, Filter>>(context.environment, leader_options(context)));
  };
  return role;
}

/// Returns a copy of a p1b, modified by `change`.
template <class Change>
caf::message altered(const message<schema::P1b>& p1b, Change change) {
  builder<schema::P1b> other{p1b.size_bytes() + 64};
  other->setAcceptor(p1b->getAcceptor());
  other->setBallot(p1b->getBallot());
  other->setScout(p1b->getScout());
  other->setFirstSlot(p1b->getFirstSlot());
  other->setNextSlot(p1b->getNextSlot());
  other->setDecidedBelow(p1b->getDecidedBelow());
  other->setPvalues(p1b->getPvalues());
  other->setFirstKept(p1b->getFirstKept());
  other->setDoubt(p1b->getDoubt());
  other->setFull(p1b->getFull());
  other->setWallClock(p1b->getWallClock());
  change(*other);
  return caf::make_message(other.finish());
}

/// Alters the p1b messages for the leader's scouts.
template <class Change>
struct of_p1b {
  std::optional<caf::message> operator()(leader& self, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* reply = part<message<schema::P1b>>(content);
    return reply ? altered(*reply, [&](auto& item) { Change{}(self, item); }) : content;
  }
};

/// Inverts the order of ballots, so that pmax finds the lowest.
struct with_inverted_ballots {
  void operator()(leader&, schema::P1b::Builder p1b) {
    for (unsigned i = 0; i < p1b.getPvalues().size(); ++i) {
      borrowed<schema::Pvalue> report{words_of(p1b.getPvalues()[i].asReader())};
      auto under = ballot_of(report->getBallot());
      builder<schema::Pvalue> inverted{report->totalSize().wordCount * sizeof(capnp::word) + 64};
      write({std::numeric_limits<uint64_t>::max() - under.round, std::numeric_limits<node_id>::max() - under.leader,
             std::numeric_limits<uint32_t>::max() - under.incarnation},
            inverted->initBallot());
      inverted->setSlot(report->getSlot());
      inverted->setDecidedBelow(report->getDecidedBelow());
      inverted->setConfiguration(report->getConfiguration());
      inverted->setValue(report->getValue());
      p1b.getPvalues().set(i, inverted.finish().as_data());
    }
  }
};

/// Gives every proposal the time of the first one.
struct as_if_time_stood_still {
  std::optional<caf::message> operator()(leader&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* proposed = part<message<schema::Pvalue>>(content, 1);
    if (!proposed || !content.match_element<propose_atom>(0))
      return content;
    if (first_ == 0)
      first_ = (*proposed)->getValue().getTime();
    builder<schema::Pvalue> late;
    late->setBallot((*proposed)->getBallot());
    late->setSlot((*proposed)->getSlot());
    late->setDecidedBelow((*proposed)->getDecidedBelow());
    late->setConfiguration((*proposed)->getConfiguration());
    late->setValue((*proposed)->getValue());
    late->getValue().setTime(first_);
    return caf::make_message(propose_atom_v, late.finish(), content.get_as<uint64_t>(2));
  }

  int64_t first_ = 0;
};

struct as_last_chunk {
  void operator()(leader&, schema::P1b::Builder p1b) { p1b.setNextSlot(0); }
};

/// Acceptors omit decided slots from a p1b, so these slots now look empty.
struct as_if_nothing_were_decided {
  void operator()(leader&, schema::P1b::Builder p1b) { p1b.setDecidedBelow(1); }
};

struct as_if_one_more_were_decided {
  void operator()(leader&, schema::P1b::Builder p1b) { p1b.setDecidedBelow(p1b.getDecidedBelow() + 1); }
};

/// Turns a refusal, which carries a higher ballot, into a promise.
struct as_promise {
  void operator()(leader& self, schema::P1b::Builder p1b) {
    if (ballot_of(p1b.getBallot()) > self.own_ballot())
      write(self.own_ballot(), p1b.initBallot());
  }
};

/// Drops reports of higher ballots, so that an idle leader does not notice that it was preempted.
struct ignores_higher_ballots {
  std::optional<caf::message> operator()(leader& self, const caf::message& content, const caf::strong_actor_ptr&) {
    auto is_from_leader =
      part<message<schema::Ping>>(content) || part<message<schema::Pong>>(content) || part<message<schema::TakeOver>>(content);
    auto* reply = part<message<schema::HeartbeatReply>>(content);
    if (!reply)
      return self.leads() && is_from_leader ? std::nullopt : std::optional{content};
    builder<schema::HeartbeatReply> without_ballot;
    without_ballot->setAcceptor((*reply)->getAcceptor());
    return caf::make_message(without_ballot.finish());
  }
};

/// Replaces the clock reading of a heartbeat reply with that of the acceptor's latest vote.
class trusts_late_votes {
public:
  std::optional<caf::message> operator()(leader& self, const caf::message& content, const caf::strong_actor_ptr&) {
    auto now_ms = self.clock().now().time_since_epoch() / std::chrono::milliseconds{1};
    if (auto* vote = part<message<schema::P2b>>(content))
      offsets_ms_[(*vote)->getAcceptor()] = (*vote)->getWallClock() - now_ms;
    auto* reply = part<message<schema::HeartbeatReply>>(content);
    if (!reply || !offsets_ms_.contains((*reply)->getAcceptor()))
      return content;
    builder<schema::HeartbeatReply> changed;
    changed.setRoot(**reply);
    changed.getRoot<schema::HeartbeatReply>().setWallClock(now_ms + offsets_ms_[(*reply)->getAcceptor()]);
    return caf::make_message(changed.finish());
  }

private:
  std::map<node_id, int64_t> offsets_ms_;
};

/// Sends a p2a for a competing proposal in the same slot, as a second commander would.
class with_two_commanders {
public:
  std::optional<caf::message> operator()(leader& self, const caf::message& content, const caf::strong_actor_ptr&) {
    if (auto* x = part<peer>(content); x && x->role == "acceptor")
      acceptors_[x->node] = x->handle;
    auto* proposal = part<message<schema::Pvalue>>(content, 1);
    if (!proposal || !content.match_element<propose_atom>(0) || !self.leads())
      return content;
    if (std::exchange(ballot_, self.own_ballot()) != self.own_ballot())
      proposals_.clear();
    auto& first = proposals_.try_emplace((*proposal)->getSlot(), *proposal).first->second;
    if (!same_value(first->getValue(), (*proposal)->getValue()))
      send_p2a(self, *proposal);
    return content;
  }

private:
  void send_p2a(leader& self, const message<schema::Pvalue>& proposal) {
    builder<schema::Pvalue> second{proposal.size_bytes() + 64};
    write(ballot_, second->initBallot());
    second->setSlot(proposal->getSlot());
    second->setDecidedBelow(proposal->getDecidedBelow());
    second->setValue(proposal->getValue());
    auto pvalue = second.finish();
    for (auto& [node, handle] : acceptors_)
      caf::send_as(leader_actor{&self}, caf::actor_cast<acceptor_actor>(handle), p2a_atom_v, pvalue, uint64_t{0});
  }

  std::map<node_id, caf::strong_actor_ptr> acceptors_;
  ballot ballot_;
  pvalue_map proposals_; // the first proposal for each slot under this ballot
};

/// Alters the configurations that replicas report to the leader.
template <class Alter>
struct of_performed {
  std::optional<caf::message> operator()(leader&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* report = part<message<schema::Performed>>(content);
    auto members = report ? configurations_of((*report)->getConfigurations()) : configurations{};
    if (members.empty() || members.latest().number() == 0)
      return content;
    builder<schema::Performed> wrong{4096};
    wrong->setNode((*report)->getNode());
    wrong->setBelow((*report)->getBelow());
    write(Alter{}(members), wrong->initConfigurations());
    return caf::make_message(wrong.finish());
  }
};

struct with_only_the_latest {
  configurations operator()(const configurations& members) { return configurations{members.latest()}; }
};

struct with_the_acceptors_before {
  configurations operator()(const configurations& members) {
    auto& before = members.for_slot(members.latest_from() - 1);
    configurations wrong{before};
    wrong.add({members.latest().number(), before.nodes()}, members.latest_from());
    return wrong;
  }
};

struct without_doubt {
  std::optional<caf::message> operator()(leader&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* p1b = part<message<schema::P1b>>(content);
    return p1b ? altered(*p1b, [](auto other) { other.initDoubt(); }) : content;
  }
};

/// Drops p1b's with a doubt until all acceptors have answered. Their retransmissions then count in full.
struct trusts_all_together {
  std::optional<caf::message> operator()(leader& self, const caf::message& content, const caf::strong_actor_ptr& sender) {
    auto* p1b = part<message<schema::P1b>>(content);
    if (p1b)
      answered.insert((*p1b)->getAcceptor());
    if (p1b && (*p1b)->hasDoubt() && answered != self.limits().members.latest().acceptors())
      return std::nullopt;
    return without_doubt{}(self, content, sender);
  }
  node_set answered;
};

struct doubts_every_ballot {
  std::optional<caf::message> operator()(leader&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* p1b = part<message<schema::P1b>>(content);
    return p1b ? altered(*p1b, [](auto other) { other.getDoubt().getBallot().setRound(max_round); }) : content;
  }
};

/// Drops a proposed membership change while the latest p2b reports a full disk.
struct blocks_changes_on_full_disks {
  std::optional<caf::message> operator()(leader&, const caf::message& content, const caf::strong_actor_ptr&) {
    if (auto* p2b = part<message<schema::P2b>>(content))
      is_full = (*p2b)->getFull();
    auto* proposal = part<message<schema::Pvalue>>(content, 1);
    return is_full && proposal && is_membership_change((*proposal)->getValue()) ? std::nullopt : std::optional{content};
  }
  bool is_full = false;
};

/// Sends the latest proposal to all acceptors again at each tick, while any slot is in flight.
struct repeats_values {
  std::optional<caf::message> operator()(leader& self, const caf::message& content, const caf::strong_actor_ptr&) {
    if (auto* change = part<peer>(content); change && change->role == "acceptor")
      acceptors[change->node] = change->handle;
    if (auto* proposal = part<message<schema::Pvalue>>(content, 1))
      latest = *proposal;
    if (part<tick_atom>(content) && self.proposals() > 0 && latest && ballot_of(latest->getBallot()) == self.own_ballot())
      for (auto& [node, handle] : acceptors)
        caf::send_as(leader_actor{&self}, caf::actor_cast<acceptor_actor>(handle), p2a_atom_v, latest, uint64_t{0});
    return content;
  }
  std::map<node_id, caf::strong_actor_ptr> acceptors;
  message<schema::Pvalue> latest;
};

/// Acts like a backoff without a cap: after an outage, ignores the acceptors for as long as no other leader has answered.
struct waits_as_long_as_outage {
  std::optional<caf::message> operator()(leader& self, const caf::message& content, const caf::strong_actor_ptr&) {
    auto now = self.clock().now();
    if (part<message<schema::Pong>>(content))
      deaf_until = std::max(deaf_until, now + (now - std::exchange(answered_at, now).value_or(now)));
    auto is_answer = part<message<schema::P1b>>(content) || part<message<schema::P2b>>(content);
    return is_answer && now < deaf_until ? std::nullopt : std::optional{content};
  }
  std::optional<caf::actor_clock::time_point> answered_at;
  caf::actor_clock::time_point deaf_until{};
};

struct decides_nothing_again {
  std::optional<caf::message> operator()(leader&, const caf::message& content, const caf::strong_actor_ptr&) {
    return part<message<schema::DecideAgain>>(content) ? std::nullopt : std::optional{content};
  }
};

} // namespace

std::vector<mutant> wrong_leaders() {
  return {
    {"lowest-pvalue", "a scout takes the lowest ballot's pvalue", "C2", with_filter<of_p1b<with_inverted_ballots>>},
    {"ignores-doubt", "a scout counts an acceptor in doubt like any other", "C2", with_filter<without_doubt>, nullptr, nullptr,
     "last-vote-is-damaged"},
    {"trusts-all-together", "a scout ignores doubts once all acceptors have answered", "C2", with_filter<trusts_all_together>,
     nullptr, nullptr, "all-votes-are-damaged"},
    {"always-abstains", "a scout never counts an acceptor for a doubted slot", "scenario", with_filter<doubts_every_ballot>,
     nullptr, nullptr, "damaged-vote-has-a-copy"},
    {"time-stands-still", "a leader gives every batch the time of its first one", "log time",
     with_filter<as_if_time_stood_still>},
    {"trusts-late-votes", "a leader takes the clock reading of a delayed vote as fresh", "scenario",
     with_filter<trusts_late_votes>, nullptr, nullptr, "lock-outlasts-late-votes"},
    {"patient", "a leader takes over only after 40 s of silence", "liveness, recovery",
     with_options([](auto& item) { item.times.min_timeout = item.times.max_timeout = std::chrono::seconds{40}; })},
    {"slow-successor", "a leader takes over only after 5 s of silence", "replacement",
     with_options([](auto& item) { item.times.min_timeout = std::chrono::seconds{5}; })},
    {"unbounded-backoff", "after an outage, a leader waits as long as the outage has lasted", "recovery",
     with_filter<waits_as_long_as_outage>, "partition"},
    {"timed-copies", "a leader's timer repeats values", "traffic", with_filter<repeats_values>, "narrow"},
    {"deaf-leader", "an idle active leader ignores higher ballots", "scenario", with_filter<ignores_higher_ballots>, nullptr,
     nullptr, "idle-leader-steps-down"},
    {"first-chunk", "a scout treats the first chunk of a p1b as the whole reply", "adopted", with_filter<of_p1b<as_last_chunk>>},
    {"counts-refusals", "a scout counts an acceptor's higher ballot as a promise", "adopted", with_filter<of_p1b<as_promise>>},
    {"fills-decided-slots", "a leader proposes no-ops for slots that acceptors omitted as decided", "C2",
     with_filter<of_p1b<as_if_nothing_were_decided>>},
    {"skips-a-slot", "a leader treats the first undecided slot as decided", "liveness, recovery",
     with_filter<of_p1b<as_if_one_more_were_decided>>},
    {"reuses-ballot", "a leader uses a ballot again after a restart", "C1",
     with_options([](auto& item) { item.incarnation = 1; })},
    {"asks-new-acceptors", "a leader uses a new configuration's acceptors for earlier slots", "members",
     with_filter<of_performed<with_only_the_latest>>},
    {"counts-old-votes", "a leader counts the votes of a configuration for the next one's slots", "majority",
     with_filter<of_performed<with_the_acceptors_before>>},
    {"lease-kept-beyond-its-bound", "a leader holds its lease for four times as long as acceptors grant it", "lease",
     with_options([](auto& item) { item.leasing.length *= 4; }), "cut,partition,duel"},
    {"two-commanders", "a leader has two commanders for one ballot and slot", "C1", with_filter<with_two_commanders>},
    {"transfer-leaves-gap", "a leader does not repeat the slots for which its predecessor lacks votes", "scenario",
     with_filter<decides_nothing_again>, nullptr, nullptr, "move-leaves-no-gap"},
    {.name = "keeps-the-reserve",
     .what = "a leader decides no membership change while disks are full",
     .found_by = "scenario",
     .role = with_filter<blocks_changes_on_full_disks>,
     .scenario = "replacement-on-full-disks"},
  };
}

} // namespace synod::test
