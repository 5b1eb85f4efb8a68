// Flow control: limits the bytes in flight to a slow or stopped receiver.
#pragma once

#include <caf/all.hpp>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

namespace synod {

/// The sender's side: counts the unacknowledged bytes of one receiver. Each message carries an ack offset, the total number of
/// bytes sent up to and including that message. The receiver returns the highest offset that it has seen (`pending_acks`).
///
/// A message of any size is admitted while less than `limit_bytes` are in flight. The last message or its acknowledgement may be
/// lost, so the sender asks for an acknowledgement after each `question_interval` without one.
///
/// A leader shares the object with its commanders, which run in its thread.
class flow_control {
public:
  using time_point = caf::actor_clock::time_point;
  static constexpr std::chrono::seconds question_interval{1};

  explicit flow_control(uint64_t limit_bytes) : limit_bytes_{limit_bytes} {}

  /// Returns whether a message of `bytes` may be sent now. If so, counts the message and sets its `ack_offset`.
  bool admit(uint64_t bytes, uint64_t& ack_offset) {
    if (credit_bytes() == 0) {
      blocked_ = true;
      return false;
    }
    ack_offset = sent_ += bytes;
    return true;
  }

  /// Returns whether `ack_offset` acknowledges bytes in flight. `received` ignores all other offsets.
  bool awaits(uint64_t ack_offset) const { return ack_offset > received_ && ack_offset <= sent_; }

  /// Records an acknowledgement. Returns true, once, if `admit` has refused a message and there is credit again. The caller
  /// should then resume sending.
  bool received(uint64_t ack_offset) {
    if (awaits(ack_offset)) {
      received_ = ack_offset;
      waits_since_.reset();
    }
    return credit_bytes() > 0 && std::exchange(blocked_, false);
  }

  /// Returns the ack offset for an AskReceived, or `nullopt` if none is due. Call periodically.
  std::optional<uint64_t> take_question(time_point now) {
    if (unacknowledged_bytes() == 0)
      return std::nullopt;
    waits_since_ = waits_since_.value_or(now);
    if (now - *waits_since_ < question_interval)
      return std::nullopt;
    waits_since_ = now;
    return sent_;
  }

  uint64_t unacknowledged_bytes() const { return sent_ - received_; }
  uint64_t credit_bytes() const { return limit_bytes_ - std::min(limit_bytes_, unacknowledged_bytes()); }

private:
  uint64_t limit_bytes_;
  uint64_t sent_ = 0;
  uint64_t received_ = 0;
  std::optional<time_point> waits_since_;
  bool blocked_ = false;
};

/// The receiver's side: keeps each sender's highest ack offset until `send_acks` returns it. Holds one entry per living sender.
/// Received bytes are counted from the sender's previous offset. A lower offset restarts the count (see `peers::renew`).
class pending_acks {
public:
  /// Records the ack offset of a received message.
  void note(const caf::strong_actor_ptr& sender, uint64_t ack_offset) {
    auto known = std::find_if(acks_.begin(), acks_.end(), [&](auto& ack) { return ack.sender.compare(sender) == 0; });
    if (known == acks_.end())
      known = acks_.insert(known, {caf::actor_cast<caf::actor_addr>(sender)});
    bytes_ += ack_offset > known->last ? ack_offset - known->last : 0;
    known->last = ack_offset;
    known->highest = known->due ? std::max(known->highest, ack_offset) : ack_offset;
    known->due = true;
  }

  bool empty() const {
    return std::none_of(acks_.begin(), acks_.end(), [](auto& ack) { return ack.due; });
  }
  /// Returns whether so many bytes have arrived that the acknowledgements should not wait for the next tick.
  bool urgent() const { return bytes_ >= urgent_bytes; }

  /// Returns the pending acknowledgements as pairs of sender and ack offset, and clears them.
  std::vector<std::pair<caf::strong_actor_ptr, uint64_t>> take() {
    bytes_ = 0;
    std::vector<std::pair<caf::strong_actor_ptr, uint64_t>> taken;
    std::erase_if(acks_, [&](auto& ack) {
      auto sender = caf::actor_cast<caf::strong_actor_ptr>(ack.sender);
      if (sender && std::exchange(ack.due, false))
        taken.emplace_back(sender, ack.highest);
      return !sender;
    });
    return taken;
  }

private:
  static constexpr uint64_t urgent_bytes = 1u << 20;

  struct sender_state {
    caf::actor_addr sender; // Weak, so that roles that acknowledge each other do not keep each other alive.
    uint64_t last = 0;
    uint64_t highest = 0; // since the last `take`
    bool due = false;
  };

  std::vector<sender_state> acks_;
  uint64_t bytes_ = 0;
};

} // namespace synod
