#include "synod/actors/node/process/node_manager.hpp"

#include "synod/actors/node/health/node_report.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/role/check_invariant.hpp"
#include "synod/actors/role/environment.hpp"
#include "synod/actors/role/error_handlers.hpp"
#include "synod/actors/role/error_text.hpp"
#include "synod/actors/role/internal/durable_message.hpp"
#include "synod/actors/role/peers.hpp"
#include "synod/actors/transport/actor_directory.hpp"

#include <spdlog/fmt/ranges.h>
#include <spdlog/spdlog.h>

namespace synod {

namespace {

constexpr std::chrono::seconds node_tick_interval{1};
constexpr std::chrono::seconds role_status_timeout{2};
constexpr std::chrono::seconds change_poll_timeout{10};
/// A node without a replica cannot see when a configuration applies, and assumes it after this time.
constexpr std::chrono::minutes assumed_to_apply_after{1};

} // namespace

node_manager::node_manager(caf::actor_config& config, options opts)
  : node_actor::base{config},
    options_{std::move(opts)},
    events_{*options_.host, "node"},
    config_{std::make_shared<const cluster>(options_.members.now(*options_.file, options_.self))},
    hello_{config_, options_.self, options_.known, options_.own_release},
    links_{self(), options_.members, options_.links, options_.seed, *options_.log} {
  // Each connector needs a thread. Create them in the constructor, so that a failure prevents the node from starting.
  if (options_.connects)
    links_.add_members(*config_, clock().now());
}

node_manager::behavior_type node_manager::make_behavior() {
  install_error_handlers(*this, options_.fatal);
  set_down_handler([this](const caf::down_msg& down) { on_down(down); });
  for (auto& role : options_.roles) {
    monitor(role.handle);
    notify_roles({options_.self, role.name, caf::actor_cast<caf::strong_actor_ptr>(role.handle)});
  }
  notify_roles({options_.self, "node", caf::strong_actor_ptr{ctrl()}});
  for (auto& [other, link] : links_.all())
    connect(other);
  if (options_.connects)
    delayed_send(this, node_tick_interval, tick_atom_v);
  delayed_send(this, health_probes::interval, wake_atom_v);
  return {
    [this](const message<schema::Hello>& hello, const handles& roles) { return on_hello(hello, roles); },
    [this](tick_atom) { on_tick(); },
    [this](caf::connect_atom, node_id other) { connect(other); },
    [](const io_completed& completion) { completion.then(completion.failure); },
    [this](const message<schema::Performed>& reported) { on_performed(reported); },
    [this](const message<schema::Durable>& reported) { on_durable(reported); },
    [this](const message<schema::Change>& requested) { return on_change(requested); },
    [this](const message<schema::Query>& query) { forward_to_replica(caf::make_message(query)); },
    [this](const message<schema::Request>& request) { forward_to_replica(caf::make_message(request)); },
    [this](const message<schema::Subscribe>& request) { forward_to_replica(caf::make_message(request)); },
    [this](const message<schema::AskSnapshot>& request) { forward_to_replica(caf::make_message(request)); },
    [this](const message<schema::Compare>& request) { forward_to_replica(caf::make_message(request)); },
    [this](caf::get_atom) { return hello_.describing(*health(), options_.members.is_self_sufficient()); },
    [this](status_atom) { return ask_roles(std::nullopt); },
    [this](explain_atom, uint64_t slot) { return ask_roles(slot); },
    [this](const peer& change) { on_peer_in_process(change); },
    [this](wake_atom) { on_probe_timer(); },
    [this](const message<schema::Highest>& highest) { probes_.on_highest(*highest, clock().now()); },
    [this](const message<schema::QueryReplies>& replies) { on_probe_read(replies); },
    [this](const message<schema::Health>& of_peer) {
      if (!links_.leads_to(of_peer->getRound().getNode(), current_sender()))
        return events_.ignored("Health", "the sender is not a connected peer");
      probes_.on_round_of_peer(of_peer->getRound());
    },
    [this](stopping_atom, node_id stopping) { on_stopping(stopping); },
    [this](backup_atom) {
      on_backup();
      return caf::ok_atom_v;
    },
    [this](health_atom) { return health(); },
    [this](peers_atom) { return links_.connected_members(); },
  };
}

void node_manager::on_exit() {
  for (auto& connector : links_.remove_if([](node_id) { return true; }))
    send_exit(connector, caf::exit_reason::user_shutdown);
  options_.roles.clear();
  probes_.clear();
}

void node_manager::on_down(const caf::down_msg& down) {
  for (auto& [other, link] : links_.all())
    if (link.connection() && link.connection()->actor->address() == down.source) {
      links_.find(other)->refused.reset(); // Any refusal concerned another process that claimed to be this peer.
      return link_down(other, text_of(down.reason));
    }
  for (auto& role : options_.roles)
    if (role.handle.address() == down.source && down.reason != caf::exit_reason::user_shutdown)
      options_.fatal("role " + role.name + " stopped unexpectedly: " + text_of(down.reason)); // Never run with a role missing.
}

void node_manager::on_tick() {
  delayed_send(this, node_tick_interval, tick_atom_v);
  options_.service.report_alive();
  forget_links();
  if (std::exchange(retry_store_, false))
    store_members();
  for (auto other : links_.report_absent(clock().now()))
    connect_instead(other);
  auto repair = healing_.on_tick(knowledge());
  for (auto other : repair.to_dial)
    connect_instead(other);
  if (!repair.proposal.empty())
    caf::anon_send(find_role(options_.roles, "replica"), std::move(repair.proposal));
  search_members();
  leave_if_not_needed();
  check_files();
  send_record_number();
  store_record_numbers();
}

void node_manager::send_to_peers(const auto&... content) {
  for (auto& [other, link] : links_.all())
    if (link.connection()) {
      check_invariant(!is_voting_copy_, "links", "an older copy is connected to node {}", link.name);
      send(caf::actor_cast<node_actor>(link.connection()->actor), content...);
    }
}

/// Returns a completion that calls `then` on success. A disk error is fatal, except for a full disk if `when_full` is given.
disk::completion node_manager::when_stored(std::function<void()> then, std::function<void()> when_full) {
  return {caf::actor_cast<caf::actor>(this), [this, then = std::move(then), when_full = std::move(when_full)](auto& failure) {
            if (when_full && is_disk_full(failure))
              when_full();
            else if (failure)
              options_.fatal("node: " + text_of(failure));
            else
              then();
          }};
}

// -- local roles --------------------------------------------------------------

caf::actor find_role(const std::vector<local_role>& roles, std::string_view name) {
  auto found = std::find_if(roles.begin(), roles.end(), [&](auto& role) { return role.name == name; });
  return found == roles.end() ? caf::actor{} : found->handle;
}

/// Keeps the original sender, so that the replica replies directly.
void node_manager::forward_to_replica(caf::message content) {
  if (auto to = find_role(options_.roles, "replica"))
    caf::actor_cast<caf::strong_actor_ptr>(to)->enqueue(current_sender(), caf::make_message_id(), std::move(content), context());
  else
    events_.ignored("message for a replica", "this node has no replica");
}

void node_manager::on_peer_in_process(const peer& change) {
  if (options_.connects)
    return;
  in_process_.erase(change.node);
  if (change.handle)
    in_process_.insert(change.node);
  notify_roles(change);
}

void node_manager::notify_roles(const peer& change) {
  for (auto& role : options_.roles)
    caf::anon_send(role.handle, change);
  probes_.on_peer(change);
  send_probes();
}

// -- members ------------------------------------------------------------------

/// Adopts and stores these configurations if they are later than the known ones. Returns whether they were.
bool node_manager::learn(const configurations& reported) {
  if (!options_.members.learn(reported, options_.self))
    return false;
  learned_at_ = clock().now();
  healing_.on_change(config_->members().latest(), reported.latest(), learned_at_);
  events_.changed("using a later configuration", "the local replica or a peer reported it",
                  {{"configuration", reported.latest().number()}, {"from_slot", reported.latest_from()}});
  std::vector<std::string> names;
  for (auto& peer_node : reported.latest().nodes())
    names.push_back(peer_node.name);
  options_.log->info("configuration {}: {}", reported.latest().number(), fmt::join(names, ", "));
  config_ = std::make_shared<const cluster>(options_.members.now(*options_.file, options_.self));
  check_invariant(config_->find(options_.self) != nullptr, "own node", "this node has no description in configuration {}",
                  options_.members.number());
  hello_ = hello_exchange{config_, options_.self, options_.known, options_.own_release};
  options_.known->keep_only(reported);
  update_links();
  store_identities([] {});
  store_members();
  return true;
}

/// Stores the configurations, then passes them on to all peers. A full disk only postpones this: after a crash, the node would
/// learn them again.
void node_manager::store_members() {
  options_.files->submit(disk::lane::background, options_.members.remember(*options_.files, options_.directory),
                         when_stored(
                           [this] {
                             auto& all = options_.members.all();
                             auto* successor = options_.members.has_left() ? all.latest().find(self().name) : nullptr;
                             if (successor && config_->self_healing && !has_moved(all, successor->id, self().address))
                               options_.refuse_directory("this node was replaced while it had another data directory", true);
                             else if (options_.members.has_left())
                               options_.service.leave();
                             repeat_hellos();
                           },
                           [this] {
                             retry_store_ = true;
                             events_.delayed("storing the configuration", "the disk is full");
                           }));
}

void node_manager::update_links() {
  if (!options_.connects)
    return;
  for (auto other : links_.add_members(*config_, clock().now()))
    connect(other);
  for (auto& other : options_.members.all().latest().nodes()) // A connected member may have been a joiner until now.
    if (auto* up = links_.connection_to(other.id); up && other.name != self().name && is_remembered(other))
      options_.known->accept(other.id, other.name, up->start, up->announced);
}

/// A removed node is needed until the next configuration applies, because its acceptor still votes on the earlier slots.
void node_manager::forget_links() {
  auto& members = options_.members;
  auto applies =
    last_report_ ? last_report_->getBelow() >= members.all().latest_from() : clock().now() - learned_at_ > assumed_to_apply_after;
  auto is_needed = [&](node_id other) { return members.is_member(other) || (!applies && members.was_removed(other)); };
  for (auto& connector : links_.remove_if([&](node_id other) { return !links_.connection_to(other) && !is_needed(other); }))
    send_exit(connector, caf::exit_reason::user_shutdown);
}

change_context node_manager::knowledge() const {
  return {*config_,
          self(),
          options_.members,
          links_,
          *options_.known,
          clock().now(),
          last_report_,
          probes_.last_read(),
          options_.own_release.newest()};
}

message<schema::ChangeState> node_manager::on_change(const message<schema::Change>& requested) {
  using outcome = schema::ChangeState::Outcome;
  auto step = answer_change(*requested, knowledge());
  awaited_until_ = step.reply->getOutcome() == outcome::WAITS ? clock().now() + change_poll_timeout : clock().now();
  if (step.reply->getConfiguration() != requested->getPrevious().getConfiguration()
      || cluster_version::of(*step.reply) != cluster_version::of(requested->getPrevious()))
    options_.log->info("request of synod-ctl: {}", step.reply->getText().cStr());
  if (!step.to_send.empty())
    caf::anon_send(find_role(options_.roles, requested->isMoveLeader() ? "leader" : "replica"), std::move(step.to_send));
  if (step.reply->getOutcome() == outcome::REFUSED)
    events_.refused("change", step.reply->getText().cStr());
  else if (step.reply->getOutcome() == outcome::WAITS)
    events_.delayed("change", step.reply->getText().cStr());
  else
    events_.changed("done with an operator's request", step.reply->getText().cStr());
  return step.reply;
}

// Performed comes from the local replica, with the decided configurations, from a joiner that reports its progress,
// or from another replica in reply to a probe.
void node_manager::on_performed(const message<schema::Performed>& reported) {
  auto from = reported->getNode();
  probes_.on_report(reported);
  if (from != options_.self) {
    if (auto* link = links_.find(from))
      link->slot_out = reported->getBelow();
    else if (options_.connects)
      events_.ignored("performed", "the sender is neither the local replica nor a known peer", {{"peer", node_ref{from}}});
    return;
  }
  if (std::exchange(last_report_, reported)->getLeader() != reported->getLeader())
    report_health(health()); // Sentinel's master follows the leader, and would otherwise move one round later.
  learn(configurations_of(reported->getConfigurations()));
  if (!options_.members.is_member(options_.self)) // A change waits until a joiner has caught up.
    send_to_peers(reported);
}

// Durable comes from a peer with the last durable record of its log, or from a replica with its latest snapshot. The local
// replica's report is forwarded to the peers, so that every node knows whether the data of removed nodes is still needed.
void node_manager::on_durable(const message<schema::Durable>& reported) {
  auto& members = options_.members;
  if (reported->getRecord() > 0) {
    if (auto from = reported->getNode(); links_.leads_to(from, current_sender()))
      options_.known->note_record(from, {links_.connection_to(from)->start, reported->getRecord()});
    else
      events_.ignored("durable", "the sender is not the connected peer", {{"peer", node_ref{reported->getNode()}}});
    return;
  }
  if (reported->getNode() == options_.self && members.number() > 0)
    send_to_peers(reported);
  members.note_durable(reported->getNode(), reported->getLatest());
  leave_if_not_needed();
}

void node_manager::leave_if_not_needed() {
  auto& members = options_.members;
  if (members.has_left() || !members.may_leave(options_.self) || clock().now() < awaited_until_)
    return;
  events_.changed("leaving", "the node was removed and enough members have durable snapshots",
                  {{"configuration", members.number()}});
  options_.log->warn("this node was removed from the cluster by configuration {} and is no longer needed; stopping",
                     members.number());
  members.leave();
  store_members();
}

/// Deletes data that was set aside, and looks whether the operator has corrected a cluster file that differs from the members.
void node_manager::check_files() {
  auto& members = options_.members;
  auto& files = *options_.files;
  if (!members.is_member(options_.self))
    return;
  if ((members.is_self_sufficient() || !self().has_paxos_role()) && std::exchange(options_.has_previous, false))
    files.submit(disk::lane::bulk,
                 [&files, path = options_.directory / data_directory::previous_folder] { return files.remove(path); },
                 {caf::actor_cast<caf::actor>(this), [this](const caf::error& failure) {
                    failure ? options_.log->warn("cannot delete the data that was set aside: {}", text_of(failure))
                            : options_.log->info("deleted the data that was set aside, because this node is a member again");
                  }});
  if (!options_.read_file || !members.contradiction(*next_file_) || std::exchange(is_reading_file_, true))
    return;
  auto found = std::make_shared<cluster>(*next_file_);
  auto read = [found, read_file = options_.read_file] {
    if (auto file = read_file()) // An unreadable file corrects nothing.
      *found = std::move(*file);
    return caf::error{};
  };
  files.submit(disk::lane::bulk, read, when_stored([this, found] {
                 next_file_ = found;
                 is_reading_file_ = false;
               }));
}

/// Sends the last durable record of the acceptor's log to the other nodes. They store it to detect an older copy of this
/// directory.
void node_manager::send_record_number() {
  auto acceptor = find_role(options_.roles, "acceptor");
  if (!acceptor)
    return;
  request(acceptor, node_tick_interval, record_atom_v)
    .then(
      [this](uint64_t record_number) {
        if (record_number <= options_.known->own.record_number)
          return;
        options_.known->own.record_number = record_number;
        builder<schema::Durable> durable;
        durable->setNode(options_.self);
        durable->setRecord(record_number);
        send_to_peers(durable.finish());
      },
      [](const caf::error&) {}); // The next tick asks again.
}

void node_manager::store_record_numbers() {
  if (is_storing_record_numbers_ || !options_.known->has_changed())
    return;
  is_storing_record_numbers_ = true;
  auto done = [this] { is_storing_record_numbers_ = false; }; // If the disk is full, the next new record causes a retry.
  options_.files->submit(disk::lane::background, options_.known->store(*options_.files), when_stored(done, done));
}

// -- health -------------------------------------------------------------------

message<schema::Health> node_manager::health() const {
  auto now = clock().now();
  auto& members = options_.members.all().latest();
  auto linked = links_.reachable(now - health_probes::lifetime, now);
  for (auto other : in_process_)
    linked.insert(other);
  return probes_.judge(members, linked, now);
}

void node_manager::on_probe_timer() {
  delayed_send(this, health_probes::interval, wake_atom_v);
  auto now = clock().now();
  history_.on_timer(now);
  send_probes();
  if (probes_.is_stopping()) // A peer may have connected since the first announcement.
    send_to_peers(stopping_atom_v, options_.self);
  // Links round their silence up, and the answers to probes may arrive in the first millisecond.
  auto active = links_.reachable(std::exchange(round_start_, now) - std::chrono::milliseconds{1}, now);
  for (auto other : in_process_)
    active.insert(other);
  auto judged = probes_.end_round(options_.members.all().latest(), active, now);
  send_to_peers(judged);
  if (auto replica = find_role(options_.roles, "replica"))
    caf::anon_send(replica, judged);
  report_health(judged);
}

void node_manager::send_probes() {
  for (auto& [to, content] : probes_.due(clock().now()))
    to->enqueue(ctrl(), caf::make_message_id(), std::move(content), context());
}

void node_manager::on_probe_read(const message<schema::QueryReplies>& replies) {
  if (!probes_.on_read(*replies))
    events_.ignored("answer to a probe", "a later probe is in flight, or the replica has disconnected");
  builder<schema::Received> received;
  received->setAckOffset(replies->getAckOffset());
  send(caf::actor_cast<ack_receiver>(current_sender()), received.finish());
  send_probes();
}

/// Passes the health to the gateway, and logs when the majority is lost or back.
void node_manager::report_health(const message<schema::Health>& judged) {
  if (auto gateway = find_role(options_.roles, "gateway"))
    caf::anon_send(gateway, judged);
  if (!history_.note(*judged, clock().now()) || !options_.connects)
    return;
  auto has_quorum = judged->getHasMajority();
  auto& members = options_.members.all().latest();
  auto answering = probes_.answering(members, clock().now()).size();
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

// The process announces its stop, or a peer passes such an announcement on.
void node_manager::on_stopping(node_id stopping) {
  auto is_own = stopping == options_.self && !current_sender();
  if (!is_own && !links_.leads_to(stopping, current_sender()))
    return events_.ignored("announcement of a stop", "the sender is not that node", {{"peer", node_ref{stopping}}});
  probes_.on_stopping(stopping);
  if (is_own) {
    events_.changed("unready", "the node is about to stop");
    send_to_peers(stopping_atom_v, options_.self);
  }
  report_health(health());
}

/// The time is stored, because a rolling restart would otherwise raise a false alert. A failure to store it loses nothing else.
void node_manager::on_backup() {
  options_.last_backup_ms = options_.host->wall_clock_ms();
  builder<schema::LastBackup> stored;
  stored->setTime(options_.last_backup_ms);
  auto store = [&files = *options_.files, path = options_.directory / last_backup_file, content = stored.finish().content()] {
    return write_in_place(files, path, content);
  };
  options_.files->submit(disk::lane::background, store, {caf::actor_cast<caf::actor>(this), [this](const caf::error& failure) {
                                                           if (failure)
                                                             options_.log->warn("cannot store the time of the backup: {}",
                                                                                text_of(failure));
                                                         }});
}

// -- status -------------------------------------------------------------------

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
      request(role.handle, role_status_timeout, explain_atom_v, *explained).then(on_reply, on_error);
    else
      request(role.handle, role_status_timeout, status_atom_v).then(on_reply, on_error);
  }
  finish_one();
  return promise;
}

