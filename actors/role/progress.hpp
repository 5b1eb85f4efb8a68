// Progress reports for long operations.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

namespace synod {

/// Called repeatedly with the processed and the total number of bytes. May be empty, so test it before a call.
using progress = std::function<void(uint64_t bytes, uint64_t total_bytes)>;

/// A `progress` that prints at most one line per second: "label: 40 %, 400 of 1000 MiB". Prints nothing in the first second.
class progress_reporter {
public:
  using clock = std::function<int64_t()>; ///< returns microseconds; may jump
  using printer = std::function<void(const std::string& text)>;

  progress_reporter(std::string label, clock now, printer print)
    : label_{std::move(label)}, now_{std::move(now)}, print_{std::move(print)}, reported_at_{now_()} {}

  void operator()(uint64_t bytes, uint64_t total_bytes);

  static constexpr std::chrono::microseconds interval{1'000'000};

private:
  std::string label_;
  clock now_;
  printer print_;
  int64_t reported_at_;
};

} // namespace synod
