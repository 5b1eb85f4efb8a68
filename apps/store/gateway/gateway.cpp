#include "synod/apps/store/gateway/gateway.hpp"

#include "synod/actors/role/hosting/error_handlers.hpp"
#include "synod/messages/reserved_commands.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

constexpr std::chrono::milliseconds gateway_tick_interval{100};
constexpr int max_timeouts = 4;                     // No command waits longer than so many times `request-timeout`.
constexpr std::chrono::seconds max_health_delay{1}; // After this time, `Health` shows that the local replica lags.
constexpr size_t max_closed_streams = 64;           // in one Alive; the oldest reads come first, as they do at the replica

// The tickets of the gateway's own operations.
constexpr uint64_t own_connection = UINT64_MAX;
enum own_operation : uint64_t { position_read, subscriber_report, first_settlement };

std::string error_of(session_failure failure, std::string_view why, bool waits_for_replica) {
  const std::string cause = waits_for_replica ? "the replica was busy until the time limit (see synod-ctl status)"
                                              : "no majority answered within the time limit";
  switch (failure) {
    case session_failure::not_sent:
      return "TRYAGAIN " + cause + ": the command was not performed";
    case session_failure::refused:
      return why.empty() ? "TRYAGAIN the replica's queue is full: the command was not performed" : std::string{why};
    case session_failure::too_many_sessions:
      return "TRYAGAIN there are too many sessions: the command was not performed";
    case session_failure::timed_out:
      return "UNKNOWN " + cause + ": the command may or may not have been performed";
    case session_failure::session_lost:
      return "UNKNOWN the connection to the replica was lost: the command may or may not have been performed";
    case session_failure::not_read:
      return "TIMEOUT " + cause + ": nothing was read";
    case session_failure::read_refused:
      return "TRYAGAIN too many reads wait at the replica: nothing was read";
  }
  return "ERR";
}

} // namespace

gateway::gateway(caf::actor_config& config, environment_ptr environment, std::shared_ptr<sockets> clients, options opts)
  : observed{config},
    environment_{std::move(environment)},
    sockets_{std::move(clients)},
    options_{std::move(opts)},
    session_{{.timeout = options_.request_timeout,
              .lifetime = options_.session_lifetime,
              .outstanding_limit_bytes = options_.outstanding_limit_bytes,
              .seed = environment_->random(),
              .takes_packed = true},
             events_},
    profile_{.commands{local_commands(), options_.machine->traits().commands},
             .settings = options_.settings,
             .master_names = options_.master_names,
             .has_replica = options_.has_replica,
             .can_watch = options_.machine->traits().transactions != nullptr,
             .may_block = options_.machine->traits().is_blocking(),
             .has_readers = options_.machine->traits().reader_threads > 0},
    warnings_{[host = environment_](const std::string& line) { host->log().warn("gateway {}", line); }},
    receipts_{hash_for_digest(options_.node_name, static_cast<uint64_t>(environment_->wall_clock_us())),
              max_timeouts * options_.request_timeout + 5 * receipt_tracker::time_to_store},
    subscribed_{static_cast<uint64_t>(environment_->wall_clock_us())},
    clients_{*sockets_,
             shared_,
             {options_.max_clients, options_.unread_limit_bytes, options_.unread_timeout, options_.idle_timeout,
              options_.request_timeout}},
    lagging_backoff_{gateway_tick_interval, options_.request_timeout} {
  slow_.threshold = options_.slowlog_threshold;
  sockets_->events(this);
  if (gateway_services& services = *this; options_.sentinel_sockets)
    sentinel_.emplace(options_.sentinel_sockets, options_.max_clients, services, shared_);
}

gateway::behavior_type gateway::make_behavior() {
  install_error_handlers(*this, environment_);
  set_exit_handler([this](caf::exit_msg& exit_message) { on_exit_message(exit_message); });
  now_ = rate_.since = clock().now();
  readiness_.start(now_);
  sessionless_since_ = environment_->boot_clock();
  delayed_send(this, gateway_tick_interval, tick_atom_v);
  return {
    [this](const peer& change) { on_peer(change); },
    [this](status_atom) { return sending_gateway() ? status_for_gateways() : status(); },
    [this](const message<schema::Health>& health) { on_health(health); },
    [this](const message<schema::NodeStatus>& status) { on_node_status(status); },
    [this](const message<schema::Opened>& opened) { on_opened(opened); },
    [this](const message<schema::CommandReplies>& replies) { on_command_replies(replies); },
    [this](const message<schema::QueryReplies>& replies) { on_query_replies(replies); },
    [this](tick_atom) { on_tick(); },
    [this](const message<schema::Notifications>& page) { on_notifications(page); },
    [this](const message<schema::RoleStatus>& status) { on_gateway_status(status); },
    [this](const message<schema::SessionOwners>& owners) { on_session_owners(owners); },
    [this](wake_atom) { on_wake(); },
    [this](health_atom) { request_brief_status(); },
  };
}

