#include "synod/actors/node/transport/socket_server.hpp"

#include "synod/actors/node/transport/tcp.hpp"
#include "synod/actors/role/internal/error_text.hpp"

#include <spdlog/spdlog.h>

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <system_error>
#include <utility>

namespace synod {

namespace {

constexpr int client_backlog = 511;
constexpr std::chrono::milliseconds accept_pause{100};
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

/// `which`: uv_tcp_getpeername or uv_tcp_getsockname.
std::string socket_address(const uv_tcp_t& socket, int (*which)(const uv_tcp_t*, sockaddr*, int*)) {
  sockaddr_storage address{};
  int size = sizeof address;
  which(&socket, reinterpret_cast<sockaddr*>(&address), &size);
  return to_string(endpoint_of(address));
}

/// Sends as much as the socket accepts at once.
void write_before_close(uv_tcp_t& socket, char* bytes, size_t size) {
  auto buffer = buffer_of(bytes, size);
  uv_try_write(reinterpret_cast<uv_stream_t*>(&socket), &buffer, 1);
}

} // namespace

socket_server::~socket_server() {
  if (listener_fd_ >= 0)
    ::close(listener_fd_);
}

void socket_server::start() {
  loop_scheduler::of(system_).post(loop_task{[self = shared_from_this()] { self->begin(); }});
}

void socket_server::begin() {
  if (stopping_)
    return;
  loop_ = &loop_scheduler::of(system_);
  loop_->add_handler(shared_from_this());
  if (auto failure = uv_poll_init(&loop_->loop(), &listener_, listener_fd_); failure != 0)
    throw std::system_error{-failure, std::generic_category(), "cannot poll the listening socket for clients"};
  ++open_handles_;
  uv_timer_init(&loop_->loop(), &pause_);
  ++open_handles_;
  listener_.data = pause_.data = this;
  accept_all();
}

void socket_server::on_polled() {
  while (!handshake_deadlines_.empty() && handshake_deadlines_.begin()->second < std::chrono::steady_clock::now())
    close(handshake_deadlines_.begin()->first);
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

// -- the listening socket -------------------------------------------------------

caf::error socket_server::listen(const std::string& host, uint16_t port) {
  auto found = listen_at({host, port}, client_backlog);
  if (!found)
    return with_context("cannot listen at " + to_string(endpoint{host, port}), found.error());
  listener_fd_ = found->socket;
  bound_ = found->bound;
  return caf::none;
}

void socket_server::stop() {
  if (std::exchange(stopping_, true))
    return;
  events_ = nullptr;
  std::vector<uint64_t> ids;
  for (auto& [id, connection] : accepted_)
    ids.push_back(id);
  for (auto id : ids)
    close(id);
  if (!loop_)
    return;
  auto closed = [](uv_handle_t* handle) { static_cast<socket_server*>(handle->data)->on_closed(); };
  uv_close(reinterpret_cast<uv_handle_t*>(&listener_), closed);
  uv_close(reinterpret_cast<uv_handle_t*>(&pause_), closed);
  ::close(std::exchange(listener_fd_, -1));
}

/// The loop releases this server after its last handle has closed.
void socket_server::on_closed() {
  if (--open_handles_ == 0)
    loop_->remove_handler(*this);
}

/// Calls accept4 directly, because libuv would retry a persistent error forever and block all roles. After an error such as
/// EMFILE, accepting pauses until a client disconnects or `accept_pause` has passed.
void socket_server::accept_all() {
  accepts_ = true;
  uv_poll_start(&listener_, UV_READABLE, [](uv_poll_t* poll, int, int) {
    auto* self = static_cast<socket_server*>(poll->data);
    for (int i = 0; i < turn_clients && self->accepts_; ++i) {
      auto descriptor = ::accept4(self->listener_fd_, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
      if (descriptor >= 0)
        self->accept(descriptor);
      else if (errno == EAGAIN || errno == EWOULDBLOCK)
        return;
      else if (errno != EINTR && errno != ECONNABORTED)
        self->accept_later(errno);
    }
  });
}

void socket_server::accept_later(int why) {
  auto text = std::string{"cannot accept clients, retrying: "} + uv_strerror(uv_translate_sys_error(why));
  if (auto line = accept_failures_.line(std::move(text), std::chrono::steady_clock::now()))
    log_->warn("{}", *line);
  accepts_ = false;
  uv_poll_stop(&listener_);
  uv_timer_start(
    &pause_, [](uv_timer_t* timer) { static_cast<socket_server*>(timer->data)->accept_all(); }, accept_pause.count(), 0);
}

void socket_server::accept(int descriptor) {
  auto* connection = new accepted_socket{{}, this, next_id_++};
  uv_tcp_init(&loop_->loop(), &connection->socket);
  ++open_handles_;
  connection->socket.data = connection;
  if (uv_tcp_open(&connection->socket, descriptor) != 0) {
    ::close(descriptor);
    return discard(*connection);
  }
  uv_tcp_nodelay(&connection->socket, 1);
  uv_tcp_keepalive(&connection->socket, 1, keepalive_seconds);
  auto remote = socket_address(connection->socket, uv_tcp_getpeername),
       local = socket_address(connection->socket, uv_tcp_getsockname);
  std::string refusal;
  if (!events_ || !events_->on_connect(connection->id, std::move(remote), std::move(local), refusal)) {
    if (!uses_tls_)
      write_before_close(connection->socket, refusal.data(), refusal.size());
    return discard(*connection);
  }
  accepted_.emplace(connection->id, connection);
  if (uses_tls_)
    handshake_deadlines_[connection->id] = std::chrono::steady_clock::now() + handshake_timeout;
  start_reading(*connection);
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
  if (read_budget_bytes_ == 0 || (serves_only_deferred_ && !connection.is_deferred) || connection.last_read_turn == turn_) {
    has_deferred_ |= connection.is_deferred = connection.last_read_turn != turn_;
    return uv_buf_init(nullptr, 0);
  }
  connection.is_deferred = false;
  connection.last_read_turn = turn_;
  return uv_buf_init(buffer_.data(), static_cast<unsigned>(std::min(buffer_.size(), read_budget_bytes_)));
}

void socket_server::on_read(accepted_socket& connection, ssize_t size, const uv_buf_t& buffer) {
  if (size > 0) {
    read_budget_bytes_ -= static_cast<size_t>(size);
    if (uses_tls_)
      decrypt(connection, {buffer.base, static_cast<size_t>(size)});
    else if (events_)
      events_->on_bytes(connection.id, {buffer.base, static_cast<size_t>(size)});
  } else if (size == UV_EOF) {
    end(connection);
  } else if (size < 0 && size != UV_ENOBUFS) { // UV_ENOBUFS means that the read was deferred.
    close(connection.id);
  }
}

void socket_server::decrypt(accepted_socket& connection, std::string_view bytes) {
  if (!connection.tls)
    connection.tls = std::make_unique<tls_stream>(tls_(), tls_side::accepts);
  if (!connection.tls->is_established())
    read_budget_bytes_ -= std::min(read_budget_bytes_, handshake_cost_bytes);
  connection.tls->receive(bytes);
  std::optional<size_t> size;
  while (!connection.closing && (size = connection.tls->read(buffer_.data(), buffer_.size())) > 0u)
    events_->on_bytes(connection.id, {buffer_.data(), *size});
  if (connection.closing)
    return;
  if (connection.tls->failure()) {
    auto text = fmt::format("gateway: TLS with a client has failed: {}; client={}", *connection.tls->failure(),
                            socket_address(connection.socket, uv_tcp_getpeername));
    if (auto line = tls_failures_.line(std::move(text), std::chrono::steady_clock::now()))
      log_->warn("{}", *line);
    return close(connection.id);
  }
  if (connection.tls->is_established() && handshake_deadlines_.erase(connection.id) > 0) {
    uv_os_fd_t descriptor = -1;
    uv_fileno(reinterpret_cast<uv_handle_t*>(&connection.socket), &descriptor);
    acknowledge_now(descriptor); // Otherwise a client without TCP_NODELAY holds back its first command for 40 ms.
  }
  // The gateway limits only its own replies. A client could make TLS produce alerts without end, and never read them.
  if (connection.unsent > 0 && connection.tls->is_established() && !connection.tls->output().empty())
    return close(connection.id);
  write_encrypted(connection);
  if (!size && !connection.closing)
    end(connection);
}

/// Handles the end of a client's input. The client may still read replies, so the gateway decides when to close.
void socket_server::end(accepted_socket& connection) {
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
  if (!uses_tls_)
    return write(connection, bytes);
  auto plain = std::exchange(bytes, {});
  connection.tls&& connection.tls->write(plain) ? write_encrypted(connection) : close(id);
}

void socket_server::write_encrypted(accepted_socket& connection) {
  auto encrypted = std::exchange(connection.tls->output(), {});
  if (std::string bytes{encrypted.begin(), encrypted.end()}; !bytes.empty())
    write(connection, bytes);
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
  if (found == accepted_.end() || found->second->unsent == 0)
    return 0;
  // Reports at least one byte until the write callback has run, because `on_sent` is still to come.
  return std::max<size_t>(1, uv_stream_get_write_queue_size(reinterpret_cast<uv_stream_t*>(&found->second->socket)));
}

void socket_server::close(uint64_t id) {
  auto found = accepted_.find(id);
  if (found == accepted_.end())
    return;
  auto* connection = found->second;
  accepted_.erase(found);
  handshake_deadlines_.erase(id);
  connection->closing = true;
  if (connection->tls) {
    connection->tls->close();
    write_before_close(connection->socket, connection->tls->output().data(), connection->tls->output().size());
  }
  discard(*connection);
  if (!accepts_ && loop_ && !stopping_)
    accept_all();
  if (events_)
    events_->on_close(id);
}

} // namespace synod
