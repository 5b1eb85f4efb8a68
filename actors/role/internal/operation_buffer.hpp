// Operations that wait to be sent to a replica in one message.
#pragma once

#include "synod/messages/message.hpp"
#include "synod/messages/operations.hpp"

#include <cstddef>
#include <cstdint>
#include <vector>

namespace synod {

/// Packs operations as they are submitted, and cuts requests and queries of them. What was submitted together stays together, in
/// one message. Reuses its memory: in the steady state an operation costs no allocation.
///
/// A message takes at most `full_bytes` and `full_count` operations, or a single submission that is larger.
class operation_buffer {
public:
  static constexpr size_t full_bytes = 512u << 10;
  static constexpr size_t full_count = 4096;
  using extent = operation_writer::extent;

  /// Adds the operations that `pack` writes to an `operation_writer`: one submission.
  template <class Pack>
  void add(Pack pack) {
    const extent before{packed_.count(), packed_.size_bytes()};
    pack(packed_);
    submissions_.push_back({packed_.count() - before.count, packed_.size_bytes() - before.bytes});
  }
  void clear();
  /// Removes the oldest submission. Not called when there is none.
  void drop();
  /// The size of the oldest submission. Not called when there is none.
  const extent& front() const { return submissions_[taken_submissions_]; }
  /// The size of the latest one.
  const extent& back() const { return submissions_.back(); }

  /// Submissions.
  size_t size() const { return submissions_.size() - taken_submissions_; }
  bool empty() const { return size() == 0; }
  /// Of the operations, in a message.
  size_t bytes() const { return packed_.size_bytes() - taken_.bytes; }
  /// Of memory, with what was taken and not released yet: at most about twice `bytes()`.
  size_t held_bytes() const { return packed_.size_bytes(); }
  /// There is enough for a message.
  bool full() const { return bytes() >= full_bytes || size() >= full_count; }

  /// Takes the oldest submissions, as many as make a message of at most `max_count` operations, but at least one. Not called when
  /// there is none.
  message<schema::Request> take_request(uint64_t session, uint64_t first_cid, size_t max_count = full_count);
  message<schema::Query> take_query(uint64_t number);

private:
  /// A message's part, from the oldest submission on.
  struct part {
    size_t submissions = 0;
    extent size{};
  };

  part next_message(size_t max_count) const;
  void take(const part& x);

  operation_writer packed_;
  std::vector<extent> submissions_;
  size_t taken_submissions_ = 0; // at the front, not released yet
  extent taken_{};
};

} // namespace synod
