// A node has the configuration changed, for synod-ctl.
#include "synod/actors/node/members/change.hpp"
#include "synod/actors/node/members/node.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

constexpr std::chrono::seconds poll_limit{10}; // Who does not ask for so long has given up.
constexpr std::chrono::milliseconds propose_again{500};
constexpr std::chrono::seconds patience{5}; // A node that was just started is about to connect, or to catch up.

std::string another_was_decided(uint64_t number) {
  return fmt::format("another change was decided first, as configuration {}: check synod-ctl status and try again", number);
}

} // namespace

/// One at a time; who asks does so again and again.
message<schema::ChangeState> node::on_change(const message<schema::Change>& asked) {
  auto now = clock().now();
  builder<schema::ChangeState> state;
  auto busy = change_ && !change_->asked->isMoveLeader() && change_->outcome == schema::ChangeState::Outcome::WAITS
              && now - change_->polled < poll_limit;
  if (change_ && change_->asked->getToken() == asked->getToken()) {
    go_on(*change_);
  } else if (busy) {
    state->setOutcome(schema::ChangeState::Outcome::REFUSED);
    state->setText("another change is in progress on this node" + (change_->text.empty() ? "" : ": " + change_->text));
    return state.finish();
  } else {
    change_ = change_under_way{asked, now};
    go_on(*change_);
  }
  change_->polled = now;
  state->setOutcome(change_->outcome);
  state->setText(change_->text);
  state->setConfiguration(change_->proposed ? change_->proposed->number() : 0);
  return state.finish();
}

void node::go_on(change_under_way& x) {
  if (x.outcome != schema::ChangeState::Outcome::WAITS)
    return;
  if (x.asked->isMoveLeader())
    return move_leader(x);
  x.proposed ? look_at_outcome(x) : propose(x);
}

caf::actor node::role(const std::string& name) const {
  auto found = std::find_if(options_.roles.begin(), options_.roles.end(), [&](auto& x) { return x.name == name; });
  return found == options_.roles.end() ? caf::actor{} : found->handle;
}

/// Refused with the reason, or proposed when those that are new are level: they count only then.
void node::propose(change_under_way& x) {
  auto refuse = [&](std::string why) {
    x.outcome = schema::ChangeState::Outcome::REFUSED;
    x.text = std::move(why);
  };
  auto wait_or_refuse = [&](std::string why) {
    if (clock().now() - x.begun < patience)
      x.text = std::move(why);
    else
      refuse(std::move(why));
  };
  auto& members = options_.members.all();
  if (auto number = x.asked->getConfiguration(); number > 0 && members.latest().number() >= number) {
    x.proposed = as_decided(*x.asked, number);
    return x.proposed ? look_at_outcome(x) : refuse(another_was_decided(number));
  }
  auto performed = performed_.find(options_.self);
  if (!role("replica"))
    return refuse("this node has no replica: choose another node (--node)");
  if (!options_.members.is_member(options_.self))
    return refuse("this node is not a member: choose another node (--node)");
  if (performed == performed_.end() || performed->second < members.latest_from())
    return wait_or_refuse(
      fmt::format("configuration {} is still pending: it applies from slot {}, and slots below {} are performed",
                  members.latest().number(), members.latest_from(), performed == performed_.end() ? 1 : performed->second));
  auto made = change(members.latest(), *x.asked, [this](const std::string& name) -> const member* {
    for (auto& [other, link] : links_)
      if (link.other && link.guest && link.name == name && !options_.members.was_removed(other))
        return &*link.guest;
    return nullptr;
  });
  if (!made.refusal.empty())
    return made.may_come ? wait_or_refuse(made.refusal) : refuse(made.refusal);
  if (auto why = open_address(made.next); !why.empty())
    return refuse(why);
  if (auto why = no_majority(made.next, reached()); !why.empty())
    return refuse(why);
  if (auto why = no_majority(made.next, reached(x.begun));
      !why.empty()) { // They are connected, and have not said anything since.
    if (clock().now() - x.begun >= patience)
      return refuse(why);
    x.text = "checking that the members respond";
    return;
  }
  if (x.text = not_level(made.next); !x.text.empty())
    return;
  x.proposed = std::move(made.next);
  x.text = fmt::format("configuration {} is proposed", x.proposed->number());
  options_.log->info("proposing configuration {} at the request of synod-ctl", x.proposed->number());
  look_at_outcome(x);
}

