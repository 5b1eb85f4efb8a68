#include "synod/actors/transport/listener.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/transport/tcp.hpp"

#include <spdlog/spdlog.h>

#include <poll.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

namespace synod {

namespace {

constexpr int listener_backlog = 4096;
constexpr uint64_t wake_id = 0, listening_id = 1;
constexpr size_t accepts_per_round = 64;
constexpr size_t urgent_accepts_per_pause = 32;
constexpr size_t max_handshake_reads = 128;
constexpr std::chrono::milliseconds handshake_time_per_round{1};
constexpr std::chrono::microseconds accept_cost{100}; // an upper estimate of the work that is not measured for each connection
constexpr std::chrono::milliseconds answer_protection{500}; // time for the other side to reply to the expensive step
constexpr std::chrono::milliseconds blocked_pause{1};
constexpr std::chrono::milliseconds max_budget_pause{20}; // A refund may end the pause early.
constexpr std::chrono::seconds recent_pause{1};
constexpr int housekeeping_interval_ms = 100;
constexpr uint32_t one_input = EPOLLIN | EPOLLONESHOT;
constexpr const char* closed_early = "it closed the connection during the handshake";

bool has_hung_up(int socket) {
  pollfd state{socket, POLLRDHUP, 0};
  return ::poll(&state, 1, 0) == 1;
}

} // namespace

listener::listener(options opts)
  : options_{std::move(opts)}, warnings_{[this](const std::string& line) { options_.log->warn("{}", line); }} {}

listener::~listener() {
  close();
}

caf::error listener::open(const endpoint& where) {
  auto listening = listen_at(where, listener_backlog);
  if (!listening)
    return listening.error();
  bound_ = listening->bound;
  return accept_from(listening->socket);
}

caf::error listener::reopen() {
  failures_ = 0; // The handshakes that `close` has dropped are no flood.
  // After an outage, the network for clients may return later than that for nodes.
  auto listening = listen_at(bound_, listener_backlog, local_address::may_appear_later);
  return listening ? accept_from(listening->socket) : listening.error();
}

caf::error listener::accept_from(int socket) {
  socket_ = socket;
  if ((wake_ = ::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) < 0 || (epoll_ = ::epoll_create1(EPOLL_CLOEXEC)) < 0
      || !watch(EPOLL_CTL_ADD, wake_, wake_id, EPOLLIN) || !watch(EPOLL_CTL_ADD, socket_, listening_id, EPOLLIN))
    return runtime_failure(std::strerror(errno));
  thread_ = std::thread{[this] { run(); }};
  return caf::none;
}

void listener::close() {
  if (thread_.joinable()) {
    static_cast<void>(::eventfd_write(wake_, 1)); // Cannot fail, because the counter is 0.
    thread_.join();
  }
  while (!pending_.empty())
    drop(pending_.begin()->first);
  warnings_.flush(clock::now() + log_throttle::interval);
  if (socket_ >= 0)
    ::shutdown(socket_, SHUT_RDWR); // A forked child of an embedding program would otherwise keep the port.
  for (auto* descriptor : {&socket_, &wake_, &epoll_})
    if (auto number = std::exchange(*descriptor, -1); number >= 0)
      ::close(number);
}

void listener::run() {
  ::pthread_setname_np(::pthread_self(), "synod.listener");
  auto charged = thread_time();
  for (auto has_callers = false; poll_sockets(has_callers);) {
    read_outcomes();
    auto has_work = has_callers || queue_.has_ready();
    auto has_served = serve_some();
    // A round replaces only a part of the handshakes, so that each can make progress.
    auto has_accepted = has_callers && accept_some(std::clamp<size_t>(options_.max_pending / 8, 1, accepts_per_round));
    while (!pending_.empty() && pending_.begin()->second.deadline <= clock::now())
      refuse(pending_.begin()->first, "it did not complete the handshake in time");
    warnings_.flush(clock::now());
    budget_.charge(thread_time() - charged, clock::now());
    if (has_work && !has_served && !has_accepted && !sleep(blocked_pause))
      return;
    if (!wait_for_budget())
      return;
    charged = thread_time();
  }
}

/// Returns false if the thread must stop.
bool listener::wait_for_budget() {
  for (clock::duration pause; is_flooded() && (pause = budget_.pause(clock::now())) > pause.zero();) {
    paused_at_ = clock::now();
    auto has_accepted = options_.is_urgent && accept_some(urgent_accepts_per_pause);
    if (!sleep(std::min<clock::duration>(pause, has_accepted ? blocked_pause : max_budget_pause)))
      return false;
  }
  return true;
}

void listener::on_proved(const arrival& proved) {
  budget_.refund(proved.cost, clock::now());
  std::lock_guard guard{mutex_};
  proved_hosts_.insert(proved.from.host);
}

void listener::on_failed() {
  ++failures_;
}

void listener::read_outcomes() {
  auto now = clock::now();
  if (failures_ >= flood_failures)
    flooded_until_ = now + flood_duration;
  if (failures_ >= flood_failures || now - window_start_ >= flood_window) {
    failures_ = 0;
    window_start_ = now;
  }
  std::lock_guard guard{mutex_};
  for (auto& host : std::exchange(proved_hosts_, {}))
    queue_.set_known(host);
}

/// Returns false if the thread must stop.
bool listener::sleep(clock::duration time) {
  pollfd wake{wake_, POLLIN, 0};
  return ::poll(&wake, 1, static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(time).count())) != 1;
}

