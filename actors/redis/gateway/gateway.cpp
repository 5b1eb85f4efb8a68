#include "synod/actors/redis/gateway/gateway.hpp"

#include "synod/actors/redis/gateway/local_commands.hpp"
#include "synod/actors/role/error_handlers.hpp"
#include "synod/actors/role/simulator_hooks.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

constexpr std::chrono::milliseconds gateway_tick_interval{100};
constexpr size_t min_backlog_write_bytes = 64u << 10; // while a socket has unsent bytes, smaller output waits in the connection
constexpr size_t large_reply_bytes = 64u << 10;
constexpr std::chrono::seconds max_pause_of_reader{1};
constexpr const char* not_performed =
  "TRYAGAIN the command was not performed: no majority answers, and too many commands wait for one";

std::string error_of(session_failure failure, std::string_view why) {
  switch (failure) {
    case session_failure::not_sent:
      return "TRYAGAIN no majority answered within the time limit: the command was not performed";
    case session_failure::refused:
      return why.empty()
               ? "TRYAGAIN the replica's queue is full: the command was not performed"
               : "DISKFULL the command was not performed: " + std::string{why}; // Not TRYAGAIN, because a quick retry is useless.
    case session_failure::too_many_sessions:
      return "TRYAGAIN there are too many sessions: the command was not performed";
    case session_failure::timed_out:
      return "UNKNOWN no majority answered within the time limit: the command may or may not have been performed";
    case session_failure::session_lost:
      return "UNKNOWN the connection to the replica was lost: the command may or may not have been performed";
    case session_failure::not_read:
      return "TIMEOUT no majority answered within the time limit: nothing was read";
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
    commands_{local_commands(), options_.machine->commands()},
    replicas_{options_.node},
    local_backoff_{make_local_backoff()},
    lagging_backoff_{gateway_tick_interval, options_.request_timeout},
    session_{{.timeout = options_.request_timeout,
              .lifetime = options_.session_lifetime,
              .outstanding_limit_bytes = options_.outstanding_limit_bytes,
              .seed = environment_->random()},
             events_},
    subscriptions_{static_cast<uint64_t>(environment_->wall_clock_us())},
    warnings_{[this](const std::string& line) { environment_->log().warn("gateway {}", line); }} {
  statistics_.slow.threshold = options_.slowlog_threshold;
  sockets_->events(this);
}

gateway::behavior_type gateway::make_behavior() {
  install_error_handlers(*this, environment_);
  set_exit_handler([this](caf::exit_msg& exit_message) { on_exit_message(exit_message); });
  started_ = event_time_ = rate_sample_.first = clock().now();
  delayed_send(this, gateway_tick_interval, tick_atom_v);
  return {
    [this](const peer& change) { on_peer(change); },
    [this](status_atom) { return status(); },
    [this](const message<schema::Health>& health) { on_health(health); },
    [this](const message<schema::NodeStatus>& status) { on_node_status(status); },
    [this](const message<schema::Opened>& opened) { on_opened(opened); },
    [this](const message<schema::CommandReplies>& replies) { on_command_replies(replies); },
    [this](const message<schema::QueryReplies>& replies) { on_query_replies(replies); },
    [this](tick_atom) { on_tick(); },
    [this](const message<schema::Notifications>& page) { on_notifications(page); },
    [this](const message<schema::RoleStatus>& status) { on_gateway_status(status); },
    [this](wake_atom) { deliver_messages(); },
  };
}

/// Requests an `on_turn_end`, which sends the replies that the messages produced. Clears the context, because socket events
/// arrive between calls of `resume`, outside of any execution unit.
caf::resumable::resume_result gateway::resume(caf::execution_unit* unit, size_t max_messages) {
  auto result = redis_gateway_actor::base::resume(unit, max_messages);
  sockets_->end_turn_soon();
  context(nullptr);
  return result;
}

// -- sockets --------------------------------------------------------------------

bool gateway::on_connect(uint64_t id, std::string remote, std::string local, std::string& refusal) {
  if (shutdown_deadline_) {
    events_.refused("connection", "the gateway is shutting down", {{"address", remote}});
    return false;
  }
  if (!has_space_for(remote)) {
    refusal = "-ERR max number of clients reached\r\n";
    return false;
  }
  ++connections_;
  clients_.emplace(id, client_entry{connection{
                         id, {std::move(remote), std::move(local)}, {options_.command_limit_bytes}, clock().now(), *this}});
  if (users_)
    sockets_->set_stranger(id, true);
  return users_ || admit(id);
}

/// Returns whether another client is allowed. Counts and logs the refusal otherwise.
bool gateway::has_space_for(const std::string& client) {
  if (admitted_ < options_.max_clients)
    return true;
  events_.refused("connection", "max-clients is reached", {{"address", client}, {"clients", admitted_}});
  warn("refused a client because max-clients is reached", client);
  ++refused_;
  return false;
}

bool gateway::admit(uint64_t client_id) {
  auto& client = clients_.at(client_id);
  if (client.is_admitted)
    return true;
  if (!has_space_for(client.state.remote()))
    return false;
  client.is_admitted = true;
  ++admitted_;
  sockets_->set_stranger(client_id, false);
  return true;
}

void gateway::on_bytes(uint64_t id, std::string_view bytes) {
  auto found = clients_.find(id);
  if (found == clients_.end())
    return events_.ignored("input", "the client is disconnected", {{"client", id}});
  input_bytes_ += bytes.size();
  event_time_ = clock().now();
  found->second.state.receive(bytes, event_time_);
  mark_dirty(found->second, id);
}

void gateway::on_end(uint64_t id) {
  auto found = clients_.find(id);
  if (found == clients_.end())
    return events_.ignored("end of input", "the client is disconnected", {{"client", id}});
  found->second.state.end_input();
  mark_dirty(found->second, id);
}

void gateway::on_sent(uint64_t id) {
  auto found = clients_.find(id);
  if (found == clients_.end())
    return;
  found->second.state.note_used(clock().now());
  mark_dirty(found->second, id);
}

void gateway::on_close(uint64_t id) {
  auto found = clients_.find(id);
  if (found == clients_.end())
    return;
  unread_bytes_ -= found->second.unread_bytes;
  admitted_ -= found->second.is_admitted;
  clients_.erase(found);
  waiters_.remove(id);
  subscriptions_.remove_all(id);
}

/// Counts the replies that the client has not read, and pauses the client while it has too many.
void gateway::count_unread(uint64_t id, client_entry& entry) {
  auto unsent = sockets_->unsent_bytes(id);
  if (unsent < std::exchange(entry.unsent_bytes, unsent)) // The client has read some.
    entry.state.note_used(clock().now());
  auto unread = unsent + entry.state.waiting_bytes();
  unread_bytes_ += unread - std::exchange(entry.unread_bytes, unread);
  // Pause a client whose unread bytes exceed the unused part of the shared budget. A quarter of the limit is reserved for replies
  // to commands that started before the pause.
  auto has_too_many = unread + unread_bytes_ > options_.unread_limit_bytes / 4 * 3;
  // Clients that read nothing may use up the budget. A client that has read everything must not wait for their unread-timeout.
  if (has_too_many && unread == 0)
    has_too_many =
      entry.state.last_reply_bytes() >= large_reply_bytes && clock().now() - entry.state.used() < max_pause_of_reader;
  auto paused = has_too_many || (unsent > 0 && entry.state.awaits_login());
  if (paused && !entry.state.paused())
    events_.delayed("commands", "the client is paused because of unread replies", {{"client", id}, {"unread_bytes", unread}});
  else if (!paused && entry.state.paused())
    events_.changed("serving a paused client again", "fewer replies are unread", {{"client", id}, {"unread_bytes", unread}});
  entry.state.pause(paused);
}

void gateway::limit_unread() {
  while (unread_bytes_ > options_.unread_limit_bytes) {
    auto largest = std::max_element(clients_.begin(), clients_.end(),
                                    [](auto& a, auto& b) { return a.second.unread_bytes < b.second.unread_bytes; });
    warn("disconnected the client with the most unread replies because unread-limit is exceeded", largest->second.state.remote());
    mark_rare<"gateway: disconnects the client with the most unread replies">();
    sockets_->close(largest->first);
  }
}

void gateway::mark_dirty(client_entry& entry, uint64_t id) {
  if (!std::exchange(entry.dirty, true))
    dirty_.push_back(id);
}

/// The connection is then finished after the reply to its last complete command.
void gateway::end_input_of(uint64_t id, client_entry& entry) {
  sockets_->read(id, false);
  entry.state.dismiss();
  mark_dirty(entry, id);
}

void gateway::on_turn_end() {
  if (resume_listeners())
    event_time_ = clock().now();
  // The loop uses an index, because serving one client may add others to `dirty_`.
  do {
    for (size_t i = 0; i < dirty_.size(); ++i)
      serve(dirty_[i]);
    dirty_.clear();
    limit_unread();
  } while (resume_listeners());
  flush();
}

/// Sends a connection's output, resumes its commands, and decides whether to read from its socket.
void gateway::serve(uint64_t id) {
  auto found = clients_.find(id);
  if (found == clients_.end())
    return;
  auto& client = found->second;
  if (client.ended)
    return sockets_->close(id);
  client.dirty = false;
  if (client.is_finishing)
    return;
  do { // Sending the output may unblock further commands, which produce more output.
    if (!send_output(id, client.state) || client.state.finished())
      return;
    count_unread(id, client);
  } while (client.state.resume());
  if (client.state.finished()) // `resume` has reached the end of the input.
    send_output(id, client.state);
  else
    sockets_->read(id, !shutdown_deadline_ && !client.closes_at && client.state.wants_input());
}

/// Passes the output to the socket, and closes a finished connection. Returns false in that case, because `state` may be
/// destroyed.
bool gateway::send_output(uint64_t id, connection& state) {
  if (state.output().size() >= (sockets_->unsent_bytes(id) == 0 ? 1 : min_backlog_write_bytes)) {
    output_bytes_ += state.output().size();
    sockets_->send(id, state.output());
  }
  if (!clients_.contains(id))
    return false; // A failed send closes the connection.
  if (!state.finished() || !state.output().empty() || sockets_->unsent_bytes(id) != 0)
    return true;
  if (!shutdown_deadline_ && !clients_.at(id).closes_at)
    sockets_->close(id);
  else if (!std::exchange(clients_.at(id).is_finishing, true))
    sockets_->finish(id);
  return false;
}

void gateway::warn(std::string_view warning, const std::string& client) {
  warnings_.log(warning, fmt::format("{}; address={}", warning, client), clock().now());
}

void gateway::report_denied(denial why, std::string_view user, const std::string& client) {
  ++denials_[static_cast<size_t>(why)];
  if (why == denial::no_login) // Many client libraries send a command before they log in.
    return;
  auto* cause = why == denial::no_permission ? "refused a command that the user has no right to use"
                : user.empty()               ? "refused a login with an unknown user name"
                                             : "refused a login with a wrong password";
  auto kind = fmt::format("{};{}{}", cause, user.empty() ? "" : " user=", user);
  warnings_.log(kind, kind + " address=" + client, clock().now());
}

void gateway::report_refused(uint64_t client_id, const char* reason) {
  events_.refused("command", reason, {{"client", client_id}});
}

void gateway::report_delayed(uint64_t client_id, const char* reason) {
  events_.delayed("command", reason, {{"client", client_id}});
}

// -- commands -------------------------------------------------------------------

bool gateway::submit(ticket origin, arguments command) {
  return flush_when_full(session_.submit(origin, event_time_, [&](auto& to) { to.command(command); }));
}

bool gateway::submit_transaction(ticket origin, const transaction& whole) {
  std::vector<std::span<const std::string>> commands;
  for (auto& command : whole.commands())
    if (!command.local())
      commands.push_back(command.args);
  return flush_when_full(session_.submit(origin, event_time_, [&](auto& to) { to.transaction(whole.watched(), commands); }));
}

bool gateway::submit_read(ticket origin, arguments command) {
  return flush_when_full(session_.read(origin, event_time_, [&](auto& to) { to.command(command); }));
}

bool gateway::submit_versions(ticket origin, arguments keys, bool decided) {
  auto pack = [&](auto& to) { to.versions(keys); };
  return flush_when_full(decided ? session_.submit(origin, event_time_, pack) : session_.read_alone(origin, event_time_, pack));
}

bool gateway::may_log_read(size_t bytes) {
  if (logged_read_bytes_ >= logged_read_bytes_per_tick)
    return false;
  logged_read_bytes_ += bytes;
  return true;
}

bool gateway::flush_when_full(bool accepted) {
  if (accepted && session_.full())
    flush();
  return accepted;
}

// -- replies --------------------------------------------------------------------

void gateway::deliver(ticket origin, schema::Reply::Reader reply) {
  if (origin.connection == own_connection)
    return on_own_reply(origin.number, reply);
  if (auto found = clients_.find(origin.connection); found != clients_.end()) {
    found->second.state.deliver(origin.number, reply);
    mark_dirty(found->second, origin.connection);
  } else {
    events_.ignored("reply", "no client waits for it (disconnected, timed out, or a keep-alive)",
                    {{"client", origin.connection}});
  }
}

void gateway::fail(ticket origin, session_failure failure, std::string_view why) {
  event_time_ = clock().now();
  if (origin.connection == own_connection)
    return on_own_reply(origin.number, std::nullopt);
  if (auto found = clients_.find(origin.connection); found != clients_.end()) {
    auto error = error_of(failure, why);
    report_refused(origin.connection, error.c_str());
    found->second.state.deliver_error(origin.number, error);
    mark_dirty(found->second, origin.connection);
  } else {
    events_.ignored("failure of a command", "no client waits for it", {{"client", origin.connection}});
  }
}

void gateway::on_opened(const message<schema::Opened>& opened) {
  if (opened->isLagging())
    return on_replica_lagging();
  if (opened->isSession()) {
    note_reply();
    lagging_backoff_.reset();
  }
  session_.on_opened(opened, clock().now(), *this);
  for (auto& [id, client] : clients_) // An attempt may have waited for the session.
    if (opened->isSession() && client.state.is_listening())
      mark_dirty(client, id);
  flush();
}

void gateway::on_command_replies(const message<schema::CommandReplies>& replies) {
  replicas_.note_ack_offset(*this, replies->getAckOffset());
  if (replies->getReplyCount() > 0)
    note_reply();
  if (session_.on_command_replies(replies, clock().now(), *this))
    return;
  auto* cause = replies->getRefused()        ? "the replica refused a write because of full disks or overload"
                : replies->getSessionEnded() ? "the session expired"
                                             : "replies are missing";
  events_.changed("without a session", cause);
  environment_->log().warn("gateway opens a new session: {}; each write in flight gets an error that states whether it may have "
                           "been performed; replica={}",
                           cause, name_of_node(replicas_.node()));
  flush();
}

void gateway::on_query_replies(const message<schema::QueryReplies>& replies) {
  replicas_.note_ack_offset(*this, replies->getAckOffset());
  if (replies->getNumber() == latency_probe_number)
    return on_latency_probe(*replies);
  if (replies->getReplyCount() > 0)
    note_reply(replies->getNumber() == probe_number);
  if (replies->getNumber() != probe_number)
    session_.on_query_replies(replies, clock().now(), *this);
  else if (replies->getRefused())
    events_.delayed("probe", "the replica refused it");
}

// -- time -----------------------------------------------------------------------

void gateway::on_tick() {
  delayed_send(this, gateway_tick_interval, tick_atom_v);
  auto now = event_time_ = clock().now();
  auto timed_out = session_.timed_out();
  session_.on_tick(now, *this);
  check_replica(now, session_.timed_out() > timed_out);
  probe_majority(now, session_.timed_out() > timed_out);
  measure_rate(now);
  logged_read_bytes_ -= std::min(logged_read_bytes_, logged_read_bytes_per_tick);
  subscriptions_.on_tick();
  feed_.note_need(!waiters_.empty() || subscriptions_.client_count() > 0, now);
  give_up_waiting(now);
  close_inactive(now);
  renew_users();
  warnings_.flush(now);
  replicas_.send_acks(*this);
  flush();
  exit_if_drained();
}

void gateway::renew_users() {
  auto before = std::exchange(users_, environment_->users());
  if (users_ == before)
    return;
  for (auto& [id, client] : clients_)
    if (!client.state.renew_login(*users_)) {
      warn("disconnected a client because its user or password was deleted, or may no longer read", client.state.remote());
      disconnect_client(id);
    }
}

/// Retries blocked connections, and fails commands that have waited for a full session for longer than `request_timeout`.
void gateway::give_up_waiting(time_point now) {
  for (auto& [id, client] : clients_) {
    if (client.state.blocked() || client.state.waits_for_session() || client.state.is_changing_subscriptions())
      mark_dirty(client, id);
    if (!client.state.waits_for_session() || client.state.paused()) // A paused connection waits for its client instead.
      client.waits_since.reset();
    else if (!client.waits_since)
      client.waits_since = now;
    else if (now - *client.waits_since > options_.request_timeout)
      while (client.state.waits_for_session()) // The following commands have waited just as long.
        client.state.give_up(not_performed);
  }
}

/// Disconnects clients that are idle, do not read their replies, do not log in, or were dismissed.
void gateway::close_inactive(time_point now) {
  std::vector<uint64_t> silent;
  for (auto& [id, client] : clients_) {
    count_unread(id, client);
    auto silence = now - client.state.used();
    auto idle = options_.idle_timeout.count() > 0 && client.state.pending() == 0 && !client.state.waits_for_session()
                && !client.state.is_listening() && silence > options_.idle_timeout;
    auto stuck = client.unsent_bytes > 0 && client.state.paused() && silence >= options_.unread_timeout;
    if (stuck)
      warn("disconnected a client that read no replies within unread-timeout", client.state.remote());
    auto late = client.state.is_late_to_log_in(now, login_timeout);
    if (idle || late)
      events_.changed("disconnecting a client", idle ? "idle-timeout expired" : "it did not log in in time", {{"client", id}});
    if (idle || stuck || late || (client.closes_at && now >= *client.closes_at))
      silent.push_back(id);
  }
  for (auto id : silent)
    sockets_->close(id);
}

} // namespace synod
