#include "synod/actors/role/diagnostics/operation_tracker.hpp"

#include <spdlog/fmt/fmt.h>

#include <time.h>
#include <unistd.h>

namespace synod {

operation_tracker::operation_tracker(options given) : options_{std::move(given)}, process_id_{::getpid()} {}

operation_tracker::batch_facts operation_tracker::facts() const noexcept {
  auto bits = facts_.load(std::memory_order_relaxed);
  return {(bits & 1) != 0, (bits & 2) != 0, (bits & 4) != 0};
}

/// Reads in the opposite order of `begin`. A concurrent `begin` can then only raise the result, which is the safe side.
operation_id operation_tracker::latest() const noexcept {
  auto offset = offset_.load(std::memory_order_acquire);
  return {slot_.load(std::memory_order_relaxed), static_cast<uint32_t>(offset >> 32), static_cast<uint32_t>(offset)};
}

/// Returns the frontier of the earlier processes, or `nullopt` if it is unknown.
std::optional<operation_id> operation_tracker::first_frontier() const noexcept {
  auto slot = slot_out_at_first_read_.load();
  return options_.before.frontier || slot == 0 ? options_.before.frontier : operation_id{slot};
}

std::optional<operation_id> operation_tracker::frontier() const noexcept {
  auto first = first_frontier();
  return first ? std::optional{std::max(*first, latest())} : std::nullopt;
}

uint32_t operation_tracker::earlier_attempts(const operation_id& id) const noexcept {
  auto& earlier = options_.before.interrupted;
  return earlier && earlier->operation == id ? earlier->attempts : 0;
}

bool operation_tracker::may_fail() const noexcept {
  auto known = facts();
  return known.can_fail && !known.is_performed_elsewhere && latest() >= first_frontier();
}

std::optional<operation_tracker::running_operation> operation_tracker::running() const noexcept {
  if (!is_running_.load())
    return std::nullopt;
  auto id = latest();
  auto attempts = earlier_attempts(id);
  // A repeated attempt always has limits. If a peer has performed the operation, its snapshot is the way out.
  auto is_limited = (may_fail() || attempts > 0) && !facts().waits_for_snapshot;
  auto limit = is_limited ? doubled(options_.time_limit, attempts) : std::chrono::milliseconds{0};
  return running_operation{id, command_.load(std::memory_order_relaxed),
                           limit.count() > 0 ? std::max(limit, allowed_time_.load(std::memory_order_relaxed)) : limit,
                           is_limited && first_frontier().has_value()};
}

void operation_tracker::freeze(std::optional<interruption_cause> cause, std::optional<failed_operation> stuck) noexcept {
  if (auto expected = note_stage::none; !stage_.compare_exchange_strong(expected, note_stage::building))
    return;
  is_frozen_ = true; // Either `finish` sees this store, or the next load sees the end of the operation.
  auto is_running = is_running_.load();
  auto id = latest();
  if (auto first = first_frontier())
    note_.frontier = std::max(*first, is_running ? id : operation_id{id.slot, id.request, id.index + 1});
  if (auto known = facts(); cause && is_running && known.can_fail)
    note_.interrupted = frontier_note::interruption{id, *cause, earlier_attempts(id) + 1, known.is_performed_elsewhere};
  else if (stuck)
    note_.interrupted = frontier_note::interruption{stuck->operation, stuck->cause, 0};
  stage_ = note_stage::built;
}

void operation_tracker::write_note() noexcept {
  if (::getpid() != process_id_)
    return;
  wait_while(note_stage::building);
  if (auto expected = note_stage::built; !stage_.compare_exchange_strong(expected, note_stage::writing))
    return wait_while(note_stage::writing);
  if (options_.write)
    options_.write(note_.encode(options_.node));
  stage_ = note_stage::written;
}

/// Polls, because a signal handler cannot use a lock. Gives up after some seconds, because the handler may have interrupted the
/// very thread for which it waits.
void operation_tracker::wait_while(note_stage stage) const noexcept {
  constexpr timespec pause{0, 1'000'000};
  for (int polls = 0; stage_.load() == stage && polls < 5'000; ++polls)
    ::nanosleep(&pause, nullptr);
}

std::string_view operation_tracker::advice(slot_number slot, std::span<char> buffer) const noexcept {
  auto end = facts().can_fail
               ? fmt::format_to_n(buffer.data(), buffer.size(),
                                  "a command that stops every replica fails after their restart; otherwise see synod-ctl status")
               : fmt::format_to_n(buffer.data(), buffer.size(),
                                  "if this command keeps stopping the cluster, stop all nodes and run synod-ctl restore "
                                  "--fail-slot={}",
                                  slot);
  return {buffer.data(), end.out};
}

std::string operation_tracker::advice(slot_number slot) const {
  std::array<char, 200> buffer;
  return std::string{advice(slot, buffer)};
}

std::string operation_tracker::advice_while_running() const {
  constexpr auto* patience = "give a large command such as a migration time to finish";
  auto found = running();
  if (found && facts().can_fail && !facts().is_performed_elsewhere && found->id < first_frontier())
    return fmt::format(
      "{}; it cannot fail, because it may have been acknowledged; if it stops all replicas for good, stop all nodes, "
      "and give it up with synod-ctl restore --fail-slot={}",
      patience, found->id.slot);
  if (!found || (facts().can_fail && found->time_limit.count() == 0))
    return patience;
  if (!facts().can_fail)
    return fmt::format("{}; {}", patience, advice(found->id.slot));
  return fmt::format("the node exits after {} s of it (replica.command-time-limit), and the command fails if all replicas do so; "
                     "do not kill the nodes",
                     std::chrono::ceil<std::chrono::seconds>(found->time_limit).count());
}

} // namespace synod