/// Notes which connections have input, and whether new ones wait. Returns false if the thread must stop.
bool listener::poll_sockets(bool& has_callers) {
  std::array<epoll_event, 4 * accepts_per_round> events;
  auto limit = queue_.has_ready() ? 0 : pending_.empty() && warnings_.empty() ? -1 : housekeeping_interval_ms;
  auto count = ::epoll_wait(epoll_, events.data(), static_cast<int>(events.size()), limit);
  has_callers = false;
  for (int i = 0; i < count; ++i) {
    auto id = events[static_cast<size_t>(i)].data.u64;
    if (id == wake_id)
      return false;
    if (id == listening_id)
      has_callers = true;
    else if (pending_.contains(id))
      queue_.set_ready(id);
  }
  return true;
}

bool listener::watch(int operation, int socket, uint64_t id, uint32_t events) {
  epoll_event wanted{events, {.u64 = id}};
  return ::epoll_ctl(epoll_, operation, socket, &wanted) == 0;
}

// -- accepting ------------------------------------------------------------------

/// Returns whether a connection was accepted.
bool listener::accept_some(size_t at_most) {
  size_t count = 0;
  for (; count < at_most && may_accept(); ++count) {
    auto accepted = accept_at(socket_);
    if (accepted.out_of_descriptors)
      on_out_of_descriptors();
    if (accepted.socket < 0)
      break;
    if (pending_.size() >= options_.max_pending)
      evict();
    auto id = next_id_++;
    auto now = clock::now();
    auto& added =
      pending_[id] = {accepted.socket, {accepted.from, accept_cost, now}, now + options_.timeout, options_.make_handshake()};
    queue_.add(id, accepted.from.host, now);
    if (added.steps->is_complete())
      queue_.set_ready(id);
    else if (!watch(EPOLL_CTL_ADD, added.socket, id, one_input))
      refuse(id, std::string{"its socket cannot be polled: "} + std::strerror(errno));
  }
  return count > 0;
}

bool listener::may_accept() {
  if (pending_.size() < options_.max_pending)
    return true;
  if (auto oldest_arrived = pending_.begin()->second.deadline - options_.timeout;
      clock::now() - oldest_arrived >= options_.timeout / 6)
    flooded_until_ = clock::now() + flood_duration;
  // A plain connection only waits for the loop. While the budget lasts, it can get a reply soon.
  return is_flooded() && (!pending_.at(queue_.next_victim()).steps->is_complete() || clock::now() - paused_at_ < recent_pause);
}

