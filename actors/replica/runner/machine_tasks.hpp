// Runs the code that calls a state machine, so that it can pause.
#pragma once

#include "synod/actors/role/hosting/worker.hpp"
#include "synod/actors/role/machine/machine_storage.hpp"
#include "synod/actors/role/running/fiber.hpp"

#include <memory>
#include <stdexcept>

namespace synod {

/// The state machine's storage has failed, so the node must stop without a reply or a commit.
class storage_error : public std::runtime_error {
public:
  explicit storage_error(const std::string& text, bool has_found_damage = false)
    : std::runtime_error{text}, is_damage{has_found_damage} {}

  bool is_damage;
};

/// Runs one task at a time. Normally, tasks run on a fiber, and the state machine pauses them. If it may block, they run
/// in a `worker`, which pauses them by force. The replica's thread then never calls the state machine.
class machine_tasks {
public:
  enum class kind : uint8_t {
    none,
    batch,
    query,
    background, ///< any other call of a state machine that may block
  };

  /// Runs in the worker, before a `storage_error`. It may block, and returns whether the next start will know of the failure.
  using failure_handler = std::function<bool(const storage_failure&)>;

  ~machine_tasks() { abandon(); }

  void use_worker(std::unique_ptr<worker> thread, failure_handler on_failure);
  bool has_worker() const { return worker_ != nullptr; }

  /// Runs `task` until it returns or pauses, and passes its exceptions on. Requires that no task is paused.
  void start(kind what, std::function<void()> task);
  /// Continues the paused task like `start`. Requires that its blocking call has returned.
  void resume();
  /// Returns the kind of the paused task. A task that runs is not paused.
  kind paused() const { return (worker_ ? worker_->is_paused() : stack_.is_paused()) ? kind_ : kind::none; }
  /// Returns whether the paused task is still within a blocking call.
  bool is_in_blocking_call() const { return is_in_blocking_call_; }
  /// Call it after the worker's notification.
  void on_entered() { is_in_blocking_call_ = false; }
  /// Returns the argument of the latest `machine_context::pause`.
  const std::string& activity() const { return stack_.activity(); }
  uint64_t started() const { return started_; }

  /// Unwinds the paused task, if there is one. Waits for a blocking call, which cannot be unwound.
  void abandon();
  /// Waits until the paused task of the worker has returned, if there is one.
  void finish();

  /// Makes a blocking call from a task of the worker. Throws `storage_error` if `storage`, which may be null, has failed by then.
  void call(const std::function<void()>& blocking, const machine_storage* storage) const;
  /// Lets a blocking call use the replica's data.
  void enter_for(const std::function<void()>& use) const;

private:
  failure_handler on_failure_;
  std::unique_ptr<worker> worker_;
  fiber stack_{true};
  kind kind_ = kind::none;
  uint64_t started_ = 0;
  bool is_in_blocking_call_ = false;
  bool is_abandoned_ = false;
};

} // namespace synod
