// Flow control: limits the bytes in flight to a slow or stopped receiver.
#pragma once

#include <caf/all.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <utility>
#include <vector>

namespace synod {

/// The sender's side: counts the unacknowledged bytes of one receiver. Each message carries an ack offset, the total number of
/// bytes sent up to and including that message. The receiver returns the highest offset that it has seen (`pending_acks`).
///
/// Messages are admitted up to `limit_bytes`; a larger message is admitted if nothing else is in flight. Above the limit, one
/// message per second passes as a probe, so that traffic resumes after lost acknowledgements. Above twice the limit, the pause
/// between probes doubles each time, so that a stopped receiver costs little memory.
///
/// Several senders may share one object.
class flow_control {
public:
  using time_point = caf::actor_clock::time_point;

  explicit flow_control(uint64_t limit_bytes) : limit_bytes_{limit_bytes} {}

  /// Returns whether a message of `bytes` may be sent now. If so, counts the message and sets its `ack_offset`.
  bool admit(uint64_t bytes, time_point now, uint64_t& ack_offset) {
    auto in_flight = unacknowledged_bytes();
    if (in_flight > 0 && in_flight + bytes > limit_bytes_ && !may_probe(in_flight + bytes, now)) {
      blocked_.store(true, std::memory_order_relaxed);
      return false;
    }
    ack_offset = sent_.fetch_add(bytes, std::memory_order_relaxed) + bytes;
    return true;
  }

  /// Returns whether `ack_offset` acknowledges bytes in flight. `received` ignores all other offsets.
  bool awaits(uint64_t ack_offset) const {
    return ack_offset > received_.load(std::memory_order_relaxed) && ack_offset <= sent_.load(std::memory_order_relaxed);
  }

  /// Records an acknowledgement. Returns true, once, if `admit` has refused a message and there is credit again. The caller
  /// should then resume sending.
  bool received(uint64_t ack_offset) {
    if (awaits(ack_offset)) {
      received_.store(ack_offset, std::memory_order_relaxed);
      probe_pause_.store(first_pause, std::memory_order_relaxed);
    }
    return unacknowledged_bytes() < limit_bytes_ && blocked_.exchange(false, std::memory_order_relaxed);
  }

  uint64_t unacknowledged_bytes() const {
    return sent_.load(std::memory_order_relaxed) - received_.load(std::memory_order_relaxed);
  }

private:
  static constexpr time_point::duration first_pause = std::chrono::seconds{1};

  bool may_probe(uint64_t in_flight, time_point now) {
    auto pause = in_flight > 2 * limit_bytes_ ? probe_pause_.load(std::memory_order_relaxed) : first_pause;
    auto last = last_probe_.load(std::memory_order_relaxed);
    if (now.time_since_epoch() - last < pause || !last_probe_.compare_exchange_strong(last, now.time_since_epoch()))
      return false;
    if (in_flight > 2 * limit_bytes_)
      probe_pause_.store(2 * pause, std::memory_order_relaxed);
    return true;
  }

  uint64_t limit_bytes_;
  std::atomic<uint64_t> sent_{0};
  std::atomic<uint64_t> received_{0};
  std::atomic<time_point::duration> last_probe_{};
  std::atomic<time_point::duration> probe_pause_{first_pause}; // beyond twice the limit
  std::atomic<bool> blocked_{false};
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
