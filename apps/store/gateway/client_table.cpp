#include "synod/apps/store/gateway/client_table.hpp"

#include <algorithm>

namespace synod {

namespace {

constexpr size_t min_backlog_write_bytes = 64u << 10; // while a socket has unsent bytes, smaller output waits in the connection
constexpr size_t large_reply_bytes = 64u << 10;
constexpr size_t local_reply_bytes_per_turn = 64u << 10; // of one client
constexpr size_t large_input_bytes = 128u << 10;
constexpr std::chrono::seconds max_pause_of_reader{1};
constexpr const char* not_performed =
  "TRYAGAIN the command was not performed: no majority answers, and too many commands wait for one";

} // namespace

// -- arriving and leaving -------------------------------------------------------

bool client_table::has_space_for(const std::string& address) {
  if (admitted_ < limits_.max_clients)
    return true;
  shared_.events.refused("connection", "max-clients is reached", {{"address", address}, {"clients", admitted_}});
  shared_.warn("refused a client because max-clients is reached", address);
  ++counted_.refused;
  return false;
}

void client_table::add(connection accepted) {
  auto id = accepted.client().id;
  ++counted_.connections;
  accepted.allow_local_replies(local_reply_bytes_per_turn);
  clients_.emplace(id, std::move(accepted));
  if (shared_.access.users())
    sockets_.set_unauthenticated(id, true);
  else
    admit(id);
}

bool client_table::admit(uint64_t id) {
  auto& client = clients_.at(id);
  if (client.is_admitted)
    return true;
  if (!has_space_for(client.state.client().remote_address))
    return false;
  client.is_admitted = true;
  ++admitted_;
  sockets_.set_unauthenticated(id, false);
  return true;
}

void client_table::disconnect(uint64_t id) {
  if (touch(id))
    clients_.at(id).ended = true;
}

void client_table::remove(uint64_t id) {
  auto found = clients_.find(id);
  if (found == clients_.end())
    return;
  unread_bytes_ -= found->second.unread_bytes;
  held_input_bytes_ -= found->second.input_bytes;
  turns_.remove(id);
  if (found->second.is_admitted)
    --admitted_;
  clients_.erase(found);
  shared_.node_status.forget(id);
  shared_.receipts.remove(id);
  shared_.waiting.remove(id);
  shared_.subscribed.remove_all(id);
}

void client_table::renew_logins() {
  for (auto& [id, client] : clients_)
    if (!client.state.renew_login(*shared_.access.users())) {
      shared_.warn("disconnected a client because its user or password was deleted, or may no longer read",
                   client.state.client().remote_address);
      disconnect(id);
    }
}

void client_table::dismiss_all() {
  for (auto& [id, client] : clients_) {
    if (client.is_finishing)
      continue;
    sockets_.read(id, false);
    client.state.dismiss();
    mark_dirty(client, id);
  }
}

size_t client_table::close_now(selection which) {
  std::vector<uint64_t> selected;
  for (auto& [id, client] : clients_) {
    auto has_waiting_input = (client.state.must_pause_input() || turns_.is_waiting(id)) && !client.state.client().is_listening();
    auto is_writer = has_waiting_input || client.state.replies().has_in_flight(route::logged);
    auto is_refused = client.state.client().refused_since <= shared_.now - readiness::max_refusal_time;
    if (which == selection::all || (which == selection::writers ? is_writer : is_refused))
      selected.push_back(id);
  }
  for (auto id : selected) {
    send_output(id, clients_.at(id).state);
    if (clients_.contains(id))
      sockets_.close(id);
  }
  return selected.size();
}

void client_table::abandon_closed() {
  for (auto& [id, client] : clients_) {
    auto is_busy = !client.state.replies().empty() || client.state.must_pause_input() || turns_.is_waiting(id);
    if (is_busy && (client.state.has_ended_input() || sockets_.has_ended(id))) {
      client.state.abandon();
      mark_dirty(client, id);
    }
  }
}

bool client_table::is_abandoned(uint64_t id) const {
  auto found = clients_.find(id);
  return found == clients_.end() || found->second.state.is_abandoned();
}

bool client_table::has_closed(uint64_t id) const {
  auto found = clients_.find(id);
  if (found == clients_.end() || found->second.state.has_ended_input())
    return true;
  return !found->second.state.wants_input() && sockets_.has_ended(id);
}

bool client_table::has_unanswered() const {
  return std::ranges::any_of(clients_, [](auto& entry) { return !entry.second.state.finished(); });
}

std::vector<std::string> client_table::unfinished() const {
  std::vector<std::string> addresses;
  for (auto& [id, client] : clients_)
    if (!client.is_finishing || sockets_.unsent_bytes(id) > 0)
      addresses.push_back(client.state.client().remote_address);
  return addresses;
}

void client_table::stop() {
  for (auto id : dirty_)
    if (auto found = clients_.find(id); found != clients_.end())
      send_output(id, found->second.state);
  sockets_.stop();
  clients_.clear();
}

std::vector<client_view> client_table::views() const {
  std::vector<client_view> all;
  for (auto& [id, client] : clients_)
    if (!client.ended) {
      all.push_back(client.state.view());
      all.back().unsent_bytes += sockets_.unsent_bytes(id);
    }
  return all;
}

// -- serving --------------------------------------------------------------------

void client_table::receive(uint64_t id, std::string_view bytes) {
  auto found = clients_.find(id);
  if (found == clients_.end())
    return shared_.events.ignored("input", "the client is disconnected", {{"client", id}});
  counted_.input_bytes += bytes.size();
  if (shared_.receipts.is_held_by(id) && found->second.state.output().empty() && sockets_.unsent_bytes(id) == 0)
    shared_.receipts.confirm(id, shared_.now);
  found->second.state.receive(bytes, shared_.now);
  mark_dirty(found->second, id);
}

void client_table::mark_dirty(client_entry& entry, uint64_t id) {
  if (!std::exchange(entry.dirty, true))
    dirty_.push_back(id);
}

connection* client_table::touch(uint64_t id) {
  auto found = clients_.find(id);
  if (found == clients_.end())
    return nullptr;
  mark_dirty(found->second, id);
  return &found->second.state;
}

std::string_view client_table::address_of(uint64_t id) const {
  auto found = clients_.find(id);
  return found == clients_.end() ? std::string_view{} : found->second.state.client().remote_address;
}

void client_table::touch_all() {
  for (auto& [id, client] : clients_)
    mark_dirty(client, id);
}

void client_table::touch_listeners() {
  for (auto& [id, client] : clients_)
    if (client.state.client().is_listening())
      mark_dirty(client, id);
}

void client_table::touch_yielded() {
  constexpr int clients_per_turn = 8;
  for (int i = 0; i < clients_per_turn && !yielded_.empty(); ++i, yielded_.pop_front())
    if (auto* client = touch(yielded_.front())) {
      client->allow_local_replies(local_reply_bytes_per_turn);
      client->note_use(shared_.now);
      clients_.at(yielded_.front()).has_yielded = false;
    }
}

bool client_table::collect_ready() {
  for (auto id : shared_.waiting.take_ready())
    touch(id);
  while (auto confirmed = shared_.listening.take_confirmed(shared_.now))
    if (auto* client = touch(confirmed->connection))
      client->confirm(confirmed->number);
  return !dirty_.empty();
}

void client_table::serve_all() {
  // The loop uses an index, because serving one client may add others to `dirty_`.
  do {
    for (size_t i = 0; i < dirty_.size(); ++i)
      serve(dirty_[i]);
    dirty_.clear();
    limit_unread();
    continue_large_input();
  } while (collect_ready());
}

/// Sends a connection's output, resumes its commands, and decides whether to read from its socket.
void client_table::serve(uint64_t id) {
  auto found = clients_.find(id);
  if (found == clients_.end())
    return;
  auto& client = found->second;
  if (client.ended)
    return sockets_.close(id);
  client.dirty = false;
  if (client.is_finishing)
    return;
  do { // Sending the output may unblock further commands, which produce more output.
    if (!send_output(id, client.state) || client.state.finished())
      return;
    count_unread(id, client);
  } while (client.state.resume());
  count_input(client);
  if (!client.state.has_used_local_replies())
    client.state.allow_local_replies(local_reply_bytes_per_turn);
  else if (!std::exchange(client.has_yielded, true))
    yielded_.push_back(id);
  if (client.state.finished()) // `resume` has reached the end of the input.
    send_output(id, client.state);
  else
    sockets_.read(id, !client.state.is_dismissed() && client.state.wants_input() && may_send(id, client));
}

/// Passes the output to the socket, and closes a finished connection. Returns false in that case, because `state` may be
/// destroyed.
bool client_table::send_output(uint64_t id, connection& state) {
  auto has_element = shared_.receipts.has_unwritten(id);
  // Ask the socket, because the client may have left during this turn. A written element can no longer return.
  if (has_element && state.has_waited_for_data() && (state.has_ended_input() || sockets_.has_ended(id))) {
    mark_rare<"gateway: returns the element of a waiter that has left">();
    sockets_.close(id);
    return false;
  }
  if (state.output().size() >= (sockets_.unsent_bytes(id) == 0 ? 1 : min_backlog_write_bytes)) {
    counted_.output_bytes += state.output().size();
    state.drain_output([&](std::string& bytes) { sockets_.send(id, bytes); });
  }
  if (!clients_.contains(id))
    return false; // A failed send closes the connection.
  if (has_element && state.output().empty())
    shared_.receipts.on_written(id, shared_.now);
  if (!state.finished() || !state.output().empty() || sockets_.unsent_bytes(id) != 0)
    return true;
  auto& client = clients_.at(id);
  if (state.is_dismissed()) {
    if (!std::exchange(client.is_finishing, true))
      sockets_.finish(id);
  } else if (shared_.receipts.is_held_by(id)) {
    client.is_finishing = true;
    client.closes_at = shared_.now + time_to_reset;
    sockets_.read(id, false);
  } else {
    sockets_.close(id);
  }
  return false;
}

// -- receipts -------------------------------------------------------------------

/// A dismissed client may have been unable to store its element.
bool client_table::has_received_element(uint64_t id, const client_entry& entry) const {
  return shared_.receipts.is_held_by(id) && !entry.state.is_dismissed() && entry.state.waiting_bytes() == 0
         && sockets_.has_delivered(id);
}

/// Returns whether an element has not reached its client within `unread_timeout`. TCP would retry for a quarter of an hour.
bool client_table::has_vanished(uint64_t id, client_entry& entry) {
  auto used = entry.state.client().used;
  return shared_.now - used >= limits_.unread_timeout && std::exchange(entry.checked_use, used) != used
         && shared_.receipts.is_held_by(id) && !sockets_.has_delivered(id);
}

void client_table::confirm_delivered() {
  for (auto& [id, client] : clients_)
    if (!client.is_finishing && has_received_element(id, client))
      shared_.receipts.confirm(id, shared_.now);
}

// -- limits ---------------------------------------------------------------------

/// Counts the replies that the client has not read, and pauses the client while it has too many.
void client_table::count_unread(uint64_t id, client_entry& entry) {
  auto unsent = sockets_.unsent_bytes(id);
  if (unsent < std::exchange(entry.unsent_bytes, unsent)) // The client has read some.
    entry.state.note_use(shared_.now);
  auto unread = unsent + entry.state.waiting_bytes();
  unread_bytes_ += unread - std::exchange(entry.unread_bytes, unread);
  // Pause a client whose unread bytes exceed the unused part of the shared budget. A quarter of the limit is reserved for replies
  // to commands that started before the pause.
  auto has_too_many = unread + unread_bytes_ > limits_.unread_limit_bytes / 4 * 3;
  // Clients that read nothing may use up the budget. A client that has read everything must not wait for their unread-timeout.
  if (has_too_many && unread == 0)
    has_too_many = entry.state.replies().last_reply_bytes() >= large_reply_bytes
                   && shared_.now - entry.state.client().used < max_pause_of_reader;
  auto paused = has_too_many || (unsent > 0 && entry.state.awaits_login());
  if (paused && !entry.state.paused())
    shared_.events.delayed("commands", "the client is paused because of unread replies",
                           {{"client", id}, {"unread_bytes", unread}});
  else if (!paused && entry.state.paused())
    shared_.events.changed("serving a paused client again", "fewer replies are unread",
                           {{"client", id}, {"unread_bytes", unread}});
  entry.state.pause(paused);
}

/// A client counts with at most half of the limit, so that the largest command also fits into the lowest limit.
void client_table::count_input(client_entry& entry) {
  auto bytes = std::min(entry.state.input_bytes(), limits_.unread_limit_bytes / 2);
  held_input_bytes_ += bytes - std::exchange(entry.input_bytes, bytes);
}

bool client_table::may_send(uint64_t id, const client_entry& entry) {
  turns_.on_input(id, entry.input_bytes);
  if (entry.input_bytes >= large_input_bytes)
    return held_bytes() <= limits_.unread_limit_bytes / 2 || turns_.request(id);
  turns_.remove(id);
  return true;
}

void client_table::continue_large_input() {
  if (!turns_.has_waiting())
    return;
  auto frees_memory_soon = [](auto& entry) {
    return entry.second.input_bytes >= large_input_bytes && entry.second.state.waits_for_session();
  };
  if (held_bytes() <= limits_.unread_limit_bytes / 2) {
    for (auto id : turns_.take_waiting())
      touch(id);
  } else if (turns_.is_next_due()
             && (held_bytes() <= limits_.unread_limit_bytes / 8 * 5 || std::ranges::none_of(clients_, frees_memory_soon))) {
    touch(turns_.start_next());
  }
}

void client_table::limit_unread() {
  while (held_bytes() > limits_.unread_limit_bytes) {
    auto bytes_of = [](auto& entry) { return entry.second.unread_bytes + entry.second.input_bytes; };
    auto largest = std::ranges::max_element(clients_, {}, bytes_of);
    if (turns_.has_latest_turn(largest->first)) // Otherwise silent clients would block every command that is larger than theirs.
      largest = std::ranges::max_element(
        clients_, {}, [&](auto& entry) { return std::pair{turns_.was_overtaken(entry.first), bytes_of(entry)}; });
    shared_.warn(largest->second.input_bytes > largest->second.unread_bytes
                   ? "disconnected the client with the largest unfinished command or transaction because unread-limit is exceeded"
                   : "disconnected the client with the most unread replies because unread-limit is exceeded",
                 largest->second.state.client().remote_address);
    mark_rare<"gateway: disconnects the client with the most unread replies">();
    sockets_.close(largest->first);
  }
}

/// `give_up_waiting` marks all waiters in any order. They are served apart from woken waiters, which must keep their order.
void client_table::on_tick(const std::string& refusal, std::chrono::milliseconds grace) {
  turns_.on_tick();
  serve_all();
  give_up_waiting(shared_.now, limits_.request_timeout + grace, refusal.empty() ? not_performed : refusal.c_str());
  serve_all();
  close_inactive(shared_.now);
}

/// Resumes stalled connections, and fails commands that have waited for a full session for longer than `timeout`.
void client_table::give_up_waiting(time_point now, std::chrono::milliseconds timeout, const char* error) {
  for (auto& [id, client] : clients_) {
    if (client.state.must_pause_input() || client.state.is_changing_subscriptions())
      mark_dirty(client, id);
    if (!client.state.waits_for_session() || client.state.paused()) // A paused connection waits for its client instead.
      client.waits_since.reset();
    else if (!client.waits_since)
      client.waits_since = now;
    else if (now - *client.waits_since > timeout)
      while (client.state.waits_for_session()) // The following commands have waited just as long.
        client.state.give_up(error);
  }
}

/// Disconnects clients that are idle, do not read their replies, do not log in, or have closed their side.
void client_table::close_inactive(time_point now) {
  std::vector<uint64_t> silent;
  for (auto& [id, client] : clients_) {
    count_unread(id, client);
    auto silence = now - client.state.client().used;
    auto idle = limits_.idle_timeout.count() > 0 && client.state.replies().empty() && !client.state.waits_for_session()
                && !client.has_yielded && !client.state.client().is_listening() && silence > limits_.idle_timeout;
    auto stuck =
      (client.unsent_bytes > 0 && client.state.paused() && silence >= limits_.unread_timeout) || has_vanished(id, client);
    if (stuck)
      shared_.warn("disconnected a client that read no replies within unread-timeout", client.state.client().remote_address);
    auto late = client.state.is_late_to_log_in(now, login_timeout);
    if (idle || late)
      shared_.events.changed("disconnecting a client", idle ? "idle-timeout expired" : "it did not log in in time",
                             {{"client", id}});
    if (idle || stuck || late || (client.closes_at && now >= *client.closes_at))
      silent.push_back(id);
  }
  for (auto id : silent) {
    if (has_received_element(id, clients_.at(id))) // Also for an idle client, or a long job would repeat forever.
      shared_.receipts.on_orderly_close(id, now);
    sockets_.close(id);
  }
}

// -- subscribers ----------------------------------------------------------------

bool client_table::deliver_messages() {
  constexpr auto& max_work = shrinkable<"gateway: work of deliveries per turn", machine_work::work_per_turn, 32>();
  auto work_left = static_cast<int64_t>(max_work);
  auto& listening = shared_.listening;
  do { // Changes take effect between messages, because a SUBSCRIBE that waits for an UNSUBSCRIBE may need the next message.
    while (auto id = listening.take_drained())
      if (auto* client = touch(*id))
        client->apply_subscription_changes();
  } while (listening.deliver_first(work_left, [&](auto& to) { push_to(to, *listening.first_message()); }));
  return listening.first_message() != nullptr;
}

void client_table::publish(std::string_view channel, std::string_view text, int64_t& work_left) {
  const redis::published_message message{redis::channel_kind::plain, channel, text};
  subscriptions::cursor first;
  shared_.subscribed.deliver(message, {.slot = UINT64_MAX}, first, work_left, [&](auto& to) { push_to(to, message); });
}

void client_table::push_to(const subscriptions::recipient& to, const redis::published_message& message) {
  auto& client = clients_.at(to.client);
  if (client.ended)
    return;
  if (to.is_undecided || client.unsent_bytes + client.state.waiting_bytes() > max_unread_message_bytes) {
    shared_.warn(to.is_undecided ? "disconnected a subscriber whose pattern takes too long to match"
                                 : "disconnected a subscriber with more than 32 MiB of unread messages",
                 client.state.client().remote_address);
    return disconnect(to.client);
  }
  client.state.push(message, to.pattern);
  mark_dirty(client, to.client);
}

void client_table::disconnect_subscribers() {
  for (auto id : shared_.subscribed.clients()) {
    shared_.warn("disconnected a subscriber because the gateway has missed messages",
                 clients_.at(id).state.client().remote_address);
    disconnect(id);
  }
}

} // namespace synod
