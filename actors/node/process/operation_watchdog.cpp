#include "synod/actors/node/process/operation_watchdog.hpp"

#include <spdlog/fmt/fmt.h>

#include <pthread.h>
#include <unistd.h>

#include <utility>

namespace synod {

operation_limits::verdict operation_limits::on_sample(const std::optional<operation_tracker::running_operation>& running) {
  auto id = running ? running->id : operation_id{};
  if (std::exchange(operation_, id) != id || !running) {
    age_ = counted_ = {};
    return verdict::continues;
  }
  if (running->time_limit.count() > 0 && (counted_ += interval) >= running->time_limit)
    return verdict::interrupts;
  return (age_ += interval) == warning_time ? verdict::warns : verdict::continues;
}

operation_watchdog::~operation_watchdog() {
  {
    std::lock_guard guard{mutex_};
    is_stopped_ = true;
  }
  stopped_.notify_one();
  thread_.join();
}

void operation_watchdog::leave_note() {
  tracker_->freeze(std::nullopt);
  tracker_->write_note();
}

/// Returns false if the destructor has not been called within `limit`.
bool operation_watchdog::await_stop(std::chrono::milliseconds limit) {
  std::unique_lock guard{mutex_};
  return stopped_.wait_for(guard, limit, [this] { return is_stopped_; });
}

void operation_watchdog::run() {
  ::pthread_setname_np(::pthread_self(), "synod.limits");
  operation_limits limits;
  while (!await_stop(operation_limits::interval) && !tracker_->is_frozen()) {
    auto running = tracker_->running();
    auto verdict = limits.on_sample(running);
    if (verdict == operation_limits::verdict::interrupts)
      return interrupt(*running);
    if (verdict == operation_limits::verdict::warns)
      host_.warn(fmt::format("replica: the command '{}'{} has run for {} s; {}; {}", running->command, running->by_user.data(),
                             operation_limits::warning_time.count(), tracker_->advice_while_running(), to_string(running->id)));
  }
}

/// If the operation has just finished, the next one gets the blame. The note is true in any case.
void operation_watchdog::interrupt(const operation_tracker::running_operation& running) {
  tracker_->freeze(interruption_cause::TIME_LIMIT);
  auto why =
    fmt::format("replica: the command '{}' of slot {}{} has run for {} ms (replica.command-time-limit); {}", running.command,
                running.id.slot, running.by_user.data(), running.time_limit.count(), tracker_->advice(running.id.slot));
  tracker_->write_note();
  host_.fatal(why);
  // The program has its own handler for fatal errors. But nothing except an exit can stop a thread.
  if (await_stop(std::chrono::seconds{5}) || !tracker_->running())
    return;
  write_frontier_notes();
  write_last_words("synod: fatal error: " + tracked_.prefix + why + "; exiting, because the command does not return\n");
  ::_exit(1);
}

} // namespace synod
