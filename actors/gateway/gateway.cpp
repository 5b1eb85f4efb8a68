#include "synod/actors/gateway/gateway.hpp"

#include "synod/actors/gateway/local_commands.hpp"
#include "synod/actors/role/error_handlers.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

constexpr std::chrono::milliseconds gateway_tick_interval{100};
constexpr size_t min_late_bytes = 64u << 10; // that are added to what waits at a socket
constexpr const char* not_performed =
  "TRYAGAIN the command was not performed: no majority answers, and too many commands wait for one";

std::string error_of(session_failure what, std::string_view why) {
  switch (what) {
    case session_failure::not_sent:
      return "TRYAGAIN no majority answered within the time limit: the command was not performed";
    case session_failure::refused:
      return why.empty()
               ? "TRYAGAIN the replica has no room: the command was not performed"
               : "DISKFULL the command was not performed: " + std::string{why}; // Of its own kind: trying again soon is useless.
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
  : gateway_actor::base{config},
    environment_{std::move(environment)},
    sockets_{std::move(clients)},
    options_{std::move(opts)},
    commands_{local_commands(), options_.machine->commands()},
    replicas_{options_.outstanding_limit_bytes},
    beside_{pauses_of_beside()},
    elsewhere_{gateway_tick_interval, options_.request_timeout},
    session_{{.timeout = options_.request_timeout,
              .lifetime = options_.session_lifetime,
              .outstanding_limit_bytes = options_.outstanding_limit_bytes,
              .seed = environment_->random()}} {
  sockets_->events(this);
}

gateway::behavior_type gateway::make_behavior() {
  install_error_handlers(*this, environment_);
  set_exit_handler([this](caf::exit_msg& x) { on_exit_message(x); });
  started_ = clock().now();
  delayed_send(this, gateway_tick_interval, tick_atom_v);
  return {
    [this](const peer& x) { on_peer(x); },
    [this](status_atom) { return status(); },
    [this](const message<schema::Opened>& opened) { on_opened(opened); },
    [this](const message<schema::Responses>& responses) { on_responses(responses); },
    [this](const message<schema::Answers>& answers) { on_answers(answers); },
    [this](tick_atom) { on_tick(); },
  };
}

/// What its messages brought leaves when the turn ends. What happens at the sockets comes between two of these, outside of any
/// execution unit.
caf::resumable::resume_result gateway::resume(caf::execution_unit* unit, size_t max_messages) {
  auto result = gateway_actor::base::resume(unit, max_messages);
  sockets_->end_turn_soon();
  context(nullptr);
  return result;
}

void gateway::on_exit_message(const caf::exit_msg& x) {
  if (x.source != address()) // See `install_error_handlers`.
    return;
  if (x.reason != caf::exit_reason::normal)
    return quit(x.reason);
  ends_at_ = clock().now() + max_end;
  for (auto& [id, client] : clients_)
    sockets_->read(id, false);
  end_when_answered();
}

void gateway::end_when_answered() {
  if (!ends_at_)
    return;
  auto late = clock().now() >= *ends_at_;
  if (late)
    session_.end(*this);
  auto has_all = [this](auto& each) { return each.second.state.output().empty() && sockets_->unsent_bytes(each.first) == 0; };
  if (late || (session_.idle() && std::all_of(clients_.begin(), clients_.end(), has_all)))
    quit(caf::exit_reason::user_shutdown);
}

void gateway::on_exit() {
  for (auto id : dirty_) // What was answered is told yet.
    if (auto found = clients_.find(id); found != clients_.end())
      send_output(id, found->second.state);
  sockets_->stop();
  clients_.clear();
  replica_ = nullptr;
  replicas_.clear();
  acks_.take();
}

// -- sockets --------------------------------------------------------------------

bool gateway::on_connect(uint64_t id, std::string remote, std::string local, std::string& refusal) {
  if (ends_at_)
    return false;
  make_room_for_client();
  if (clients_.size() >= options_.max_clients) {
    refusal = "-ERR max number of clients reached\r\n";
    ++rejected_;
    return false;
  }
  ++connections_;
  if (users_)
    newcomers_.insert(id);
  clients_.emplace(
    id, served{connection{id, {std::move(remote), std::move(local)}, {options_.command_limit_bytes}, clock().now(), *this}});
  return true;
}

void gateway::make_room_for_client() {
  while (!newcomers_.empty() && options_.max_clients <= clients_.size()) {
    auto id = newcomers_.extract(newcomers_.begin()).value();
    if (auto& oldest = clients_.at(id).state; oldest.awaits_login()) {
      warn("a client without a login is disconnected because max-clients is reached", oldest.remote());
      sockets_->close(id);
    }
  }
}

void gateway::on_bytes(uint64_t id, std::string_view bytes) {
  auto found = clients_.find(id);
  if (found == clients_.end())
    return;
  found->second.state.receive(bytes, clock().now());
  touch(found->second, id);
}

void gateway::on_end(uint64_t id) {
  auto found = clients_.find(id);
  if (found == clients_.end())
    return;
  found->second.state.end_input();
  touch(found->second, id);
}

void gateway::on_sent(uint64_t id) {
  auto found = clients_.find(id);
  if (found == clients_.end())
    return;
  found->second.state.note_used(clock().now());
  touch(found->second, id);
}

void gateway::on_close(uint64_t id) {
  auto found = clients_.find(id);
  if (found == clients_.end())
    return;
  unread_bytes_ -= found->second.unread_bytes;
  newcomers_.erase(id);
  clients_.erase(found); // Replies to it find nobody.
}

/// Counts the replies that the client has not read, and pauses it while these are too many.
void gateway::count_unread(uint64_t id, served& x) {
  auto unsent = sockets_->unsent_bytes(id);
  if (unsent < std::exchange(x.unsent_bytes, unsent)) // The client has read some.
    x.state.note_used(clock().now());
  auto unread = unsent + x.state.waiting_bytes();
  unread_bytes_ += unread - std::exchange(x.unread_bytes, unread);
  // More than is left of the limit. A quarter of it is kept for replies to commands that were taken before the pause.
  auto has_too_many = unread + unread_bytes_ > options_.unread_limit_bytes / 4 * 3;
  x.state.pause(has_too_many || (unsent > 0 && x.state.awaits_login()));
}

void gateway::limit_unread() {
  while (unread_bytes_ > options_.unread_limit_bytes) {
    auto most = std::max_element(clients_.begin(), clients_.end(),
                                 [](auto& a, auto& b) { return a.second.unread_bytes < b.second.unread_bytes; });
    warn("a client is disconnected because it has the most unread replies, and all clients together have too many",
         most->second.state.remote());
    sockets_->close(most->first);
  }
}

void gateway::touch(served& x, uint64_t id) {
  if (!std::exchange(x.dirty, true))
    dirty_.push_back(id);
}

void gateway::on_turn_end() {
  // Sending may make room for further commands, and those may bring further replies.
  for (size_t i = 0; i < dirty_.size(); ++i)
    settle(dirty_[i]);
  dirty_.clear();
  limit_unread();
  flush();
}

/// Sends what a connection has to say and lets it go on.
void gateway::settle(uint64_t id) {
  auto found = clients_.find(id);
  if (found == clients_.end())
    return;
  auto& x = found->second;
  if (x.ended)
    return sockets_->close(id);
  x.dirty = false;
  do { // Each reply that the socket takes at once makes room for another.
    if (!send_output(id, x.state) || x.state.finished())
      return;
    count_unread(id, x);
  } while (x.state.resume());
  if (x.state.finished()) // Going on found that there was nothing more.
    send_output(id, x.state);
  else
    sockets_->read(id, !ends_at_ && !x.state.closing() && !x.state.blocked());
}

/// Sends what the socket takes, and closes a connection that has said all. False: it is gone, `state` too.
bool gateway::send_output(uint64_t id, connection& state) {
  if (state.output().size() >= (sockets_->unsent_bytes(id) == 0 ? 1 : min_late_bytes))
    sockets_->send(id, state.output());
  if (!clients_.contains(id))
    return false; // Sending has closed it.
  if (!state.finished() || !state.output().empty() || sockets_->unsent_bytes(id) != 0)
    return true;
  sockets_->close(id);
  return false;
}

void gateway::warn(std::string_view what, const std::string& client) {
  if (auto line = told_[what].line(std::string{what} + ": " + client, clock().now()))
    environment_->log().warn("gateway: {}", *line);
}

// -- commands -------------------------------------------------------------------

bool gateway::submit(ticket whose, arguments command) {
  return flush_when_full(session_.submit(whose, clock().now(), [&](auto& to) { to.command(command); }));
}

bool gateway::submit_transaction(ticket whose, const transaction& whole) {
  std::vector<std::span<const std::string>> commands;
  for (auto& each : whole.commands())
    if (!each.local())
      commands.push_back(each.args);
  return flush_when_full(session_.submit(whose, clock().now(), [&](auto& to) { to.transaction(whole.watched(), commands); }));
}

bool gateway::submit_read(ticket whose, arguments command) {
  return flush_when_full(session_.read(whose, clock().now(), [&](auto& to) { to.command(command); }));
}

bool gateway::submit_versions(ticket whose, arguments keys, bool decided) {
  auto now = clock().now();
  auto pack = [&](auto& to) { to.versions(keys); };
  return flush_when_full(decided ? session_.submit(whose, now, pack) : session_.read_alone(whose, now, pack));
}

bool gateway::flush_when_full(bool taken) {
  if (taken && session_.full())
    flush();
  return taken;
}

/// Sends all that waits to be sent to the replica.
void gateway::flush() {
  if (!replica_)
    return;
  auto now = clock().now();
  while (auto request = session_.next_request(now))
    send(replica_, *request);
  while (auto query = session_.next_query(now))
    send(replica_, *query);
}

// -- replies --------------------------------------------------------------------

void gateway::deliver(ticket whose, schema::Reply::Reader reply) {
  if (auto found = clients_.find(whose.connection); found != clients_.end()) {
    found->second.state.deliver(whose.number, reply);
    touch(found->second, whose.connection);
  }
}

void gateway::fail(ticket whose, session_failure what, std::string_view why) {
  if (auto found = clients_.find(whose.connection); found != clients_.end()) {
    found->second.state.deliver_error(whose.number, error_of(what, why));
    touch(found->second, whose.connection);
  }
}

void gateway::on_opened(const message<schema::Opened>& opened) {
  if (opened->isBehind())
    return on_replica_behind();
  if (opened->isSession()) {
    note_answer();
    elsewhere_.reset();
  }
  session_.on_opened(opened, clock().now(), *this);
  flush();
}

void gateway::on_responses(const message<schema::Responses>& responses) {
  note_ack_offset(responses->getAckOffset());
  if (responses->getAnswered() > 0)
    note_answer();
  if (session_.on_responses(responses, clock().now(), *this))
    return;
  environment_->log().warn("gateway: the session has ended; opening another session");
  flush();
}

void gateway::on_answers(const message<schema::Answers>& answers) {
  note_ack_offset(answers->getAckOffset());
  if (answers->getAnswered() > 0)
    note_answer(answers->getNumber() == probe_number);
  session_.on_answers(answers, clock().now(), *this);
}

/// Flow control: the replica sends as much as was taken here.
void gateway::note_ack_offset(uint64_t ack_offset) {
  if (ack_offset == 0)
    return;
  acks_.note(current_sender(), ack_offset);
  if (acks_.urgent())
    send_acks(*this, acks_, options_.node);
}

// -- time -----------------------------------------------------------------------

void gateway::on_tick() {
  delayed_send(this, gateway_tick_interval, tick_atom_v);
  auto now = clock().now();
  auto timed_out = session_.timed_out();
  session_.on_tick(now, *this);
  look_at_replica(now, session_.timed_out() > timed_out);
  look_at_majority(now, session_.timed_out() > timed_out);
  ask_replica(now);
  give_up_waiting(now);
  close_silent(now);
  renew_users();
  send_acks(*this, acks_, options_.node);
  flush();
  end_when_answered();
}

void gateway::renew_users() {
  auto before = std::exchange(users_, environment_->users());
  if (users_ == before)
    return;
  for (auto& [id, x] : clients_)
    if (!x.state.renew_login(*users_)) {
      warn("a client is disconnected because its user or password was deleted", x.state.remote());
      end_client(id);
    }
}

void gateway::give_up_waiting(time_point now) {
  for (auto& [id, x] : clients_) {
    if (x.state.blocked() || x.state.waits_for_room())
      touch(x, id);
    if (!x.state.waits_for_room() || x.state.paused()) // Or it waits for its own client.
      x.waits_since.reset();
    else if (!x.waits_since)
      x.waits_since = now;
    else if (now - *x.waits_since > options_.request_timeout)
      while (x.state.waits_for_room()) // Those behind it wait as long, and find as little room.
        x.state.give_up(not_performed);
  }
}

/// Those that say nothing, and those that read nothing.
void gateway::close_silent(time_point now) {
  std::vector<uint64_t> silent;
  for (auto& [id, x] : clients_) {
    count_unread(id, x);
    auto silence = now - x.state.used();
    auto idle =
      options_.idle_timeout.count() > 0 && x.state.pending() == 0 && !x.state.waits_for_room() && silence > options_.idle_timeout;
    auto stuck = x.unsent_bytes > 0 && x.state.paused() && silence >= options_.unread_timeout;
    if (stuck)
      warn("disconnected a client that read no replies within unread-timeout", x.state.remote());
    if (idle || stuck || x.state.is_late_to_log_in(now, login_timeout))
      silent.push_back(id);
  }
  for (auto id : silent)
    sockets_->close(id);
}

} // namespace synod
