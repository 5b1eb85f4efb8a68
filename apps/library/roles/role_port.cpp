#include "synod/apps/library/roles/role_port.hpp"

#include <spdlog/logger.h>

namespace synod {

namespace {

constexpr size_t max_unsent_bytes_for_read = 64u << 10;
constexpr std::chrono::seconds closing_check_interval{10};
constexpr int max_idle_checks = 6;
constexpr std::chrono::milliseconds min_idle_check_interval{10};

} // namespace

/// The last copy of a connection may be destroyed in the thread of a blocking job.
struct client_connection::shared_state {
  ~shared_state() {
    post_to(role, [to = port, closed = id] { to->close(closed); });
  }

  std::shared_ptr<role_port> port;
  caf::actor_addr role;
  uint64_t id = 0;
  std::string address;
};

void client_connection::read_line(std::function<void(std::string)> on_line) const {
  state_->port->read(state_->id, std::nullopt,
                     [kept = state_, on_line = std::move(on_line)](auto line) { on_line(std::move(line)); });
}

void client_connection::read(size_t count, std::function<void(std::string)> on_bytes) const {
  state_->port->read(state_->id, count,
                     [kept = state_, on_bytes = std::move(on_bytes)](auto bytes) { on_bytes(std::move(bytes)); });
}

void client_connection::write(std::string bytes) const {
  state_->port->write(state_->id, std::move(bytes));
}

void client_connection::close() const {
  state_->port->close(state_->id);
}

bool client_connection::is_open() const {
  return state_->port->is_open(state_->id);
}

const std::string& client_connection::address() const {
  return state_->address;
}

login_result client_connection::log_in(std::string_view user, std::string_view password) const {
  return state_->port->log_in(state_->id, user, password);
}

std::optional<user_rights> client_connection::rights() const {
  return state_->port->rights(state_->id);
}

// -- the port -----------------------------------------------------------------

void role_port::start(std::function<void(client_connection)> on_accepted) {
  if (on_accepted_)
    throw std::logic_error{"listen() was called twice for one port"};
  on_accepted_ = std::move(on_accepted);
  options_.role->when_started([this] {
    address_ = options_.role->self().address();
    options_.bound->events(this);
    options_.bound->start();
    expire_closing();
    if (options_.idle_timeout.count() > 0)
      expire_idle();
  });
}

void role_port::stop() {
  options_.bound->stop();
  auto closed = std::exchange(clients_, {});
  on_accepted_ = nullptr;
  address_ = nullptr;
}

void role_port::describe(const std::string& name, status_entries& to) const {
  to.gauge(name + " connections", clients_.size(), "Open connections of clients")
    .counter(name + " refusals", refused_, "Clients that were refused or disconnected at a limit");
}

bool role_port::on_connect(uint64_t id, std::string remote, std::string, std::string&) {
  auto needs_login = options_.environment->users() != nullptr;
  if (!needs_login && !admit(id))
    return false;
  clients_[id].active_at = now();
  options_.bound->set_unauthenticated(id, needs_login);
  post_to(address_, [this, id, remote = std::move(remote)] {
    using state = client_connection::shared_state;
    on_accepted_(client_connection{std::shared_ptr<const state>{new state{shared_from_this(), address_, id, remote}}});
  });
  return true;
}

void role_port::on_bytes(uint64_t id, std::string_view bytes) {
  clients_.at(id).input += bytes;
  clients_.at(id).active_at = now();
  options_.bound->read(id, false);
  post_step(id);
}

void role_port::on_end(uint64_t id) {
  clients_.at(id).has_ended = true;
  post_step(id);
}

void role_port::on_sent(uint64_t id) {
  clients_.at(id).active_at = now();
  post_step(id);
}

/// The destructor of a callback may use the connection, so the entry leaves the map first.
void role_port::on_close(uint64_t id) {
  auto closed = clients_.extract(id);
  admitted_.erase(id);
}

bool role_port::admit(uint64_t id) {
  if (admitted_.size() < options_.max_clients)
    admitted_.insert(id);
  if (!admitted_.contains(id))
    note_limit("the port has reached max-clients");
  return admitted_.contains(id);
}

void role_port::note_limit(const char* limit) {
  ++refused_;
  auto& self = options_.role->self();
  warnings_.log(limit, fmt::format("role {} refuses or disconnects a client: {}", self.name(), limit), self.clock().now());
}

// -- reading and writing ------------------------------------------------------

role_port::client_state* role_port::find_open(uint64_t id) {
  options_.role->check_thread("a connection");
  auto found = clients_.find(id);
  return found == clients_.end() || found->second.unsent_at_close ? nullptr : &found->second;
}

void role_port::read(uint64_t id, std::optional<size_t> count, std::function<void(std::string)> on_input) {
  auto* from = find_open(id);
  if (!from)
    return;
  if (from->on_input)
    throw std::logic_error{"a connection can have only one waiting read; start the next one in or after its callback"};
  if (count > client_connection::max_buffer_bytes) { // The count may come from the client.
    note_limit("a read exceeds 16 MiB");
    return close(id);
  }
  from->wanted_bytes = count;
  from->on_input = std::move(on_input);
  post_step(id);
}

void role_port::write(uint64_t id, std::string bytes) {
  auto* to = find_open(id);
  if (!to)
    return;
  to->idle_checks = 0;
  to->active_at = now();
  if (options_.bound->unsent_bytes(id) + bytes.size() > client_connection::max_buffer_bytes) {
    note_limit("its unsent output exceeds 16 MiB");
    return options_.bound->close(id);
  }
  options_.bound->send(id, bytes);
}

void role_port::post_step(uint64_t id) {
  if (!std::exchange(clients_.at(id).is_step_posted, true))
    post_to(address_, [this, id] { step(id); });
}

void role_port::step(uint64_t id) {
  auto found = clients_.find(id);
  if (found == clients_.end())
    return;
  auto& from = found->second;
  from.is_step_posted = false;
  auto unsent_bytes = options_.bound->unsent_bytes(id);
  if (from.unsent_at_close && unsent_bytes == 0)
    return options_.bound->finish(id);
  if (from.failed_logins >= client_connection::max_failed_logins)
    return close(id);
  if (!from.on_input) // Only a read reveals that the client has left.
    return options_.bound->read(id, from.input.size() <= client_connection::max_line_bytes);
  if (unsent_bytes > max_unsent_bytes_for_read)
    return;
  if (auto input = from.take_input()) {
    from.idle_checks = 0;
    post_step(id);
    return std::exchange(from.on_input, nullptr)(std::move(*input));
  }
  auto is_too_long = !from.wanted_bytes && from.input.size() > client_connection::max_line_bytes;
  if (is_too_long)
    note_limit("a line exceeds 64 KiB");
  if (from.has_ended || is_too_long)
    close(id);
  else
    options_.bound->read(id, true);
}

/// Returns the input for the waiting read, or `nullopt` if it is incomplete or too long.
std::optional<std::string> role_port::client_state::take_input() {
  auto length = wanted_bytes ? *wanted_bytes : input.find('\n');
  if (length > (wanted_bytes ? input.size() : client_connection::max_line_bytes))
    return std::nullopt;
  auto taken = input.substr(0, length);
  input.erase(0, wanted_bytes ? length : length + 1);
  if (length > client_connection::max_line_bytes)
    input.shrink_to_fit();
  if (!wanted_bytes && taken.ends_with('\r'))
    taken.pop_back();
  return taken;
}

// -- closing ------------------------------------------------------------------

void role_port::close(uint64_t id) {
  auto* closing = find_open(id);
  if (!closing)
    return;
  closing->unsent_at_close = SIZE_MAX;
  auto dropped = std::exchange(closing->on_input, nullptr);
  post_step(id);
}

/// Ends a closing connection whose client has read nothing for `max_idle_checks` calls, and schedules the next call. Also closes
/// a connection whose client has stopped sending, after as many calls without a read or write.
void role_port::expire_closing() {
  options_.after(closing_check_interval, [this] { expire_closing(); });
  warnings_.flush(now());
  std::vector<uint64_t> expired;
  for (auto& [id, state] : clients_) {
    if (state.unsent_at_close) {
      if (auto unsent_bytes = options_.bound->unsent_bytes(id);
          std::exchange(state.unsent_at_close, unsent_bytes) != unsent_bytes)
        state.idle_checks = 0;
      else if (++state.idle_checks >= max_idle_checks)
        expired.push_back(id);
    } else if (state.has_ended && ++state.idle_checks > max_idle_checks) {
      // Such a client has left, or waits for a slow reply. TCP does not show which.
      post_to(address_, [this, idle = id] { close(idle); });
    }
  }
  for (auto id : expired)
    options_.bound->close(id);
}

/// Closes the connections that have reached the idle timeout, at most a tenth of it late, and schedules the next call.
void role_port::expire_idle() {
  options_.after(std::max(options_.idle_timeout / 10, min_idle_check_interval), [this] { expire_idle(); });
  std::vector<uint64_t> expired;
  for (auto& [id, state] : clients_)
    if (std::chrono::floor<std::chrono::milliseconds>(now() - state.active_at) >= options_.idle_timeout)
      expired.push_back(id);
  for (auto id : expired)
    close(id);
}

// -- logins -------------------------------------------------------------------

login_result role_port::log_in(uint64_t id, std::string_view user, std::string_view password) {
  auto* from = find_open(id);
  auto users = options_.environment->users();
  if (!users)
    return login_result::accepted;
  if (!from || from->failed_logins >= client_connection::max_failed_logins)
    return login_result::refused;
  from->identity = users->authenticate(user, user_table::hash(password));
  if (!from->identity) {
    ++from->failed_logins;
    post_step(id);
    return login_result::refused;
  }
  if (!admit(id)) {
    from->identity.reset();
    return login_result::too_many_clients;
  }
  options_.bound->set_unauthenticated(id, false);
  return login_result::accepted;
}

std::optional<user_rights> role_port::rights(uint64_t id) {
  auto* from = find_open(id);
  auto users = options_.environment->users();
  if (!users)
    return user_rights{.read = true, .write = true, .admin = true, .monitor = true, .script = true};
  auto valid = from && from->identity ? users->authenticate(from->identity->user, from->identity->password_hash) : std::nullopt;
  return valid ? std::optional{valid->rights} : std::nullopt;
}

} // namespace synod
