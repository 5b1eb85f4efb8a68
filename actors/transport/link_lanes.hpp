// The order in which a link sends messages. Real and simulated links share it.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"

#include <caf/fwd.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <typeinfo>

namespace synod {

/// A link has three lanes. Each lane keeps its messages in order (explanations/links.md).
///
/// A second connection for control messages would be simpler, but could look healthy while the first one is stuck.
enum class link_lane : uint8_t {
  control,    ///< small signs of life, votes and acknowledgements; they overtake the other lanes
  values,     ///< all messages that may be large, and those that must follow them
  background, ///< snapshots, and the messages of users' actors
};

/// Returns the lane for a message of the built-in roles. Only the type decides, because a leader and its commanders share one
/// sender.
link_lane lane_of(const caf::message& content);
/// The same for a `synod::message` alone.
link_lane lane_of(const std::type_info& type);

/// Splits the values and the background into chunks. The two lanes take turns, so that neither starves. Control messages pass
/// between two chunks. The caller holds the messages, and passes the number of bytes that wait.
///
/// Bound: one entry for each fence that the background has not reached.
class lane_turns {
public:
  static constexpr auto& chunk_bytes = shrinkable<"link: bytes of a chunk", 64u << 10, 64>();

  struct waiting_bytes {
    size_t values;
    size_t background;
  };
  struct chunk {
    link_lane lane;
    size_t bytes;
  };

  /// Lets the next background message overtake none of the values that wait now.
  void add_fence(waiting_bytes now);
  /// Returns the chunk that the caller must send next. Requires waiting bytes.
  chunk take(waiting_bytes now);

private:
  struct offsets {
    uint64_t values = 0;
    uint64_t background = 0;
  };

  offsets sent_;
  std::deque<offsets> fences_; // The background stops at its offset until the values have reached theirs.
  link_lane last_ = link_lane::background;
};

} // namespace synod
