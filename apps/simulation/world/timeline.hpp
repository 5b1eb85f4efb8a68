// Virtual time and the deterministic scheduler.
#pragma once

#include "synod/actors/role/hosting/freeze_detector.hpp"
#include "synod/actors/role/running/loop_activity.hpp"
#include "synod/apps/simulation/plan/random_stream.hpp"
#include "synod/messages/roles.hpp"

#include <caf/all.hpp>
#include <caf/scheduler/test_coordinator.hpp>

#include <deque>
#include <functional>
#include <memory>
#include <unordered_map>
#include <vector>

namespace synod {
class registry;
}

namespace synod::simulation {

/// A simulated thread, whose actors run one at a time. A strand can be delayed to model a slow host or a paused process.
struct strand {
  uint64_t process = 0;  ///< unique for each start of a process
  duration free_at{0};   ///< no job runs before this time
  bool held = false;     ///< no job runs until `timeline::release`
  duration cost{0};      ///< virtual time per job
  bool wake_set = false; // a wake-up is scheduled
  struct job {
    strand* on = nullptr;
    caf::resumable* actor = nullptr; // owns one reference; if null, `call` runs instead
    std::function<void()> call;
  };
  std::deque<job> parked; // jobs parked while the strand is held or busy
  freeze_detector freezes;
};

/// Drives CAF's test coordinator. The seed determines which runnable actor is next, and time advances only when no actor is
/// runnable. Actors' timers use the coordinator's virtual clock. Everything else in the simulation is an action scheduled here.
class timeline {
public:
  timeline(uint64_t seed, const registry& known);
  ~timeline();

  caf::actor_system& system() { return actors_->system; }
  /// Returns the number of live actors.
  size_t running() const { return actors_->system.registry().running(); }
  /// Returns whether an actor has asked for a thread of its own. Such an actor never runs.
  bool has_threads() const { return actors_->system.detached_actors() > 0; }
  duration now() const { return now_; }

  /// Schedules `action` for the time `when`. Actions with equal times run in the order of scheduling.
  void at(duration when, std::function<void()> action);
  void after(duration pause, std::function<void()> action) { at(now_ + pause, std::move(action)); }

  /// Runs one job, or advances time to the next action. Returns false if time has reached `end`.
  bool step(duration end);

  /// Sets a callback that runs after every job, with the job's strand.
  void on_step(std::function<void(strand&)> callback) { on_step_ = std::move(callback); }

  /// Calls `action` in the context of a strand. Actors that become runnable during the call are assigned to that strand.
  template <class Do>
  void as(strand& on, Do&& action) {
    claim(); // Actors that are already runnable belong to the previous strand.
    auto* before = std::exchange(current_, &on);
    action();
    claim();
    current_ = before;
  }

  /// Assigns an actor to a strand, so that timers and the network wake it there.
  void pin(const caf::actor& actor, strand& on);
  /// Queues `call` as a job of the strand.
  void push(strand& on, std::function<void()> call) { schedule_job({&on, nullptr, std::move(call)}); }

  /// Makes the running job take `length` longer. For the rest of the job, the actors' clock is that much later.
  void occupy_current(duration length);
  /// Like `occupy_current`, but the clock stays. The messages of this step then carry no time from the future.
  void delay_next_step(duration length);

  /// Runs the actors of these strands until they are idle, even if the strands are held or busy. Discards queued calls.
  void settle(const std::vector<strand*>& on);
  void hold(strand& on);
  /// Resumes a held strand.
  void release(strand& on);
  /// Settles the strands of a dead process so that its actors terminate, then forgets those actors.
  void drain(const std::vector<strand*>& dead);

  /// Returns the strand whose code runs, or null.
  const strand* current() const { return current_; }
  uint64_t steps() const { return steps_; }

private:
  struct settings : caf::actor_system_config {
    explicit settings(const registry& known);
  };
  struct actors {
    explicit actors(const registry& known) : with{known} {}
    settings with;
    caf::actor_system system{with};
  };

  struct timed_action {
    duration when;
    uint64_t number;
    std::function<void()> action;
    bool operator<(const timed_action& other) const {
      return when != other.when ? when > other.when : number > other.number; // the earliest on top of the heap
    }
  };

  using job = strand::job;

  /// Returns when the strand can run its next job, unless it is held.
  freeze_detector::time_point next_turn(const strand& on) const {
    return freeze_detector::time_point{std::max(now_, on.free_at)};
  }
  void claim();
  void schedule_job(job job);
  void park(job job);
  void wake(strand& on);
  void run_on_strand(job& job);
  void run(job job);
  void pass_time(duration to);

  std::unique_ptr<actors> actors_;
  caf::scheduler::test_coordinator& coordinator_;
  random_stream random_;
  duration now_{0};
  std::vector<timed_action> scheduled_; // a heap
  uint64_t next_action_ = 0;
  std::vector<job> ready_;
  std::unordered_map<caf::resumable*, strand*> strand_of_;
  strand* current_ = nullptr;
  std::function<void(strand&)> on_step_;
  uint64_t steps_ = 0;
  loop_activity activity_; // makes a wait in a role fail, as in a real process
};

} // namespace synod::simulation
