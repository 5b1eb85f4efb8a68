// Lets the next batch wait for the clients that the last one has answered.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

namespace synod {

/// A client that waits for each reply sends its next command just after a decision. If the next batch left at once, such clients
/// would split into two halves that take turns, and each write would wait for two slots. After a decision, the next batch
/// therefore waits for as many new commands as were answered, for at most one decision time.
///
/// Independent clients would only lose that time. Their commands arrive at the same rate during a wait and after it. A wait thus
/// counts as useful if it has gained commands, and at least twice as many as arrive while its batch is in flight. If over a third
/// of the waits are useless, there are none for some decisions. That pause doubles until waits are useful again.
///
/// `arrived` is `request_table::arrived_commands`.
class gathering {
public:
  using time_point = std::chrono::steady_clock::time_point;

  static constexpr unsigned min_pause = 8, max_pause = 512; ///< in decisions

  explicit gathering(std::chrono::microseconds max_wait) : max_wait_{max_wait} {}

  /// Call it when the only batch in flight is decided.
  void on_decided(uint64_t answered, uint64_t arrived, std::chrono::microseconds decision_time, time_point now) {
    judge_last_wait(arrived);
    wait_.reset();
    if (pause_left_ > 0)
      --pause_left_;
    else
      wait_ = {arrived + answered, now + std::min(decision_time, max_wait_)};
  }
  /// Returns whether the queued commands must wait. Call it only if there are some.
  bool delays(uint64_t arrived, time_point now) {
    if (!wait_ || now >= wait_->until || arrived >= wait_->expected)
      return false;
    wait_->arrived_at_start = wait_->arrived_at_start.value_or(arrived);
    return true;
  }
  /// Returns the latest end of the present wait, or `nullopt` if there is none.
  std::optional<time_point> until() const { return wait_ ? std::optional{wait_->until} : std::nullopt; }
  void on_proposed(uint64_t arrived) {
    judge_last_wait(arrived);
    if (auto ended = std::exchange(wait_, std::nullopt); ended && ended->arrived_at_start)
      unjudged_ = {arrived - *ended->arrived_at_start, arrived};
  }

private:
  static constexpr int max_trust = 8;

  struct wait {
    uint64_t expected;
    time_point until;
    std::optional<uint64_t> arrived_at_start{}; // when the wait first delayed a command
  };
  struct ended_wait {
    uint64_t gained;
    uint64_t arrived_at_end;
  };

  void judge_last_wait(uint64_t arrived) {
    auto ended = std::exchange(unjudged_, std::nullopt);
    if (!ended)
      return;
    auto is_useful = ended->gained > 0 && ended->gained >= 2 * (arrived - ended->arrived_at_end);
    trust_ = std::clamp(trust_ + (is_useful ? 1 : -2), 0, max_trust);
    if (trust_ == max_trust)
      next_pause_ = min_pause;
    else if (trust_ == 0)
      pause_left_ = std::exchange(next_pause_, std::min(2 * next_pause_, max_pause));
  }

  std::chrono::microseconds max_wait_;
  std::optional<wait> wait_;
  std::optional<ended_wait> unjudged_;
  int trust_ = 0;
  unsigned pause_left_ = 0;
  unsigned next_pause_ = min_pause;
};

} // namespace synod
