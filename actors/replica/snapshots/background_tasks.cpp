#include "synod/actors/replica/snapshots/background_tasks.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/running/crash_report.hpp"

#include <deque>

namespace synod {

status_entries description_of(const state_machine& machine) {
  status_entries all;
  try {
    machine.describe(all);
  } catch (...) {
    all.problem("role-silent", true,
                "the state machine of this node cannot describe itself: " + text_of(std::current_exception()));
  }
  return all;
}

/// The results of some calls of `snapshot_source::next`, and the state of the source afterwards.
struct background_tasks::step {
  std::deque<std::string> chunks;
  bool is_pending = false; // after the chunks
  bool is_last = false;
  size_t held_bytes = 0;
  bool delays_writes = false;
  uint64_t digest = 0;

  bool has_output() const { return !chunks.empty() || is_pending || is_last; }

  /// Takes at least one output.
  void read(snapshot_source& from, size_t wanted_bytes) {
    size_t bytes = 0;
    do {
      auto output = from.next();
      if (auto* chunk = std::get_if<snapshot_source::chunk>(&output))
        bytes += std::max<size_t>(chunks.emplace_back(*chunk).size(), 1024);
      is_pending = std::holds_alternative<snapshot_source::pending>(output);
      is_last = std::holds_alternative<snapshot_source::end>(output);
    } while (!is_pending && !is_last && bytes < wanted_bytes);
    held_bytes = from.held_bytes();
    delays_writes = from.delays_writes();
    digest = is_last ? from.digest() : 0;
  }
};

class background_tasks::relay final : public snapshot_source {
public:
  output next() override {
    if (latest->chunks.empty())
      return std::exchange(latest->is_pending, false) ? output{pending{}} : output{end{}};
    current_ = std::move(latest->chunks.front());
    latest->chunks.pop_front();
    return current_;
  }
  size_t held_bytes() const override { return latest->held_bytes; }
  bool delays_writes() const override { return latest->delays_writes; }
  uint64_t digest() const override { return latest->digest; }

