#include "synod/actors/node/actor/node_manager.hpp"

#include "synod/actors/node/health/node_report.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/environment.hpp"
#include "synod/actors/role/hosting/error_handlers.hpp"
#include "synod/actors/role/records/durable_message.hpp"
#include "synod/actors/transport/actor_directory.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

constexpr std::chrono::seconds node_tick_interval{1};

void write_client_roles(const registry& definitions, schema::NodeStatus::Builder status) {
  std::vector<capnp::Text::Reader> names;
  for (auto& [name, role] : definitions.roles())
    if (!std::ranges::all_of(role.ports, &port_spec::is_optional))
      names.emplace_back(name.c_str());
  status.setClientRoles(kj::arrayPtr(names.data(), names.size()));
}

} // namespace

node_manager::node_manager(caf::actor_config& config, options opts)
  : pinned{config},
    options_{std::move(opts)},
    events_{*options_.host, "node"},
    members_{*this, options_, [this] { links_.repeat_hellos(); }},
    links_{*this,
           options_,
           members_,
           {.on_peer = [this](const peer& change) { notify_roles(change); },
            .learn = [this](const configurations& reported) { return learn(reported); }}},
    health_{*this, options_, members_, links_} {}

node_manager::behavior_type node_manager::make_behavior() {
  install_error_handlers(*this, options_.fatal);
  set_down_handler([this](const caf::down_msg& down) { on_down(down); });
  auto announce = [this](const std::string& role, caf::strong_actor_ptr handle) {
    notify_roles({.node = options_.self, .role = role, .handle = std::move(handle), .node_name = members_.self().name});
  };
  for (auto& role : options_.roles) {
    monitor(role.handle);
    announce(role.name, caf::actor_cast<caf::strong_actor_ptr>(role.handle));
  }
  announce("node", ctrl());
  links_.start();
  if (options_.connects)
    delayed_send(this, node_tick_interval, tick_atom_v);
  health_.start();
  return {
    [this](const message<schema::Hello>& hello, const node_links::handles& roles) { return links_.on_hello(hello, roles); },
    [this](tick_atom) { on_tick(); },
    [this](caf::connect_atom, node_id other) { links_.connect(other); },
    [](const io_completed& completion) { completion.then(completion.failure); },
    [this](const message<schema::Performed>& reported) { on_performed(reported); },
    [this](const message<schema::Durable>& reported) { on_durable(reported); },
    [this](const message<schema::LastRecord>& reported) { links_.on_last_record(*reported); },
    [this](const message<schema::Change>& requested) { return members_.on_change(requested, knowledge()); },
    [this](const message<schema::Query>& query) { forward_to_replica(caf::make_message(query)); },
    [this](const message<schema::Awaiting>& awaiting) { forward_to_replica(caf::make_message(awaiting)); },
    [this](const message<schema::Request>& request) { forward_to_replica(caf::make_message(request)); },
    [this](const message<schema::Subscribe>& request) { forward_to_replica(caf::make_message(request)); },
    [this](const message<schema::AskSnapshot>& request) { on_backup_request(request); },
    [this](const message<schema::Compare>& request) { forward_to_replica(caf::make_message(request)); },
    [this](caf::get_atom) { return links_.describing(*health_.judge()); },
    [this](status_atom) { return ask_roles(std::nullopt); },
    [this](explain_atom, uint64_t slot) { return ask_roles(slot); },
    [this](const peer& change) { on_peer_in_process(change); },
    [this](wake_atom) { health_.on_probe_timer(); },
    [this](const message<schema::Highest>& highest) { health_.on_highest(*highest); },
    [this](const message<schema::QueryReplies>& replies) { health_.on_probe_read(replies); },
    [this](const message<schema::Health>& of_peer) { health_.on_health_of_peer(*of_peer); },
    [this](const role_readiness& reported) { health_.on_readiness(reported); },
    [this](stopping_atom, node_id stopping) { health_.on_stopping(stopping); },
    [this](backup_atom) { return on_backup(); },
    [this](health_atom) { return health_.judge(); },
    [this](peers_atom) { return links_.table().connected_members(); },
  };
}

void node_manager::on_exit() {
  links_.stop();
  options_.roles.clear();
  health_.stop(fail_state() == caf::exit_reason::user_shutdown);
}

