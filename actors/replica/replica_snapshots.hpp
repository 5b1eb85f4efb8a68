// A replica's conversations about snapshots.
#pragma once

#include "synod/actors/replica/active_leader.hpp"
#include "synod/actors/replica/comparison/comparison_service.hpp"
#include "synod/actors/replica/proposer.hpp"
#include "synod/actors/replica/snapshots/file_conversion.hpp"
#include "synod/actors/replica/snapshots/snapshot_sender.hpp"
#include "synod/actors/replica/snapshots/snapshot_taker.hpp"
#include "synod/actors/replica/snapshots/state_loader.hpp"
#include "synod/actors/replica/snapshots/write_hold.hpp"
#include "synod/actors/role/diagnostics/log_throttle.hpp"

namespace synod {

/// Takes, serves, fetches and loads the snapshots of a replica (PMMC section 4.2), and exchanges their digests. Owns the classes
/// of snapshots/, runs their disk jobs, and sends their messages in the replica's name:
///
///     snapshot_taker     copies the state when a snapshot is due, and reports the durable slots
///     snapshot_store     writes, keeps and removes the files
///     snapshot_sender    streams a file to another replica, or to a backup; not in a quarantine
///     snapshot_catch_up  decides whether this replica needs the snapshot of another one
///     snapshot_receiver  downloads and verifies that snapshot
///     state_loader       replaces the state by a file
///     file_conversion    decides when the loader gives a database a new file format
///
/// Bounds: those of the classes of snapshots/.
class replica_snapshots {
public:
  using time_point = caf::actor_clock::time_point;

  /// See `replica::options`.
  struct options {
    node_id node;
    snapshot_store::options files;
    uint64_t bytes_per_second;
    size_t chunk_bytes;
    std::function<replicated_state()> fresh_state;
    bool is_alone;
  };

  /// The parts of the replica that this class uses. They must outlive it.
  struct other_parts {
    execution& performed;
    runner& running;
    comparison_service& comparison;
    comparison_schedule& comparisons_due;
    catch_up& catching_up;
    const proposer& proposals;
    const active_leader& leader;
    const peers<replica_actor>& replicas;
    const peers<acceptor_actor>& acceptors;
    const node_actor& node;
    log_throttle& failure_log;
  };

  struct callbacks {
    std::function<slot_gap()> gap;      ///< returns the slots that the replica lacks
    std::function<void()> on_unloaded;  ///< the replica has no state until `on_loaded`
    std::function<void()> on_load_step; ///< loading has advanced or failed
    std::function<void(time_point now)> on_loaded;
  };

  /// `stored` describes the files that the replica has found at its start.
  replica_snapshots(replica_actor::base& actor, environment& host, const options& settings, snapshot_store::inventory stored,
                    other_parts parts, callbacks owner);

  /// Starts to load the latest snapshot, or the database.
  void start();
  /// Drops all handles. A clean stop commits a state on disk.
  void stop(bool is_clean);
  void on_tick();
  /// Call it when another replica connects or disconnects.
  void on_peer(node_id replica) { conversion_.on_peer(replica); }

  const snapshot_store& files() const { return files_; }
  const snapshot_taker& taker() const { return taker_; }
  const write_hold& hold() const { return hold_; }
  const background_tasks& background() const { return background_; }
  const snapshot_receiver& receiver() const { return receiver_; }
  const snapshot_catch_up& catching_up() const { return catch_up_; }
  uint64_t submitted_jobs() const { return submitted_jobs_; }
  const state_loader& loader() const { return loader_; }
  const file_conversion& conversion() const { return conversion_; }
  /// Returns whether the next batch must wait for a snapshot.
  bool delays_batches() const;

  // -- taking

  /// Starts a snapshot if one is due, and submits the next disk job. Returns whether writes have just stopped to wait.
  bool take();
  /// Sends Durable to the acceptors and the node, if a report is due.
  void report_durable();
  /// Sends Durable, also if nothing has changed.
  void repeat_durable();
  /// Notes a learned slot that the local acceptor has refused to keep.
  void note_hole(slot_number slot) { last_hole_ = std::max(last_hole_, slot); }
  /// Requests one snapshot for all such slots, when the replica has caught up.
  void cover_hole();

