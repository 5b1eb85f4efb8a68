// Rate limiting for log messages.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>

namespace synod {

/// Allows one log line per `interval`, and appends the number of suppressed lines. Use one object for each kind of message.
class log_throttle {
public:
  using time_point = std::chrono::steady_clock::time_point;

  static constexpr std::chrono::seconds interval{5};

  /// Returns the line to log, or `nullopt` if it is suppressed.
  std::optional<std::string> line(std::string text, time_point now) {
    if (last_ && now - *last_ < interval) {
      ++suppressed_;
      return std::nullopt;
    }
    last_ = now;
    if (auto others = std::exchange(suppressed_, 0); others > 0)
      text += " (" + std::to_string(others) + " similar messages were suppressed)";
    return text;
  }

private:
  std::optional<time_point> last_;
  size_t suppressed_ = 0; // since last_
};

} // namespace synod
