#include "synod/actors/role/running/operation_tracker.hpp"

#include <spdlog/fmt/fmt.h>

#include <time.h>

#include <algorithm>

namespace synod {

namespace {

using interruption = frontier_note::interruption;

operation_tracker::batch_facts facts_in(const operation_page& page) {
  auto bits = page.facts.load(std::memory_order_relaxed);
  return {(bits & 1) != 0, (bits & 2) != 0, (bits & 4) != 0};
}

/// Reads in the opposite order of `begin`. A concurrent or unfinished `begin` can then only raise the result, which is safe.
operation_id latest_in(const operation_page& page) {
  auto offset = page.offset.load(std::memory_order_acquire);
  return {page.slot.load(std::memory_order_relaxed), static_cast<uint32_t>(offset >> 32), static_cast<uint32_t>(offset)};
}

/// Returns the frontier of the earlier processes, or `nullopt` if it is unknown.
std::optional<operation_id> first_frontier(const operation_page& page, const frontier_note& before) {
  auto slot = page.slot_out_at_first_read.load();
  return before.frontier || slot == 0 ? before.frontier : operation_id{slot};
}

uint32_t attempts_at(const operation_id& id, const frontier_note& before) {
  return before.interrupted && before.interrupted->operation == id ? before.interrupted->attempts : 0;
}

/// The state that a page shows when its process ends.
struct last_state {
  last_state(const operation_page& page, const frontier_note& before)
    : note{std::nullopt, before.interrupted},
      has_shared_turn{page.has_shared_turn},
      waits_for_snapshot{facts_in(page).waits_for_snapshot} {
    auto is_running = page.is_running.load();
    auto id = latest_in(page);
    auto unfinished = is_running ? id : operation_id{id.slot, id.request, id.index + 1};
    if (auto first = first_frontier(page, before))
      note.frontier = std::max(*first, unfinished);
    auto& earlier = note.interrupted;
    if (earlier && earlier->operation <= id && earlier->operation != unfinished)
      earlier.reset();
    if (earlier && earlier->operation == id && earlier->at == interruption::stage::stuck)
      earlier->at = interruption::stage::released;
    if (auto facts = facts_in(page); is_running && facts.can_fail)
      running = {id, interruption_cause::CRASH, attempts_at(id, note) + 1, facts.is_performed_elsewhere};
  }

  frontier_note with_cause(std::optional<interruption_cause> cause) {
    if (cause && running)
      note.interrupted.emplace(*running).cause = *cause;
    else if (running && !note.interrupted)
      note.interrupted = {.operation = running->operation, .attempts = 0, .at = interruption::stage::blameless};
    return note;
  }

  /// The first death at an operation may be a coincidence. In a replay, it must not hide a later operation that is stuck.
  frontier_note without_cause() {
    auto& earlier = note.interrupted;
    if (!running || waits_for_snapshot)
      return note;
    auto is_repeated = earlier && earlier->operation == running->operation;
    if (is_repeated && has_shared_turn)
      earlier->needs_exclusive_turn = true;
    else if (is_repeated)
      return with_cause(earlier->cause);
    else if (!earlier || earlier->at != interruption::stage::stuck)
      earlier = {.operation = running->operation, .attempts = 0, .at = interruption::stage::suspected};
    return note;
  }

