// Decides whether an acceptor's disk is full.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

namespace synod {

/// The disk counts as full if its free space is below the reserve, or if a log segment could not be created for lack of space. To
/// prevent flapping, free space that fell below the reserve must recover to 9/8 of the reserve.
class disk_space {
public:
  explicit disk_space(uint64_t reserve_bytes) : reserve_bytes_{reserve_bytes} {}

  /// Records a measurement of the free space.
  void set_free_bytes(uint64_t free_bytes) {
    free_bytes_ = free_bytes;
    auto enough = is_below_ ? reserve_bytes_ + reserve_bytes_ / 8 : reserve_bytes_;
    is_below_ = free_bytes < enough;
  }
  /// Records whether the last attempt to create a segment failed.
  void lacks_segment(bool lacks) { lacks_segment_ = lacks; }

  bool full() const { return is_below_ || lacks_segment_; }
  /// Returns the last measurement, or `nullopt` if there is none.
  std::optional<uint64_t> free_bytes() const { return free_bytes_; }

  /// Returns `full()`, or `nullopt` if it is the same as at the previous call.
  std::optional<bool> take_change() {
    return std::exchange(has_reported_full_, full()) == full() ? std::nullopt : std::optional{full()};
  }

private:
  uint64_t reserve_bytes_;
  std::optional<uint64_t> free_bytes_;
  bool is_below_ = false;
  bool lacks_segment_ = false;
  bool has_reported_full_ = false;
};

} // namespace synod
