// Runs a role's functions that may block.
#pragma once

#include "synod/actors/library/roles/role_backend.hpp"

#include <deque>

namespace synod {

/// Passes one job at a time to a detached actor, which the first job spawns. In the simulator, a lane of the disk runs the jobs,
/// so that they take virtual time.
///
/// Bound: `basic_role::max_blocking_jobs`.
class blocking_jobs {
public:
  blocking_jobs(role_lifecycle_ptr role, environment_ptr environment)
    : role_{std::move(role)}, environment_{std::move(environment)} {}

  /// Returns a call that ends after the job, in a handler of the role.
  std::shared_ptr<call_state> submit(absl::AnyInvocable<void()> job);
  /// Drops the waiting jobs. The running one finishes, without its callback.
  void stop();

private:
  struct entry {
    absl::AnyInvocable<void()> job;
    open_call call;
  };

  void start_first();
  void on_finished(const caf::error& failure);

  role_lifecycle_ptr role_;
  environment_ptr environment_;
  std::deque<entry> unfinished_; // the first one is running
  caf::actor thread_;
};

} // namespace synod
