// Timeouts and delayed messages of the actors of one loop.
#pragma once

#include "synod/actors/role/hosting/freeze_detector.hpp"

#include <caf/detail/simple_actor_clock.hpp>
#include <caf/detail/unique_function.hpp>

#include <functional>
#include <mutex>
#include <vector>

namespace synod {

/// A function for the loop to run. May capture move-only values.
using loop_task = caf::detail::unique_function<void()>;

/// An actor clock whose schedule belongs to the loop's thread and needs no lock there. Calls from other threads are queued for
/// the loop. CAF's own clock would wake a separate thread whenever an actor stops, for example for each commander.
class loop_clock : public caf::detail::simple_actor_clock {
public:
  /// `in_loop` returns whether the caller is in the loop's thread. `wake` makes the loop call `advance` soon, from any thread.
  /// `wake_at` makes the loop call `advance` at the given time, and replaces the previous time.
  loop_clock(std::function<bool()> in_loop, std::function<void()> wake, std::function<void(time_point)> wake_at)
    : in_loop_{std::move(in_loop)}, wake_{std::move(wake)}, wake_at_{std::move(wake_at)} {}

  /// Drops all timeouts and delayed messages. Call it after the loop has stopped.
  void stop();
  /// Runs the calls queued by other threads, and sends the messages that are due. Call it in the loop's thread.
  /// Returns the length of the freeze that has delayed them, or 0.
  std::chrono::nanoseconds advance();
  /// See `environment::frozen_time`. Returns 0 in other threads.
  std::chrono::nanoseconds frozen_time(time_point at) const {
    return in_loop_() ? freezes_.frozen_time(at) : std::chrono::nanoseconds{0};
  }

  void set_ordinary_timeout(time_point when, caf::abstract_actor* owner, caf::atom_value type, uint64_t id) override;
  void set_request_timeout(time_point when, caf::abstract_actor* owner, caf::message_id id) override;
  void set_multi_timeout(time_point when, caf::abstract_actor* owner, caf::atom_value type, uint64_t id) override;
  void cancel_ordinary_timeout(caf::abstract_actor* owner, caf::atom_value type) override;
  void cancel_request_timeout(caf::abstract_actor* owner, caf::message_id id) override;
  void cancel_timeouts(caf::abstract_actor* owner) override;
  void schedule_message(time_point when, caf::strong_actor_ptr to, caf::mailbox_element_ptr content) override;
  void schedule_message(time_point when, caf::group to, caf::strong_actor_ptr from, caf::message content) override;
  void cancel_all() override;

private:
  using base = caf::detail::simple_actor_clock;

  template <class Do>
  void in_loop(Do task);
  void wake_when_due();

  std::function<bool()> in_loop_;
  std::function<void()> wake_;
  std::function<void(time_point)> wake_at_;

  // used only by the loop's thread
  time_point wakes_at_ = time_point::max();
  freeze_detector freezes_;

  std::mutex mutex_;
  std::vector<loop_task> queued_; // by other threads
};

} // namespace synod
