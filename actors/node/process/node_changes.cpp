// The part of the node actor that carries out synod-ctl's configuration changes.
#include "synod/actors/node/members/change.hpp"
#include "synod/actors/node/process/node_manager.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

constexpr std::chrono::seconds change_poll_timeout{10}; // A change that is not polled for this long counts as abandoned.
constexpr std::chrono::milliseconds change_retry_interval{500};

std::string another_was_decided(uint64_t number) {
  return fmt::format("another change was decided first, as configuration {}: check synod-ctl status and try again", number);
}

} // namespace

/// synod-ctl polls by repeating its request with the same token. Each poll advances the change and returns its state.
message<schema::ChangeState> node_manager::on_change(const message<schema::Change>& requested) {
  auto now = clock().now();
  // A decided change blocks no other one, because its next poll resumes it by the number of its configuration.
  auto is_decided = change_ && change_->proposed && change_->proposed->number() <= options_.members.number();
  auto busy = is_change_awaited() && !is_decided;
  if (change_
      && (change_->requested->getToken() == requested->getToken() || (busy && is_same_change(*change_->requested, *requested)))) {
    advance(*change_);
  } else if (auto decided = as_decided(options_.members.all(), *requested, requested->getConfiguration()); busy && decided) {
    pending_change resumed{requested, now, decided};
    await_decision(resumed);
    return state_of(resumed);
  } else if (busy) {
    events_.refused("change", "another change is in progress");
    builder<schema::ChangeState> state;
    state->setOutcome(schema::ChangeState::Outcome::REFUSED);
    state->setText("another change is in progress on this node" + (change_->text.empty() ? "" : ": " + change_->text));
    return state.finish();
  } else {
    change_ = pending_change{requested, now};
    advance(*change_);
  }
  change_->polled_at = now;
  return state_of(*change_);
}

message<schema::ChangeState> node_manager::state_of(const pending_change& pending) {
  builder<schema::ChangeState> state;
  state->setOutcome(pending.outcome);
  state->setText(pending.text);
  state->setConfiguration(pending.proposed ? pending.proposed->number() : 0);
  return state.finish();
}

/// Returns whether synod-ctl waits for the result of a change from this node.
bool node_manager::is_change_awaited() const {
  return change_ && !change_->requested->isMoveLeader() && change_->outcome == schema::ChangeState::Outcome::WAITS
         && clock().now() - change_->polled_at < change_poll_timeout;
}

void node_manager::advance(pending_change& pending) {
  if (pending.outcome != schema::ChangeState::Outcome::WAITS)
    return;
  if (pending.requested->isMoveLeader())
    move_leader(pending);
  else if (pending.requested->isRaiseVersion())
    raise_version(pending);
  else if (pending.proposed)
    await_decision(pending);
  else
    propose(pending);
  if (pending.outcome == schema::ChangeState::Outcome::REFUSED)
    events_.refused("change", pending.text);
  else if (pending.outcome == schema::ChangeState::Outcome::WAITS)
    events_.delayed("change", pending.text);
  else
    events_.changed("done with an operator's request", pending.text);
}

caf::actor node_manager::role(const std::string& name) const {
  auto found = std::find_if(options_.roles.begin(), options_.roles.end(), [&](auto& role) { return role.name == name; });
  return found == options_.roles.end() ? caf::actor{} : found->handle;
}

