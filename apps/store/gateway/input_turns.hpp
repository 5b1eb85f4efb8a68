// Lets clients send their large commands one after the other.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <utility>

namespace synod {

/// Decides which clients may continue a large command or transaction while memory is short. If all continued, their incomplete
/// commands would fill the memory together, and none would get any of it back.
///
/// A client keeps its *turn* until its input is small again. The next turn starts then, or after a tick in which the clients with
/// a turn have added little to their commands. So a client that is slow or silent delays the others only once, and only by a tick
/// or two.
///
/// Bound: one entry for each client.
class input_turns {
public:
  static constexpr size_t min_bytes_per_tick = 256u << 10;

  /// Returns whether the client has a turn. Otherwise it waits for one.
  bool request(uint64_t client) {
    if (with_turn_.contains(client))
      return true;
    waiting_.insert(client);
    return false;
  }
  /// Ends the client's turn, or its wait.
  void remove(uint64_t client) {
    waiting_.erase(client);
    is_free_ |= with_turn_.erase(client) > 0;
  }

  /// `held_bytes` is the size of the client's incomplete input. Only its growth counts, because blank lines would prolong a turn
  /// without end.
  void on_input(uint64_t client, size_t held_bytes) {
    if (auto found = with_turn_.find(client); found != with_turn_.end() && held_bytes > found->second)
      tick_bytes_ += held_bytes - std::exchange(found->second, held_bytes);
  }
  void on_tick() { is_free_ |= std::exchange(tick_bytes_, 0) < min_bytes_per_tick; }

  bool is_next_due() const { return is_free_ && has_waiting(); }
  /// Starts the next turn, and returns its client. Requires `is_next_due`. Clients get turns in the cyclic order of their ids.
  uint64_t start_next() {
    is_free_ = false;
    auto next = waiting_.upper_bound(latest_);
    latest_ = waiting_.extract(next == waiting_.end() ? waiting_.begin() : next).value();
    with_turn_[latest_] = 0;
    return latest_;
  }
  /// Ends all waits without giving turns, and returns those clients.
  std::set<uint64_t> take_waiting() { return std::exchange(waiting_, {}); }

  bool has_latest_turn(uint64_t client) const { return client == latest_ && with_turn_.contains(client); }
  /// Returns whether the client was so slow that the next turn has started.
  bool was_overtaken(uint64_t client) const { return client != latest_ && with_turn_.contains(client); }
  bool is_waiting(uint64_t client) const { return waiting_.contains(client); }
  bool has_waiting() const { return !waiting_.empty(); }

private:
  std::set<uint64_t> waiting_;
  std::map<uint64_t, size_t> with_turn_; // with the most bytes that each has held
  uint64_t latest_ = 0;
  size_t tick_bytes_ = 0;
  bool is_free_ = true;
};

} // namespace synod
