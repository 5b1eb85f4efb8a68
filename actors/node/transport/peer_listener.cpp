#include "synod/actors/node/transport/peer_listener.hpp"

#include "synod/actors/node/transport/tcp.hpp"
#include "synod/actors/role/internal/error_text.hpp"

#include <spdlog/spdlog.h>

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <map>
#include <utility>

namespace synod {

namespace {

constexpr int peer_backlog = 511;
constexpr std::chrono::milliseconds no_descriptors_pause{100};

} // namespace

peer_listener::~peer_listener() {
  close();
}

caf::error peer_listener::open(const endpoint& where) {
  auto listening = listen_at(where, peer_backlog);
  if (!listening)
    return listening.error();
  listener_ = listening->socket;
  bound_ = listening->bound;
  wake_ = ::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
  if (wake_ < 0)
    return runtime_failure(std::string{"cannot create an eventfd: "} + std::strerror(errno));
  thread_ = std::thread{[this] { run(); }};
  return caf::none;
}

void peer_listener::close() {
  if (thread_.joinable()) {
    static_cast<void>(::eventfd_write(wake_, 1)); // Cannot fail, because the counter is 0.
    thread_.join();
  }
  for (auto& entry : pending_)
    ::close(entry.socket);
  pending_.clear();
  for (auto* descriptor : {&listener_, &wake_})
    if (auto number = std::exchange(*descriptor, -1); number >= 0)
      ::close(number);
}

void peer_listener::run() {
  std::vector<pollfd> polled;
  for (;;) {
    polled.assign({{wake_, POLLIN, 0}, {accepts_ ? listener_ : -1, POLLIN, 0}});
    for (auto& entry : pending_)
      polled.push_back({entry.socket, POLLIN, 0});
    auto ready = ::poll(polled.data(), polled.size(), milliseconds_to_wait());
    if (polled[0].revents != 0)
      return;
    accepts_ = true;
    if (ready > 0) {
      auto next = polled.begin() + 2;
      for (auto position = pending_.begin(); position != pending_.end(); ++next)
        position = next->revents != 0 && !continue_handshake(*position) ? pending_.erase(position) : std::next(position);
      if (polled[1].revents != 0)
        accept_all();
    }
    drop_expired();
  }
}

int peer_listener::milliseconds_to_wait() const {
  auto limit = accepts_ ? std::chrono::milliseconds::max() : no_descriptors_pause;
  if (!pending_.empty())
    limit = std::min(limit, std::chrono::ceil<std::chrono::milliseconds>(pending_.front().deadline - clock::now()));
  return limit == std::chrono::milliseconds::max() ? -1 : static_cast<int>(std::max<int64_t>(0, limit.count()));
}

void peer_listener::accept_all() {
  for (size_t i = 0; i < options_.max_pending; ++i) { // Limited, so that pending handshakes make progress.
    auto accepted = accept_at(listener_);
    if (accepted.out_of_descriptors)
      return on_out_of_descriptors();
    if (accepted.socket < 0)
      return;
    if (pending_.size() >= options_.max_pending)
      evict_handshake();
    pending_.push_back({accepted.socket, accepted.from.host, to_string(accepted.from), clock::now() + options_.handshake_timeout,
                        std::make_unique<link_handshake>(
                          tls_side::accepts, link_handshake::options{options_.keys, options_.name, options_.process})});
  }
}

void peer_listener::on_out_of_descriptors() {
  if (auto line =
        accept_failures_.line("cannot accept a connection from another node: too many open files; raise ulimit -n", clock::now()))
    options_.log->warn("{}", *line);
  if (pending_.empty())
    accepts_ = false;
  else
    evict_handshake();
}

void peer_listener::evict_handshake() {
  std::map<std::string, size_t> hosts;
  for (auto& entry : pending_)
    ++hosts[entry.host];
  auto busiest_host = std::max_element(hosts.begin(), hosts.end(), [](auto& a, auto& b) { return a.second < b.second; })->first;
  auto oldest = std::find_if(pending_.begin(), pending_.end(), [&](auto& entry) { return entry.host == busiest_host; });
  refuse(*oldest, "too many handshakes are incomplete");
  pending_.erase(oldest);
}

void peer_listener::drop_expired() {
  while (!pending_.empty() && pending_.front().deadline <= clock::now()) {
    refuse(pending_.front(), "it did not complete the handshake in time");
    pending_.pop_front();
  }
}

/// Returns false if the handshake is complete or has failed.
bool peer_listener::continue_handshake(pending_handshake& pending) {
  std::array<char, 4096> buffer;
  auto size = ::recv(pending.socket, buffer.data(), buffer.size(), 0);
  if (size < 0 && (errno == EAGAIN || errno == EINTR))
    return true;
  if (size <= 0) {
    refuse(pending, "it closed the connection during the handshake");
    return false;
  }
  pending.handshake->receive({buffer.data(), static_cast<size_t>(size)});
  auto sent = send(pending);
  if (pending.handshake->refusal() || !sent) {
    refuse(pending, pending.handshake->refusal().value_or("the handshake cannot be sent to it"));
    return false;
  }
  if (!pending.handshake->is_complete())
    return true;
  options_.refused->forget(pending.handshake->other_node());
  options_.on_accepted(pending.handshake->finish(pending.socket));
  return false;
}

/// Treats a partial write as a failure, because a handshake fits into the send buffer of a new socket.
bool peer_listener::send(pending_handshake& pending) {
  auto bytes = pending.handshake->take_output();
  return bytes.empty() || ::send(pending.socket, bytes.data(), bytes.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(bytes.size());
}

void peer_listener::refuse(pending_handshake& pending, const std::string& why) {
  ::close(pending.socket);
  if (auto line = options_.refused->refused(pending.from, pending.handshake->other_node(), why, clock::now()))
    options_.log->warn("{}", *line);
}

} // namespace synod
