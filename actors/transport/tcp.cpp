#include "synod/actors/transport/tcp.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/diagnostics/system_errors.hpp"

#include <arpa/inet.h>
#include <linux/tcp.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

namespace synod {

namespace {

using address_list = std::shared_ptr<addrinfo>;

/// Returns the TCP addresses of `where`.
caf::expected<address_list> addresses_of(const endpoint& where, int flags) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags;
  addrinfo* found = nullptr;
  if (auto failure = ::getaddrinfo(where.host.c_str(), std::to_string(where.port).c_str(), &hints, &found); failure != 0)
    return runtime_failure("the name " + where.host + " does not resolve (" + ::gai_strerror(failure) + ")");
  return address_list{found, ::freeaddrinfo};
}

/// Nothing can interrupt `getaddrinfo`, so it runs in a detached thread. A later call takes over a lookup that has
/// exceeded its limit, because a slow name server would otherwise never help. Bound: one lookup for each address.
caf::expected<address_list> addresses_within(const endpoint& where, std::chrono::milliseconds limit) try {
  if (auto numeric = addresses_of(where, AI_NUMERICHOST))
    return numeric;
  static std::mutex mutex;
  static auto& pending =
    *new std::map<std::string, std::shared_future<caf::expected<address_list>>>; // A node may outlast `exit`.
  auto key = std::to_string(::getpid()) + " " + to_string(where);                // A forked child lacks the threads.
  std::unique_lock guard{mutex};
  if (!pending.contains(key)) {
    std::packaged_task task{[where] { return addresses_of(where, 0); }};
    auto result = task.get_future();
    std::thread{std::move(task)}.detach();
    pending.emplace(key, std::move(result));
  }
  auto lookup = pending.at(key);
  guard.unlock();
  if (lookup.wait_for(limit) != std::future_status::ready)
    return runtime_failure("the name server does not answer for " + where.host);
  guard.lock();
  pending.erase(key);
  return lookup.get();
} catch (const std::system_error& why) {
  return runtime_failure("cannot look up " + where.host + ": " + why.what());
}

int new_socket(const addrinfo& address) {
  return ::socket(address.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
}

void set_no_delay(int socket) {
  int on = 1;
  ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

/// Returns 0, or the error number.
int try_connect(int socket, const addrinfo& address, std::chrono::milliseconds limit) {
  if (::connect(socket, address.ai_addr, address.ai_addrlen) == 0)
    return 0;
  if (errno != EINPROGRESS)
    return errno;
  pollfd wait{socket, POLLOUT, 0};
  int failure = ETIMEDOUT;
  socklen_t size = sizeof failure;
  if (::poll(&wait, 1, static_cast<int>(limit.count())) == 1)
    ::getsockopt(socket, SOL_SOCKET, SO_ERROR, &failure, &size);
  return failure;
}

/// Returns a bound socket that is not listening, or the error.
caf::expected<listening_socket> bind_to(const endpoint& where, local_address rule) {
  auto all = addresses_of(where, AI_PASSIVE);
  if (!all)
    return all.error();
  auto failure = EADDRNOTAVAIL;
  for (auto* candidate = all->get(); candidate; candidate = candidate->ai_next) {
    auto socket = new_socket(*candidate);
    int on = 1;
    if (socket >= 0 && rule == local_address::may_appear_later)
      ::setsockopt(socket, IPPROTO_IP, IP_FREEBIND, &on, sizeof on); // Also applies to IPv6.
    if (socket >= 0 && ::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0
        && ::bind(socket, candidate->ai_addr, candidate->ai_addrlen) == 0) {
      sockaddr_storage own{};
      socklen_t size = sizeof own;
      ::getsockname(socket, reinterpret_cast<sockaddr*>(&own), &size);
      return listening_socket{socket, endpoint_of(own)};
    }
    failure = errno;
    if (socket >= 0)
      ::close(socket);
  }
  return system_failure(failure, std::strerror(failure));
}

} // namespace

endpoint endpoint_of(const sockaddr_storage& address) {
  char host[INET6_ADDRSTRLEN] = "?";
  if (address.ss_family == AF_INET) {
    auto& ipv4 = reinterpret_cast<const sockaddr_in&>(address);
    ::inet_ntop(AF_INET, &ipv4.sin_addr, host, sizeof host);
    return {host, ntohs(ipv4.sin_port)};
  }
  auto& ipv6 = reinterpret_cast<const sockaddr_in6&>(address);
  ::inet_ntop(AF_INET6, &ipv6.sin6_addr, host, sizeof host);
  return {host, ntohs(ipv6.sin6_port)};
}

std::string plain_host(const std::string& host) {
  if (host == "localhost")
    return "127.0.0.1";
  char plain[INET6_ADDRSTRLEN];
  in_addr four{};
  in6_addr six{};
  if (::inet_pton(AF_INET, host.c_str(), &four) == 1)
    return ::inet_ntop(AF_INET, &four, plain, sizeof plain);
  if (::inet_pton(AF_INET6, host.c_str(), &six) != 1)
    return host;
  if (IN6_IS_ADDR_V4MAPPED(&six))
    return ::inet_ntop(AF_INET, &six.s6_addr[12], plain, sizeof plain);
  return ::inet_ntop(AF_INET6, &six, plain, sizeof plain);
}

bool is_any_address(const std::string& host) {
  auto plain = plain_host(host);
  return plain == "0.0.0.0" || plain == "::";
}

caf::expected<listening_socket> listen_at(const endpoint& where, int backlog, local_address rule) {
  auto bound = bind_to(where, rule);
  if (!bound || ::listen(bound->socket, backlog) == 0)
    return bound;
  auto failure = runtime_failure(std::strerror(errno));
  ::close(bound->socket);
  return failure;
}

caf::error try_bind(const endpoint& where) {
  auto bound = bind_to(where, local_address::required); // Fails if another socket listens there, despite SO_REUSEADDR.
  if (!bound)
    return bound.error();
  ::close(bound->socket);
  return caf::none;
}

accepted_connection accept_at(int listener) {
  sockaddr_storage from{};
  socklen_t size = sizeof from;
  auto socket = ::accept4(listener, reinterpret_cast<sockaddr*>(&from), &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (socket < 0)
    return {-1, {}, errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM};
  set_no_delay(socket);
  return {socket, endpoint_of(from), false};
}

acknowledged acknowledged_on(int socket) {
  tcp_info now{};
  socklen_t size = sizeof now;
  ::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &now, &size);
  return {now.tcpi_bytes_acked, now.tcpi_unacked == 0 && now.tcpi_notsent_bytes == 0};
}

bool is_reset(int socket) {
  pollfd errors{socket, 0, 0};
  return ::poll(&errors, 1, 0) != 0;
}

bool has_peer_closed(int socket) {
  pollfd end{socket, POLLRDHUP, 0};
  return ::poll(&end, 1, 0) > 0;
}

void drop_unsent(int socket) {
  linger none{1, 0};
  ::setsockopt(socket, SOL_SOCKET, SO_LINGER, &none, sizeof none);
}

void limit_unsent(int socket, int bytes) {
  ::setsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
}

void acknowledge_now(int socket) {
  int on = 1;
  ::setsockopt(socket, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof on);
}

caf::expected<std::vector<endpoint>> resolve(const endpoint& where, std::chrono::milliseconds limit) {
  auto all = addresses_within(where, limit);
  if (!all)
    return all.error();
  std::vector<endpoint> found;
  for (auto* address = all->get(); address; address = address->ai_next) {
    sockaddr_storage copy{};
    std::memcpy(&copy, address->ai_addr, address->ai_addrlen);
    found.push_back(endpoint_of(copy));
  }
  return found;
}

caf::expected<int> connect_to(const endpoint& where, std::chrono::milliseconds limit, name_lookup lookup, size_t turn) {
  auto all = lookup == name_lookup::limited ? addresses_within(where, limit) : addresses_of(where, 0);
  if (!all)
    return all.error();
  auto failure = EADDRNOTAVAIL;
  std::vector<const addrinfo*> addresses;
  for (auto* address = all->get(); address; address = address->ai_next)
    addresses.push_back(address);
  for (size_t i = 0; i < addresses.size(); ++i) {
    auto* address = addresses[(turn + i) % addresses.size()];
    auto socket = new_socket(*address);
    failure = socket < 0 ? errno : try_connect(socket, *address, limit);
    if (failure == 0) {
      set_no_delay(socket);
      return socket;
    }
    if (socket >= 0)
      ::close(socket);
  }
  return runtime_failure(std::string{"cannot connect ("} + std::strerror(failure) + ")");
}

} // namespace synod
