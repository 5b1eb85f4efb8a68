#include "synod/actors/node/members/change_requests.hpp"

#include "synod/actors/node/members/change.hpp"
#include "synod/actors/role/replica_lag.hpp"
#include "synod/actors/transport/tcp.hpp"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

namespace synod {

namespace {

/// Returns why the current or the next configuration could not decide anything, or `nullopt` if both can.
std::optional<std::string> quorum_problem(const change_context& node, const configuration& next, const node_set& reachable) {
  if (auto why = missing_quorum(node.latest(), reachable))
    return "the current members cannot decide the change: " + *why
           + "; start the missing nodes, or restore the cluster if their disks are lost";
  if (auto why = missing_quorum(next, reachable))
    return "no majority would be left: " + *why;
  return std::nullopt;
}

/// Returns why a new address is refused, or `nullopt`.
std::optional<std::string> invalid_address(const change_context& node, const configuration& next) {
  for (auto& entry : next.nodes()) {
    if (auto* before = node.latest().find(entry.id); before && has_same_address(*before, entry))
      continue;
    if (is_any_address(entry.host))
      return fmt::format("expected an address at which other nodes can reach node {}, found {}", entry.name, entry.host);
    if (node.config.secrets.empty() && !node.config.node_tls && !is_loopback(entry.host))
      return fmt::format(
        "others can reach {}:{}, and the cluster has no secret: expected a loopback address, a secret or [node-tls]", entry.host,
        entry.port);
    for (auto& other : next.nodes())
      if (other.id != entry.id && has_same_address(other, entry))
        return fmt::format("the address {1}:{2} belongs to node {0}; if that node is lost, remove node {0} first", other.name,
                           entry.host, entry.port);
  }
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

/// Returns a text that names a new replica that has not caught up, or `nullopt`.
std::optional<std::string> lagging_replica(const change_context& node, const configuration& next) {
  if (node.slot_out() == 1) // A new replica cannot fetch a snapshot before the first slot is decided.
    return std::nullopt;
  for (auto replica : next.replicas()) {
    auto link = node.links.all().find(replica);
    if (!node.members.is_member(replica) && (link == node.links.all().end() || !link->second.has_caught_up))
      return fmt::format("node {} is catching up: the cluster's status shows its progress", next.find(replica)->name);
  }
  return std::nullopt;
}

std::string pending_text(const change_context& node) {
  return fmt::format("configuration {} is decided: it applies from slot {}, and slots below {} are performed",
                     node.members.number(), node.members.all().latest_from(), node.slot_out());
}

/// Returns the names of the members that `test` selects, with commas.
std::string member_names(const configuration& members, const std::function<bool(const member&)>& test) {
  std::string names;
  for (auto& entry : members.nodes())
    if (test(entry))
      names += (names.empty() ? "" : ", ") + entry.name;
  return names;
}

/// The answer to one repetition of a request.
class change_answer {
public:
  change_answer(schema::Change::Reader request, const change_context& node) : request_{request}, node_{node} {}

  change_step make();

private:
  using outcome = schema::ChangeState::Outcome;

  static constexpr std::chrono::seconds grace_period{5}; // Time for a node that has just started to connect or catch up.

  void apply(const configuration& file);
  void move(const std::vector<planned_change>& plan);
  void admit(const planned_change& step);
  void remove(const std::string& name);
  void propose(const configuration& next, const std::string& purpose);
  bool confirm_members();
  void await_snapshots(const node_set& exempt, const std::string& result);
  void move_leader();
  void release_engine();
  bool resume_engine();
  void propose_engine(engine_version wanted);
  void raise_version();

  bool is_patient() const { return waited_ < grace_period; }
  auto active_since() const { return node_.now - waited_; }
  void wait(const std::string& text) { reply_->setText(text); }
  void wait_or_refuse(const std::string& why);
  void finish(outcome result, const std::string& text) {
    reply_->setOutcome(result);
    reply_->setText(text);
  }

  schema::Change::Reader request_;
  const change_context& node_;
  std::chrono::milliseconds waited_{request_.getWaitedMs()};
  uint64_t proposed_ = request_.getPrevious().getConfiguration();
  cluster_version raised_to_ = cluster_version::of(request_.getPrevious());
  builder<schema::ChangeState> reply_;
  caf::message to_send_;
};

change_step change_answer::make() {
  if (request_.isBootstrap())
    finish(outcome::DONE, "the cluster exists");
  else if (request_.isMoveLeader())
    move_leader();
  else if (!node_.self.has("replica"))
    finish(outcome::REFUSED, "this node has no replica: choose another node");
  else if (request_.isRaiseVersion())
    raise_version();
  else if (request_.isReleaseEngine())
    release_engine();
  else if (node_.members.number() + 1 < proposed_) // Another node has served the earlier repetitions.
    wait("the node that was asked is catching up");
  else if (request_.isApply())
    apply(configuration_of(request_.getApply()));
  else
    remove(request_.getRemoveNode().cStr());
  reply_->setConfiguration(proposed_);
  raised_to_.write(*reply_);
  return {reply_.finish(), std::move(to_send_)};
}

/// While a proposal may still be decided, a refusal could be untrue.
void change_answer::wait_or_refuse(const std::string& why) {
  finish(is_patient() || proposed_ > node_.members.number() ? outcome::WAITS : outcome::REFUSED, why);
}

// -- members ------------------------------------------------------------------

void change_answer::apply(const configuration& file) {
  using kind = planned_change::kind;
  auto plan = plan_changes(node_.latest(), file.nodes());
  if (!plan.empty() && !request_.getIsDryRun())
    return plan.front().what == kind::move ? move(plan) : admit(plan.front());
  if (!confirm_members())
    return;
  std::string text = plan.empty() ? "all nodes of the cluster file are members" : "";
  for (auto& step : plan)
    text += (text.empty() ? "" : "\n") + step.text;
  if (auto unlisted = member_names(node_.latest(), [&](auto& entry) { return !file.find(entry.name); }); !unlisted.empty())
    text += "\nmembers that the cluster file lacks stay until you remove them: " + unlisted;
  if (request_.getIsDryRun())
    return finish(std::ranges::contains(plan, kind::refusal, &planned_change::what) ? outcome::REFUSED : outcome::DONE, text);
  node_set lost; // The operator removes these members next, and that command waits for enough snapshots.
  for (auto& entry : node_.latest().nodes())
    if (!file.find(entry.name) && !node_.connected().contains(entry.id))
      lost.insert(entry.id);
  await_snapshots(lost, text);
}

/// Records all moves in one configuration, because members may have swapped their addresses. A program names only one node, so
/// this includes each member that runs where this node's own list expects it.
void change_answer::move(const std::vector<planned_change>& plan) {
  auto nodes = node_.latest().nodes();
  std::vector<std::string> moves;
  for (auto& moved : nodes) {
    auto* up = node_.links.connection_to(moved.id);
    auto* runs_at = moved.id == node_.self.id ? &node_.self.address : up ? &up->announced : nullptr;
    auto step =
      std::ranges::find_if(plan, [&](auto& one) { return one.what == planned_change::kind::move && one.node.id == moved.id; });
    auto* listed = node_.file.find(moved.name);
    endpoint to{moved.host, moved.port};
    if (step != plan.end())
      to = {step->node.host, step->node.port};
    else if (runs_at && listed && to_string(listed->address) == to_string(*runs_at))
      to = *runs_at;
    if (to.host == moved.host && to.port == moved.port)
      continue;
    if (runs_at && to_string(*runs_at) != to_string(to))
      return wait_or_refuse(
        fmt::format("node {} is still connected from {}, so the process at {} may be a copy: stop one of them", moved.name,
                    to_string(*runs_at), to_string(to)));
    moved.host = to.host;
    moved.port = to.port;
    moves.push_back(fmt::format("move node {} to {}:{}", moved.name, to.host, to.port));
  }
  propose({node_.members.number() + 1, std::move(nodes), node_.latest().removed()}, fmt::to_string(fmt::join(moves, ", ")));
}

void change_answer::admit(const planned_change& step) {
  if (!node_.members.is_member(node_.self.id)) // A node that was just added may learn that a little later.
    return wait_or_refuse("this node is not a member: choose another node");
  auto& name = step.node.name;
  auto joiners = node_.links.joiners_named(name);
  auto joiner = std::ranges::find(joiners, step.node.id, &member::id);
  reply_->setLacksNode(joiner == joiners.end());
  if (step.what == planned_change::kind::refusal)
    return wait_or_refuse(step.text);
  if (joiner == joiners.end())
    return wait_or_refuse(fmt::format("node {} has not connected to node {}: check its log", name, node_.self.name));
  if (!has_same_roles(*joiner, step.node))
    return finish(outcome::REFUSED, fmt::format("node {} runs with other roles than requested", name));
  if (auto* old = node_.latest().find(name)) {
    if (node_.has_voted_as_copy(old->id)) // Scripts repeat apply, so it must not end this alarm.
      return finish(outcome::REFUSED, voting_copy_error(name));
    if ((is_patient() ? node_.connected() : node_.reachable()).contains(old->id))
      return wait_or_refuse(fmt::format("the old node {} at {}:{} still answers: stop it, or give the new node another name",
                                        name, old->host, old->port));
  }
  propose(with_member(node_.latest(), *joiner), step.text);
}

void change_answer::remove(const std::string& name) {
  auto* leaving = node_.latest().find(name);
  if (leaving && proposed_ > 0 && leaving->since > proposed_)
    return finish(outcome::REFUSED, fmt::format("another node {} is a member since configuration {}: run the command again if "
                                                "that node must leave too",
                                                name, leaving->since));
  if (leaving)
    return propose(without_member(node_.latest(), *leaving), "remove node " + name);
  if (!confirm_members())
    return;
  if (proposed_ == 0 && !node_.links.joiners_named(name).empty())
    return finish(outcome::REFUSED, fmt::format("node {} is not a member, so it cannot be removed; it runs with a new data "
                                                "directory, and waits to be added: stop its process",
                                                name));
  auto& all = node_.members.all();
  for (auto number = node_.members.number(); proposed_ == 0 && all.find(number - 1); --number)
    if (all.find(number - 1)->find(name)) // The operator repeats the command.
      proposed_ = number;
  if (proposed_ == 0)
    return finish(outcome::REFUSED, fmt::format("unknown node '{}'; members are: {}", name,
                                                member_names(node_.latest(), [](auto&) { return true; })));
  await_snapshots({}, fmt::format("the data of the old node {} is no longer needed", name));
}

void change_answer::propose(const configuration& next, const std::string& purpose) {
  if (!node_.members.is_member(node_.self.id))
    return finish(outcome::REFUSED, "this node is not a member: choose another node");
  auto refusal = refusal_of(next, node_, active_since());
  if (!refusal) {
    proposed_ = next.number();
    to_send_ = proposal_of(next);
    wait(fmt::format("configuration {} is proposed: {}", proposed_, purpose));
  } else if (refusal->what == change_refusal::kind::no_quorum) {
    wait_or_refuse(is_patient() ? "checking that the members respond" : refusal->text);
  } else {
    finish(refusal->what == change_refusal::kind::lag ? outcome::WAITS : outcome::REFUSED, refusal->text);
  }
}

/// Returns whether the node knows all configurations that were decided before the command. Otherwise sets the reply. The replica
/// reports each configuration before it answers a later read.
bool change_answer::confirm_members() {
  if (node_.last_read >= node_.now - waited_)
    return true;
  if (is_patient() || proposed_ > 0)
    wait("reading the latest configuration");
  else
    finish(outcome::REFUSED, "this node cannot confirm that it knows the latest configuration: no read has succeeded there");
  return false;
}

/// Finishes when the latest configuration applies, and its members hold all data.
void change_answer::await_snapshots(const node_set& exempt, const std::string& result) {
  auto from = node_.members.all().latest_from();
  if (!node_.latest_applies())
    return wait(pending_text(node_));
  if (node_.awaits_snapshots(exempt)) {
    auto lacking = node_.members.replicas_without_snapshot();
    auto is_lacking = [&](auto& entry) { return lacking.contains(entry.id); };
    auto down = member_names(node_.latest(), [&](auto& one) { return is_lacking(one) && !node_.connected().contains(one.id); });
    return wait(fmt::format("keep the data of old nodes: too few snapshots of the slots below {} are durable; waiting for {}{}",
                            from, member_names(node_.latest(), is_lacking),
                            down.empty() ? "" : "; start or remove the nodes that do not answer: " + down));
  }
  finish(outcome::DONE, fmt::format("configuration {} applies from slot {}; {}", node_.members.number(), from, result));
}

// -- leader and version -------------------------------------------------------

/// After a restart, a replica loads or fetches a snapshot, and its lag is unknown. That does not show that it is slow.
bool may_catch_up_soon(const auto& report) {
  auto condition = report.getCondition();
  return is_serving(condition) || condition == schema::ReplicaCondition::LOADING
         || (condition == schema::ReplicaCondition::BEHIND && report.getLagMs() == unknown_lag_ms);
}

/// Asks the local leader to start an election; synod-ctl checks whether it wins. The local replica must have caught up, because
/// the leader would otherwise transfer the leadership away again.
void change_answer::move_leader() {
  if (!node_.self.has("leader"))
    return finish(outcome::REFUSED, "node " + node_.self.name + " does not have the role leader");
  if (!node_.members.is_member(node_.self.id)) // A node that was just added may learn that a little later.
    return wait_or_refuse("node " + node_.self.name + " is not a member, so it cannot lead");
  if (auto reason = node_.report ? why_not_caught_up(*node_.report) : std::nullopt)
    return finish(may_catch_up_soon(*node_.report) ? outcome::WAITS : outcome::REFUSED,
                  fmt::format("the replica of node {} {}, so it could not pass writes on", node_.self.name, *reason));
  to_send_ = caf::make_message(lead_atom_v);
  finish(outcome::DONE, "the leader of this node is starting an election");
}

void change_answer::release_engine() {
  if (!node_.members.is_member(node_.self.id))
    return finish(outcome::REFUSED, "this node is not a member: choose another node");
  if (node_.engine == 0)
    return finish(outcome::REFUSED, "the state machine has no engine, such as SQLite, whose version the cluster fixes");
  if (!confirm_members())
    return;
  if (!node_.engine_in_use().is_released())
    return propose_engine(0);
  finish(outcome::DONE, "the engine is released, and writes are refused; compare the states, restart each node with "
                        "the new version, and raise the version");
}

/// Returns false, and sets the reply, while the engine may be released.
bool change_answer::resume_engine() {
  if (node_.engine == 0 || raised_to_.is_set())
    return true;
  if (!confirm_members())
    return false;
  if (node_.engine_in_use().is_released())
    propose_engine(node_.engine);
  return !node_.engine_in_use().is_released();
}

/// Proposes the version that all running replicas have, or 0 for a release. A missing replica prevents a release, because it
/// would need the old version later. Writes must resume even without such a replica, unless the missing ones are the majority.
void change_answer::propose_engine(engine_version wanted) {
  auto& replicas = node_.latest().replicas();
  auto responding = node_.reachable(active_since());
  std::vector<std::string> missing;
  for (auto& [other, link] : node_.links.all())
    if (auto* up = link.connection(); replicas.contains(other) && (!up || !responding.contains(other)))
      missing.push_back(link.name);
    else if (replicas.contains(other) && wanted != 0 && up->engine != wanted)
      return finish(outcome::REFUSED,
                    fmt::format("all replicas need the same version of the engine: node {} has {}, node {} has {}",
                                node_.self.name, engine_text(wanted), link.name, engine_text(up->engine)));
  if (!missing.empty() && is_patient())
    return wait("checking that the replicas respond");
  if (wanted == 0 ? !missing.empty() : 2 * missing.size() > replicas.size())
    return finish(outcome::REFUSED,
                  fmt::format("these replicas do not answer: {}; the cluster's status shows whether the engine is "
                              "released",
                              fmt::join(missing, ", ")));
  wait(wanted == 0 ? "the release of the engine is proposed" : "engine version " + engine_text(wanted) + " is proposed");
  builder<schema::Raise> raise;
  node_.engine_in_use().followed_by(wanted).write(*raise);
  raise->setConfiguration(node_.members.number());
  to_send_ = caf::make_message(raise.finish());
}

/// Raises the version to the newest one that all replicas support. Joining replicas count too, because they may be added at any
/// moment. Every poll repeats the checks, so that a replica that goes back meanwhile stops further proposals.
void change_answer::raise_version() {
  if (!node_.members.is_member(node_.self.id))
    return finish(outcome::REFUSED, "this node is not a member: choose another node");
  if (!resume_engine())
    return;
  auto& members = node_.latest();
  auto in_use = node_.version_in_use();
  auto engine = node_.engine == 0 ? "" : "writes use engine version " + engine_text(node_.engine) + "; ";
  if (raised_to_.is_set() && in_use.includes(raised_to_))
    return finish(outcome::DONE, engine + fmt::format("version {} is in use", to_string(in_use)));

  std::map<std::string, cluster_version> supported{{node_.self.name, node_.newest}};
  std::vector<std::string> refusals;
  // A connected node may be frozen, so count only nodes that have sent something recently.
  auto responding = node_.reachable(active_since());
  for (auto& [other, link] : node_.links.all())
    if (members.replicas().contains(other) && !responding.contains(other))
      refusals.push_back(fmt::format("node {} does not answer", link.name));
    else if (auto* up = link.connection(); up && std::ranges::contains(up->roles, "replica") && !node_.members.was_removed(other))
      supported[link.name + (up->is_joiner ? ", which waits to be added," : "")] = up->newest;
  auto is_temporary = !refusals.empty();
  auto common = node_.newest, newest = common;
  for (auto& [name, version] : supported) {
    common = cluster_version::lower(common, version);
    newest = cluster_version::higher(newest, version);
  }
  if (in_use.includes(newest) && refusals.empty())
    return finish(outcome::DONE,
                  engine + fmt::format("version {} is already in use, and no replica supports a later one", to_string(in_use)));
  if (in_use.includes(newest) && node_.engine != 0 && !is_patient()) // The engine does not need all replicas.
    return finish(outcome::DONE,
                  engine + fmt::format("version {} stays in use; {}", to_string(in_use), fmt::join(refusals, "; ")));
  auto may_use_common = !in_use.is_set() || in_use.includes(common); // A replica that has just started knows no version.
  for (auto& [name, version] : supported)
    if (!version.includes(in_use) || (may_use_common && version != newest))
      refusals.push_back(fmt::format("node {} supports only up to version {}", name, to_string(version)));
  if (!refusals.empty()) {
    // After a proposal, a refusal could be untrue, because the proposal may still be decided.
    auto waits = raised_to_.is_set() || (is_temporary && is_patient());
    if (waits && is_patient())
      return wait("checking that the replicas respond");
    return finish(waits ? outcome::WAITS : outcome::REFUSED,
                  engine + fmt::format("every replica must run and support the new version: {}", fmt::join(refusals, "; ")));
  }
  if (!raised_to_.is_set() && !confirm_members()) // A lagging replica may not know that `common` is already in use.
    return;

  raised_to_ = common;
  wait(fmt::format("version {} is proposed", to_string(common)));
  builder<schema::Raise> raise;
  common.write(*raise);
  raise->setConfiguration(members.number());
  to_send_ = caf::make_message(raise.finish());
}

} // namespace

bool change_context::awaits_snapshots(const node_set& lost) const {
  return members.number() > 0 && !members.is_self_sufficient()
         && !std::ranges::all_of(members.replicas_without_snapshot(), [&](auto replica) { return lost.contains(replica); });
}

std::optional<change_refusal> refusal_of(const configuration& next, const change_context& node,
                                         change_context::time_point active_since) {
  using kind = change_refusal::kind;
  for (auto& why : {check_successor(next, node.latest()), invalid_address(node, next), outdated_replica(node, next)})
    if (why)
      return change_refusal{kind::invalid, *why};
  if (auto why = quorum_problem(node, next, node.reachable(active_since)))
    return change_refusal{kind::no_quorum, *why};
  if (auto why = node.latest_applies() ? lagging_replica(node, next) : pending_text(node))
    return change_refusal{kind::lag, *why};
  return std::nullopt;
}

caf::message proposal_of(const configuration& next) {
  builder<schema::Request> request{4096};
  write(next, request->initConfiguration());
  return caf::make_message(request.finish());
}

change_step answer_change(schema::Change::Reader request, const change_context& node) {
  return change_answer{request, node}.make();
}

message<schema::Change> change_poller::next(schema::Change::Reader goal, time_point now) {
  since_ = since_.value_or(now);
  builder<schema::Change> request{4096};
  request.setRoot(goal);
  auto root = request.getRoot<schema::Change>();
  root.setWaitedMs(static_cast<uint32_t>((now - *since_) / std::chrono::milliseconds{1}));
  root.setPrevious(state());
  return request.finish();
}

void change_poller::on_reply(message<schema::ChangeState> reply) {
  if (reply->getConfiguration() < state().getConfiguration()) // The request was sent before the latest reply arrived.
    return;
  if (reply->getConfiguration() > state().getConfiguration()) // Each step of a plan gets its own grace period.
    restart();
  state_ = std::move(reply);
}

} // namespace synod