/// Why the present members cannot decide it, or the next ones could decide nothing; empty: they can.
std::string node::no_majority(const configuration& next, const node_set& reached) const {
  if (auto why = missing_quorum(options_.members.all().latest(), reached); !why.empty())
    return "the current members cannot decide the change: " + why;
  auto why = missing_quorum(next, reached);
  return why.empty() ? why : "no majority would be left: " + why;
}

/// Applies the rule of the cluster file to new addresses. Returns why one is refused, or an empty string.
std::string node::open_address(const configuration& next) const {
  if (!config_->secrets.empty())
    return {};
  for (auto& each : next.nodes())
    if (auto* before = options_.members.all().latest().find(each.id);
        !is_loopback(each.host) && (!before || before->host != each.host))
      return fmt::format("others can reach {}:{}, and the cluster has no secret: expected a loopback address, or a secret-file",
                         each.host, each.port);
  return {};
}

/// The configuration of that number, if it is what the change makes of the one before; none: another change was decided.
std::optional<configuration> node::as_decided(schema::Change::Reader asked, uint64_t number) const {
  auto& members = options_.members.all();
  auto *decided = members.find(number), *before = members.find(number - 1);
  if (!decided || !before)
    return std::nullopt;
  auto made = change(*before, asked, [decided](const std::string& name) { return decided->find(name); });
  return made.refusal.empty() && made.next == *decided ? std::optional{*decided} : std::nullopt;
}

/// Which new replica has not got the state yet; empty: all have.
std::string node::not_level(const configuration& next) const {
  auto own = performed_.at(options_.self);
  for (auto each : next.replicas()) {
    auto found = performed_.find(each);
    auto below = found == performed_.end() ? 1 : found->second;
    if (!options_.members.is_member(each) && (found == performed_.end() || below + window() < own))
      return fmt::format("node {} is catching up: it has performed slots below {} of {}", next.find(each)->name, below, own);
  }
  return {};
}

/// What has become wrong with it since it was proposed first; empty: nothing.
std::string node::lacks(const configuration& next) const {
  auto why = no_majority(next, reached(clock().now() - patience));
  return why.empty() ? not_level(next) : why;
}

void node::look_at_outcome(change_under_way& x) {
  auto& members = options_.members.all();
  auto number = x.proposed->number();
  if (members.latest().number() < number) {
    if (clock().now() < x.again)
      return;
    x.again = clock().now() + propose_again;
    if (auto why = lacks(*x.proposed); !why.empty()) {
      x.text = std::move(why); // It may come back; who asks may give up.
      return;
    }
    builder<schema::Request> request{4096};
    write(*x.proposed, request->initConfiguration());
    caf::anon_send(caf::actor_cast<replica_actor>(role("replica")), request.finish());
    return;
  }
  if (auto* decided = members.find(number); !decided || *decided != *x.proposed) {
    x.proposed.reset(); // Nobody can decide this one any more: the change is proposed again, as the next configuration.
    x.begun = clock().now();
    x.text = fmt::format("another change was decided as configuration {}", number);
  } else if (auto found = performed_.find(options_.self); found == performed_.end() || found->second < members.latest_from()) {
    x.text = fmt::format("configuration {} is decided: it applies from slot {}, and slots below {} are performed", number,
                         members.latest_from(), found == performed_.end() ? 1 : found->second);
  } else {
    x.outcome = schema::ChangeState::Outcome::DONE;
    x.text = fmt::format("configuration {} applies from slot {}", number, members.latest_from());
  }
}

/// It stands when it hears the active one; synod-ctl looks whether it is active then. One whose replica is far behind would hand
/// the lead back.
void node::move_leader(change_under_way& x) {
  auto leader = role("leader");
  x.outcome = leader ? schema::ChangeState::Outcome::DONE : schema::ChangeState::Outcome::REFUSED;
  x.text = leader ? "the leader of this node is starting an election" : "this node has no leader";
  if (!leader)
    return;
  if (slots_behind_ >= window()) {
    x.outcome = schema::ChangeState::Outcome::WAITS;
    x.text = fmt::format("the replica of this node is {} slots behind: it has to catch up first", slots_behind_);
    return;
  }
  builder<schema::Ping> ping;
  ping->setNode(options_.self);
  ping->setAsksToLead(true);
  caf::anon_send(caf::actor_cast<leader_actor>(leader), ping.finish());
}

} // namespace synod