/// Requests an `on_turn_end`, which sends the replies that the messages produced. Clears the context, because socket events
/// arrive between calls of `resume`, outside of any execution unit.
caf::resumable::resume_result gateway::resume(caf::execution_unit* unit, size_t max_messages) {
  auto result = observed::resume(unit, max_messages);
  sockets_->end_turn_soon();
  context(nullptr);
  return result;
}

void gateway::on_tick() {
  delayed_send(this, gateway_tick_interval, tick_atom_v);
  auto now = now_ = clock().now();
  watch_for_outage();
  session_.on_tick(now, *this, timeout_grace());
  rate_.measure(session_.submitted(), now);
  access_.on_tick();
  note_idle_without_session();
  listening_.on_tick(now);
  clients_.on_tick(session_.refusal(), timeout_grace());
  if (sentinel_)
    sentinel_->on_tick();
  if (access_.replace_users(environment_->users()))
    clients_.renew_logins();
  warnings_.flush(now);
  replicas_.send_acks(*this);
  flush();
  exit_if_drained();
}

// -- sockets --------------------------------------------------------------------

bool gateway::on_connect(uint64_t id, std::string remote, std::string local, std::string& refusal) {
  if (shutdown_) {
    events_.refused("connection", "the gateway is shutting down", {{"address", remote}});
    return false;
  }
  if (!clients_.has_space_for(remote)) {
    refusal = "-ERR max number of clients reached\r\n";
    return false;
  }
  clients_.add({id, {std::move(remote), std::move(local)}, {options_.command_limit_bytes}, clock().now(), *this, shared_});
  return true;
}

void gateway::on_bytes(uint64_t id, std::string_view bytes) {
  now_ = clock().now();
  outages_.note_running(environment_->boot_clock());
  if (auto* client = outages_.is_input_late() && sockets_->has_ended(id) ? clients_.touch(id) : nullptr) {
    mark_rare<"gateway: refuses the writes of a client that has closed during a pause">();
    outages_.note_late_input();
    client->abandon();
  }
  clients_.receive(id, bytes);
}

void gateway::on_end(uint64_t id) {
  if (auto* client = clients_.touch(id))
    return client->end_input();
  events_.ignored("end of input", "the client is disconnected", {{"client", id}});
}

void gateway::on_sent(uint64_t id) {
  if (auto* reader = clients_.touch(id))
    reader->note_use(clock().now());
}

void gateway::on_turn_end() {
  if (clients_.collect_ready())
    now_ = clock().now();
  clients_.serve_all();
  if (clients_.has_yielded())
    wake_soon();
  flush();
  if (shutdown_)
    hand_over_if_idle();
}

// -- commands -------------------------------------------------------------------

bool gateway::accepts_commands() const {
  return !readiness_.refuses_commands() && !(shutdown_ && shutdown_->is_out_of_time);
}

void gateway::submit(ticket origin, arguments command, route way) {
  auto pack = [&](auto& to) { to.command(command); };
  if (way == route::read)
    session_.read(origin, now_, pack);
  else
    session_.submit(origin, now_, pack);
  if (session_.full())
    flush();
}

void gateway::submit_versions(ticket origin, arguments keys, route way) {
  auto pack = [&](auto& to) { to.versions(keys); };
  if (way == route::read)
    session_.read_alone(origin, now_, pack);
  else
    session_.submit(origin, now_, pack);
  if (session_.full())
    flush();
}

void gateway::submit_transaction(ticket origin, const transaction& whole) {
  std::vector<std::span<const std::string>> commands;
  for (auto& command : whole.commands())
    if (!command.local())
      commands.push_back(command.args);
  session_.submit(origin, now_, [&](auto& to) { to.transaction(whole.watched(), commands); });
  if (session_.full())
    flush();
}