  const std::shared_ptr<step> latest = std::make_shared<step>();

private:
  std::string current_;
};

std::unique_ptr<snapshot_source> background_tasks::begin_snapshot() {
  if (!has_worker())
    return nullptr;
  auto source = std::make_unique<relay>();
  latest_step_ = source->latest;
  snapshot_slot_ = snapshot_slot_out();
  is_snapshot_new_ = true;
  return source;
}

bool background_tasks::has_output() const {
  auto latest = latest_step_.lock();
  return !latest || latest->has_output();
}

void background_tasks::run(time_point now) {
  if (has_output() || runner_.tasks().paused() == runner::task::background)
    step_due_since_ = now;
  while (has_worker() && execution_.has_state() && !runner_.is_paused() && start_next(now)) {
  }
}

/// Returns false if no background task is due. The first four cannot wait for a turn, because they must precede the next batch.
bool background_tasks::start_next(time_point now) {
  auto slot_out = execution_.slot_out();
  is_snapshot_new_ &= !latest_step_.expired();
  if (auto delay = commits_.max_delay(slot_out); delay && !commit_deadline_)
    commit_deadline_ = now + *delay;
  if (readers_)
    readers_->launch_opened();
  auto wants_reader = readers_ && !execution_.is_in_batch() && readers_->is_due(latest_commit().has_left_work);
  auto can_open_reader = wants_reader && readers_->needed_slot_out() <= latest_commit().slot_out;
  auto must_be_current = is_snapshot_new_ || (wants_reader && !can_open_reader && now >= next_reader_commit_);
  auto needs_commit =
    commits_.is_due(slot_out) || (commit_deadline_ && now >= *commit_deadline_) || (must_be_current && has_uncommitted_slots());
  if (has_source_ && (latest_step_.expired() || is_snapshot_new_)) {
    runner_.start_background_task([this] { source_.reset(); }, [this] { has_source_ = false; });
  } else if (has_storage_ && needs_commit && !execution_.is_in_batch()) { // S2
    start_commit(now);
  } else if (can_open_reader && !is_snapshot_new_) {
    readers_->open_next(latest_commit(), now);
  } else if (is_snapshot_new_ || (!has_output() && runner_.present_turn().allows_background_tasks())) {
    start_step(now - std::exchange(step_due_since_, now));
  } else if (now >= next_description_ && runner_.present_turn().allows_background_tasks()) {
    next_description_ = now + describe_interval;
    start_describing();
  } else {
    return false;
  }
  return true;
}

retention_points background_tasks::prepare_commit() const {
  auto slot_out = execution_.slot_out();
  check_invariant(!execution_.is_in_batch(), "S2", "a commit would store a part of slot {}", slot_out);
  check_invariant(slot_out >= latest_commit().slot_out, "R4", "a commit with slot_out {} would follow one with {}", slot_out,
                  latest_commit().slot_out);
  return commits_.next_points(slot_out);
}

/// Blocks.
stored_commit background_tasks::commit(const retention_points& points) {
  return execution_.lend_for_saving([&](auto& state) { return directory_->commit(state, points); });
}

void background_tasks::start_commit(time_point now) {
  commit_deadline_.reset();
  auto done = std::make_shared<stored_commit>();
  auto points = prepare_commit();
  runner_.start_background_task([this, done, points] { *done = commit(points); },
                                [this, done, now] {
                                  if (readers_)
                                    next_reader_commit_ = now + (1 + pause_per_commit_time) * (runner_.now() - now);
                                  commits_.on_committed(std::move(*done));
                                  ++commit_count_;
                                });
}

void background_tasks::start_step(time_point::duration waited) {
  auto done = std::make_shared<step>();
  auto is_first = std::exchange(is_snapshot_new_, false);
  if (is_first) // The snapshot has the sessions of `snapshot_slot_`, and an export reads the latest commit.
    check_invariant(snapshot_slot_out() == snapshot_slot_
                      && (execution_.undone() || (!execution_.is_in_batch() && !has_uncommitted_slots())),
                    "snapshot", "the snapshot of slot_out {} would have other data: slot_out={} committed_below={}",
                    snapshot_slot_, execution_.slot_out(), latest_commit().slot_out);
  auto wanted_bytes =
    is_first ? 0 : std::min(max_step_bytes, static_cast<size_t>(waited / std::chrono::milliseconds{1}) * step_bytes_per_ms);
  auto take_step = [this, done, is_first, wanted_bytes, slot = snapshot_slot_] {
    const machine_call named{"snapshot", slot};
    if (is_first)
      source_ = execution_.lend_for_saving([](auto& state) { return state.machine->begin_snapshot(); });
    done->read(*source_, wanted_bytes);
    if (done->is_last)
      source_.reset();
  };
  runner_.start_background_task(take_step, [this, done, to = latest_step_] {
    has_source_ = !done->is_last;
    if (auto latest = to.lock())
      *latest = std::move(*done);
  });
}

void background_tasks::start_describing() {
  auto entries = std::make_shared<status_entries>();
  runner_.start_background_task([this, entries] { *entries = description_of(*execution_.state().machine); },
                                [this, entries] { description_ = std::move(*entries); });
}

// The last commit saves only a short replay, but lets other tools see all data in the directory of a stopped node.
void background_tasks::stop(bool should_commit) {
  if (!has_worker() || !execution_.has_state())
    return;
  if (should_commit && has_uncommitted_slots() && !execution_.is_in_batch()) // S2
    runner_.run_last_background_task([this, points = prepare_commit()] { commit(points); });
  runner_.run_last_background_task([this] {
    source_.reset();
    if (has_storage_)
      execution_.state().machine.traits().storage->close();
  });
}

void background_tasks::describe(status_entries& to) const {
  if (has_storage_)
    to.gauge("committed below", latest_commit().slot_out, "The database has all lower slots; a restart replays the others")
      .counter("commits", commit_count_, "Commits of the database")
      .gauge("database bytes", in_bytes(latest_commit().directory_bytes),
             "Size of the database's directory at the latest commit");
}

} // namespace synod
