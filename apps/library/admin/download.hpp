// The state of a snapshot download for a backup.
#pragma once

#include "synod/messages/ballot.hpp"
#include "synod/messages/replica.capnp.h"

#include <string>

namespace synod::ctl {

/// Builds the requests for the snapshot chunks of one replica, and validates the replies. Has no actor and no clock: the caller
/// sends the requests, stores the bytes and applies timeouts.
class download {
public:
  /// Accepts only a snapshot whose slot_out is `min_slot_out` or higher. The replica may send `window_bytes` ahead.
  download(node_id from, uint64_t min_slot_out, uint64_t window_bytes)
    : from_{from}, slot_out_{min_slot_out}, window_bytes_{window_bytes} {}

  /// Fills in the request for the next chunks. A repeated request is a reminder, and causes no second copy.
  void write(schema::AskSnapshot::Builder request) const;

  enum class outcome {
    accepted,  ///< the caller appends the bytes of the chunk
    not_ready, ///< the replica is creating a snapshot or serving other downloads; ask again later
    ignored,   ///< the chunk is unexpected or damaged, or answers a reminder
    lost,      ///< an earlier chunk is missing; the next request asks for it
    failed,    ///< the replica no longer offers the partly downloaded snapshot
  };
  outcome on_chunk(schema::SnapshotChunk::Reader chunk);

  bool has_started() const { return token_ != 0; }
  bool complete() const { return has_started() && offset_ == bytes_; }
  uint64_t received_bytes() const { return offset_; }
  uint64_t bytes() const { return bytes_; }
  /// Returns the slot_out of the snapshot, or `min_slot_out` before the first chunk.
  uint64_t slot_out() const { return slot_out_; }

private:
  node_id from_;
  uint64_t slot_out_;
  uint64_t window_bytes_;
  uint32_t stream_ = 0;
  uint64_t token_ = 0; // identifies the snapshot; 0 before the first chunk
  uint64_t offset_ = 0;
  uint64_t bytes_ = 0;
};

} // namespace synod::ctl
