// The phases of a role's life.
#pragma once

#include <caf/all.hpp>

#include <thread>

namespace synod {

/// Lets the parts of a role reach its actor in each phase of its life. No handle may leave the constructor, because CAF frees an
/// actor whose constructor throws. Work therefore waits for `start`.
class role_lifecycle {
public:
  explicit role_lifecycle(caf::scheduled_actor& self) : self_{&self} {}

  /// Runs the waiting work. Call it in the actor's first step.
  void start();
  /// Drops the waiting work, and all later work.
  void stop();
  bool has_started() const { return has_started_; }
  bool has_stopped() const { return self_ == nullptr; }
  /// Returns the actor. Requires that it has not stopped.
  caf::scheduled_actor& self() const { return *self_; }

  /// Runs `work` now, or in `start`. After `quit`, keeps it until `stop` without running it, because a further request
  /// would keep the actor alive.
  void when_started(std::function<void()> work);
  /// Throws `std::logic_error` in another thread than the role's. `what` names the function that was called.
  void check_thread(const char* what) const;

private:
  caf::scheduled_actor* self_;
  std::atomic<std::thread::id> thread_ = std::this_thread::get_id();
  bool has_started_ = false;
  std::vector<std::function<void()>> waiting_;
};

using role_lifecycle_ptr = std::shared_ptr<role_lifecycle>;

/// Runs `work` as a handler of a role, unless the role has stopped. Thread-safe.
void post_to(const caf::actor_addr& role, std::function<void()> work);

} // namespace synod
