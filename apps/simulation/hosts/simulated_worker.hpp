// The worker of a state machine that may block, in virtual time.
#pragma once

#include "synod/actors/role/hosting/worker.hpp"
#include "synod/actors/role/running/fiber.hpp"
#include "synod/apps/simulation/world/timeline.hpp"

namespace synod::simulation {

/// Runs tasks on a fiber, and pauses them at the end of a blocking call. A real thread and its owner interleave only at
/// such points, so a seed can explore their orders.
class simulated_worker final : public worker {
public:
  /// `draw_wait` returns the length of the next blocking call. A call of length 0 causes no pause.
  simulated_worker(timeline& time, strand& process, std::function<duration()> draw_wait, std::function<void()> on_entered)
    : time_{time}, strand_{process}, draw_wait_{std::move(draw_wait)}, on_entered_{std::move(on_entered)} {}

  void start(std::function<void()> task) override;
  void resume() override;
  void finish() override;
  bool is_paused() const override { return stack_.is_paused(); }
  void leave() override {}
  void enter() override;

  /// Blocks the calling task for `length`, or else for a drawn time. Never call it in a snapshot that has no
  /// `begin_snapshot`, because that has its own stack. Returns false and does nothing outside of a worker, as for
  /// the state machines of the checks.
  static bool block(std::optional<duration> length = std::nullopt);

private:
  void run(const std::function<void()>& switch_stacks);
  void wait(duration length);
  void on_timer();

  timeline& time_;
  strand& strand_;
  uint64_t process_ = strand_.process;
  std::function<duration()> draw_wait_;
  std::function<void()> on_entered_;
  std::optional<duration> wait_;                                                        // of the pause that has just started
  std::shared_ptr<simulated_worker*> self_ = std::make_shared<simulated_worker*>(this); // for timers
  bool is_finishing_ = false;
  fiber stack_;
};

} // namespace synod::simulation
