#include "synod/actors/transport/socket_server.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/transport/certificates.hpp"
#include "synod/actors/transport/client_handshake.hpp"
#include "synod/actors/transport/tcp.hpp"

#include <spdlog/spdlog.h>

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <utility>

namespace synod {

namespace {

constexpr unsigned keepalive_seconds = 300;            // idle time before the first TCP keepalive probe
constexpr size_t kept_client_buffer_bytes = 64u << 10; // a larger reply buffer is released after sending

/// A write that the socket did not accept completely.
struct queued_client_write {
  uv_write_t request;
  std::string bytes;
  size_t written; // bytes that the socket accepted at once
};

/// Unlike `uv_buf_init`, does not truncate the size to 32 bits.
uv_buf_t buffer_of(char* bytes, size_t size) {
  uv_buf_t buffer;
  buffer.base = bytes;
  buffer.len = size;
  return buffer;
}

std::string own_address(const uv_tcp_t& socket) {
  sockaddr_storage address{};
  int size = sizeof address;
  uv_tcp_getsockname(&socket, reinterpret_cast<sockaddr*>(&address), &size);
  return to_string(endpoint_of(address));
}

int descriptor_of(const uv_tcp_t& socket) {
  uv_os_fd_t descriptor = -1;
  uv_fileno(reinterpret_cast<const uv_handle_t*>(&socket), &descriptor);
  return descriptor;
}

/// Sends as much as the socket accepts at once.
void write_before_close(uv_tcp_t& socket, char* bytes, size_t size) {
  auto buffer = buffer_of(bytes, size);
  uv_try_write(reinterpret_cast<uv_stream_t*>(&socket), &buffer, 1);
}

/// Closes the socket if the loop stops before it has received the connection.
struct connection_in_transit {
  ~connection_in_transit() {
    if (content.socket >= 0)
      ::close(content.socket);
  }
  peer_connection content{-1};
};

} // namespace

socket_server::socket_server(caf::actor_system& system, std::shared_ptr<spdlog::logger> log, tls_source tls, uint64_t open_files,
                             size_t max_clients, port_kind kind)
  : system_{system},
    log_{std::move(log)},
    tls_{tls ? std::move(tls) : [] { return tls_context{}; }},
    warnings_{[this](const std::string& line) { log_->warn("{}", line); }},
    buffer_(read_bytes),
    max_sockets_{max_clients + spare_sockets_for(open_files)},
    max_in_transit_{max_in_transit_for(open_files)},
    in_transit_{max_in_transit_},
    listener_{{.port_name = kind == port_kind::http ? "http" : "client",
               .make_handshake = [this] { return std::make_unique<client_handshake>(tls_()); },
               .on_accepted = [this](peer_connection arrived, const auto& record) { pass_to_loop(std::move(arrived), record); },
               .log = log_,
               .max_pending = listener::max_pending_for(open_files),
               .timeout = handshake_timeout,
               .is_paused = [this] { return in_transit_ >= max_in_transit_; },
               .is_urgent = kind == port_kind::http}} {}

void socket_server::start() {
  loop_scheduler::of(system_).post(loop_task{[self = shared_from_this()] { self->begin(); }});
}

void socket_server::begin() {
  if (stopping_)
    return;
  loop_ = &loop_scheduler::of(system_);
  loop_->add_handler(shared_from_this());
  uv_timer_init(&loop_->loop(), &timer_);
  ++open_handles_;
  timer_.data = this;
  check_later({});
  in_transit_ = 0;
}

void socket_server::on_polled() {
  unauthenticated_time_ = {};
  ++turn_;
  read_budget_bytes_ = turn_bytes;
  serves_only_deferred_ = std::exchange(has_deferred_, false);
  end_turn();
}

/// Replies take many system calls, so messages to other nodes and to the disk go first.
void socket_server::on_turn_end() {
  if (turn_ends_soon_ && !loop_->is_busy())
    end_turn();
}

void socket_server::end_turn() {
  turn_ends_soon_ = false;
  if (events_)
    events_->on_turn_end();
}

// -- opening and closing ----------------------------------------------------------

caf::error socket_server::listen(const std::string& host, uint16_t port) {
  auto problem = listener_.open({host, port});
  return problem ? with_context("cannot listen at " + to_string(endpoint{host, port}), problem) : problem;
}

/// Emptying the backlog would not suffice, because the kernel also keeps connections whose TCP handshake is incomplete.
std::optional<std::string> socket_server::listen_again() {
  if (stopping_)
    return std::nullopt;
  listener_.close();
  ++generation_;
  if (auto problem = listener_.reopen())
    return fmt::format("cannot listen at {} again: {}", to_string(bound()), text_of(problem));
  return std::nullopt;
}

void socket_server::stop() {
  if (std::exchange(stopping_, true))
    return;
  listener_.close();
  events_ = nullptr;
  std::vector<uint64_t> ids;
  ids.reserve(accepted_.size());
  for (auto& [id, connection] : accepted_)
    ids.push_back(id);
  for (auto id : ids)
    close(id);
  if (loop_)
    uv_close(reinterpret_cast<uv_handle_t*>(&timer_),
             [](uv_handle_t* handle) { static_cast<socket_server*>(handle->data)->on_closed(); });
}

/// The loop releases this server after its last handle has closed.
void socket_server::on_closed() {
  if (--open_handles_ == 0)
    loop_->remove_handler(*this);
}

/// Runs in the listener's thread.
void socket_server::pass_to_loop(peer_connection arrived, const listener::arrival& record) {
  ++in_transit_;
  auto held = std::make_unique<connection_in_transit>();
  held->content = std::move(arrived);
  loop_->post(loop_task{[self = shared_from_this(), held = std::move(held), record, generation = generation_] {
    --self->in_transit_;
    if (self->events_ && generation == self->generation_)
      self->adopt(std::exchange(held->content, {-1}), record);
  }});
}

void socket_server::adopt(peer_connection arrived, const listener::arrival& record) {
  auto& connection = *new accepted_socket{{}, this, next_id_++, std::move(arrived.tls), record};
  uv_tcp_init(&loop_->loop(), &connection.socket);
  ++open_handles_;
  connection.socket.data = &connection;
  if (uv_tcp_open(&connection.socket, arrived.socket) != 0) {
    ::close(arrived.socket);
    return discard(connection);
  }
  accepted_.emplace(connection.id, &connection);
  connection.is_unauthenticated = true; // A refused connection is charged too.
  unauthenticated_timer timer{connection};
  uv_tcp_keepalive(&connection.socket, 1, keepalive_seconds);
  if (auto expiry = connection.tls ? expiry_of_peer(*connection.tls) : std::nullopt) {
    connection.verified_with = connection.tls->context();
    connection.verified_until = *expiry;
  }
  std::string refusal;
  auto* events = std::exchange(events_, nullptr); // The gateway must not learn that an unknown client was closed.
  auto is_trusted = !connection.verified_with || connection.verified_with == tls_() || verify(connection, tls_());
  if (!is_trusted || !events->on_connect(connection.id, to_string(record.from), own_address(connection.socket), refusal)) {
    send(connection.id, refusal);
    close(connection.id);
  }
  events_ = events;
  if (connection.closing)
    return;
  if (!unauthenticated_.contains(connection.id))
    set_unauthenticated(connection.id, false);
  start_reading(connection);
  if (connection.tls) // The first command may have arrived with the handshake.
    decrypt(connection, {});
  evict_unauthenticated();
}

void socket_server::discard(accepted_socket& connection) {
  uv_close(reinterpret_cast<uv_handle_t*>(&connection.socket), [](uv_handle_t* handle) {
    std::unique_ptr<accepted_socket> closed{static_cast<accepted_socket*>(handle->data)};
    closed->owner->on_closed();
  });
}

void socket_server::start_reading(accepted_socket& connection) {
  connection.reading = true;
  uv_read_start(
    reinterpret_cast<uv_stream_t*>(&connection.socket),
    [](uv_handle_t* handle, size_t, uv_buf_t* buffer) {
      auto& reader = *static_cast<accepted_socket*>(handle->data);
      *buffer = reader.owner->read_buffer(reader);
    },
    [](uv_stream_t* stream, ssize_t size, const uv_buf_t* buffer) {
      auto& from = *static_cast<accepted_socket*>(stream->data);
      from.owner->on_read(from, size, *buffer);
    });
}

/// Returns the buffer for a read, or an empty buffer to defer it. The kernel reports ready sockets in a stable order, so the turn
/// after a deferral serves only deferred clients. Otherwise the last clients would starve.
uv_buf_t socket_server::read_buffer(accepted_socket& connection) {
  if (connection.is_unauthenticated) { // Unauthenticated clients cannot starve each other, because each can send only a little.
    auto size = unauthenticated_time_ < unauthenticated_time_per_turn ? unauthenticated_bytes - connection.counted_bytes : 0;
    return uv_buf_init(buffer_.data(), static_cast<unsigned>(size));
  }
  if (read_budget_bytes_ == 0 || (serves_only_deferred_ && !connection.is_deferred) || connection.last_read_turn == turn_) {
    has_deferred_ |= connection.is_deferred = connection.last_read_turn != turn_;
    return uv_buf_init(nullptr, 0);
  }
  connection.is_deferred = false;
  connection.last_read_turn = turn_;
  return uv_buf_init(buffer_.data(), static_cast<unsigned>(std::min(buffer_.size(), read_budget_bytes_)));
}

void socket_server::on_read(accepted_socket& connection, ssize_t size, const uv_buf_t& buffer) {
  if (size == 0 || size == UV_ENOBUFS) // UV_ENOBUFS means that the read was deferred.
    return;
  unauthenticated_timer timer{connection};
  if (size > 0) {
    read_budget_bytes_ -= std::min(read_budget_bytes_, static_cast<size_t>(size));
    if (connection.tls && !connection.is_finishing)
      decrypt(connection, {buffer.base, static_cast<size_t>(size)});
    else if (events_ && !connection.is_finishing)
      events_->on_bytes(connection.id, {buffer.base, static_cast<size_t>(size)});
    if (connection.is_unauthenticated && !connection.closing)
      count_unauthenticated_input(connection, static_cast<size_t>(size));
  } else if (size == UV_EOF) {
    end(connection);
  } else {
    close(connection.id);
  }
}

void socket_server::decrypt(accepted_socket& connection, std::string_view bytes) {
  connection.tls->receive(bytes);
  std::optional<size_t> size;
  while (!connection.closing && !connection.is_finishing && (size = connection.tls->read(buffer_.data(), buffer_.size())) > 0u)
    events_->on_bytes(connection.id, {buffer_.data(), *size});
  if (connection.closing || connection.is_finishing)
    return;
  if (connection.tls->failure())
    return close_with_warning(connection, "TLS has failed: " + *connection.tls->failure());
  // The gateway limits only its own replies. A client could make TLS produce alerts without end, and never read them.
  if (connection.unsent > 0 && !connection.tls->output().empty())
    return close(connection.id);
  if (auto alerts = connection.tls->take_output(); !alerts.empty())
    write(connection, alerts);
  if (!size && !connection.closing)
    end(connection);
}

/// Handles the end of a client's input. The client may still read replies, so the gateway decides when to close.
void socket_server::end(accepted_socket& connection) {
  if (connection.is_finishing)
    return close(connection.id);
  connection.ended = true;
  uv_read_stop(reinterpret_cast<uv_stream_t*>(&connection.socket));
  if (events_)
    events_->on_end(connection.id);
}

void socket_server::read(uint64_t id, bool on) {
  auto found = accepted_.find(id);
  if (found == accepted_.end() || found->second->reading == on || found->second->ended)
    return;
  if (on) {
    start_reading(*found->second);
  } else {
    found->second->reading = false;
    uv_read_stop(reinterpret_cast<uv_stream_t*>(&found->second->socket));
  }
}

void socket_server::send(uint64_t id, std::string& bytes) {
  auto found = accepted_.find(id);
  if (found == accepted_.end() || bytes.empty())
    return bytes.clear();
  auto& connection = *found->second;
  unauthenticated_timer timer{connection};
  if (!connection.tls)
    return write(connection, bytes);
  constexpr size_t part_bytes = 1u << 20; // Encrypting a large reply at once would need three times its size.
  const auto plain = std::exchange(bytes, {});
  for (size_t at = 0; at < plain.size() && !connection.closing; at += part_bytes) {
    if (!connection.tls->write(std::string_view{plain}.substr(at, part_bytes)))
      return close(id);
    auto encrypted = connection.tls->take_output();
    write(connection, encrypted);
  }
}

void socket_server::write(accepted_socket& connection, std::string& bytes) {
  auto* stream = reinterpret_cast<uv_stream_t*>(&connection.socket);
  size_t written = 0;
  if (connection.unsent == 0) {
    auto now = buffer_of(bytes.data(), bytes.size());
    auto result = uv_try_write(stream, &now, 1);
    if (result < 0 && result != UV_EAGAIN) {
      bytes.clear();
      return close(connection.id);
    }
    written = result > 0 ? static_cast<size_t>(result) : 0;
  }
  if (written == bytes.size()) {
    bytes.clear();
    if (bytes.capacity() > kept_client_buffer_bytes)
      bytes.shrink_to_fit();
    return;
  }
  auto* queued = new queued_client_write{{}, std::exchange(bytes, {}), written};
  connection.unsent += queued->bytes.size() - written;
  queued->request.data = queued;
  auto rest = buffer_of(queued->bytes.data() + written, queued->bytes.size() - written);
  uv_write(&queued->request, stream, &rest, 1, [](uv_write_t* request, int status) {
    std::unique_ptr<queued_client_write> done{static_cast<queued_client_write*>(request->data)};
    auto* to = static_cast<accepted_socket*>(request->handle->data);
    to->unsent -= done->bytes.size() - done->written;
    auto* owner = to->owner;
    if (status != 0)
      owner->close(to->id);
    else if (owner->events_ && !to->closing)
      owner->events_->on_sent(to->id);
  });
}

size_t socket_server::unsent_bytes(uint64_t id) const {
  auto found = accepted_.find(id);
  if (int bytes = 0; found != accepted_.end() && found->second->is_finishing)
    return ::ioctl(descriptor_of(found->second->socket), SIOCOUTQ, &bytes) == 0 ? static_cast<size_t>(bytes) : 0;
  if (found == accepted_.end() || found->second->unsent == 0)
    return 0;
  // Reports at least one byte until the write callback has run, because `on_sent` is still to come.
  return std::max<size_t>(1, uv_stream_get_write_queue_size(reinterpret_cast<uv_stream_t*>(&found->second->socket)));
}

bool socket_server::has_delivered(uint64_t id) const {
  auto found = accepted_.find(id);
  if (found == accepted_.end() || found->second->unsent > 0)
    return false;
  auto socket = descriptor_of(found->second->socket);
  return acknowledged_on(socket).all && !is_reset(socket); // In this order, because a reset discards the unacknowledged bytes.
}

bool socket_server::has_ended(uint64_t id) const {
  auto found = accepted_.find(id);
  return found == accepted_.end() || has_peer_closed(descriptor_of(found->second->socket));
}

void socket_server::end_tls(accepted_socket& connection) {
  if (!connection.tls)
    return;
  connection.tls->close();
  write_before_close(connection.socket, connection.tls->output().data(), connection.tls->output().size());
}

void socket_server::finish(uint64_t id) {
  auto found = accepted_.find(id);
  if (found == accepted_.end() || found->second->is_finishing)
    return;
  auto& connection = *found->second;
  if (connection.ended)
    return close(id);
  connection.is_finishing = true;
  end_tls(connection);
  if (::shutdown(descriptor_of(connection.socket), SHUT_WR) != 0)
    return close(id);
  read(id, true);
}

void socket_server::close(uint64_t id) {
  auto found = accepted_.find(id);
  if (found == accepted_.end())
    return;
  auto* connection = found->second;
  accepted_.erase(found);
  unauthenticated_timer timer{*connection};
  forget_unauthenticated(*connection);
  if (connection->is_unauthenticated)
    listener_.on_failed();
  connection->closing = true;
  if (!connection->is_finishing)
    end_tls(*connection);
  discard(*connection);
  if (events_)
    events_->on_close(id);
}

void socket_server::close_with_warning(accepted_socket& connection, const std::string& why) {
  warnings_.log(why, fmt::format("disconnected a client: {}; address={}", why, to_string(connection.record.from)),
                std::chrono::steady_clock::now());
  close(connection.id);
}

} // namespace synod
