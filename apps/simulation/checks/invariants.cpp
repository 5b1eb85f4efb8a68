// Checks of the messages between roles and of the calls to state machines.
#include "synod/apps/simulation/checks/invariants.hpp"

#include <algorithm>

namespace synod::simulation {

namespace {

constexpr int64_t clock_tolerance_ms = 5;

/// Returns the element at `index`, or null if it is not a message of schema S.
template <class S>
const message<S>* as(const caf::message& content, size_t index = 0) {
  return index < content.size() && content.match_element<message<S>>(index) ? &content.get_as<message<S>>(index) : nullptr;
}

} // namespace

/// Checks the calls from a replica to its state machine.
class invariants::machine_observer : public observed_machine::observer {
public:
  machine_observer(invariants& checks, uint32_t node, uint64_t machine_id)
    : checks_{checks}, node_{node}, machine_id_{machine_id} {}

  void on_begin_batch(int64_t now, uint64_t slot) override {
    auto& view = checks_.replicas_[node_];
    if (view.restored_id == machine_id_)
      checks_.switch_to_restored(node_, slot);
    if (view.machine_id != machine_id_)
      return; // The process was killed, so its actions have no effect.
    checks_.check_performed_slot(node_);
    // R2
    if (slot != view.next_slot && view.next_slot != 0)
      checks_.fail(
        "R2", fmt::format("replica {} performed slot {}, but the next slot is {}", checks_.name(node_), slot, view.next_slot));
    if (auto expected = checks_.reference_.digest_at(slot); expected && view.machine)
      checks_.compare_state(node_, slot, *expected);
    view.next_slot = slot + 1;
    checks_.latest_started_slot_ = std::max(checks_.latest_started_slot_, slot);
    view.current_slot = performed_slot{slot, now, 0, 0};
  }

  void on_apply(arguments command) override {
    auto& view = checks_.replicas_[node_];
    if (view.machine_id == machine_id_ && view.current_slot)
      view.current_slot->add(command);
  }

  bool interrupts(arguments command) override {
    auto& view = checks_.replicas_[node_];
    return view.machine_id == machine_id_ && view.current_slot && checks_.attempt_risky_command(node_, std::string{command[1]});
  }

  void on_restore() override {
    auto& view = checks_.replicas_[node_];
    if (view.machine_id == machine_id_)
      view.next_slot = view.equal_before = 0;
  }

  void on_query() override { checks_.check_between_batches(node_, machine_id_, "answers a read"); }

  void on_begin_snapshot() override {
    auto& view = checks_.replicas_[node_];
    if (!view.role || !view.role->performed().undone())
      checks_.check_between_batches(node_, machine_id_, "starts a snapshot");
    if (view.role && (view.machine_id == machine_id_ || view.restored_id == machine_id_))
      view.snapshot.on_begin(*view.role);
  }

  void on_commit() override { checks_.check_between_batches(node_, machine_id_, "commits", "S2"); }

  uint64_t extra_work(arguments command) override {
    if (auto& slow = checks_.slow; slow && slow->name == command[0]) {
      checks_.timeline_.occupy_current(slow->length);
      return slow->work;
    }
    auto is_expensive = checks_.has_expensive_machines && machine_id_ % 3 == 0 && ++commands_ % (2 + machine_id_ % 29) == 0;
    return is_expensive ? machine_work::work_per_turn : 0;
  }