message<schema::NodeStatus> node_manager::status(const role_replies& replies) const {
  auto now = clock().now();
  auto& latest = options_.members.all().latest();
  builder<schema::NodeStatus> built{32u << 10};
  built->setNode(self().name);
  built->setId(options_.self);
  built->setVersion(release_version);
  built->setUptimeMs(static_cast<uint64_t>(history_.uptime(now).count()));
  auto judged = health();
  built->setHealth(*judged);
  write(latest, built->initMembers());
  auto roles = built->initRoles(static_cast<unsigned>(replies.received.size()));
  for (unsigned i = 0; i < roles.size(); ++i)
    roles.setWithCaveats(i, *replies.received[i]);
  auto of_node = history_.describe(*judged, latest, probes_.answering(latest, now).size(), now);
  of_node.gauge("last backup timestamp ms", std::chrono::milliseconds{options_.last_backup_ms},
                "When synod-ctl backup last succeeded while this node was running, since 1970; 0 means never");
  for (auto* code : {"role-silent", "node-refused", "not-connected", "older-copy-voted", "waiting"}) // Each code needs a series.
    of_node.problem(code, false, {});
  for (auto& role : replies.silent_roles)
    of_node.problem("role-silent", true,
                    "role " + role + " of this node is not running or does not answer; check the node's log");
  links_.describe(*built, of_node, now);
  healing_.describe(*built, of_node);
  of_node.flag("self sufficient", !knowledge().awaits_snapshots({}), "The members need no data of former members");
  for (auto& [other, known] : options_.known->all())
    if (known.has_voted_as_copy && options_.members.is_member(other))
      of_node.problem("older-copy-voted", true, voting_copy_error(known.name));
  auto is_member = options_.members.is_member(options_.self);
  auto difference = options_.members.contradiction(*next_file_);
  auto lacks_member = std::ranges::any_of(latest.nodes(), [this](auto& node) { return !next_file_->find(node.name); });
  of_node.problem("file-differs", is_member && difference,
                  "on this node, " + difference.value_or("")
                    + (lacks_member
                         ? "; update the file on every host, or a node could found a second cluster after losing its disk"
                         : "; start the new nodes and run synod-ctl apply, or delete them from the file"));
  of_node.problem(
    "data-lost",
    !is_member && latest.find(self().name) && !judged->getHasMajority() && history_.uptime(now) >= absence_warning_delay,
    "this node has lost its data, and no majority of the members answers to replace it; start the members that have "
    "their data, or else run synod-ctl restore with the surviving data directories");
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
