// Takes, serves and fetches the snapshots of a replica.
#pragma once

#include "synod/actors/replica/catch_up/catch_up.hpp"
#include "synod/actors/replica/snapshots/snapshot_copy.hpp"
#include "synod/actors/replica/snapshots/snapshot_serving.hpp"
#include "synod/actors/replica/snapshots/write_hold.hpp"
#include "synod/actors/role/environment.hpp"

namespace synod {

/// Connects `snapshots`, `snapshot_serving` and `snapshot_copy` with the replicated state, and builds their messages:
/// AskSnapshot, SnapshotChunk and Durable. The caller submits the returned disk jobs, and reports their results.
///
/// A quarantined replica neither takes, serves nor installs snapshots. Its files stay as they are, because the operator may find
/// that this replica was the correct one.
///
/// Bounds: those of the three classes.
class snapshot_service {
public:
  using time_point = backoff::time_point;

  struct options {
    node_id node;
    snapshots::options local;
    uint64_t fetched_bytes_per_second;
    size_t chunk_bytes;
  };

  /// The environment and the three parts must outlive this object.
  snapshot_service(environment& host, snapshots& local, execution& state, const state_comparison& comparison,
                   const options& settings);

  snapshot_copy& copy() { return copy_; }
  const snapshot_copy& copy() const { return copy_; }

  /// Updates the `write_hold`, and returns `holds_writes()`. `has_proposals`: this replica has proposals in flight.
  bool update_hold(bool has_proposals, time_point now);
  /// Returns whether writes wait for a snapshot.
  bool holds_writes() const { return hold_.is_active(); }
  /// All replicas will start a snapshot directly after this slot.
  void on_comparison_proposed(slot_number slot) { hold_.on_comparison_proposed(slot); }
  /// Starts a snapshot if one is due. Returns the next disk job, or `nullopt` if there is none.
  std::optional<disk_work> next_write(time_point now);
  /// Records for how long `next_write` has blocked the replica.
  void note_stall(time_point::duration length);
  /// Returns the digest if the job has completed a snapshot, or `nullopt`.
  std::optional<state_digest> on_written(const caf::error& failure, time_point now);
  /// Returns Durable, or null if none is due. Acceptors truncate the slots that enough replicas hold durably (section 4.2).
  message<schema::Durable> take_report(slot_gap gap, time_point now);
  /// Makes Durable due at once.
  void repeat_report() { next_report_ = {}; }

  /// At most one member is set.
  struct answer {
    std::optional<disk_work> read{}; ///< `on_read` returns the reply after this job
    message<schema::SnapshotChunk> refusal{};
  };
  answer on_ask(const message<schema::AskSnapshot>& request, const caf::strong_actor_ptr& from, time_point now);
  message<schema::SnapshotChunk> on_read(const caf::strong_actor_ptr& from, const caf::error& failure);

  /// Returns a replica and the request for its next chunk. The request is null if none is due, or if the log suffices to catch
  /// up.
  std::pair<node_id, message<schema::AskSnapshot>> next_request(const catch_up& learning, const node_set& replicas,
                                                                std::optional<node_id> leading, time_point now);
  /// Returns the disk job that writes the chunk, or `nullopt` if the chunk is ignored.
  std::optional<disk_work> on_chunk(const message<schema::SnapshotChunk>& chunk);
  /// Replaces the state by the fetched one, unless the replica has passed that state in the meantime (R4). Returns true if it
  /// did.
  bool install(time_point now);

  void describe(status_entries& to) const;
  void clear() { serving_.clear(); }

private:
  void dispose(replicated_state obsolete);

  environment& host_;
  event_reporter events_{host_, "replica"};
  execution& execution_;
  const state_comparison& comparison_;
  node_id here_;
  snapshot_origin origin_;
  snapshots& local_;
  bool may_delay_writes_ = execution_.state().machine->snapshots_may_delay_writes();
  write_hold hold_;
  snapshot_copy copy_;
  snapshot_serving serving_;
  time_point next_report_{};
  std::pair<slot_number, slot_number> reported_; // at the last report: durable_below, slot of the fetched snapshot
};

} // namespace synod