void node_manager::on_down(const caf::down_msg& down) {
  if (links_.on_down(down))
    return;
  for (auto& role : options_.roles)
    if (role.handle.address() == down.source && down.reason != caf::exit_reason::user_shutdown)
      options_.fatal("role " + role.name + " stopped unexpectedly: " + text_of(down.reason)); // Never run with a role missing.
}

void node_manager::on_tick() {
  delayed_send(this, node_tick_interval, tick_atom_v);
  options_.service.report_alive();
  links_.forget_unneeded();
  members_.retry_store();
  links_.connect_to_absent();
  heal();
  health_.raise_version_if_due(knowledge());
  links_.search_members();
  members_.leave_if_not_needed();
  members_.check_files();
  links_.send_record_number();
  links_.store_record_numbers();
}

// -- local roles --------------------------------------------------------------

/// Keeps the original sender, so that the replica replies directly.
void node_manager::forward_to_replica(caf::message content) {
  if (auto to = role("replica"))
    caf::actor_cast<caf::strong_actor_ptr>(to)->enqueue(current_sender(), caf::make_message_id(), std::move(content), context());
  else
    events_.ignored("message for a replica", "this node has no replica");
}

void node_manager::on_peer_in_process(const peer& change) {
  if (options_.connects)
    return;
  if (change.as<node_actor>())
    return health_.note_node_in_process(change.node, change.handle);
  notify_roles(change);
}

void node_manager::notify_roles(const peer& change) {
  for (auto& role : options_.roles)
    caf::anon_send(role.handle, change);
  health_.on_peer(change);
}

// -- members ------------------------------------------------------------------

/// Adopts and stores these configurations if they are later than the known ones. Returns whether they were.
bool node_manager::learn(const configurations& reported) {
  if (!members_.learn(reported))
    return false;
  links_.on_configurations(reported);
  members_.store();
  return true;
}

void node_manager::heal() {
  auto repair = members_.next_healing_step(knowledge());
  for (auto other : repair.to_dial)
    links_.connect_instead(other);
  if (!repair.proposal.empty())
    caf::anon_send(role("replica"), std::move(repair.proposal));
}

change_context node_manager::knowledge() const {
  return {.config = *members_.config(),
          .self = members_.self(),
          .members = members(),
          .links = links_.table(),
          .watch = health_.watch(),
          .known = *options_.known,
          .file = *options_.file,
          .now = clock().now(),
          .report = members_.last_report(),
          .last_read = health_.last_read(),
          .newest = options_.own_release.newest(),
          .engine = options_.own_release.engine()};
}

// Performed comes from the local replica, with the decided configurations, from a joiner that reports its progress,
// or from another replica in reply to a probe.
void node_manager::on_performed(const message<schema::Performed>& reported) {
  health_.on_performed(reported);
  if (reported->getBelow() == 0) // A loading replica has neither progress nor members.
    return;
  if (reported->getNode() != options_.self)
    return links_.on_progress_of_peer(*reported);
  if (members_.note_report(reported))
    health_.report_now(); // Sentinel would otherwise replace a killed master one round later.
  learn(configurations_of(reported->getConfigurations()));
  if (!members().is_member(options_.self)) // A change waits until a joiner has caught up.
    links_.send_to_peers(reported);
}

// The local replica's report is forwarded, so that every node knows whether the data of removed nodes is still needed.
void node_manager::on_durable(const message<schema::Durable>& reported) {
  if (reported->getNode() == options_.self && members().number() > 0)
    links_.send_to_peers(reported);
  members_.on_durable(*reported);
}

// -- status -------------------------------------------------------------------

/// Logs the first request of each backup, because a backup that is never completed has read the data too.
void node_manager::on_backup_request(const message<schema::AskSnapshot>& request) {
  constexpr size_t max_remembered = 16;
  if (auto sender = caf::actor_cast<caf::actor_addr>(current_sender()); !std::ranges::contains(backup_clients_, sender)) {
    options_.log->info("a backup has started to copy all data from this node: slot_out={}", request->getAbove() + 1);
    backup_clients_.push_front(sender);
    backup_clients_.resize(max_remembered);
  }
  forward_to_replica(caf::make_message(request));
}

