// The frames that wait until the socket of a link has room.
#pragma once

#include "synod/actors/role/hosting/lost_messages.hpp"
#include "synod/actors/transport/link_lanes.hpp"

#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

namespace synod {

/// Holds the frames of the values and of the background, which control frames may overtake. In a single queue, one value of
/// 8 MB would delay the heartbeats for a second at 100 Mbit/s, and cause an election.
///
/// Bounds: flow control limits the values and the snapshots. While `is_background_full`, messages of users' actors are dropped,
/// and `report_loss` notifies their senders.
class lane_queues {
public:
  struct chunk {
    link_lane lane;
    std::string_view bytes; ///< valid until the next change of this object
    bool is_whole;          ///< the bytes are known to be whole frames, so they need no envelope
  };

  /// Whole frames are appended here. `lane` must not be the control lane.
  std::vector<char>& buffer(link_lane lane) { return of(lane).bytes; }
  /// Returns the buffer for a frame that overtakes no other frame.
  std::vector<char>& buffer_for_last() {
    turns_.add_fence({values_.size(), background_.size()});
    return background_.bytes;
  }

  size_t size() const { return values_.size() + background_.size(); }
  bool has_values() const { return values_.size() > 0; }
  bool is_background_full() const { return background_.size() >= max_unsent_bytes; }

  /// Records that `sender` has a frame in the background. Its further messages must follow, because CAF guarantees their order.
  void note_sender(caf::actor_id sender) { senders_.insert(sender); }
  bool has_sender(caf::actor_id sender) const { return senders_.contains(sender) || earlier_senders_.contains(sender); }

  /// Removes the next chunk, and passes it to `write`. Requires `size() > 0`.
  void take_chunk(auto write) {
    auto [lane, count] = turns_.take({values_.size(), background_.size()});
    auto& from = of(lane);
    write(chunk{lane, {from.bytes.data() + from.sent, count}, !from.is_split && count == from.size()});
    from.pop(count);
    if (lane == link_lane::background)
      forget_senders(count);
  }

private:
  struct queue {
    static constexpr size_t max_idle_bytes = 1u << 20; // A larger buffer is released when it is empty.

    std::vector<char> bytes;
    size_t sent = 0;
    bool is_split = false;

    size_t size() const { return bytes.size() - sent; }
    void pop(size_t count) {
      sent += count;
      is_split = size() > 0;
      if (sent >= size())
        bytes.erase(bytes.begin(), bytes.begin() + static_cast<ptrdiff_t>(std::exchange(sent, 0)));
      if (bytes.empty() && bytes.capacity() > max_idle_bytes)
        bytes.shrink_to_fit();
    }
  };

  queue& of(link_lane lane) { return lane == link_lane::values ? values_ : background_; }

  /// Forgets senders even if the background is never empty.
  void forget_senders(size_t sent_bytes) {
    earlier_bytes_ -= std::min(earlier_bytes_, sent_bytes);
    if (background_.size() == 0)
      senders_.clear();
    if (earlier_bytes_ == 0) {
      earlier_senders_ = std::exchange(senders_, {});
      earlier_bytes_ = background_.size();
    }
  }

  queue values_;
  queue background_;
  lane_turns turns_;
  absl::flat_hash_set<caf::actor_id> senders_;
  absl::flat_hash_set<caf::actor_id> earlier_senders_; // their frames are within the next `earlier_bytes_` of the background
  size_t earlier_bytes_ = 0;
};

} // namespace synod