/// Sends everything that waits for the replica. Leaves that replica only when each write has its reply or its timeout, because
/// the writers would otherwise be disconnected.
void gateway::flush() {
  if (waits_to_leave_ && session_.awaits_replies())
    return;
  if (std::exchange(waits_to_leave_, false))
    if (auto* why = reason_to_leave())
      leave_replica(why);
  request_notifications();
  report_subscribers();
  settle_receipts();
  replicas_.flush(*this, session_);
  if (auto* observer = step_observer::current; observer && observer->watches_clients()) [[unlikely]]
    session_.for_each_in_flight([&](uint64_t id, auto& sent) { observer->on_operation(clients_.address_of(id), sent); });
}

// -- replies --------------------------------------------------------------------

void gateway::on_opened(const message<schema::Opened>& opened) {
  if (opened->isLagging())
    return on_replica_lagging();
  now_ = clock().now();
  if (session_.accepts(*opened)) {
    if (may_have_late_commands(*opened)) {
      mark_rare<"gateway: learns of a closed session when it opens the next one">(!sessionless_since_);
      reset_connections();
    }
    sessionless_since_.reset();
    drop_abandoned_commands();
  }
  session_.on_opened(opened, now_, *this);
  if (opened->isSession() && replicas_.current()) {
    send_alive(); // Large commands may delay the next one.
    lagging_backoff_.reset();
    clients_.touch_listeners(); // An attempt may have waited for the session.
  }
  flush();
}

void gateway::watch_for_outage() {
  outages_.note_running(environment_->boot_clock());
  if (auto since = session_.waits_since())
    outages_.note_wait(now_ - *since);
}

/// Abandons whole connections, because a later command must not take effect without an earlier one.
void gateway::drop_abandoned_commands() {
  watch_for_outage();
  if (!outages_.are_commands_late())
    return;
  clients_.abandon_closed();
  auto before = session_.waiting();
  session_.drop_unsent([this](uint64_t id) { return id != own_connection && clients_.is_abandoned(id); }, *this);
  mark_rare<"gateway: drops the commands of a client that has given up">(session_.waiting() < before);
  if (session_.waiting() < before)
    environment_->log().info("gateway drops the commands of clients that have closed during an outage; commands={}",
                             before - session_.waiting());
}

/// A slow start must not disconnect the clients that arrive at its end. The previous tick counts, because connections may have
/// waited in the kernel since then.
void gateway::note_idle_without_session() {
  auto previous = std::exchange(previous_tick_, environment_->boot_clock());
  if (sessionless_since_ && clients_.size() == 0 && session_.waiting() == 0)
    sessionless_since_ = std::max(*sessionless_since_, previous);
}

/// Uses the boot clock, because the actors' clock stands still while the host is suspended.
bool gateway::may_have_late_commands(schema::Opened::Reader opened) const {
  if (sessionless_since_)
    return environment_->boot_clock() - *sessionless_since_ >= options_.times.node_silence();
  return !opened.getContinues();
}

/// Any connection may still deliver a command whose client has given up long ago, because TCP retransmits it.
void gateway::reset_connections() {
  if (auto problem = sockets_->listen_again()) // This comes first, so that clients reconnect to the new socket.
    environment_->fatal(*problem);
  events_.changed("without a session", "it was closed, or has opened late", {{"clients", clients_.size()}});
  if (clients_.size() > 0)
    environment_->log().warn("gateway disconnects its clients, so that no late command takes effect: the cluster has closed its "
                             "session, or was slow to open one; clients={}",
                             clients_.size());
  dropped_connections_ += clients_.close_now(client_table::selection::all);
  session_.abandon(*this);
  sessionless_since_ = environment_->boot_clock();
}

void gateway::on_command_replies(const message<schema::CommandReplies>& replies) {
  replicas_.note_ack_offset(*this, replies->getAckOffset());
  replicas_.note_transfer(replies.size_bytes());
  if (replies->getReplyCount() > 0)
    now_ = clock().now();
  if (replies->getSessionEnded() && replies->getSession() == session_.session()) {
    reset_connections();
    return flush();
  }
  if (session_.on_command_replies(replies, clock().now(), *this))
    return; // After a fence, the end of the turn requests the next session.
  auto* cause = replies->getRefused() ? "the replica refused a write" : "replies are missing";
  events_.changed("without a session", cause);
  environment_->log().warn("gateway opens a new session: {}; the writes in flight fail; replica={}", cause,
                           name_or_id(replicas_.node(), options_.config.get()));
  flush();
}