/// The time is stored, because a rolling restart would otherwise raise a false alert. A failure to store it loses nothing else.
caf::ok_atom node_manager::on_backup() {
  options_.log->info("a backup of the cluster is complete");
  last_backup_ms_ = options_.host->wall_clock_ms();
  builder<schema::LastBackup> stored;
  stored->setTime(last_backup_ms_);
  auto store = [&files = *options_.files, path = options_.directory / last_backup_file, content = stored.finish().content()] {
    return write_in_place(files, path, content);
  };
  auto on_stored = [this](const caf::error& failure) {
    if (failure)
      options_.log->warn("cannot store the time of the backup: {}", text_of(failure));
  };
  options_.files->submit(disk::lane::background, store, {caf::actor_cast<caf::actor>(this), on_stored});
  return caf::ok_atom_v;
}

/// Asks the roles for their status, or for their data about a slot, and combines the replies that arrive in time.
node_manager::status_promise node_manager::ask_roles(std::optional<slot_number> explained) {
  struct gathered {
    role_replies replies;
    size_t missing = 1; // this call itself
  };
  auto promise = make_response_promise<message<schema::NodeStatus>>();
  auto all = std::make_shared<gathered>();
  auto finish_one = [this, all, promise]() mutable {
    if (--all->missing == 0)
      promise.deliver(status(all->replies));
  };
  for (auto& role : options_.roles) {
    if (explained ? !role.explains : role.name == actor_directory_name || role.name == embedded_client_name)
      continue;
    ++all->missing;
    auto on_reply = [all, finish_one](const message<schema::RoleStatus>& status) mutable {
      all->replies.received.push_back(status);
      finish_one();
    };
    auto on_error = [all, finish_one, name = role.name](const caf::error&) mutable {
      all->replies.silent_roles.push_back(name);
      finish_one();
    };
    if (explained)
      request(role.handle, timing::status_timeout, explain_atom_v, *explained).then(on_reply, on_error);
    else
      request(role.handle, timing::status_timeout, status_atom_v).then(on_reply, on_error);
  }
  finish_one();
  return promise;
}

message<schema::NodeStatus> node_manager::status(const role_replies& replies) const {
  auto& latest = members().all().latest();
  builder<schema::NodeStatus> built{32u << 10};
  built->setNode(members_.self().name);
  built->setId(options_.self);
  built->setVersion(release_version);
  built->setUptimeMs(static_cast<uint64_t>(health_.uptime().count()));
  auto judged = health_.judge();
  built->setHealth(*judged);
  write(latest, built->initMembers());
  built->setMembersFrom(members().all().latest_from());
  built->setIsRestored(members().is_restored());
  write_client_roles(*options_.definitions, *built);
  health_.write_peer_memory(latest, *built);
  auto roles = built->initRoles(static_cast<unsigned>(replies.received.size()));
  for (unsigned i = 0; i < roles.size(); ++i)
    roles.setWithCaveats(i, *replies.received[i]);
  auto of_node = health_.describe(*judged);
  of_node.gauge("last backup timestamp ms", std::chrono::milliseconds{last_backup_ms_},
                "When a backup last succeeded while this node was running, since 1970; 0 means never");
  for (auto* code : {"role-silent", "node-refused", "not-connected", "older-copy-voted", "waiting"}) // Each code needs a series.
    of_node.problem(code, false, {});
  for (auto& role : replies.silent_roles)
    of_node.problem("role-silent", true,
                    "role " + role + " of this node is not running or does not answer; check the node's log");
  health_.describe_preference(*built, of_node);
  health_.describe_raise(knowledge(), *built, of_node);
  links_.table().describe(*built, of_node, clock().now());
  members_.describe(*built, of_node, knowledge());
  auto is_member = members().is_member(options_.self);
  of_node.problem(
    "data-lost",
    !is_member && latest.find(members_.self().name) && !judged->getHasMajority() && health_.uptime() >= absence_warning_delay,
    "this node has lost its data, and no majority of the members answers to replace it; check its log for refusals, and start "
    "the members that have their data; only if no majority has it, restore the cluster from the surviving data directories");
  status_entries of_process;
  if (options_.describe_process)
    options_.describe_process(*built, of_process);
  auto own = built->initOwn(2);
  of_node.write("node", own[0]);
  of_process.write("process", own[1]);
  collect_problems(*built);
  return built.finish();
}

} // namespace synod
