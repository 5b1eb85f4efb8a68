// The reads of one client that wait for flow control or for their turn.
#pragma once

#include "synod/messages/roles.hpp"

#include <deque>
#include <functional>
#include <optional>
#include <unordered_map>

namespace synod {

/// A query that waits at a replica, or a part of one.
struct pending_read {
  message<schema::Query> content;
  caf::strong_actor_ptr from;
  size_t counted_bytes = 0;                            ///< towards the limit for waiting reads
  unsigned first = 0;                                  ///< index of the first unanswered operation in `content`
  unsigned offset = 0;                                 ///< index of the first operation of `content` in the client's query
  std::optional<uint32_t> stream{};                    ///< set once the read is held
  std::optional<std::chrono::nanoseconds> probed_at{}; ///< only for a node's probe: its arrival, by the boot clock
};

/// Shares a client's flow control window among its streams (client.capnp), which for a gateway are its connections. With a single
/// queue, a small read would wait for all large replies that other connections have requested.
///
/// The reads of a stream stay in order. A stream keeps its turn until a message or the window is full. Streams that have had no
/// turn get three of four turns. A new stream therefore waits for about one reply of each other new stream, and no stream
/// starves.
///
/// Bound: the caller limits the sum of `bytes_of`.
class held_reads {
public:
  /// Returns the memory that a query needs while it is held.
  static size_t bytes_of(const message<schema::Query>& query);

  /// Appends the unanswered operations of a new read to their streams. A read from `take` returns to the front of its stream.
  void add(pending_read read);
  /// Removes and returns the next read. Requires `can_take`.
  pending_read take();
  /// Call when a message or the window is full.
  void end_turn();

  /// Returns a read from `take` to the front of its stream, which then gets no turn until `unpark`.
  void park(pending_read read);
  void unpark(uint32_t stream);
  /// Returns the first read of a parked stream, or null.
  pending_read* parked(uint32_t stream);
  bool can_take() const { return streams_.size() > parked_streams_.size(); }

  /// Removes the reads for which `drops` returns true. That function may change a read.
  void remove_if(const std::function<bool(pending_read&)>& drops);

  bool empty() const { return streams_.empty(); }
  size_t counted_bytes() const;

private:
  void append(uint32_t stream, pending_read read);

  std::unordered_map<uint32_t, std::deque<pending_read>> streams_; // none is empty
  // Each stream is in exactly one of the next four members.
  std::optional<uint32_t> current_;
  std::deque<uint32_t> new_streams_;
  std::deque<uint32_t> served_streams_;
  std::deque<uint32_t> parked_streams_;
  uint64_t turns_ = 0;
};

} // namespace synod
