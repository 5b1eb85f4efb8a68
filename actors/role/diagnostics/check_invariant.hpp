// Invariant checks that stay enabled in production.
#pragma once

#include <spdlog/fmt/fmt.h>

#include <functional>
#include <string>
#include <string_view>

namespace synod {

/// Ends the role's handler. Not a `std::exception`, so that it never counts as a failed command.
struct violated_invariant {};

/// Receives the name of a violated invariant and a description. Unless the handler throws, the process exits afterwards.
using violation_handler = std::function<void(std::string_view invariant, const std::string& details)>;

/// Installs `handler` for the whole process and returns the previous one; either may be empty. Tests and the simulator use this
/// to observe violations. Not thread-safe: call it before any role runs.
violation_handler set_violation_handler(violation_handler handler);

/// Reports a violated invariant, which means a bug on this node or another one. Calls the violation handler, prints the violation
/// to stderr, and exits with status 1. In a node with its own handler for fatal errors, stops the node and throws instead.
[[noreturn]] void fail_invariant(std::string_view invariant, const std::string& details);

/// Enables checks that visit a whole data structure. Only tests and the simulator set this, before any role runs.
inline constinit bool checks_costly_invariants = false;

/// Calls `fail_invariant` if `holds` is false, because continuing could corrupt the replicated state. messages/protocol.md lists
/// the protocol's invariants; A1 to R5 are the paper's. `details` and `args` are formatted only after a violation.
template <class... Ts>
void check_invariant(bool holds, std::string_view invariant, fmt::format_string<const Ts&...> details, const Ts&... args) {
  if (!holds) [[unlikely]]
    fail_invariant(invariant, fmt::format(details, args...));
}

} // namespace synod