  frontier_note note;                  // blames no further operation
  std::optional<interruption> running; // as it would be blamed
  bool has_shared_turn;
  bool waits_for_snapshot;
};

} // namespace

operation_tracker::operation_tracker(options given) : options_{std::move(given)} {}

void operation_tracker::fill(operation_page& page, node_id owner, const frontier_note& before) {
  page.layout = operation_page::present_layout;
  page.inherited = before.encode(owner);
}

std::shared_ptr<operation_page> operation_tracker::private_page(node_id owner, const frontier_note& before) {
  auto page = std::make_shared<operation_page>();
  fill(*page, owner, before);
  return page;
}

std::optional<frontier_note> operation_tracker::note_in(const operation_page& page, node_id owner) {
  auto before = frontier_note::decode(page.inherited, owner);
  if (page.layout != operation_page::present_layout || before.encode(owner) != page.inherited)
    return std::nullopt;
  auto frozen = frontier_note::decode(page.frozen, owner);
  return frozen.encode(owner) == page.frozen ? frozen : last_state{page, before}.without_cause();
}

void operation_tracker::set_user(std::string_view user) {
  size_t size = 0;
  for (auto part : {std::string_view{" by user "}, user})
    for (auto letter : part.substr(0, by_user_.size() - 1 - size))
      by_user_[size++].store(letter, std::memory_order_relaxed);
  by_user_[size].store('\0', std::memory_order_relaxed);
}

std::optional<operation_id> operation_tracker::frontier() const noexcept {
  auto first = first_frontier(page_, before_);
  return first ? std::optional{std::max(*first, latest_in(page_))} : std::nullopt;
}

bool operation_tracker::may_fail() const noexcept {
  auto known = facts_in(page_);
  return known.can_fail && !known.is_performed_elsewhere && latest_in(page_) >= first_frontier(page_, before_);
}

std::optional<operation_tracker::running_operation> operation_tracker::running() const noexcept {
  if (!page_.is_running.load())
    return std::nullopt;
  auto id = latest_in(page_);
  auto attempts = attempts_at(id, before_);
  // A repeated attempt always has a limit. If a peer has performed the operation, its snapshot is the way out.
  auto is_limited = (may_fail() || attempts > 0) && !facts_in(page_).waits_for_snapshot;
  auto limit = is_limited ? doubled(options_.time_limit, attempts) : std::chrono::milliseconds{0};
  running_operation found{id, command_.load(std::memory_order_relaxed),
                          limit.count() > 0 ? std::max(limit, allowed_time_.load(std::memory_order_relaxed)) : limit};
  std::ranges::copy(by_user_, found.by_user.begin());
  return found;
}

template <class Derive>
void operation_tracker::freeze_with(Derive derive) noexcept {
  if (auto expected = note_stage::none; !stage_.compare_exchange_strong(expected, note_stage::building))
    return;
  is_frozen_ = true; // Either `finish` sees this store, or the next load sees the end of the operation.
  page_.frozen = derive(last_state{page_, before_}).encode(options_.node);
  stage_ = note_stage::built;
}

void operation_tracker::freeze(std::optional<interruption_cause> cause) noexcept {
  freeze_with([cause](last_state last) { return last.with_cause(cause); });
}

void operation_tracker::freeze_unexplained() noexcept {
  freeze_with([](last_state last) { return last.without_cause(); });
}

void operation_tracker::freeze_stopped(std::optional<failed_operation> stuck) noexcept {
  freeze_with([&stuck](last_state last) {
    last.note.interrupted.reset();
    if (stuck)
      last.note.interrupted = {stuck->operation, stuck->cause, 0, false, interruption::stage::released};
    return last.with_cause(std::nullopt);
  });
}

bool operation_tracker::write_note() noexcept {
  wait_while(note_stage::building);
  if (auto expected = note_stage::built; !stage_.compare_exchange_strong(expected, note_stage::writing)) {
    wait_while(note_stage::writing);
    return false;
  }
  auto is_stored = options_.write && options_.write(page_.frozen);
  stage_ = note_stage::written;
  return is_stored;
}

/// Polls, because a signal handler cannot use a lock. Gives up after some seconds, because the handler may have interrupted the
/// very thread for which it waits.
void operation_tracker::wait_while(note_stage stage) const noexcept {
  constexpr timespec pause{0, 1'000'000};
  for (int polls = 0; stage_.load() == stage && polls < 5'000; ++polls)
    ::nanosleep(&pause, nullptr);
}

std::string_view operation_tracker::advice(slot_number slot, std::span<char> buffer) const noexcept {
  auto end =
    facts_in(page_).can_fail
      ? fmt::format_to_n(buffer.data(), buffer.size(),
                         "a command that stops every replica fails after their restart; otherwise see the cluster's status")
      : fmt::format_to_n(buffer.data(), buffer.size(),
                         "if this command keeps stopping the cluster, stop all nodes and restore the cluster with fail-slot={}",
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
  if (found && facts_in(page_).can_fail && !facts_in(page_).is_performed_elsewhere && found->id < first_frontier(page_, before_))
    return fmt::format(
      "{}; it cannot fail, because it may have been acknowledged; if it stops all replicas for good, stop all nodes, "
      "and restore the cluster with fail-slot={}, which also gives up the later commands of that slot",
      patience, found->id.slot);
  if (!found || (facts_in(page_).can_fail && found->time_limit.count() == 0))
    return patience;
  if (!facts_in(page_).can_fail)
    return fmt::format("{}; {}", patience, advice(found->id.slot));
  return fmt::format("the node exits after {} s of it (replica.command-time-limit), and the command fails if all replicas do so",
                     std::chrono::ceil<std::chrono::seconds>(found->time_limit).count());
}

} // namespace synod
