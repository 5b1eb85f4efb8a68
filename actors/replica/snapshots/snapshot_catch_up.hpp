// Brings a lagging replica forward with the snapshot of another one.
#pragma once

#include "synod/actors/replica/catch_up/catch_up.hpp"
#include "synod/actors/replica/snapshots/snapshot_receiver.hpp"
#include "synod/actors/role/environment.hpp"

namespace synod {

/// Decides when the replica needs a snapshot, builds AskSnapshot, and judges the file that `snapshot_receiver` has downloaded.
/// `state_loader` then installs it. The caller submits the receiver's disk jobs, and reports their results. A quarantined replica
/// installs no snapshot.
///
/// Bounds: those of `snapshot_receiver`.
class snapshot_catch_up {
public:
  using time_point = backoff::time_point;

  /// The slots that acceptors must keep for this replica.
  struct needed_log {
    slot_number snapshot = 0;  ///< slot_out of the snapshot that is being fetched; 0: none
    slot_number keep_from = 0; ///< 0: none
  };

  /// The environment and the four parts must outlive this object.
  snapshot_catch_up(environment& host, snapshot_store& local, const execution& state, const state_comparison& comparison,
                    snapshot_receiver& receiver)
    : host_{host}, local_{local}, execution_{state}, comparison_{comparison}, receiver_{receiver} {}

  /// Returns a replica and the request for its next chunks. The request is null if none is due, or if the log suffices to catch
  /// up. A snapshot needs at least `min_slot_out`.
  std::pair<node_id, message<schema::AskSnapshot>> next_request(const catch_up& learning, const node_set& replicas,
                                                                std::optional<node_id> leading, slot_number min_slot_out,
                                                                time_point now);
  void on_chunk(const message<schema::SnapshotChunk>& chunk);
  /// Call after a disk job of the receiver. Returns the next step, and logs a failure.
  snapshot_receiver::outcome on_job_done(const caf::error& failure, time_point now);
  /// Returns the verified snapshot to load, or `nullopt` if the replica has passed it (R4) or is quarantined by now.
  std::optional<snapshot_info> take_if_useful();
  /// Call when the replica has loaded any snapshot.
  void on_loaded();
  /// Call if the replica cannot load the fetched snapshot. Removes its file.
  void on_unusable(const caf::error& why, time_point now);

  /// Notes whether the replica has caught up after a snapshot. Returns the slots that it still needs.
  needed_log on_progress(slot_gap gap);

  void describe(status_entries& to) const;

private:
  static constexpr uint32_t max_repeated_installs = 3;

  void log_failure();

  environment& host_;
  event_reporter events_{host_, "replica"};
  snapshot_store& local_;
  const execution& execution_;
  const state_comparison& comparison_;
  snapshot_receiver& receiver_;
};

} // namespace synod