void listener::on_out_of_descriptors() {
  warnings_.log("descriptors",
                fmt::format("cannot accept a connection: too many open files; raise ulimit -n; port={}", options_.port_name),
                clock::now());
  if (!pending_.empty() && !queue_.has_ready())
    evict();
}

void listener::evict() {
  refuse(queue_.next_victim(), "too many handshakes are incomplete");
}

// -- handshakes -----------------------------------------------------------------

/// Returns whether a connection was served. During a flood the queue is long, and the client at its head may have given up. Each
/// round then also serves a known host and the newest connection.
bool listener::serve_some() {
  using order = handshake_queue::order;
  constexpr std::array flood_orders{order::known_host, order::newest, order::in_turn};
  auto end = clock::now() + handshake_time_per_round;
  auto has_served = false;
  for (size_t started = 0; queue_.has_ready() && !(options_.is_paused && options_.is_paused()); has_served = true) {
    auto is_owed = is_flooded() && started < flood_orders.size();
    if (has_served && !is_owed && clock::now() >= end)
      break;
    auto which = is_owed && !queue_.has_protected_ready() ? flood_orders[started++] : order::in_turn;
    serve(queue_.take_ready(which));
  }
  return has_served;
}

void listener::serve(uint64_t id) {
  auto& served = pending_.at(id);
  if (!served.steps->is_complete()) {
    auto before = thread_time();
    if (auto problem = exchange_bytes(id, served))
      return served.reads > 0 ? refuse(id, *problem) : drop(id); // A health check only opens and closes the port.
    served.record.cost += thread_time() - before;
    if (!served.steps->is_complete()) {
      watch(EPOLL_CTL_MOD, served.socket, id, one_input);
      return;
    }
    watch(EPOLL_CTL_DEL, served.socket, id, 0);
    acknowledge_now(served.socket); // Otherwise a client without TCP_NODELAY holds back its first command for 40 ms.
  }
  options_.on_accepted(served.steps->finish(served.socket), served.record);
  queue_.remove(id);
  pending_.erase(id);
}

/// Reads once and replies. Returns why the handshake has failed, or `nullopt`.
std::optional<std::string> listener::exchange_bytes(uint64_t id, pending_handshake& with) {
  std::array<char, 4096> buffer;
  auto size = ::recv(with.socket, buffer.data(), buffer.size(), 0);
  if (size < 0 && (errno == EAGAIN || errno == EINTR))
    return std::nullopt;
  if (size > 0 && ++with.reads > max_handshake_reads)
    return "its handshake arrives in too many parts";
  if (size <= 0 || (!with.is_answered && is_flooded() && has_hung_up(with.socket))) // Saves the cryptography.
    return closed_early;
  with.steps->receive({buffer.data(), static_cast<size_t>(size)});
  auto reply = with.steps->take_output();
  // A partial write is a failure, because a handshake fits into the send buffer of a new socket.
  auto is_sent =
    reply.empty() || ::send(with.socket, reply.data(), reply.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(reply.size());
  if (with.steps->refusal() || !is_sent)
    return with.steps->refusal().value_or(closed_early);
  if (!reply.empty()) {
    with.is_answered = true;
    queue_.protect(id, clock::now() + answer_protection);
  }
  return std::nullopt;
}

void listener::refuse(uint64_t id, const std::string& why) {
  auto& refused = pending_.at(id);
  auto name = refused.steps->other_node();
  auto claim =
    options_.config && options_.config->find(name) ? " that claims to be node " + name : ""; // Other names are untrusted text.
  warnings_.log(claim + why,
                fmt::format("a connection from {0}{1} is refused: {2}; address={0} port={3}", to_string(refused.record.from),
                            claim, why, options_.port_name),
                clock::now());
  drop(id);
}

void listener::drop(uint64_t id) {
  on_failed();
  ::close(pending_.extract(id).mapped().socket);
  queue_.remove(id);
}

} // namespace synod
