// Sends a small frame as its difference from an earlier one.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace synod {

/// The latest control frames of one direction of a link. Heartbeats and probes differ from their predecessors in a few bytes,
/// and make up nearly all traffic of an idle cluster. Sender and receiver each have an object, and change it in the same order.
///
///     difference  0x80 plus the index of a stored frame, the size of the rest, the size of the new frame, and runs
///     run         the number of unchanged bytes, the number of changed bytes, and those bytes
///
/// Numbers are varints. The new frame replaces the stored one. No frame of BASP starts with a byte above 0x7f.
///
/// Bound: `max_frames` of `max_frame_bytes`.
class frame_history {
public:
  static constexpr size_t max_frames = 32, max_frame_bytes = 2048;

  /// Replaces the frame from `start` to the end of `output` by a difference, unless the frame is too large.
  void shorten(std::vector<char>& output, size_t start);

  /// Requires at least one byte.
  static bool is_difference(std::string_view bytes) { return static_cast<uint8_t>(bytes.front()) >= first_byte; }
  struct expansion {
    size_t used_bytes = 0;    ///< 0 if the difference is incomplete
    std::string_view frame{}; ///< valid until the next call
  };
  /// Returns the frame for the difference at the start of `bytes`, or `nullopt` if that is malformed.
  std::optional<expansion> expand(std::string_view bytes);

private:
  static constexpr uint8_t first_byte = 0x80;

  size_t index_for(std::string_view frame);

  std::array<std::string, max_frames> frames_;
  size_t next_replaced_ = 0;
  std::string runs_;
};

} // namespace synod
