#include "synod/apps/library/logging/service_manager.hpp"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <string_view>

namespace synod {

void notify_service_manager(const std::string& state) {
  auto* name = std::getenv("NOTIFY_SOCKET");
  std::string_view path = name ? name : "";
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if ((!path.starts_with('/') && !path.starts_with('@')) || path.size() >= sizeof address.sun_path)
    return;
  std::copy(path.begin(), path.end(), address.sun_path);
  if (path.front() == '@') // A socket in the abstract namespace.
    address.sun_path[0] = '\0';
  auto socket = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (socket < 0)
    return;
  // A notification that cannot be sent is lost.
  static_cast<void>(::sendto(socket, state.data(), state.size(), MSG_NOSIGNAL | MSG_DONTWAIT,
                             reinterpret_cast<sockaddr*>(&address),
                             static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size())));
  ::close(socket);
}

bool has_service_manager() {
  return std::getenv("NOTIFY_SOCKET") != nullptr;
}

void feed_watchdog() {
  if (std::getenv("WATCHDOG_USEC"))
    notify_service_manager("WATCHDOG=1");
}

/// The variable is inherited, so it may describe the standard error of another process.
bool logs_to_journal() {
  auto* stream = std::getenv("JOURNAL_STREAM");
  struct stat own{};
  return stream && ::fstat(STDERR_FILENO, &own) == 0 && stream == std::to_string(own.st_dev) + ":" + std::to_string(own.st_ino);
}

} // namespace synod
