// Gives a replica the state of a snapshot file.
#pragma once

#include "synod/actors/replica/snapshots/snapshot_store.hpp"
#include "synod/actors/replica/snapshots/state_directory.hpp"
#include "synod/actors/role/environment.hpp"

#include <atomic>
#include <optional>

namespace synod {

/// Loads the latest usable snapshot at the start, and each fetched snapshot later. Disk jobs first free the old state and then
/// read the file, so the replica never holds two states, and the other roles keep working.
///
/// Meanwhile the replica has no state, like one that joins. With an empty state instead, it would perform the log from slot 1,
/// and report obsolete members.
///
/// - At the start, a damaged file leads to the next older one, and finally to slot 1. Any other error fails the start, and
///   leaves all files as they are.
/// - If a fetched file cannot be loaded, the replica stays without a state until it has fetched another one. Its older files
///   serve only the next start, because its slot_out must not fall (R4).
/// - A state on disk starts from its `state_directory`, unless a file is newer. With a damaged directory, the replica waits for a
///   snapshot. Any error with an intact file stops the node, because the directory may be gone, and the next start tries again.
/// - An unreadable directory may be intact. The replica keeps opening it, and also waits for a snapshot if that fails repeatedly.
/// - For a conversion, the job that frees the state first commits and converts it. The next one opens the same directory again.
///
/// The caller submits the disk jobs, and reports their results.
class state_loader {
public:
  using time_point = backoff::time_point;

  struct options {
    snapshot_origin origin;
    std::function<replicated_state()> fresh_state; ///< creates the state before slot 1
    bool is_alone = false;                         ///< no other replica could provide a snapshot
    std::optional<state_directory> directory{};    ///< for a state on disk
  };

  enum class outcome {
    continues, ///< submit `next_job`
    loaded,
    failed,         ///< see `failure`; unless `is_starting`, the fetched file is unusable
    needs_snapshot, ///< the start is complete, but the database is damaged
    fatal,          ///< see `failure`
  };

  /// The environment and both parts must outlive this object.
  state_loader(environment& host, snapshot_store& local, execution& state, options settings)
    : host_{host}, local_{local}, execution_{state}, options_{std::move(settings)} {}

  /// Starts with the latest kept snapshot. `problems` describes the files that are already known to be unusable.
  outcome start(const std::vector<std::string>& problems, time_point now);
  /// Drops the state, and starts to load a verified file that is not among the kept ones.
  void install(const snapshot_info& fetched, time_point now);
  /// Drops the state, which must have whole slots, and starts to convert its directory. `points` are those for its last commit.
  void convert(const retention_points& points, uint64_t directory_bytes, time_point now);
  /// Returns true if it has started to open an unreadable directory again.
  bool retry_if_due(time_point now);
  disk_work next_job();
  outcome on_job_done(const caf::error& failure, time_point now);
  /// Call periodically.
  void on_tick();
  /// Makes a running job fail soon, so that the node can stop.
  void cancel();

  /// Returns true from `start` or `install` until the outcome is known, and for good after a failed start.
  bool is_loading() const { return file_.has_value(); }
  /// Returns true from `start` or `install` until some load has succeeded.
  bool awaits_state() const { return is_loading() || failure_; }
  /// Returns true until the load of `start` has succeeded.
  bool is_starting() const { return is_starting_; }
  const caf::error& failure() const { return failure_; }
  /// Returns for how many attempts in a row the directory has been unreadable.
  unsigned failed_reads() const { return failed_reads_; }
  /// Returns the result of `state_directory::convert` once, or `nullopt` if no conversion has ended since the last call.
  std::optional<std::string> take_conversion() { return std::exchange(conversion_, std::nullopt); }
  /// Returns the slot_out of the snapshot that is being loaded, or 0 if there is none.
  slot_number slot_out() const { return file_ ? file_->slot_out : 0; }
  unsigned percent() const;
  /// Returns the commit of the database that was loaded last.
  const stored_commit& commit() const { return commit_; }

  void describe(status_entries& to) const;

private:
  /// The data of one disk job. The loop uses `state` only before and after the job.
  struct job {
    std::optional<replicated_state> state;
    state_directory::outcome stored;
    std::optional<retention_points> converts; // with these points in the last commit
    std::optional<std::string> conversion;
    std::atomic<uint64_t> loaded_bytes = 0;
    std::atomic<bool> is_cancelled = false;

    void on_progress(uint64_t bytes);
  };

  void drop_state(const snapshot_info& next, time_point now);
  outcome skip_damaged(const caf::error& damage);
  outcome start_empty();
  outcome start_damaged(const std::string& damage);
  outcome start_unreadable(const std::string& problem, time_point now);
  outcome finish(replicated_state loaded);
  /// Returns whether `file_` has come from another replica.
  bool is_fetched() const { return !is_starting_ && file_->token != 0; }
  std::string problem_text() const;
  uint64_t loaded_bytes() const { return job_ ? job_->loaded_bytes.load() : 0; }

  environment& host_;
  event_reporter events_{host_, "replica"};
  snapshot_store& local_;
  execution& execution_;
  options options_;
  std::optional<snapshot_info> file_;
  std::shared_ptr<job> job_; // null unless a job is due or in flight
  bool is_freeing_ = false;  // `job_` has the old state
  bool is_starting_ = true;
  std::string skipped_problem_; // of the latest file that the start has skipped
  caf::error failure_;
  unsigned failed_reads_ = 0;
  backoff next_read_{std::chrono::seconds{1}, std::chrono::seconds{8}};
  std::optional<std::string> conversion_;
  stored_commit commit_;
  progress log_progress_;
};

} // namespace synod
