// Runs slow queries in threads of their own.
#pragma once

#include "synod/actors/replica/clients/client_outbox.hpp"
#include "synod/actors/replica/comparison/state_comparison.hpp"
#include "synod/actors/replica/reads/read_rounds.hpp"
#include "synod/actors/replica/snapshots/background_tasks.hpp"

#include <list>

namespace synod {

/// A query that `query_attempt` has stopped is *parked* with the later reads of its stream. When a thread is free, the replica
/// opens a *reader*: a second state machine that sees only the latest commit. The query then runs again on that reader. The
/// replica commits first, unless that commit has the state at which the query was parked.
///
/// This is linearizable, because the commit has whole slots, is past the query's read index, and precedes the reply.
///
/// Bounds: `machine_traits::reader_threads` readers, and one entry for each parked stream. A query does not start while flow
/// control blocks its client.
class parallel_queries final : public background_tasks::readers {
public:
  using client = read_rounds::client;

  /// TCP does not reveal whether a client has left, or has closed only its sending side. Each of its queries thus gets this time.
  static constexpr std::chrono::seconds closed_stream_time{1};

  /// The parts of the replica that this class uses. They must outlive it.
  struct other_parts {
    execution& performed;
    runner& running;
    read_rounds& rounds;
    client_outbox& outbox;
    const state_comparison& comparison;
  };

  explicit parallel_queries(other_parts parts) : parts_{parts} {}

  /// Adds a thread. `make_worker` gets the function that the replica must call after the worker's notification. See
  /// `machine_tasks` for `on_failure`.
  void add_thread(const std::function<std::unique_ptr<worker>(std::function<void()>)>& make_worker,
                  machine_tasks::failure_handler on_failure);
  /// Called when the outbox has an answer, or held reads can continue.
  std::function<void()> on_finished;

  /// Parks a read whose next operation is slow. It must come from `read_rounds::take_held`.
  void add(pending_read read, time_point now);
  bool empty() const { return jobs_.empty(); }
  bool has(const client& from) const;
  /// Asks the running queries to stop whose clients no longer wait.
  void stop_unwanted();
  /// Stops the running or waiting query of a stream whose connection is closed, if it was parked `closed_stream_time` ago.
  /// Unless that query completes first, its reply is an error.
  void close(const client& from, uint32_t stream, time_point now);
  /// Stops all queries, and closes their readers. Their streams continue with a new attempt.
  void abandon();
  void describe(status_entries& to) const;

  bool is_due(bool must_be_alone) override;
  slot_number needed_slot_out() override;
  void open_next(const stored_commit& latest, time_point now) override;
  void launch_opened() override;

private:
  struct call;
  struct thread {
    machine_tasks tasks;
    bool is_in_use = false;
  };
  struct job {
    client from;
    uint32_t stream;
    time_point since;
    std::optional<slot_number> slot_out; // when the query was parked; `nullopt` if it needs the latest state
    thread* used_thread = nullptr;       // null while the job waits
    std::shared_ptr<call> opened{};
    bool is_launched = false;
    bool is_closed = false;
  };
  using job_list = std::list<job>;

  job_list::iterator find(const client& from, uint32_t stream);
  job_list::iterator next_to_open();
  pending_read* awaiting(const job& running) const;
  void run(thread& used, call& opened) const;
  void finish_if_done(thread& used);
  void answer(pending_read& read, call& done);

  other_parts parts_;
  job_list jobs_; // oldest first
  uint64_t answered_ = 0;
  std::list<thread> threads_; // Comes last, because a paused task refers to its job.
};

} // namespace synod