void gateway::on_query_replies(const message<schema::QueryReplies>& replies) {
  replicas_.note_ack_offset(*this, replies->getAckOffset());
  replicas_.note_transfer(replies.size_bytes());
  if (replies->getNumber() == replica_selector::latency_probe_number)
    return replicas_.on_latency_probe(current_sender(), *replies, clock().now());
  if (replies->getReplyCount() > 0)
    now_ = clock().now();
  session_.on_query_replies(replies, clock().now(), *this);
}

void gateway::deliver(ticket origin, schema::Reply::Reader reply) {
  if (origin.connection == own_connection)
    return on_own_reply(origin.number, reply);
  if (auto* client = clients_.touch(origin.connection))
    return client->deliver(origin.number, reply);
  events_.ignored("reply", "no client waits for it (disconnected, timed out, or a keep-alive)", {{"client", origin.connection}});
}

void gateway::fail(ticket origin, session_failure failure, std::string_view why) {
  now_ = clock().now();
  if (origin.connection == own_connection)
    return on_own_reply(origin.number, std::nullopt);
  receipts_.on_fault(now_);
  auto* client = clients_.touch(origin.connection);
  if (!client)
    return events_.ignored("failure of a command", "no client waits for it", {{"client", origin.connection}});
  auto error = error_of(failure, why, readiness_.waits_for_replica());
  events_.refused("command", error, {{"client", origin.connection}});
  client->deliver_error(origin.number, error);
}

// -- waiters and subscribers ------------------------------------------------------

void gateway::request_notifications() {
  if (!replicas_.current() || (!feed_.is_running() && waiting_.empty()))
    return;
  auto now = clock().now();
  if (auto request = feed_.next_request(now))
    send(replicas_.current(), request);
  if (session_.can_read() && listening_.start_position_read(now))
    session_.read({own_connection, position_read}, now, [](auto& to) { to.command({reserved::at}); });
}

void gateway::on_notifications(const message<schema::Notifications>& page) {
  replicas_.note_transfer(page.size_bytes());
  auto progress = listening_.on_page(page);
  if (progress == notification_feed::progress::new_page) {
    request_notifications();
    if (!is_delivering_)
      deliver_messages();
  } else if (progress == notification_feed::progress::gap) {
    mark_rare<"gateway: has missed notifications">();
    events_.changed("restarting its notifications", "some were missed", {{"subscribers", subscribed_.client_count()}});
    clients_.disconnect_subscribers();
  }
}

void gateway::deliver_messages() {
  is_delivering_ = clients_.deliver_messages();
  mark_rare<"gateway: delivers messages in several turns">(is_delivering_);
  if (is_delivering_)
    wake_soon();
}

void gateway::wake_soon() {
  if (!std::exchange(is_waking_, true))
    delayed_send(this, std::chrono::microseconds{1}, wake_atom_v); // The sockets and other actors run first.
}

void gateway::on_wake() {
  is_waking_ = false;
  clients_.touch_yielded();
  if (is_delivering_)
    deliver_messages();
}

void gateway::report_subscribers() {
  auto now = now_;
  auto words = subscribed_.next_report(now);
  if (!words)
    return;
  words->insert(words->begin(), {redis::for_gateways::subscribers, std::to_string(options_.node)});
  if (!accepts_commands() || !session_.submit({own_connection, subscriber_report}, now, [&](auto& to) { to.command(*words); }))
    subscribed_.on_reported(std::nullopt, now);
}

void gateway::settle_receipts() {
  while (receipts_.has_unsent() && sends_at_once() && session_.can_submit()) {
    auto next = receipts_.next_command(session_.outstanding_bytes() > session_.bytes_at_replica(), now_);
    if (!next)
      return;
    session_.submit({own_connection, first_settlement + next->id}, now_, [&](auto& to) { to.command(next->words); });
  }
}

/// `reply` is `nullopt` if the operation has failed.
void gateway::on_own_reply(uint64_t operation, std::optional<schema::Reply::Reader> reply) {
  if (operation >= first_settlement)
    return receipts_.on_outcome(operation - first_settlement, reply.has_value(), now_);
  if (operation == subscriber_report) {
    auto is_counted = reply && reply->isInteger();
    return subscribed_.on_reported(is_counted ? std::optional{static_cast<uint64_t>(reply->getInteger())} : std::nullopt, now_);
  }
  listening_.on_position(reply ? notification_feed::position_in(*reply) : std::nullopt, now_);
}

