// The low-priority send queue of a link.
#pragma once

#include "synod/actors/role/lost_messages.hpp"

#include <absl/container/flat_hash_set.h>
#include <caf/fwd.hpp>

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <vector>

namespace synod {

/// Holds the frames of users' roles until the socket has room. In a single queue, 16 MiB of them would delay the leaders' pings
/// for seconds on a slow network and cause an election. The link sends this queue in chunks, and Paxos messages pass between two
/// chunks.
///
/// Bound: while `is_full`, messages of users' roles are dropped, and `report_loss` notifies their senders.
class bulk_queue {
public:
  static constexpr size_t max_bytes = max_unsent_bytes;
  static constexpr size_t chunk_bytes = 64u << 10;

  /// Whole frames are appended here.
  std::vector<char>& buffer() { return bytes_; }
  size_t size() const { return bytes_.size() - sent_; }
  bool is_full() const { return size() >= max_bytes; }

  /// Records that `sender` has a queued frame. Its further messages must be queued too, because CAF guarantees their order.
  void note_sender(caf::actor_id sender) { senders_.insert(sender); }
  bool has_sender(caf::actor_id sender) const { return senders_.contains(sender) || earlier_senders_.contains(sender); }

  /// Returns the next bytes to send.
  std::string_view chunk() const { return {bytes_.data() + sent_, std::min(size(), chunk_bytes)}; }
  /// Returns whether `chunk` is known to consist of whole frames. Then it needs no envelope.
  bool is_whole() const { return !is_split_ && size() <= chunk_bytes; }

  void pop_chunk() {
    auto count = chunk().size();
    sent_ += count;
    earlier_bytes_ -= std::min(earlier_bytes_, count);
    if (size() == 0) {
      *this = {};
      return;
    }
    is_split_ = true;
    if (earlier_bytes_ == 0) { // Forgets senders even if the queue is never empty.
      earlier_senders_ = std::exchange(senders_, {});
      earlier_bytes_ = size();
    }
    if (sent_ >= size())
      bytes_.erase(bytes_.begin(), bytes_.begin() + static_cast<ptrdiff_t>(std::exchange(sent_, 0)));
  }

private:
  std::vector<char> bytes_;
  size_t sent_ = 0;
  bool is_split_ = false;
  absl::flat_hash_set<caf::actor_id> senders_;
  absl::flat_hash_set<caf::actor_id> earlier_senders_; // their frames are within the next `earlier_bytes_`
  size_t earlier_bytes_ = 0;
};

} // namespace synod