  void on_work(uint64_t units) override {
    constexpr uint64_t long_work = 250'000; // Faults then also meet the pauses of short scripts.
    if (auto found = checks_.time_per_work.find(node_); found != checks_.time_per_work.end())
      checks_.timeline_.occupy_current(found->second * static_cast<int64_t>(units));
    else if (checks_.has_expensive_machines && units >= long_work)
      checks_.timeline_.delay_next_step(std::chrono::milliseconds{4 * (machine_id_ % 3)});
  }

private:
  invariants& checks_;
  uint32_t node_;
  uint64_t machine_id_;
  uint64_t commands_ = 0;
};

invariants::invariants(timeline& time, trace& tracer, int64_t true_time_ms, const cluster& all, reference expected)
  : timeline_{time},
    trace_{tracer},
    reference_{std::move(expected)},
    acceptors_(all.nodes.size()),
    leaders_(all.nodes.size()),
    gateways_(all.nodes.size()),
    replicas_(all.nodes.size()),
    durable_(all.nodes.size(), 1),
    committed_(all.nodes.size()),
    true_time_ms_{true_time_ms} {
  for (auto& node : all.nodes) {
    names_.push_back(node.name);
    ids_.push_back(node.id);
  }
}

/// Counts the votes itself, so that the check does not depend on the quorum code under test.
bool invariants::is_majority(const configuration& members, uint64_t voters) const {
  size_t count = 0;
  for (size_t i = 0; i < ids_.size(); ++i)
    count += (voters >> i & 1) != 0 && members.acceptors().contains(ids_[i]);
  for (auto& former : former_ids_)
    count += (voters >> former.node & 1) != 0 && members.acceptors().contains(former.id);
  return 2 * count > members.acceptors().size();
}

size_t invariants::durable_needed(const configuration& members) const {
  return std::min(members.acceptors().size() / 2 + 1, members.replicas().size());
}

/// Returns the number of replicas in `members` with a durable snapshot that covers all slots below `below`.
size_t invariants::holders(const configuration& members, slot_number below) const {
  size_t count = 0;
  for (size_t i = 0; i < ids_.size(); ++i)
    count += durable_[i] >= below && members.replicas().contains(ids_[i]);
  for (auto& former : former_ids_)
    count += former.durable >= below && members.replicas().contains(former.id);
  return count;
}

/// A node may leave once enough replicas of a configuration without it durably hold all slots before that configuration.
void invariants::leaves(uint32_t node) {
  auto without = false;
  for (auto& [from, members] : reference_.members())
    without =
      !members.find(ids_[node]) && (without || (members.number() > 0 && holders(members, from) >= durable_needed(members)));
  if (reference_.latest().find(ids_[node]))
    fail("members",
         fmt::format("node {} left although it is a member of configuration {}", name(node), reference_.latest().number()));
  else if (!without)
    fail("members", fmt::format("node {} left before enough replicas held the slots of its configurations durably", name(node)));
  durable_[node] = 0; // The node's snapshot is no longer available.
}

void invariants::fail(std::string invariant, std::string what) {
  if (broken_ || found_ || (is_suspended_ && invariant != "scenario"))
    return;
  if ((invariant == "liveness" || invariant == "recovery") && (is_blocked_by_damage() || is_blocked_by_lost_replica()))
    invariant = stated_limit;
  found_ = violation{std::move(invariant), std::move(what)};
  if (has_forgeries && found_->invariant == "C2")
    timeline_.after(std::chrono::seconds{1}, [this] { conclude(); });
  else
    conclude();
}

void invariants::conclude() {
  if (!found_)
    return;
  broken_ = std::exchange(found_, std::nullopt);
  auto& [invariant, what] = *broken_;
  trace_.record(timeline_.now(), "BROKEN: {}: {}", invariant, what);
  if (trace_.recorder)
    trace_.recorder->fail(invariant, what);
  trace_.stop(); // Later steps are only consequences of the violation.
}

void invariants::on_start(uint32_t node, const acceptor* a, const leader* l, const replica* r, const gateway* g) {
  gateways_[node] = g;
  leaders_[node] = {l, false, l ? l->own_ballot() : ballot{}};
  if (r)
    replicas_[node].role = r;
  if (!a)
    return;
  auto& view = acceptors_[node];
  view.role = a;
  view.pending_slots.clear();
  view.accepts = a->accepts();
  view.first_kept = 1;
  check_truncation(node, a->accepted().first_kept());
  view.promised = a->promised();
  if (view.reported_ballot && a->promised() < *view.reported_ballot)
    fail("A1", fmt::format("acceptor {} had promised ballot {}, but has {} after a restart", name(node),
                           to_string(*view.reported_ballot), to_string(a->promised())));
  for (slot_number slot = 1; slot <= view.accepted.size(); ++slot)
    check_entry(node, slot, true);
  if (a->accepted().lost() && !view.is_damaged)
    fail("D1", fmt::format("acceptor {} is in doubt, although its log was not damaged", name(node)));
  for (auto& [slot, entry] : a->accepted().entries())
    if (slot > view.accepted.size() || !view.accepted[slot - 1].exists)
      check_entry(node, slot, true);
}

/// Returns whether the attempt is interrupted.
bool invariants::attempt_risky_command(uint32_t node, const std::string& key) {
  auto is_interrupted = interrupts && interrupts(node, key);
  trace_.record(timeline_.now(), "replica {} {} the command for {}", name(node),
                is_interrupted ? "IS INTERRUPTED BY" : "finishes", key);
  if (auto problem = interruptions_.on_attempt(name(node), key, !is_interrupted))
    fail("one outcome", *problem);
  return is_interrupted;
}

void invariants::on_risky_reply(const std::string& key, bool has_failed) {
  if (auto problem = interruptions_.on_reply(key, has_failed))
    fail("one outcome", *problem);
}

void invariants::on_stop(uint32_t node) {
  acceptors_[node].role = nullptr;
  leaders_[node] = {};
  replicas_[node] = {};
  gateways_[node] = nullptr;
}

void invariants::on_id(uint32_t node, node_id id) {
  if (id == ids_[node])
    return;
  former_ids_.push_back({node, std::exchange(ids_[node], id), std::exchange(durable_[node], 1)});
  lost_disk(node);
}

void invariants::on_committed(uint32_t node, slot_number slot_out) {
  committed_[node] = std::max(committed_[node], slot_out);
  durable_[node] = std::max(durable_[node], slot_out);
}

void invariants::lost_disk(uint32_t node) {
  committed_[node] = 0;
  acceptors_[node] = {};
}

std::unique_ptr<state_machine> invariants::observe(uint32_t node, std::unique_ptr<state_machine> machine) {
  auto observed =
    std::make_unique<observed_machine>(std::move(machine), std::make_shared<machine_observer>(*this, node, ++machine_count_));
  auto& view = replicas_[node];
  if (view.role) {
    view.restored_id = machine_count_;
    view.restored = observed.get();
  } else {
    view = {};
    view.machine_id = machine_count_;
    view.machine = observed.get();
  }
  return observed;
}

/// Records that a replica has installed a snapshot from another replica and continues at `slot`.
void invariants::switch_to_restored(uint32_t node, slot_number slot) {
  auto& view = replicas_[node];
  view.machine_id = std::exchange(view.restored_id, 0);
  view.machine = std::exchange(view.restored, nullptr);
  view.next_slot = slot;
  view.equal_before = 0;
  view.current_slot.reset(); // The replica may have stopped within a batch.
  trace_.record(timeline_.now(), "replica {} continues from a snapshot at slot {}", name(node), slot);
}

// -- messages -----------------------------------------------------------------

void invariants::on_send(uint32_t from, const caf::message& content) {
  if (from >= names_.size())
    return; // The sender is a client.
  if (auto* p1a = as<schema::P1a>(content)) {
    on_p1a(from, *p1a);
  } else if (auto* p2b = as<schema::P2b>(content)) {
    on_promised(from, ballot_of((*p2b)->getBallot()));
    for (auto slot : (*p2b)->getSlots()) {
      on_vote(from, slot, ballot_of((*p2b)->getBallot()));
      acceptors_[from].highest_voted = std::max(acceptors_[from].highest_voted, slot);
    }
  } else if (auto* p1b = as<schema::P1b>(content)) {
    on_promised(from, ballot_of((*p1b)->getBallot()));
    for (auto encoded : (*p1b)->getPvalues()) {
      borrowed<schema::Pvalue> pvalue{words_of(encoded)};
      on_vote(from, pvalue->getSlot(), ballot_of(pvalue->getBallot()));
    }
  } else if (auto* learned = as<schema::Learned>(content)) {
    for (auto vote : (*learned)->getAccepted())
      on_vote(from, vote.getSlot(), ballot_of(vote.getBallot()));
  } else if (auto* highest = as<schema::Highest>(content)) {
    on_highest(from, (*highest)->getSlot());
  } else if (auto* notifications = as<schema::Notifications>(content)) {
    on_notifications(from, **notifications);
  } else if (auto* report = as<schema::Performed>(content)) {
    on_performed(from, **report);
  } else if (as<schema::Alive>(content) && gateways_[from]) {
    check_timeouts(from);
  } else if (auto* leased = as<schema::Leased>(content)) {
    on_leased(from, *leased);
  } else if (auto* pvalue = as<schema::Pvalue>(content, 1)) {
    if (content.match_element<propose_atom>(0))
      on_propose(*pvalue);
    else if (content.match_element<p2a_atom>(0))
      on_p2a(from, *pvalue);
    else if (content.match_element<decision_atom>(0) && content.size() == 3)
      on_decision(from, *pvalue);
  } else if (auto* forwarded = as<schema::Request>(content, 1)) {
    max_message_bytes_ = std::max<uint64_t>(max_message_bytes_, forwarded->size_bytes());
  }
}

void invariants::on_arrival(uint32_t to, const caf::message& content) {
  if (auto* pvalue = as<schema::Pvalue>(content, 1);
      pvalue && (content.match_element<p2a_atom>(0) || content.match_element<keep_atom>(0)))
    acceptors_[to].pending_slots.push_back((*pvalue)->getSlot());
  else if (auto* p1b = as<schema::P1b>(content))
    on_p1b(to, *p1b);
}

void invariants::on_event(uint32_t node, const paxos_event& event) {
  auto is_true = true;
  if (event.what == paxos_event::promised) {
    on_promised(node, event.under);
  } else if (event.what == paxos_event::voted) {
    check_durable(node, event.slot, event.under);
  } else if (event.what == paxos_event::decided) {
    is_true = std::ranges::any_of(view_of(event.slot).values, [&](auto& value) {
      return value.under == event.under && value.fingerprint == event.digest
             && is_majority(reference_.for_slot(event.slot), value.voters);
    });
  } else {
    is_true = leaders_[node].role && leaders_[node].role->own_ballot() == event.under
              && (event.what != paxos_event::adopted || candidates_.contains(event.under));
  }
  if (!is_true)
    fail("events", fmt::format("node {} reports a step that has not happened: {}", name(node), to_string(event)));
}

invariants::slot_view& invariants::view_of(slot_number slot) {
  if (slots_.size() < slot)
    slots_.resize(std::max<size_t>(slot, 2 * slots_.size()));
  return slots_[slot - 1];
}

bool invariants::is_chosen(schema::Pvalue::Reader pvalue) {
  auto& view = view_of(pvalue.getSlot());
  return view.chosen != SIZE_MAX && view.values[view.chosen].fingerprint == fingerprint(pvalue.getValue());
}

slot_number invariants::last_hidden_slot(uint32_t node) {
  auto& accepted = acceptors_[node].accepted;
  for (auto slot = std::min<slot_number>(accepted.size(), reference_.slot_out());
       slot-- > std::max<slot_number>(1, durable_[node]);) {
    auto& view = view_of(slot);
    for (auto& value : view.values)
      if (accepted[slot - 1].exists && value.under == accepted[slot - 1].under
          && value.fingerprint != view.values[view.chosen].fingerprint)
        return slot;
  }
  return 0;
}

void invariants::on_propose(const message<schema::Pvalue>& pvalue) {
  max_message_bytes_ = std::max<uint64_t>(max_message_bytes_, pvalue.size_bytes());
  auto& first_ms = view_of(pvalue->getSlot()).proposed_ms;
  if (first_ms == 0)
    first_ms = true_time_now();
}

/// Checks that a lease holder knows every chosen slot, except slots of configurations newer than the one it reports.
void invariants::on_leased(uint32_t from, const message<schema::Leased>& leased) {
  for (auto slot = leased->getFreeSlot(); leased->getUntil() > 0 && slot <= slots_.size(); ++slot) {
    auto& view = view_of(slot);
    if (view.chosen == SIZE_MAX || view.values[view.chosen].pvalue->getConfiguration() > leased->getConfiguration())
      continue;
    fail("lease", fmt::format("leader {} holds the lease and reports slots from {} as free, but {} is chosen", name(from),
                              leased->getFreeSlot(), describe(*view.values[view.chosen].pvalue)));
  }
}

/// Checks a p2a: there is only one value per ballot and slot (C1, hence A4), and it agrees with the chosen value (C2).
void invariants::on_p2a(uint32_t from, const message<schema::Pvalue>& pvalue) {
  auto slot = pvalue->getSlot();
  auto under = ballot_of(pvalue->getBallot());
  auto sum = fingerprint(pvalue->getValue());
  auto& view = view_of(slot);
  max_message_bytes_ = std::max<uint64_t>(max_message_bytes_, pvalue.size_bytes());
  for (auto& known : view.values)
    if (known.under == under) {
      if (known.fingerprint != sum)
        fail("C1", fmt::format("leader {} sent p2a {} after {}: two commanders for one ballot and slot", name(from),
                               describe(*pvalue), describe(*known.pvalue)));
      return;
    }
  latest_time_ = std::max(latest_time_, pvalue->getValue().getTime());
  check_time(from, *pvalue, view);
  check_promises(from, pvalue);
  view.values.push_back({under, sum, 0, pvalue});
  check_against_chosen(slot, view, view.values.back());
}

/// Checks that a majority of the slot's acceptors has sent a complete p1b for the ballot. Skips slots that are decided again,
/// because a separate scout handles them.
void invariants::check_promises(uint32_t from, const message<schema::Pvalue>& pvalue) {
  auto slot = pvalue->getSlot();
  auto& members = reference_.for_slot(slot);
  if (pvalue->getConfiguration() != members.number())
    fail("members", fmt::format("leader {} proposed slot {} for configuration {}, but configuration {} applies", name(from), slot,
                                pvalue->getConfiguration(), members.number()));
  auto& candidate = candidates_[ballot_of(pvalue->getBallot())];
  if (slot < candidate.first_slot || candidate.checked == members.number())
    return;
  uint64_t promisers = 0;
  for (size_t i = 0; i < ids_.size(); ++i)
    if (auto found = candidate.next_p1b_slot.find(ids_[i]); found != candidate.next_p1b_slot.end() && found->second == 0)
      promisers |= uint64_t{1} << i;
  for (auto& former : former_ids_)
    if (auto found = candidate.next_p1b_slot.find(former.id); found != candidate.next_p1b_slot.end() && found->second == 0)
      promisers |= uint64_t{1} << former.node;
  if (!is_majority(members, promisers))
    fail("adopted", fmt::format("leader {} proposed {} without a complete p1b from a majority of configuration {}", name(from),
                                describe(*pvalue), members.number()));
  candidate.checked = members.number();
}

/// Checks that log time is never ahead of the true time, so that nothing expires early. `check_end` checks that it advances.
void invariants::check_time(uint32_t from, const schema::Pvalue::Reader& pvalue, const slot_view& view) {
  auto now = true_time_now();
  auto time = pvalue.getValue().getTime();
  if (view.values.empty() && time > 0) // A leader's no-op has no time.
    last_proposed_ms_ = std::max(last_proposed_ms_, view.proposed_ms);
  if (time > now + clock_tolerance_ms)
    fail("log time", fmt::format("leader {} proposed slot {} with time {}, but the true time is {}", name(from), pvalue.getSlot(),
                                 time, now));
}

int64_t invariants::true_time_now() const {
  return true_time_ms_ + std::chrono::duration_cast<std::chrono::milliseconds>(timeline_.now()).count();
}

/// A5, C2: once a value is chosen under a ballot, higher ballots may propose only that value.
void invariants::check_against_chosen(slot_number, const slot_view& view, const proposed& later) {
  if (view.chosen == SIZE_MAX)
    return;
  auto& chosen = view.values[view.chosen];
  if (later.under > chosen.under && later.fingerprint != chosen.fingerprint)
    fail("C2",
         fmt::format("{} is proposed although a majority had accepted {}", describe(*later.pvalue), describe(*chosen.pvalue)));
}

/// C1: each election uses a new ballot.
void invariants::on_p1a(uint32_t from, const message<schema::P1a>& request) {
  if (request->getEndSlot() != 0)
    return; // An active leader decides slots again; this is not an election.
  auto requested = ballot_of(request->getBallot());
  auto [known, fresh] = candidates_.try_emplace(requested, candidacy{request->getScout(), request->getFirstSlot(), {}});
  if (known->second.scout != request->getScout())
    fail("C1", fmt::format("leader {} started a second election with ballot {}", name(from), to_string(requested)));
}

/// Tracks the p1b chunks that a candidate has received. Ignores duplicates and answers to other scouts.
void invariants::on_p1b(uint32_t to, const message<schema::P1b>& p1b) {
  auto* candidate = leaders_[to].role;
  auto known = candidates_.find(ballot_of(p1b->getBallot()));
  if (!candidate || known == candidates_.end() || candidate->own_ballot() != known->first
      || p1b->getScout() != known->second.scout)
    return;
  auto& next_slot = known->second.next_p1b_slot.try_emplace(p1b->getAcceptor(), known->second.first_slot).first->second;
  if (next_slot == p1b->getFirstSlot())
    next_slot = p1b->getNextSlot();
}

/// Checks that a promise is durable before it is sent.
void invariants::on_promised(uint32_t acceptor, ballot promised) {
  auto& view = acceptors_[acceptor];
  if (view.role && promised > view.role->promised_durably())
    fail("stable storage", fmt::format("acceptor {} promised ballot {}, but only {} is durable", name(acceptor),
                                       to_string(promised), to_string(view.role->promised_durably())));
  view.reported_ballot = view.reported_ballot ? std::max(*view.reported_ballot, promised) : promised;
}

/// Checks the highest slot that an acceptor reports for a read: it must cover all votes and be durable.
void invariants::on_highest(uint32_t acceptor, slot_number highest) {
  auto& view = acceptors_[acceptor];
  if (highest < view.highest_voted)
    fail("stable storage", fmt::format("acceptor {} reported highest slot {} for a read, but has voted for slot {}",
                                       name(acceptor), highest, view.highest_voted));
  if (view.role && highest > view.role->accepted().highest_durable())
    fail("stable storage", fmt::format("acceptor {} reported highest slot {} for a read, but only {} is durable", name(acceptor),
                                       highest, view.role->accepted().highest_durable()));
}

/// Checks that an acceptor durably holds the pvalue that it reports.
void invariants::check_durable(uint32_t acceptor, slot_number slot, ballot under) {
  auto* role = acceptors_[acceptor].role;
  if (!role)
    return;
  auto* known = role->accepted().find(slot);
  if (slot < role->accepted().first_kept())
    return; // Equivalent to accepting the pvalue and truncating it immediately.
  if (!known || known->under < under)
    fail("A3", fmt::format("acceptor {} reported slot {} as accepted under ballot {}, but has {}", name(acceptor), slot,
                           to_string(under), known ? to_string(known->under) : "nothing"));
  else if (known->under == under && !role->is_durable(*known))
    fail("stable storage", fmt::format("acceptor {} reported slot {} as accepted under ballot {} before it was durable",
                                       name(acceptor), slot, to_string(under)));
}

/// Counts a vote that an acceptor has reported. From now on, the acceptor must not forget the vote.
void invariants::on_vote(uint32_t acceptor, slot_number slot, ballot under) {
  check_durable(acceptor, slot, under);
  auto& accepted = acceptors_[acceptor].accepted;
  if (accepted.size() < slot)
    accepted.resize(slot);
  auto& entry = accepted[slot - 1];
  entry.reported_under = entry.reported ? std::max(entry.reported_under, under) : under;
  entry.reported = true;
  auto& view = view_of(slot);
  auto found = std::find_if(view.values.begin(), view.values.end(), [&](auto& value) { return value.under == under; });
  if (found == view.values.end())
    return fail("A4", fmt::format("acceptor {} reported slot {} as accepted under ballot {}, which no leader proposed",
                                  name(acceptor), slot, to_string(under)));
  found->voters |= uint64_t{1} << acceptor;
  if (!is_majority(reference_.for_slot(slot), found->voters))
    return;
  if (view.chosen == SIZE_MAX) {
    view.chosen = static_cast<size_t>(found - view.values.begin());
    trace_.record(timeline_.now(), "chosen: {}", describe(*found->pvalue));
    for (auto& other : view.values)
      check_against_chosen(slot, view, other);
    while (reference_.slot_out() <= slots_.size() && view_of(reference_.slot_out()).chosen != SIZE_MAX) {
      auto& next = view_of(reference_.slot_out());
      reference_.decide(next.values[next.chosen].pvalue);
    }
  } else if (view.values[view.chosen].fingerprint != found->fingerprint) {
    timeline_.after(duration{0}, [this] { conclude(); });
    fail("R1", fmt::format("two values are chosen for slot {}: {} and {}", slot, describe(*view.values[view.chosen].pvalue),
                           describe(*found->pvalue)));
  }
}

/// A decision must carry the value that a majority has accepted. R1 follows from that.
void invariants::on_decision(uint32_t from, const message<schema::Pvalue>& pvalue) {
  auto& view = view_of(pvalue->getSlot());
  if (view.chosen == SIZE_MAX)
    fail("majority",
         fmt::format("leader {} sent decision {}, which no majority of acceptors has accepted", name(from), describe(*pvalue)));
  else if (view.values[view.chosen].fingerprint != fingerprint(pvalue->getValue()))
    fail("R1", fmt::format("leader {} sent decision {}, but {} is chosen", name(from), describe(*pvalue),
                           describe(*view.values[view.chosen].pvalue)));
}

} // namespace synod::simulation
