// Which acceptors are asked at once, and which a little later.
#pragma once

#include "synod/messages/configuration.hpp"

#include <caf/actor_clock.hpp>

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>
#include <vector>

namespace synod {

/// As few acceptors as make a quorum decide a slot; what the others do meanwhile only takes processors and disks from them, where
/// these are shared, and room on the network. So those whose p2b's are the first get p2a's at once, the others get them up to
/// `later_by` later, many at a time, and sync once for all of them.
///
/// Measured off and on, on one machine: with it, SETs take 19 % less processor time with one client, 10 % with 50, and 3 % with
/// 256.
///
/// Who is quick is counted for a while with everybody asked at once, and again every `trusted_for`. When a slot waits for `late`,
/// or slots take much longer than while it was counted, look after look, one of the quick ones may be so no more: everybody is
/// asked at once again, and counted for twice as long as before, a minute at most.
class thrifty_quorum {
public:
  using time_point = caf::actor_clock::time_point;
  using duration = std::chrono::microseconds;

  static constexpr std::chrono::milliseconds later_by{20};
  static constexpr size_t later_bytes = 256u << 10; // that wait; more is sent before
  static constexpr std::chrono::milliseconds late{100};
  static constexpr std::chrono::milliseconds first_count{1000};
  static constexpr std::chrono::milliseconds last_count{60'000};
  static constexpr std::chrono::seconds trusted_for{30};
  static constexpr uint64_t min_votes = 64; // that say who is quick
  // Slower than usual, in the mean; what others must help with takes `later_by` more.
  static constexpr duration min_slower{5'000};
  static constexpr duration max_slower = later_by / 2;
  static constexpr int slow_looks = 5; // one after the other: what waits for a disk for a moment says nothing

  /// `now`: everybody is asked at once, and counted.
  explicit thrifty_quorum(time_point now) : since_{now} {}

  /// Its p2b came before the slot was decided.
  void voted(node_id acceptor) {
    ++early_[acceptor];
    ++votes_;
  }

  /// A slot was, so long after it was proposed.
  void decided(duration took) {
    present_.add(took);
    if (later_.empty())
      counted_.add(took);
  }

  /// Those that may be asked later; to be looked at about 20 times a second. `waits`: how long the oldest slot has waited for its
  /// decision.
  const node_set& look(const node_set& acceptors, const node_set& reached, const quorum& accept, time_point::duration waits,
                       time_point now) {
    auto all_are_reached = std::all_of(acceptors.begin(), acceptors.end(), [&](auto x) { return reached.contains(x); });
    compare(std::exchange(present_, {}));
    if (waits > late || slow_looks_ >= slow_looks || !all_are_reached) {
      if (!later_.empty())
        count_for_ = std::min(2 * count_for_, last_count);
      forget(now);
    } else if (later_.empty()) {
      if (now - since_ >= count_for_ && votes_ >= min_votes)
        choose(acceptors, accept, now);
    } else if (now - since_ >= trusted_for) {
      count_for_ = first_count;
      forget(now);
    }
    return later_;
  }

  /// Nothing is known, of another configuration or other hosts: everybody is asked at once, and counted.
  void forget(time_point now) {
    later_.clear();
    early_.clear();
    votes_ = 0;
    counted_ = {};
    slow_looks_ = 0;
    since_ = now;
  }

private:
  struct mean {
    duration sum{0};
    int64_t slots = 0;

    void add(duration took) {
      sum += took;
      ++slots;
    }
    duration value() const { return slots == 0 ? duration{0} : sum / slots; }
  };

  /// `present`: of the slots that were decided since the last look.
  void compare(const mean& present) {
    if (later_.empty() || present.slots == 0)
      return;
    auto usual = counted_.value();
    slow_looks_ = present.value() > usual + std::clamp(usual, min_slower, max_slower) ? slow_looks_ + 1 : 0;
  }

  void choose(const node_set& acceptors, const quorum& accept, time_point now) {
    std::vector<node_id> order{acceptors.begin(), acceptors.end()};
    std::stable_sort(order.begin(), order.end(), [this](auto a, auto b) { return early_[a] > early_[b]; });
    node_set prompt;
    for (auto each : order)
      (accept.satisfied_by(prompt) ? later_ : prompt).insert(each);
    since_ = now;
  }

  node_set later_;
  std::map<node_id, uint64_t> early_;
  uint64_t votes_ = 0;
  time_point since_; // it counts, or those that are chosen were
  mean counted_;     // of what slots took then
  mean present_;     // and since the last look
  int slow_looks_ = 0;
  std::chrono::milliseconds count_for_ = first_count;
};

} // namespace synod
