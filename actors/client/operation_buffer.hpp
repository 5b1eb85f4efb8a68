// Operations that wait to be sent to a replica in one message.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/messages/message.hpp"
#include "synod/messages/operations.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

namespace synod {

/// Packs submitted operations and splits them into requests or queries. A submission is never split. The buffer reuses its
/// memory, so an operation costs no allocation in the steady state.
///
/// A message holds at most `full_bytes` and `full_count` operations, or a single larger submission.
class operation_buffer {
public:
  static constexpr size_t full_bytes = 512u << 10;
  static constexpr auto& full_count = shrinkable<"client: operations of a message", 4096, 1>();
  using extent = operation_writer::extent;

  /// Adds the operations that `pack` writes to an `operation_writer`: one submission.
  template <class Pack>
  void add(Pack pack) {
    const extent before{packed_.count(), packed_.size_bytes()};
    pack(packed_);
    submissions_.push_back({packed_.count() - before.count, packed_.size_bytes() - before.bytes});
  }
  void clear();
  /// Removes the oldest submission. Requires `!empty()`.
  void drop();
  /// Removes the submissions with these ascending indexes, counted from the oldest.
  void remove(const std::vector<size_t>& indexes);
  /// Puts the operations of `requests` before the queued ones. `submissions` has their sizes.
  void put_back(const std::vector<message<schema::Request>>& requests, std::vector<extent> submissions);
  /// Returns the size of the oldest submission. Requires `!empty()`.
  const extent& front() const { return submissions_[taken_submissions_]; }
  /// Returns the size of the newest submission. Requires `!empty()`.
  const extent& back() const { return submissions_.back(); }

  /// Returns the number of submissions.
  size_t size() const { return submissions_.size() - taken_submissions_; }
  bool empty() const { return size() == 0; }
  /// Returns the packed size of the queued operations.
  size_t bytes() const { return packed_.size_bytes() - taken_.bytes; }
  /// Returns `bytes()` plus the consumed bytes that await compaction: at most about twice `bytes()`.
  size_t held_bytes() const { return packed_.size_bytes(); }
  /// Returns whether the queued operations fill a message.
  bool full() const { return bytes() >= full_bytes || size() >= full_count; }

  /// Removes the oldest submissions and returns them as a message. Includes at least one submission, and further ones up to
  /// `max_count` operations. Requires `!empty()`.
  message<schema::Request> take_request(uint64_t session, uint64_t first_cid, size_t max_count = full_count,
                                        bool takes_packed = false);
  /// `stream_of`, if set, returns the stream (client.capnp) of the submission with this index, counted from the oldest.
  message<schema::Query> take_query(uint64_t number, const std::function<uint32_t(size_t)>& stream_of = {},
                                    bool takes_packed = false);

private:
  /// The leading submissions that form one message.
  struct part {
    size_t submissions = 0;
    extent size{};
  };

  part next_message(size_t max_count) const;
  void take(const part& prefix);

  operation_writer packed_;
  std::vector<extent> submissions_;
  size_t taken_submissions_ = 0; // consumed, awaiting compaction
  extent taken_{};
};

} // namespace synod
