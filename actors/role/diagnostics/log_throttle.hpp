// Rate limiting for log messages.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace synod {

/// Allows one log line of each kind per `interval`. The next line of that kind has the number of suppressed lines.
///
/// Bound: kinds beyond `max_kinds` share one limit.
class log_throttle {
public:
  using time_point = std::chrono::steady_clock::time_point;

  static constexpr std::chrono::seconds interval{5};
  static constexpr size_t max_kinds = 64;

  explicit log_throttle(std::function<void(const std::string& line)> write) : write_{std::move(write)} {}

  /// Writes or suppresses `text`.
  void log(std::string_view kind, std::string text, time_point now);
  /// Writes the last suppressed line of each kind whose interval has ended. Call it periodically.
  void flush(time_point now);
  /// Returns whether `flush` has nothing left to do.
  bool empty() const { return kinds_.empty(); }

private:
  struct history {
    time_point next = time_point::min(); // when the next line is allowed
    size_t unwritten = 0;
    std::string last{};
  };

  void write(history& of, time_point now);

  std::function<void(const std::string& line)> write_;
  std::map<std::string, history, std::less<>> kinds_;
};

} // namespace synod