/// Checks the change, and proposes it once all new replicas have caught up.
void node_manager::propose(pending_change& pending) {
  auto refuse = [&](std::string why) {
    pending.outcome = schema::ChangeState::Outcome::REFUSED;
    pending.text = std::move(why);
  };
  auto wait_or_refuse = [&](std::string why) {
    if (clock().now() - pending.started_at < change_grace_period)
      pending.text = "waiting briefly, because " + why;
    else
      refuse(std::move(why));
  };
  auto& members = options_.members.all();
  if (auto number = pending.requested->getConfiguration(); number > 0 && members.latest().number() >= number) {
    pending.proposed = as_decided(members, *pending.requested, number);
    return pending.proposed ? await_decision(pending) : refuse(another_was_decided(number));
  }
  if (auto earlier = role("replica") ? earlier_removal(pending) : std::nullopt) {
    // A new member may have the name by now. The replica reports each configuration before it answers a later read.
    if (!probes_.has_read_since(pending.started_at))
      return wait_or_refuse("this node cannot confirm that it knows the latest configuration: no read has succeeded there");
    auto* successor = members.latest().find(leaving_node(*pending.requested));
    if (!successor || missing_snapshots()) {
      pending.proposed = std::move(earlier);
      return await_decision(pending);
    }
    // The operator may want to replace the successor too, so give a further node time to join.
    auto has_waited = clock().now() - pending.started_at >= change_grace_period;
    pending.outcome = has_waited ? schema::ChangeState::Outcome::DONE : schema::ChangeState::Outcome::WAITS;
    pending.text = has_waited ? fmt::format("nothing was changed: node {} at {}:{} has already replaced its predecessor in "
                                            "configuration {}, and is a working member",
                                            successor->name, successor->host, successor->port, earlier->number())
                              : fmt::format("checking whether another node named {} joins", successor->name);
    return;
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
  auto made = change(members.latest(), *pending.requested, [this](const std::string& name) { return joiners_named(name); });
  if (made.refusal)
    return made.is_temporary ? wait_or_refuse(*made.refusal) : refuse(*made.refusal);
  if (auto* old = members.latest().find(leaving_node(*pending.requested)); old && made.next.find(old->name)) {
    if (reachable(pending.started_at).contains(old->id))
      return refuse(fmt::format("the old node {} at {}:{} still answers: stop it, or give the new node another name", old->name,
                                old->host, old->port));
    if (reachable().contains(old->id) && clock().now() - pending.started_at < change_grace_period) {
      pending.text = "checking that the old node does not answer";
      return;
    }
  }
  if (auto why = exposed_address(made.next))
    return refuse(*why);
  if (auto why = outdated_replica(made.next))
    return refuse(*why);
  if (auto why = quorum_problem(made.next, reachable()))
    return wait_or_refuse(*why);
  // A connected node may be frozen, so count only nodes that have sent something since the request arrived.
  if (auto why = quorum_problem(made.next, reachable(pending.started_at))) {
    if (clock().now() - pending.started_at >= change_grace_period)
      return refuse(*why);
    pending.text = "checking that the members respond";
    return;
  }
  if (auto why = lagging_replica(made.next)) {
    pending.text = *why;
    return;
  }
  pending.proposed = std::move(made.next);
  pending.text = fmt::format("configuration {} is proposed", pending.proposed->number());
  options_.log->info("proposing configuration {} at the request of synod-ctl", pending.proposed->number());
  await_decision(pending);
}

/// Returns why the current or the next configuration could not decide anything, or `nullopt` if both can.
std::optional<std::string> node_manager::quorum_problem(const configuration& next, const node_set& reachable) const {
  if (auto why = missing_quorum(options_.members.all().latest(), reachable))
    return "the current members cannot decide the change: " + *why
           + "; start the missing nodes, or run synod-ctl restore if their disks are lost";
  if (auto why = missing_quorum(next, reachable))
    return "no majority would be left: " + *why;
  return std::nullopt;
}

/// A cluster without a secret may use only loopback addresses. Returns why a new address is refused, or `nullopt`.
std::optional<std::string> node_manager::exposed_address(const configuration& next) const {
  if (!config_->secrets.empty())
    return std::nullopt;
  for (auto& entry : next.nodes())
    if (auto* before = options_.members.all().latest().find(entry.id);
        !is_loopback(entry.host) && (!before || before->host != entry.host))
      return fmt::format("others can reach {}:{}, and the cluster has no secret: expected a loopback address, or a secret-file",
                         entry.host, entry.port);
  return std::nullopt;
}

std::vector<member> node_manager::joiners_named(const std::string& name) const {
  std::vector<member> found;
  for (auto& [other, link] : links_)
    if (link.other && link.joiner && link.name == name && !options_.members.was_removed(other))
      found.push_back(*link.joiner);
  return found;
}

/// Returns the configuration by which an earlier run of this command has removed the node, or `nullopt` if the command is new.
std::optional<configuration> node_manager::earlier_removal(const pending_change& pending) const {
  auto requested = *pending.requested;
  auto& members = options_.members.all();
  auto name = leaving_node(requested);
  // A member of that name is the successor only if it works and no further successor waits.
  auto* present = members.latest().find(name);
  auto keeps_name = requested.isReplaceNode() && requested.getReplaceNode().getBy() == name.c_str();
  if (name.empty()
      || (present && (!keeps_name || !reachable(pending.started_at).contains(present->id) || !joiners_named(name).empty())))
    return std::nullopt;
  for (auto number = members.latest().number(); members.find(number); --number)
    if (auto decided = as_decided(members, requested, number))
      return decided;
  return std::nullopt;
}

/// Returns why the host of a removed node must not be destroyed, or `nullopt` if its data is no longer needed.
std::optional<std::string> node_manager::missing_snapshots() const {
  auto& members = options_.members;
  if (members.is_self_sufficient())
    return std::nullopt;
  std::vector<std::string> names;
  for (auto replica : members.replicas_without_snapshot())
    names.push_back(members.all().latest().find(replica)->name);
  auto needed = members.all().latest().durable_needed();
  return fmt::format("{} of {} necessary snapshots of the slots below {} are durable; waiting for {}",
                     members.all().latest().replicas().size() - names.size(), needed, members.all().latest_from(),
                     fmt::join(names, ", "));
}

/// Returns a text that names a new replica that lags by more than WINDOW slots, or `nullopt`.
std::optional<std::string> node_manager::lagging_replica(const configuration& next) const {
  auto own = performed_.at(options_.self);
  if (own == 1) // A new replica cannot fetch a snapshot before the first slot is decided.
    return std::nullopt;
  for (auto replica : next.replicas()) {
    auto found = performed_.find(replica);
    auto below = found == performed_.end() ? 1 : found->second;
    if (!options_.members.is_member(replica) && (found == performed_.end() || below + window() < own))
      return fmt::format("node {} is catching up: it has performed slots below {} of {}", next.find(replica)->name, below, own);
  }
  return std::nullopt;
}

/// Returns why the change must not be proposed again now, or `nullopt`.
std::optional<std::string> node_manager::cannot_propose_now(const configuration& next) const {
  auto why = quorum_problem(next, reachable(clock().now() - change_grace_period));
  why = why ? why : outdated_replica(next);
  return why ? why : lagging_replica(next);
}

/// Repeats the proposal until a configuration of its number is decided, then waits until that configuration applies. After a
/// removal, waits until the remaining members hold all data.
void node_manager::await_decision(pending_change& pending) {
  auto& members = options_.members.all();
  auto number = pending.proposed->number();
  if (members.latest().number() < number) {
    if (clock().now() < pending.retry_at)
      return;
    pending.retry_at = clock().now() + change_retry_interval;
    if (auto why = cannot_propose_now(*pending.proposed)) {
      pending.text = *why; // Keep waiting: the node may return, and synod-ctl decides when to give up.
      return;
    }
    builder<schema::Request> request{4096};
    write(*pending.proposed, request->initConfiguration());
    caf::anon_send(caf::actor_cast<replica_actor>(role("replica")), request.finish());
    return;
  }
  if (auto* decided = members.find(number); !decided || *decided != *pending.proposed) {
    pending.proposed.reset(); // Another change won this number. Propose this change again as the next configuration.
    pending.started_at = clock().now();
    pending.text = fmt::format("another change was decided as configuration {}", number);
  } else if (auto leaving = leaving_node(*pending.requested); !leaving.empty()) {
    // A node that lagged may have taken the command for a repetition of an earlier one.
    if (auto* namesake = members.latest().find(leaving); namesake && namesake->since > number) {
      pending.outcome = schema::ChangeState::Outcome::REFUSED;
      pending.text =
        fmt::format("a node {0} has left in configuration {1}, but another node {0} is a member since configuration {2}: "
                    "run the command again if that node must leave too",
                    leaving, number, namesake->since);
      return;
    }
    auto why = missing_snapshots();
    pending.outcome = why ? schema::ChangeState::Outcome::WAITS : schema::ChangeState::Outcome::DONE;
    pending.text = why ? fmt::format("configuration {} is decided, but keep the old node {}: {}", number, leaving, *why)
                       : fmt::format("configuration {} applies from slot {}; the data of the old node {} is no longer needed",
                                     members.latest().number(), members.latest_from(), leaving);
  } else if (auto found = performed_.find(options_.self); found == performed_.end() || found->second < members.latest_from()) {
    pending.text = fmt::format("configuration {} is decided: it applies from slot {}, and slots below {} are performed", number,
                               members.latest_from(), found == performed_.end() ? 1 : found->second);
  } else {
    pending.outcome = schema::ChangeState::Outcome::DONE;
    pending.text = fmt::format("configuration {} applies from slot {}", number, members.latest_from());
  }
}

/// Asks the local leader to start an election; synod-ctl checks whether it wins. Waits while the local replica lags, because the
/// leader would then transfer the leadership away again.
void node_manager::move_leader(pending_change& pending) {
  auto leader = role("leader");
  pending.outcome = leader ? schema::ChangeState::Outcome::DONE : schema::ChangeState::Outcome::REFUSED;
  pending.text = leader ? "the leader of this node is starting an election" : "this node has no leader";
  if (!leader)
    return;
  if (slots_behind_ >= window()) {
    pending.outcome = schema::ChangeState::Outcome::WAITS;
    pending.text = fmt::format("the replica of this node is {} slots behind: it has to catch up first", slots_behind_);
    return;
  }
  builder<schema::Ping> ping;
  ping->setNode(options_.self);
  ping->setRequestsElection(true);
  caf::anon_send(caf::actor_cast<leader_actor>(leader), ping.finish());
}

} // namespace synod
