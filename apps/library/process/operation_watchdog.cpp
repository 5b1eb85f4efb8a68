#include "synod/apps/library/process/operation_watchdog.hpp"

#include <spdlog/fmt/fmt.h>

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

void operation_watchdog::leave_note() {
  tracker_->freeze(std::nullopt);
  tracker_->write_note();
}

void operation_watchdog::sample() {
  if (!interruption_.empty())
    return exit_unless_returned();
  if (tracker_->is_frozen())
    return;
  auto running = tracker_->running();
  auto verdict = limits_.on_sample(running);
  if (verdict == operation_limits::verdict::interrupts)
    interrupt(*running);
  else if (verdict == operation_limits::verdict::warns)
    host_.warn(fmt::format("replica: the command '{}'{} has run for {} s; {}; {}", running->command, running->by_user.data(),
                           operation_limits::warning_time.count(), tracker_->advice_while_running(), to_string(running->id)));
}

/// If the operation has just finished, the next one gets the blame. The note is true in any case.
void operation_watchdog::interrupt(const operation_tracker::running_operation& running) {
  tracker_->freeze(interruption_cause::TIME_LIMIT);
  interruption_ =
    fmt::format("replica: the command '{}' of slot {}{} has run for {} ms (replica.command-time-limit); {}", running.command,
                running.id.slot, running.by_user.data(), running.time_limit.count(), tracker_->advice(running.id.slot));
  tracker_->write_note();
  host_.fatal(interruption_);
}

/// The program may have its own handler for fatal errors. But nothing except an exit can stop a thread.
void operation_watchdog::exit_unless_returned() {
  constexpr std::chrono::seconds time_to_return{5};
  if ((since_interruption_ += watchdog::interval) != time_to_return || !tracker_->running())
    return;
  write_frontier_notes();
  write_last_words("synod: fatal error: " + tracked_.prefix + interruption_ + "; exiting, because the command does not return\n");
  ::_exit(1);
}

} // namespace synod