  /// Counts a performed value towards the next snapshot or commit.
  void performed(uint64_t bytes, uint64_t work);
  /// Requests a snapshot or a retention point that covers the slots below this one.
  void want_durable(slot_number below);
  /// Call it before each batch.
  void run_background_tasks(time_point now) { background_.run(now); }
  /// Returns whether writes must wait for a snapshot. `has_proposals`: this replica has proposals in flight.
  bool update_hold(bool has_proposals, time_point now);
  /// All replicas will start a snapshot directly after this slot.
  void on_comparison_proposed(slot_number slot) { hold_.on_comparison_proposed(slot); }

  // -- serving, fetching and loading

  void on_ask_snapshot(const message<schema::AskSnapshot>& request);
  /// Requests further chunks and writes the received ones, if the replica can catch up only with a snapshot.
  void fetch();
  void on_snapshot_chunk(const message<schema::SnapshotChunk>& chunk);
  /// Loads a fetched snapshot, or starts a conversion, if that has waited for a paused task of the state machine.
  void resume_install();
  /// Answers the starting node when the state is loaded, or fails with the reason.
  caf::result<caf::ok_atom> on_await_start();
  /// See `background_tasks::commit_for`.
  void commit_for(background_tasks::readers& waiting) { background_.commit_for(waiting); }
  /// See `state_directory::record_failure`.
  void record_failure(const storage_failure& found) { database_.record_failure(found); }

  // -- comparing states

  /// Call directly after performing a marked batch.
  void start_comparison(comparison_schedule::mark mark, time_point now);
  /// The caller has checked that a connected replica has sent the report.
  void on_state_digest(schema::StateDigest::Reader report);
  /// Sends StateDigest to the other replicas, if a report is due.
  void report_digest();

private:
  slot_number slot_out() const { return parts_.performed.slot_out(); }
  caf::actor_clock& clock() const { return actor_.clock(); }
  void submit(disk_work work, std::function<void(const caf::error&)> then);
  void on_snapshot_written(const caf::error& failure);
  message<schema::SnapshotChunk> answer_to(const message<schema::AskSnapshot>& request, const caf::strong_actor_ptr& from,
                                           time_point now);
  bool is_replica_of_slot(const caf::strong_actor_ptr& handle) const;
  message<schema::SnapshotChunk> chunk_after_read(const caf::strong_actor_ptr& from, const caf::error& failure);
  void send_snapshot_chunks(const caf::strong_actor_ptr& to);
  void on_received(const caf::error& failure);
  std::optional<slot_number> min_fetched_slot_out();
  void install_snapshot();
  void convert_if_due();
  void continue_loading(state_loader::outcome step);
  void on_loaded();
  void judge_state();

  replica_actor::base& actor_;
  environment& host_;
  event_reporter events_{host_, "replica"};
  other_parts parts_;
  callbacks owner_;
  state_directory database_;
  snapshot_store files_;
  bool may_delay_writes_ = parts_.performed.state().machine.traits().snapshots_may_delay_writes;
  write_hold hold_;
  snapshot_sender sender_;
  background_tasks background_;
  snapshot_taker taker_;
  snapshot_receiver receiver_;
  snapshot_catch_up catch_up_;
  state_loader loader_;
  file_conversion conversion_;
  std::vector<std::string> start_problems_;           // of the snapshot files, until `start`
  caf::typed_response_promise<caf::ok_atom> started_; // the node waits for the first load
  uint64_t submitted_jobs_ = 0;
  slot_number last_hole_ = 0;               // 0 once a snapshot is requested
  slot_number unreadable_below_ = 1;        // an unreadable database has no later slots
  std::optional<ballot> unreadable_ballot_; // of the leader that has reported this
  bool is_install_due_ = false;             // a fetched snapshot waits for a paused task
};

} // namespace synod