// -- the replica ------------------------------------------------------------------

void gateway::on_peer(const peer& change) {
  if (auto own = change.as<node_actor>(); own && own->node == options_.node)
    node_ = own->handle;
  if (auto other = change.as<redis_gateway_actor>(); other && other->node != options_.node)
    on_other_gateway(*other);
  auto replica = change.as<replica_actor>();
  if (!replica)
    return; // The node announces every role.
  if (replica->node == options_.node)
    local_replica_ = replica->handle;
  if (replicas_.renew(*replica))
    lose_replica("the connection to the replica was lost");
  if (!replicas_.current())
    choose_replica();
  flush();
}

void gateway::choose_replica(bool skips_local) {
  auto previous = replicas_.node();
  auto* why = skips_local ? replicas_.choose_next() : replicas_.choose();
  if (!why)
    return events_.delayed("commands", "no replica is connected");
  if (replicas_.node() != previous)
    environment_->log().info("gateway now uses the replica of {}",
                             replicas_.is_local() ? "this node" : "node " + name_or_id(replicas_.node(), options_.config.get()));
  events_.changed("using a replica", why, {{"replica", node_ref{replicas_.node()}}});
  chosen_ = clock().now();
  session_.begin();
  feed_.repeat_request();
}

void gateway::lose_replica(const char* why) {
  events_.changed("without a replica", why, {{"replica", node_ref{replicas_.node()}}});
  environment_->log().warn("gateway stopped using a replica: {}; opening a new session; replica={}", why,
                           name_or_id(replicas_.node(), options_.config.get()));
  waits_to_leave_ = false;
  if (session_.awaits_replies())
    abandon_session(client_table::selection::writers);
  session_.lose_replica(*this);
}

/// Returns why another replica is better than the current one, or null if none is.
const char* gateway::reason_to_leave() const {
  if (auto* why = replicas_.reason_to_leave())
    return why;
  return replicas_.can_return_to_local() && clock().now() - chosen_ >= max_health_delay ? "the local replica is available"
                                                                                        : nullptr;
}

void gateway::leave_replica(const char* why) {
  lose_replica(why);
  choose_replica();
}

/// Unsent writes are dropped too, or the next session would perform them long after their clients have gone.
void gateway::abandon_session(client_table::selection closed) {
  if (readiness_.is_in_service()) // During the start and the shutdown, each command gets an error instead.
    dropped_connections_ += clients_.close_now(closed);
  session_.abandon(*this);
}

/// Leaves a replica that reports that it is lagging. All replicas may be lagging, so each switch waits longer than the last.
void gateway::on_replica_lagging() {
  auto now = clock().now();
  auto is_current = replicas_.current() && current_sender() == caf::actor_cast<caf::strong_actor_ptr>(replicas_.current());
  if (!is_current || session_.session() != 0)
    return events_.ignored("lag report", "it answers an earlier request");
  if (replicas_.size() < 2)
    return events_.ignored("lag report", "no other replica is connected", {{"replica", node_ref{replicas_.node()}}});
  if (!lagging_backoff_.due(now))
    return events_.ignored("lag report", "the last switch is too recent", {{"replica", node_ref{replicas_.node()}}});
  lagging_backoff_.tried(now);
  lose_replica("the replica is lagging");
  choose_replica(true);
  flush();
}

// -- the node's health, and Sentinel's master ---------------------------------------

void gateway::on_health(const message<schema::Health>& health) {
  auto now = now_ = clock().now();
  follow_readiness(readiness_.on_health(*health));
  for (auto& [node, other] : gateways_)
    send(other, status_atom_v);
  replicas_.on_health(health);
  if (health->getNoWrites().size() == 0 && !replicas_.is_slow(replicas_.node()))
    writable_at_ = now;
  replicas_.note_transfer(session_.bytes_at_replica());
  for (auto& replica : replicas_.start_latency_probes(now))
    send(replica, replica_selector::make_probe(replica_selector::latency_probe_number));
  if (replicas_.must_leave())
    leave_replica(reason_to_leave());
  waits_to_leave_ = reason_to_leave() != nullptr;
  flush();
  masters_.on_health(*health, replicas_.current() && !replicas_.is_local()
                                && !lists_node(health->getUnusableReplicas(), replicas_.node()));
  follow_master();
  send_alive();
}

