// Runs a role's functions that may block.
#pragma once

#include "synod/apps/library/roles/role_backend.hpp"

#include <deque>

namespace synod {

/// A detached actor that runs functions in order. The first function spawns it.
class job_thread {
public:
  job_thread() = default;
  job_thread(const job_thread&) = delete;
  /// Lets the actor stop after its functions, without waiting.
  ~job_thread();

  void run(caf::actor_system& system, std::function<void()> work);

private:
  caf::actor runner_;
};

/// Passes one job at a time to a `job_thread`. In the simulator, a lane of the disk runs the jobs, so that they take virtual
/// time.
///
/// Bound: `basic_role::max_blocking_jobs`.
class blocking_jobs {
public:
  blocking_jobs(role_lifecycle_ptr role, const role_context& context);

  /// Returns a call that ends after the job, in a handler of the role.
  std::shared_ptr<call_state> submit(std::move_only_function<void()> job);
  /// Drops the waiting jobs. The running one finishes, without its callback.
  void stop(const std::string& role_name);

private:
  struct entry {
    std::shared_ptr<std::move_only_function<void()>> job; // The thread shares it only while it runs.
    open_call call;
  };

  std::shared_ptr<call_state> refuse();
  void start_first();
  void on_finished(const caf::error& failure);

  role_lifecycle_ptr role_;
  environment_ptr environment_;
  std::deque<entry> unfinished_; // the first one is running
  std::shared_ptr<job_thread> thread_;
};

} // namespace synod
