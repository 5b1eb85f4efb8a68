#include "synod/actors/transport/link_socket.hpp"

#include "synod/actors/transport/tcp.hpp"

#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <utility>

namespace synod {

namespace {

constexpr size_t first_buffer_bytes = 256u << 10;
constexpr size_t min_read_bytes = 64u << 10;
constexpr size_t encrypted_read_bytes = 256u << 10;
constexpr int max_kernel_unsent_bytes = 64 << 10;
constexpr size_t max_idle_buffer_bytes = 1u << 20; // Larger buffers are released when they are empty.

void release_if_large(std::vector<char>& buffer) {
  buffer.clear();
  if (buffer.capacity() > max_idle_buffer_bytes)
    buffer.shrink_to_fit();
}

} // namespace

link_socket::~link_socket() {
  if (connection_.socket >= 0)
    ::close(connection_.socket);
}

void link_socket::begin() {
  uv_tcp_init(&loop_.loop(), &stream_);
  uv_timer_init(&loop_.loop(), &timer_);
  stream_.data = timer_.data = this;
  open_handles_ = 2;
  loop_.add_handler(shared_from_this());
  if (auto failure = uv_tcp_open(&stream_, connection_.socket); failure != 0)
    return end(uv_strerror(failure));
  connection_.socket = -1;
  if (connection_.tls)
    encrypted_.resize(encrypted_read_bytes);
  uv_timer_start(
    &timer_, [](uv_timer_t* timer) { static_cast<link_socket*>(timer->data)->on_timer(); }, heartbeat.count(), heartbeat.count());
  uv_read_start(
    reinterpret_cast<uv_stream_t*>(&stream_),
    [](uv_handle_t* handle, size_t, uv_buf_t* buffer) { *buffer = static_cast<link_socket*>(handle->data)->read_buffer(); },
    [](uv_stream_t* stream, ssize_t size, const uv_buf_t*) { static_cast<link_socket*>(stream->data)->on_read(size); });
}

void link_socket::read_early_bytes() {
  if (connection_.tls)
    return decrypt();
  auto early = std::exchange(connection_.early_bytes, {});
  reserve_input(); // The buffer is larger than `link_handshake::max_bytes`.
  std::memcpy(in_.get(), early.data(), early.size());
  in_end_ = early.size();
  read_frames();
}

void link_socket::end(const std::string& why) {
  if (ended_.exchange(true))
    return;
  auto self = shared_from_this();
  auto closed = [](uv_handle_t* handle) { static_cast<link_socket*>(handle->data)->on_closed(); };
  if (open_handles_ > 0) {
    uv_close(reinterpret_cast<uv_handle_t*>(&stream_), closed);
    uv_close(reinterpret_cast<uv_handle_t*>(&timer_), closed);
  }
  on_end(why);
}

/// Proxies may keep this object for a long time, so the buffers are released here.
void link_socket::on_closed() {
  if (--open_handles_ > 0)
    return;
  for (auto* buffer : {&out_, &in_flight_, &encrypted_})
    *buffer = std::vector<char>{};
  connection_.tls = nullptr;
  release_buffers();
  in_.reset();
  loop_.remove_handler(*this);
}

// -- sending ------------------------------------------------------------------------

void link_socket::end_if_overfull() {
  if (out_.size() + queued_bytes() + uv_stream_get_write_queue_size(reinterpret_cast<uv_stream_t*>(&stream_)) > max_unsent_bytes)
    end("the peer reads too slowly, and the send buffer is full");
}

void link_socket::on_turn_end() {
  end_if_overfull();
  read_budget_bytes_ = loop_.is_overloaded() ? busy_turn_bytes : turn_bytes;
  if (is_writing_)
    return;
  if (!is_urgent_ && loop_.is_busy() && ++delayed_turns_ < max_delayed_turns)
    return;
  is_urgent_ = false;
  delayed_turns_ = 0;
  flush();
}

/// Writes until the socket is full.
void link_socket::flush() {
  for (size_t flushed_bytes = 0; !ended_ && !is_writing_ && (!out_.empty() || queued_bytes() > 0);) {
    if (queued_bytes() > 0)
      write_queued_chunk();
    auto has_more = queued_bytes() > 0;
    if (has_more && !std::exchange(limits_unsent_, true)) // Control frames cannot overtake what the kernel has accepted.
      limit_unsent(descriptor(), max_kernel_unsent_bytes);
    flushed_bytes += out_.size();
    write_output(has_more && flushed_bytes >= turn_bytes);
  }
}

void link_socket::write_output(bool must_wake_loop) {
  has_written_ = true;
  if (connection_.tls) {
    if (!connection_.tls->write({out_.data(), out_.size()}))
      return end("TLS has failed: " + *connection_.tls->failure());
    release_if_large(out_);
  }
  auto& bytes = connection_.tls ? connection_.tls->output() : out_;
  auto* stream = reinterpret_cast<uv_stream_t*>(&stream_);
  uv_buf_t all{bytes.data(), bytes.size()};
  auto written = must_wake_loop ? 0 : uv_try_write(stream, &all, 1); // Only `uv_write` wakes the loop.
  if (written < 0 && written != UV_EAGAIN)
    return end(uv_strerror(written));
  auto begin = static_cast<size_t>(std::max(written, 0));
  if (begin == bytes.size())
    return release_if_large(bytes);
  in_flight_.swap(bytes);
  is_writing_ = true;
  uv_buf_t rest{in_flight_.data() + begin, in_flight_.size() - begin};
  auto failure = uv_write(&writing_, stream, &rest, 1, [](uv_write_t* request, int status) {
    static_cast<link_socket*>(request->handle->data)->on_written(status);
  });
  if (failure != 0)
    on_written(failure);
}

void link_socket::on_written(int status) {
  is_writing_ = false;
  release_if_large(in_flight_);
  if (status != 0)
    end(uv_strerror(status));
}

void link_socket::on_timer() {
  if (auto why = connection_.why_revoked ? connection_.why_revoked() : std::nullopt)
    return end(*why);
  if (++silent_heartbeats_ * heartbeat > max_silence)
    return end("nothing was received for " + std::to_string(max_silence.count()) + " s");
  if (has_timed_out()) {
    drop_unsent(descriptor()); // Otherwise a suspended process would later read requests that have already failed.
    return end("the peer's host acknowledged no bytes for " + std::to_string(max_unacknowledged.count()) + " s");
  }
  on_heartbeat(!std::exchange(has_written_, false) && !is_writing_);
  flush(); // The loop may be about to wait.
}

int link_socket::descriptor() const {
  uv_os_fd_t socket = -1;
  uv_fileno(reinterpret_cast<const uv_handle_t*>(&stream_), &socket);
  return socket;
}

/// Returns whether the peer's host has acknowledged nothing for `max_unacknowledged`. Counts timer ticks, because time during
/// which this process was suspended says nothing about the other host. The kernel's limit, TCP_USER_TIMEOUT, counts from the
/// first lost packet that is still missing, so it would end connections that are only slow.
bool link_socket::has_timed_out() {
  auto now = acknowledged_on(descriptor());
  auto progress = now.bytes != std::exchange(acknowledged_, now.bytes) || now.all;
  unacknowledged_heartbeats_ = progress ? 0 : unacknowledged_heartbeats_ + 1;
  return unacknowledged_heartbeats_ * heartbeat >= max_unacknowledged;
}

// -- receiving ----------------------------------------------------------------------

void link_socket::reserve_input() {
  if (in_begin_ == in_end_)
    in_begin_ = in_end_ = 0;
  if (in_size_ > max_idle_buffer_bytes && in_end_ == 0)
    in_size_ = 0;
  if (in_size_ - in_end_ >= min_read_bytes)
    return;
  auto unread = in_end_ - in_begin_;
  if (in_size_ - unread >= min_read_bytes) {
    std::memmove(in_.get(), in_.get() + in_begin_, unread);
  } else {
    in_size_ = std::max(first_buffer_bytes, 2 * in_size_);
    auto larger = std::make_unique_for_overwrite<char[]>(in_size_);
    if (unread > 0)
      std::memcpy(larger.get(), in_.get() + in_begin_, unread);
    in_ = std::move(larger);
  }
  in_begin_ = 0;
  in_end_ = unread;
}

/// Returns the buffer for the next read. The buffer is empty if this turn's read budget is used up.
uv_buf_t link_socket::read_buffer() {
  if (read_budget_bytes_ == 0 || ended_)
    return {nullptr, 0};
  if (connection_.tls)
    return {encrypted_.data(), std::min(encrypted_.size(), read_budget_bytes_)};
  reserve_input();
  return {in_.get() + in_end_, std::min(in_size_ - in_end_, read_budget_bytes_)};
}

void link_socket::on_read(ssize_t size) {
  if (ended_ || size == 0 || size == UV_ENOBUFS)
    return;
  if (size < 0)
    return end(size == UV_EOF ? std::string{"the peer closed the connection"} : uv_strerror(static_cast<int>(size)));
  silent_heartbeats_ = 0;
  received_at_ = std::chrono::steady_clock::now();
  read_budget_bytes_ -= static_cast<size_t>(size);
  if (connection_.tls) {
    connection_.tls->receive({encrypted_.data(), static_cast<size_t>(size)});
    return decrypt();
  }
  in_end_ += static_cast<size_t>(size);
  read_frames();
}

void link_socket::decrypt() {
  while (!ended_) {
    reserve_input();
    auto size = connection_.tls->read(in_.get() + in_end_, in_size_ - in_end_);
    if (!size)
      return end(connection_.tls->failure() ? "TLS has failed: " + *connection_.tls->failure()
                                            : "the peer closed the connection");
    if (*size == 0)
      return;
    in_end_ += *size;
    read_frames();
  }
}

void link_socket::read_frames() {
  while (!ended_ && in_begin_ < in_end_) {
    auto used = read({in_.get() + in_begin_, in_end_ - in_begin_});
    if (!used)
      return end("the peer sent a malformed frame");
    if (*used == 0)
      return;
    in_begin_ += *used;
  }
}

} // namespace synod
