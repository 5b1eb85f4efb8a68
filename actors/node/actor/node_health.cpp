#include "synod/actors/node/actor/node_health.hpp"

#include "synod/actors/role/descriptions/message_description.hpp"
#include "synod/actors/role/flow/peers.hpp"

#include <spdlog/spdlog.h>

#include <format>

namespace synod {

node_health::node_health(node_actor::base& actor, const node_actor_options& options, const node_members& members,
                         const node_links& links)
  : node_part{actor, options},
    members_{members},
    links_{links},
    probes_{members_.self(), members_.config()->times(), members_.config()->options_of("leader").duration("lease")},
    history_{members_.self(), running_time()} {
  for (auto& local : options_.roles)
    if (defines(local.name, &role_definition::reports_readiness))
      probes_.on_readiness({local.name, "starting"});
}

/// Returns whether the role's definition sets the flag. The actor directory and the embedded client have no definition.
bool node_health::defines(const std::string& name, bool role_definition::* flag) const {
  auto* definition = options_.definitions->role(name);
  return definition && definition->*flag;
}

message<schema::Health> node_health::judge() const {
  auto now = actor_.clock().now();
  auto& members = members_.known().all().latest();
  auto linked = links_.table().active_since({}, now);
  for (auto& [other, actor] : in_process_)
    linked.insert(other);
  return probes_.judge(members, watch().reachable(linked), now, weaknesses());
}

node_weaknesses node_health::weaknesses() const {
  node_weaknesses found{.crashes = crashes_.in_loop()};
  auto& known = members_.known();
  if (known.number() == 0 || !options_.connects)
    return found;
  found.without_snapshot = known.replicas_without_snapshot();
  found.awaits_snapshots = known.awaits_snapshots(options_.self, links_.table().active_since({}, actor_.clock().now()));
  return found;
}

status_entries node_health::describe(schema::Health::Reader judged) const {
  auto now = actor_.clock().now();
  auto& latest = members_.known().all().latest();
  auto all = history_.describe(judged, latest, probes_.answering(latest, now).size(), uptime(), running_time());
  all.problem(
    "awaiting-snapshots", weaknesses().awaits_snapshots,
    "this node is a new member, and cannot replace another one until the replicas have written snapshots; stop no node, "
    "and keep the data of removed nodes");
  return all;
}

void node_health::describe_preference(schema::NodeStatus::Builder status, status_entries& to) const {
  auto preferred = members_.follows_preference() ? members_.preferred_leader() : "";
  auto reason = preference_.why_not();
  status.setPreferredLeader(preferred);
  status.setPreferenceDelay(to_string(reason));
  to.flag("preferred", preferred == members_.self().name, "The node's settings prefer this node as the leader")
    .gauge("preference delay", static_cast<int>(reason),
           "Why the preferred node does not take over: 1 unready or lagging, 2 no contact with a member, 3 pause after a loss, "
           "4 short contact; otherwise 0");
}

void node_health::on_peer(const peer& change) {
  probes_.on_peer(change);
  send_probes();
}

void node_health::note_node_in_process(node_id other, const caf::strong_actor_ptr& actor) {
  if (actor)
    in_process_[other] = actor;
  else
    in_process_.erase(other);
}

void node_health::on_health_of_peer(schema::Health::Reader health) {
  if (auto other = health.getRound().getNode();
      !in_process_.contains(other) && !links_.table().leads_to(other, actor_.current_sender()))
    return events_.ignored("Health", "the sender is not a connected peer");
  probes_.on_health_of_peer(health);
  raise_.on_report(health.getRound().getNode(), health.getRaise(), actor_.clock().now());
}

void node_health::on_performed(const message<schema::Performed>& reported) {
  probes_.on_report(reported);
  if (reported->getNode() == options_.self && raise_.note_risk(reported->getRaiseRisk().cStr()))
    store_release_start();
}

void node_health::start() {
  schedule_round();
  store_crashes(crashes_.after_crash());
  store_release_start();
  if (crashes_.in_loop() > 0)
    options_.log->warn("this node has crashed {0} times in a row, so ok-to-stop relies on it only after {1} s; crashes={0}",
                       crashes_.in_loop(), crash_count::stable_after.count());
}

void node_health::stop(bool is_clean) {
  probes_.clear();
  in_process_.clear();
  if (!is_clean)
    return;
  store_crashes(crashes_.after_clean_stop());
  store_release_start();
}

/// A failure is ignored, because the node must run on a full disk, and the count protects no data.
void node_health::store_crashes(uint32_t count) {
  options_.files->submit(disk::lane::background, crash_count::store(*options_.files, options_.directory, count), {});
}

void node_health::schedule_round() {
  actor_.delayed_send(&actor_, timing::probe_interval, wake_atom_v);
}

void node_health::on_probe_timer() {
  schedule_round();
  auto now = actor_.clock().now();
  send_probes();
  if (probes_.is_stopping()) // A peer may have connected since the first announcement.
    links_.send_to_peers(stopping_atom_v, options_.self);
  // Links round their silence up, and the answers to probes may arrive in the first millisecond.
  auto active = links_.table().active_since(std::exchange(round_start_, now) - std::chrono::milliseconds{1}, now);
  for (auto& [other, actor] : in_process_)
    active.insert(other);
  if (crashes_.on_uptime(uptime()))
    store_crashes(crashes_.after_crash());
  if (raise_.take_hour(options_.host->wall_clock_ms()))
    store_release_start();
  auto judged = probes_.end_round(members_.known().all().latest(), active, now, weaknesses(),
                                  [&](auto health) { raise_.report(health.initRaise(), options_.host->wall_clock_ms(), now); });
  links_.send_to_peers(judged);
  for (auto& [other, actor] : in_process_)
    actor_.send(caf::actor_cast<node_actor>(actor), judged);
  for (auto* name : {"replica", "leader"})
    if (auto local = role(name))
      caf::anon_send(local, judged);
  report(judged);
  lead_if_preferred(*judged);
}

void node_health::lead_if_preferred(schema::Health::Reader judged) {
  using enum leader_preference::leading;
  if (!members_.follows_preference() || !role("leader"))
    return;
  auto& self = members_.self();
  auto contacts = watch().contacts();
  auto has_contact = [&](const member& other) {
    return contacts.contains(other.id) || !(other.has("acceptor") || other.has("leader") || other.has("replica"));
  };
  auto has_caught_up = !self.has("replica") || (members_.last_report() && !why_not_caught_up(*members_.last_report()));
  std::string_view leader = judged.getLeader().cStr();
  const leader_preference::round seen{.leader = leader.empty()        ? no_node
                                                : leader == self.name ? this_node
                                                                      : other_node,
                                      .is_preferred = members_.preferred_leader() == self.name,
                                      .is_fit = judged.getNoWrites().size() == 0 && has_caught_up && crashes_.in_loop() == 0,
                                      .has_contacts = std::ranges::all_of(members_.known().all().latest().nodes(), has_contact)};
  if (!preference_.on_round(seen, running_time()))
    return;
  mark_rare<"node: the preferred leader returns">();
  options_.log->info("this node is the preferred leader, and replaces node {0}; leader={0}", leader);
  caf::anon_send(role("leader"), lead_atom_v);
}

/// A failure is ignored, because the node must run on a full disk. Its next start then begins the day again.
void node_health::store_release_start() {
  // An operator must remove the option in order to go back. That must not raise the version at once, so a hold stores no time.
  auto is_held = options_.file->options_of("replica").flag("hold-version");
  auto until_ms = is_held ? raise_.start().time_ms : options_.host->wall_clock_ms();
  options_.files->submit(disk::lane::background, raise_.start().store(*options_.files, options_.directory, until_ms), {});
}

automatic_raise::outlook node_health::raise_outlook(const change_context& node) const {
  using enum automatic_raise::outlook::kind;
  auto found = raise_.judge(node.version_in_use(), node.latest(), node.now);
  if (found.what != planned)
    return found;
  if (node.engine_in_use().is_released())
    return {unready, "the engine is released"};
  for (auto& [other, link] : node.links.all()) // A joining node may become a member at any moment.
    if (link.connection() && !node.members.was_removed(other) && !link.connection()->newest.includes(raise_.start().target))
      return {unready, fmt::format("node {} runs another release", link.name)};
  return found;
}

void node_health::raise_version_if_due(const change_context& node) {
  auto next = raise_outlook(node);
  if (next.what != automatic_raise::outlook::kind::planned || next.wait.count() > 0 || !node.members.is_member(options_.self))
    return;
  auto version = cluster_version::higher(node.version_in_use(), raise_.start().target);
  events_.changed("raising the version", "all nodes have run their release for a day");
  builder<schema::Raise> raise;
  version.write(*raise);
  raise->setConfiguration(node.members.number());
  caf::anon_send(role("replica"), raise.finish());
}

void node_health::describe_raise(const change_context& node, schema::NodeStatus::Builder status, status_entries& to) const {
  using enum automatic_raise::outlook::kind;
  auto next = raise_outlook(node);
  auto version = to_string(cluster_version::higher(node.version_in_use(), raise_.start().target));
  auto time = std::chrono::milliseconds{options_.host->wall_clock_ms()} + next.wait;
  if (next.what == planned)
    status.setRaiseOutlook(
      std::format("It rises to {} by itself at {:%F %H:%M} UTC, unless a node restarts with replica.hold-version.", version,
                  std::chrono::ceil<std::chrono::minutes>(std::chrono::sys_time<std::chrono::milliseconds>{time})));
  else if (next.what != needless)
    status.setRaiseOutlook(fmt::format("It does not rise by itself now: {}.", next.reason));
  to.gauge("automatic raise timestamp ms", next.what == planned ? time : std::chrono::milliseconds{0},
           "When the version rises by itself, since 1970; 0 if that is not planned")
    .problem(
      "version-not-raised", next.what == risky,
      fmt::format("the cluster lacks the fixes of version {}, which might fail commands that work now: {}; check the upgrade "
                  "guide, and raise the version",
                  version, next.reason));
}

void node_health::send_probes() {
  for (auto& [to, content] : probes_.due(actor_.clock().now()))
    to->enqueue(actor_.ctrl(), caf::make_message_id(), std::move(content), actor_.context());
}

void node_health::on_probe_read(const message<schema::QueryReplies>& replies) {
  if (!probes_.on_read(*replies))
    events_.ignored("answer to a probe", "a later probe is in flight, or the replica has disconnected");
  builder<schema::Received> received;
  received->setAckOffset(replies->getAckOffset());
  actor_.send(caf::actor_cast<ack_receiver>(actor_.current_sender()), received.finish());
  send_probes();
}

/// Passes the health to the roles that want it, and logs when the majority is lost or back.
void node_health::report(const message<schema::Health>& judged) {
  for (auto& local : options_.roles)
    if (defines(local.name, &role_definition::wants_health))
      caf::anon_send(local.handle, judged);
  if (auto leader = leader_in(*judged); options_.service.report_leader && leader != reported_leader_)
    options_.service.report_leader(reported_leader_ = leader);
  if (history_.note(*judged, running_time()) && options_.connects)
    log_majority(judged->getHasMajority());
}

void node_health::log_majority(bool has_quorum) {
  auto& members = members_.known().all().latest();
  auto answering = probes_.answering(members, actor_.clock().now()).size();
  events_.changed(has_quorum ? "connected to a majority" : "without a majority",
                  has_quorum ? "enough acceptors answer" : "too few acceptors answer",
                  {{"answering", answering}, {"acceptors", members.acceptors().size()}});
  options_.service.report_status(has_quorum ? "a majority is reachable"
                                            : "no majority is reachable: commands cannot be performed");
  if (has_quorum)
    options_.log->info("a majority is reachable");
  else
    options_.log->error("no majority: {0} of {1} acceptors answer this node, counting its own; its clients get errors; "
                        "connected_acceptors={0}",
                        answering, members.acceptors().size());
}

// The next round reports the change. An immediate report would loop with a role that answers each Health.
void node_health::on_readiness(const role_readiness& reported) {
  if (!role(reported.role))
    return events_.ignored("readiness", "no local role has that name", {{"role", reported.role}});
  constexpr size_t max_reason_characters = 200; // The text travels in each round, and reaches terminals.
  probes_.on_readiness({reported.role, printable(reported.unready_reason, max_reason_characters)});
}

// The process announces its stop, or a peer passes such an announcement on.
void node_health::on_stopping(node_id stopping) {
  auto is_own = stopping == options_.self && !actor_.current_sender();
  if (!is_own && !links_.table().leads_to(stopping, actor_.current_sender()))
    return events_.ignored("announcement of a stop", "the sender is not that node", {{"peer", node_ref{stopping}}});
  probes_.on_stopping(stopping);
  if (is_own) {
    events_.changed("unready", "the node is about to stop");
    links_.send_to_peers(stopping_atom_v, options_.self);
  }
  report_now();
}

} // namespace synod
