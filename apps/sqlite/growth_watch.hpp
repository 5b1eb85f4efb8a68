// Notices a query that fills the memory.
#pragma once

#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <fstream>
#include <utility>

namespace synod::sqlite {

/// Compares the size of the process with the smallest that it has seen. SQLite's own limit on its heap would need a lock for each
/// allocation, and would also fail the writes of other threads.
class growth_watch {
public:
  using time_point = std::chrono::steady_clock::time_point;

  /// With a `max_bytes` of 0, the limit is never exceeded.
  growth_watch(uint64_t max_bytes, time_point now) : max_bytes_{max_bytes}, checked_{now} {}

  /// Returns whether the process has grown by more than `max_bytes`. Asks the kernel at most every 5 ms.
  bool is_exceeded(time_point now) {
    if (max_bytes_ == 0 || now - checked_ < std::chrono::milliseconds{5})
      return is_exceeded_;
    checked_ = now;
    uint64_t mapped_pages = 0;
    uint64_t resident_pages = 0;
    uint64_t file_pages = 0;
    if (std::ifstream{"/proc/self/statm"} >> mapped_pages >> resident_pages >> file_pages) {
      auto bytes = (resident_pages - file_pages) * static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
      min_bytes_ = std::min(min_bytes_, bytes);
      is_exceeded_ |= bytes - min_bytes_ > max_bytes_;
      if (bytes - min_bytes_ > max_bytes_ / 8 && !std::exchange(has_trimmed_, true))
        ::malloc_trim(0); // Other threads may still keep the memory of earlier queries.
    }
    return is_exceeded_;
  }
  [[nodiscard]] bool was_exceeded() const { return is_exceeded_; }

private:
  uint64_t max_bytes_;
  time_point checked_;
  uint64_t min_bytes_ = UINT64_MAX;
  bool has_trimmed_ = false;
  bool is_exceeded_ = false;
};

} // namespace synod::sqlite