std::vector<uint32_t> gateway::closed_streams() const {
  std::vector<uint32_t> streams;
  auto previous = own_connection; // A pipeline needs only one system call.
  for (auto id : session_.readers())
    if (std::exchange(previous, id) != id && streams.size() < max_closed_streams && id != own_connection
        && clients_.has_closed(id) && !std::ranges::contains(streams, static_cast<uint32_t>(id)))
      streams.push_back(static_cast<uint32_t>(id));
  return streams;
}

void gateway::send_alive() {
  if (!replicas_.current())
    return;
  builder<schema::Alive> alive;
  alive->setNode(options_.node);
  session_.write(*alive);
  masters_.write(*alive);
  if (auto closed = closed_streams(); !closed.empty())
    alive->setClosedStreams({closed.data(), closed.size()});
  send(replicas_.current(), alive.finish());
}

/// On a node that is ready for writes, commands wait only for long commands or large values. They get four times the timeout,
/// because clients would send them again after an error, and Celery exits.
std::chrono::milliseconds gateway::timeout_grace() const {
  return now_ < writable_at_ + options_.request_timeout ? (max_timeouts - 1) * options_.request_timeout
                                                        : std::chrono::milliseconds{0};
}

void gateway::follow_readiness(readiness::action next) {
  if (next == readiness::action::none)
    return;
  if (next == readiness::action::disconnect_writers)
    return abandon_session(client_table::selection::writers);
  if (next == readiness::action::disconnect_refused) { // Sentinel libraries look for another master only when they reconnect.
    if (readiness_.is_in_service())
      dropped_connections_ += clients_.close_now(client_table::selection::refused);
    return;
  }
  if (next == readiness::action::resume) {
    events_.changed("in contact with a majority", "the links of the node work again");
    return environment_->log().info("gateway accepts commands again: a majority answers");
  }
  mark_rare<"gateway: gives up commands because its node is cut off">(session_.in_flight() > 0);
  events_.changed("without a majority", "the node is cut off", {{"clients", clients_.size()}});
  if (readiness_.is_in_service() && clients_.size() > 0)
    environment_->log().warn("gateway disconnects its clients, so that they use another node: this node is cut off from the "
                             "majority; clients={}",
                             clients_.size());
  abandon_session(client_table::selection::all);
  if (sentinel_ && readiness_.is_in_service())
    sentinel_->disconnect_all();
  session_.end(*this);
}

void gateway::on_other_gateway(const typed_peer<redis_gateway_actor>& change) {
  gateways_.erase(change.node);
  masters_.on_disconnect(change.node);
  if (change.handle)
    send(gateways_[change.node] = change.handle, status_atom_v);
  follow_master();
}

std::optional<node_id> gateway::sending_gateway() {
  for (auto& [node, other] : gateways_)
    if (caf::actor_cast<caf::strong_actor_ptr>(other) == current_sender())
      return node;
  return std::nullopt;
}

void gateway::on_gateway_status(const message<schema::RoleStatus>& status) {
  auto sender = sending_gateway();
  if (!sender)
    return events_.ignored("status", "the sender is not a connected gateway");
  auto other = status->getGateway();
  endpoint address{other.getHost().cStr(), other.getPort()};
  endpoint sentinel{other.getSentinelHost().cStr(), other.getSentinelPort()};
  auto is_reachable = [this](auto& at) {
    return !at.host.empty() && at.port != 0 && !(is_loopback(at.host) && options_.spans_hosts);
  };
  master_choice::report report{.trusts_master = other.getTrustsMaster(), .session = other.getSession()};
  if (is_reachable(address) && other.getCanBeMaster())
    report.as_candidate = {*sender, address, is_reachable(sentinel) ? std::optional{sentinel} : std::nullopt};
  auto appointed = other.getAppointment();
  if (endpoint at{appointed.getHost().cStr(), appointed.getPort()}; is_reachable(at))
    report.latest = {appointed.getTerm(), {appointed.getNode(), at}};
  masters_.on_report(*sender, report);
  follow_master();
}

void gateway::on_session_owners(const message<schema::SessionOwners>& owners) {
  if (current_sender() != caf::actor_cast<caf::strong_actor_ptr>(replicas_.current()))
    return events_.ignored("SessionOwners", "the sender is not the current replica");
  masters_.on_session_owners(*owners);
  follow_master();
}

