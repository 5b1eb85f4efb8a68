// The commands that replicas perform themselves, for any state machine.
#pragma once

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

/// These are ordinary commands in the log. Gateways do not offer them. explanations/notifications.md shows how singletons use
/// them.
namespace synod::reserved {

/// No command of a state machine may start with this text.
constexpr std::string_view prefix = "synod.";

/// `synod.at [COMMAND...]`, only in a query: returns the position of the state as text, and the command's reply.
constexpr std::string_view at = "synod.at";
/// `synod.holder NAME`: returns the singleton's token, its number of renewals, and its ttl in milliseconds. The ttl is 0 while
/// the singleton has no holder.
constexpr std::string_view holder = "synod.holder";
/// `synod.acquire NAME TOKEN RENEWALS NEW-TOKEN TTL`: starts a tenure with a higher token, if the singleton still has `TOKEN` and
/// `RENEWALS`. This command and the next two return 1 if they have succeeded, and otherwise 0.
constexpr std::string_view acquire = "synod.acquire";
/// `synod.renew NAME TOKEN`: counts a renewal, if the token is current.
constexpr std::string_view renew = "synod.renew";
/// `synod.release NAME TOKEN`: ends the tenure, if the token is current.
constexpr std::string_view release = "synod.release";
/// `synod.fenced NAME TOKEN COMMAND...`: performs the command if the token is current, and otherwise returns `stale_error`.
constexpr std::string_view fenced = "synod.fenced";
constexpr size_t fence_words = 3; ///< before the command

constexpr const char* stale_error = "STALE the fencing token is stale: the singleton was released or has another holder";

constexpr size_t max_singletons = 1024;
constexpr size_t max_singleton_name_bytes = 64;

/// Returns whether the command's name starts with `prefix`.
inline bool includes(std::span<const std::string_view> command) {
  return !command.empty() && command[0].starts_with(prefix);
}

/// Returns the number in an argument, or `nullopt` if the argument is not a decimal number from 0 to `INT64_MAX`.
inline std::optional<int64_t> number_in(std::string_view argument) {
  int64_t number = 0;
  auto [end, failure] = std::from_chars(argument.data(), argument.data() + argument.size(), number);
  return failure == std::errc{} && end == argument.data() + argument.size() && number >= 0 ? std::optional{number} : std::nullopt;
}

} // namespace synod::reserved
