#include "synod/actors/node/members/pending_change.hpp"

#include "synod/actors/node/members/change.hpp"
#include "synod/actors/role/check_invariant.hpp"

#include <spdlog/fmt/ranges.h>
#include <spdlog/spdlog.h>

namespace synod {

namespace {

/// Returns why the current or the next configuration could not decide anything, or `nullopt` if both can.
std::optional<std::string> quorum_problem(const change_context& node, const configuration& next, const node_set& reachable) {
  if (auto why = missing_quorum(node.members.all().latest(), reachable))
    return "the current members cannot decide the change: " + *why
           + "; start the missing nodes, or run synod-ctl restore if their disks are lost";
  if (auto why = missing_quorum(next, reachable))
    return "no majority would be left: " + *why;
  return std::nullopt;
}

/// A cluster without a secret may use only loopback addresses. Returns why a new address is refused, or `nullopt`.
std::optional<std::string> exposed_address(const change_context& node, const configuration& next) {
  if (!node.config.secrets.empty())
    return std::nullopt;
  for (auto& entry : next.nodes())
    if (auto* before = node.members.all().latest().find(entry.id);
        !is_loopback(entry.host) && (!before || before->host != entry.host))
      return fmt::format("others can reach {}:{}, and the cluster has no secret: expected a loopback address, or a secret-file",
                         entry.host, entry.port);
  return std::nullopt;
}

/// Returns a text that names a new replica whose release cannot perform the version in use, or `nullopt`.
std::optional<std::string> outdated_replica(const change_context& node, const configuration& next) {
  for (auto& [other, link] : node.links.all())
    if (link.connection() && next.replicas().contains(other) && !node.members.is_member(other)
        && !link.connection()->newest.includes(node.version_in_use()))
      return fmt::format("node {} supports up to version {}, but version {} is in use: upgrade that node first", link.name,
                         to_string(link.connection()->newest), to_string(node.version_in_use()));
  return std::nullopt;
}

/// Returns a text that names a new replica that lags by more than WINDOW slots, or `nullopt`.
std::optional<std::string> lagging_replica(const change_context& node, const configuration& next) {
  auto own = node.slot_out();
  if (own == 1) // A new replica cannot fetch a snapshot before the first slot is decided.
    return std::nullopt;
  for (auto replica : next.replicas()) {
    auto link = node.links.all().find(replica);
    auto below = link == node.links.all().end() ? 0 : link->second.slot_out.value_or(0); // 0: no report has arrived
    if (!node.members.is_member(replica) && (below == 0 || below + node.window() < own))
      return fmt::format("node {} is catching up: it has performed slots below {} of {}", next.find(replica)->name,
                         std::max<slot_number>(below, 1), own);
  }
  return std::nullopt;
}

/// Returns why the host of a removed node must not be destroyed, or `nullopt` if its data is no longer needed.
std::optional<std::string> missing_snapshots(const membership& members) {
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

} // namespace

caf::message pending_change::advance(const change_context& node) {
  if (!is_waiting())
    return {};
  if (requested_->isMoveLeader())
    move_leader(node);
  else if (requested_->isRaiseVersion())
    raise_version(node);
  else if (!proposed_)
    choose_configuration(node);
  if (is_decided(node.members))
    await_effect(node);
  else if (proposed_)
    propose(node);
  check_invariant(outcome_ != outcome::REFUSED || to_send_.empty(), "change", "a refused change is proposed: {}", text_);
  return std::exchange(to_send_, {});
}

message<schema::ChangeState> pending_change::state() const {
  builder<schema::ChangeState> reply;
  reply->setOutcome(outcome_);
  reply->setText(text_);
  reply->setConfiguration(proposed_ ? proposed_->number() : 0);
  return reply.finish();
}

void pending_change::finish(outcome result, std::string text) {
  outcome_ = result;
  text_ = std::move(text);
}

void pending_change::wait_or_refuse(const change_context& node, const std::string& why) {
  if (is_patient(node))
    return wait("waiting briefly, because " + why);
  finish(outcome::REFUSED, why);
}

// -- members ------------------------------------------------------------------

/// Sets `proposed_` to the configuration that fulfils the request, unless the change must wait or is refused.
void pending_change::choose_configuration(const change_context& node) {
  auto& members = node.members.all();
  if (auto number = requested_->getConfiguration(); number > 0 && members.latest().number() >= number) {
    proposed_ = as_decided(members, *requested_, number);
    if (!proposed_)
      finish(outcome::REFUSED,
             fmt::format("another change was decided first, as configuration {}: check synod-ctl status and try again", number));
    return;
  }
  if (!node.self.has("replica"))
    return finish(outcome::REFUSED, "this node has no replica: choose another node (--node)");
  if (auto earlier = earlier_removal(node))
    return resume_removal(node, std::move(*earlier));
  if (!node.members.is_member(node.self.id))
    return finish(outcome::REFUSED, "this node is not a member: choose another node (--node)");
  if (!node.latest_applies())
    return wait_or_refuse(
      node, fmt::format("configuration {} is still pending: it applies from slot {}, and slots below {} are performed",
                        members.latest().number(), members.latest_from(), node.slot_out()));
  auto made = change(members.latest(), *requested_, [&](const std::string& name) { return node.links.joiners_named(name); });
  if (made.refusal)
    return made.is_temporary ? wait_or_refuse(node, *made.refusal) : finish(outcome::REFUSED, *made.refusal);
  check_and_choose(node, std::move(made.next));
}

/// Chooses `next` once the cluster can work with it, and all new replicas have caught up.
void pending_change::check_and_choose(const change_context& node, configuration next) {
  if (auto* old = node.members.all().latest().find(leaving_node(*requested_)); old && next.find(old->name)) {
    if (node.reachable(started_at_).contains(old->id))
      return finish(outcome::REFUSED,
                    fmt::format("the old node {} at {}:{} still answers: stop it, or give the new node another name", old->name,
                                old->host, old->port));
    if (node.reachable().contains(old->id) && is_patient(node))
      return wait("checking that the old node does not answer");
  }
  if (auto why = exposed_address(node, next))
    return finish(outcome::REFUSED, *why);
  if (auto why = outdated_replica(node, next))
    return finish(outcome::REFUSED, *why);
  if (auto why = quorum_problem(node, next, node.reachable()))
    return wait_or_refuse(node, *why);
  // A connected node may be frozen, so count only nodes that have sent something since the request arrived.
  if (auto why = quorum_problem(node, next, node.reachable(started_at_)))
    return is_patient(node) ? wait("checking that the members respond") : finish(outcome::REFUSED, *why);
  if (auto why = lagging_replica(node, next))
    return wait(*why);
  proposed_ = std::move(next);
  check_invariant(proposed_->number() == node.members.number() + 1, "change", "configuration {} is proposed after {}",
                  proposed_->number(), node.members.number());
  text_ = fmt::format("configuration {} is proposed", proposed_->number());
  node.log.info("proposing configuration {} at the request of synod-ctl", proposed_->number());
}

/// Returns the configuration by which an earlier run of this command has removed the node, or `nullopt` if the command is new.
std::optional<configuration> pending_change::earlier_removal(const change_context& node) const {
  auto request = *requested_;
  auto& members = node.members.all();
  auto name = leaving_node(request);
  // A member of that name is the successor only if it works and no further successor waits.
  auto* present = members.latest().find(name);
  auto keeps_name = request.isReplaceNode() && request.getReplaceNode().getBy() == name.c_str();
  if (name.empty()
      || (present
          && (!keeps_name || !node.reachable(started_at_).contains(present->id) || !node.links.joiners_named(name).empty())))
    return std::nullopt;
  for (auto number = members.latest().number(); members.find(number); --number)
    if (auto decided = as_decided(members, request, number))
      return decided;
  return std::nullopt;
}

void pending_change::resume_removal(const change_context& node, configuration earlier) {
  // A new member may have the name by now. The replica reports each configuration before it answers a later read.
  if (node.last_read < started_at_)
    return wait_or_refuse(node, "this node cannot confirm that it knows the latest configuration: no read has succeeded there");
  auto* successor = node.members.all().latest().find(leaving_node(*requested_));
  if (!successor || missing_snapshots(node.members))
    proposed_ = std::move(earlier);
  else if (is_patient(node)) // The operator may want to replace the successor too, so give a further node time to join.
    wait(fmt::format("checking whether another node named {} joins", successor->name));
  else
    finish(outcome::DONE, fmt::format("nothing was changed: node {} at {}:{} has already replaced its predecessor in "
                                      "configuration {}, and is a working member",
                                      successor->name, successor->host, successor->port, earlier.number()));
}

/// Repeats the proposal until a configuration of its number is decided.
void pending_change::propose(const change_context& node) {
  if (node.now < retry_at_)
    return;
  retry_at_ = node.now + retry_interval;
  for (auto& obstacle : {quorum_problem(node, *proposed_, node.reachable(node.now - grace_period)),
                         outdated_replica(node, *proposed_), lagging_replica(node, *proposed_)})
    if (obstacle)
      return wait(*obstacle); // The node may return, and synod-ctl decides when to give up.
  builder<schema::Request> request{4096};
  write(*proposed_, request->initConfiguration());
  to_send_ = caf::make_message(request.finish());
}

/// Waits until the decided configuration applies. After a removal, waits until the remaining members hold all data.
void pending_change::await_effect(const change_context& node) {
  auto& members = node.members.all();
  auto number = proposed_->number();
  if (auto* decided = members.find(number); !decided || *decided != *proposed_) {
    proposed_.reset(); // Another change won this number. Propose this change again as the next configuration.
    started_at_ = node.now;
    text_ = fmt::format("another change was decided as configuration {}", number);
  } else if (auto leaving = leaving_node(*requested_); !leaving.empty()) {
    // A node that lagged may have taken the command for a repetition of an earlier one.
    if (auto* namesake = members.latest().find(leaving); namesake && namesake->since > number)
      return finish(
        outcome::REFUSED,
        fmt::format("a node {0} has left in configuration {1}, but another node {0} is a member since configuration {2}: "
                    "run the command again if that node must leave too",
                    leaving, number, namesake->since));
    if (auto why = missing_snapshots(node.members))
      return wait(fmt::format("configuration {} is decided, but keep the old node {}: {}", number, leaving, *why));
    finish(outcome::DONE, fmt::format("configuration {} applies from slot {}; the data of the old node {} is no longer needed",
                                      members.latest().number(), members.latest_from(), leaving));
  } else if (!node.latest_applies()) {
    wait(fmt::format("configuration {} is decided: it applies from slot {}, and slots below {} are performed", number,
                     members.latest_from(), node.slot_out()));
  } else {
    finish(outcome::DONE, fmt::format("configuration {} applies from slot {}", number, members.latest_from()));
  }
}

// -- leader and version -------------------------------------------------------

/// Asks the local leader to start an election; synod-ctl checks whether it wins. Waits while the local replica lags, because the
/// leader would then transfer the leadership away again.
void pending_change::move_leader(const change_context& node) {
  if (!node.self.has("leader"))
    return finish(outcome::REFUSED, "this node has no leader");
  if (auto missing = node.report ? node.report->getMissing() : 0; missing >= node.window())
    return wait(fmt::format("the replica of this node is {} slots behind: it has to catch up first", missing));
  builder<schema::Ping> ping;
  ping->setNode(node.self.id);
  ping->setRequestsElection(true);
  to_send_ = caf::make_message(ping.finish());
  finish(outcome::DONE, "the leader of this node is starting an election");
}

/// Raises the version to the newest one that all replicas support. Joining replicas count too, because they may be added at any
/// moment. Every poll repeats the checks, so that a replica that goes back meanwhile stops further proposals.
void pending_change::raise_version(const change_context& node) {
  if (!node.self.has("replica") || !node.members.is_member(node.self.id))
    return finish(outcome::REFUSED, "this node is not a member with a replica: choose another node (--node)");
  auto& members = node.members.all().latest();
  auto in_use = node.version_in_use();
  if (raised_to_.is_set() && in_use.includes(raised_to_))
    return finish(outcome::DONE, fmt::format("version {} is in use", to_string(in_use)));

  std::map<std::string, cluster_version> supported{{node.self.name, node.newest}};
  std::vector<std::string> obstacles;
  // A connected node may be frozen, so count only nodes that have sent something recently.
  auto responding = node.reachable(std::max(started_at_, node.now - grace_period));
  for (auto& [other, link] : node.links.all())
    if (members.replicas().contains(other) && !responding.contains(other))
      obstacles.push_back(fmt::format("node {} does not answer", link.name));
    else if (auto* up = link.connection(); up && std::count(up->roles.begin(), up->roles.end(), "replica") > 0)
      supported[link.name] = up->newest;
  auto is_temporary = !obstacles.empty();
  auto common = node.newest, newest = common;
  for (auto& [name, version] : supported) {
    common = cluster_version::lower(common, version);
    newest = cluster_version::higher(newest, version);
  }
  if (in_use.includes(newest) && obstacles.empty())
    return finish(outcome::DONE,
                  fmt::format("version {} is already in use, and no replica supports a later one", to_string(in_use)));
  for (auto& [name, version] : supported)
    if (!version.includes(in_use) || (in_use.includes(common) && version != newest))
      obstacles.push_back(fmt::format("node {} supports only up to version {}", name, to_string(version)));
  if (!obstacles.empty()) {
    // After a proposal, a refusal could be untrue, because the proposal may still be decided.
    auto waits = raised_to_.is_set() || (is_temporary && is_patient(node));
    if (waits && is_patient(node))
      return wait("checking that the replicas respond");
    return finish(waits ? outcome::WAITS : outcome::REFUSED,
                  fmt::format("every replica must run and support the new version: {}", fmt::join(obstacles, "; ")));
  }

  if (std::exchange(raised_to_, common) != common)
    node.log.info("proposing version {} at the request of synod-ctl", to_string(common));
  text_ = fmt::format("version {} is proposed", to_string(common));
  builder<schema::Raise> raise;
  common.write(*raise);
  raise->setConfiguration(members.number());
  to_send_ = caf::make_message(raise.finish());
}

} // namespace synod