/// Passes a change on without waiting for the next round, so that all gateways announce a new master at the same time.
void gateway::follow_master() {
  if (std::exchange(was_master_, masters_.is_master()) && !masters_.is_master())
    on_replaced();
  masters_.set_session(session_.session());
  if (masters_.take_news()) {
    for (auto& [node, other] : gateways_)
      send(other, status_for_gateways());
    send_alive();
    clients_.touch_all(); // SENTINEL may have waited for a master.
  }
  if (auto moved = masters_.take_change())
    announce(*moved);
}

void gateway::on_replaced() {
  // The others could close no session for these commands. They have sent no client to this gateway before it was ready.
  if (sessionless_since_ && session_.waiting() > 0 && readiness_.is_in_service())
    reset_connections();
  if (sentinel_) // This gateway announces nothing, so its subscribers must ask again.
    sentinel_->disconnect_all();
}

/// The message goes only to this gateway's subscribers, because each gateway announces the change.
void gateway::announce(const master_choice::change& moved) {
  receipts_.on_fault(now_);
  auto& [from, to] = moved;
  events_.changed("naming another master", "no command of the previous one can take effect", {{"address", to_string(to)}});
  auto work_left = static_cast<int64_t>(8 * machine_work::work_per_turn); // Patterns come last, and may miss the message.
  auto publish = [&](std::string_view channel, const std::string& text) {
    clients_.publish(channel, text, work_left);
    if (sentinel_)
      sentinel_->publish(channel, text);
  };
  for (auto& name : options_.master_names) { // node-redis reacts only to +sdown.
    publish("+sdown", fmt::format("master {} {} {}", name, from.host, from.port));
    publish("+switch-master", fmt::format("{} {} {} {} {}", name, from.host, from.port, to.host, to.port));
  }
}

// -- shutdown ---------------------------------------------------------------------

void gateway::on_exit_message(const caf::exit_msg& exit_message) {
  if (exit_message.source != address()) // See `install_error_handlers`.
    return events_.ignored("exit message", "another actor sent it");
  if (exit_message.reason != caf::exit_reason::normal)
    return quit(exit_message.reason);
  events_.changed("shutting down", "an orderly exit was requested", {{"clients", clients_.size()}});
  if (!shutdown_)
    shutdown_ = shutdown{clock().now() + shutdown_timeout, clock().now() + max_drain_time};
  readiness_.shut_down();
  receipts_.drain();
  exit_if_drained();
}

/// Commands that were given up may still take effect. The other gateways then evict this one after its exit.
void gateway::hand_over_if_idle() {
  if (shutdown_->drains_until || shutdown_->is_out_of_time || session_.session() == 0 || !session_.idle()
      || clients_.has_unanswered())
    return;
  masters_.hand_over();
  follow_master();
}

void gateway::exit_if_drained() {
  if (!shutdown_)
    return;
  auto now = clock().now();
  auto& [deadline, drains_until, is_out_of_time, lingers_until] = *shutdown_;
  if (drains_until) {
    if (receipts_.is_drained(now))
      clients_.confirm_delivered();
    else if (now < *drains_until)
      return;
    drains_until.reset();
    clients_.dismiss_all();
    on_turn_end();
  }
  if (now >= deadline && !std::exchange(is_out_of_time, true)) {
    session_.end(*this);
    clients_.touch_all();
    on_turn_end();
  }
  hand_over_if_idle();
  if (!lingers_until && (is_out_of_time || clients_.unfinished().empty()))
    lingers_until = now + linger_time;
  if ((!receipts_.is_settled() || (masters_.is_master() && !session_.idle())) && accepts_commands())
    return;
  if (clients_.size() == 0 || (lingers_until && now >= *lingers_until))
    quit(caf::exit_reason::user_shutdown);
}

void gateway::on_exit() {
  if (shutdown_ && shutdown_->is_out_of_time)
    for (auto& remote : clients_.unfinished())
      shared_.warn("the node stops before a client has read all its replies", remote);
  warnings_.flush(clock().now() + log_throttle::interval);
  clients_.stop();
  if (sentinel_)
    sentinel_->stop();
  replicas_.clear();
  gateways_.clear();
  node_ = nullptr;
  local_replica_ = nullptr;
}

} // namespace synod
