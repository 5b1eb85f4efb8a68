// Compares how many writes have thrown an exception at each replica.
#pragma once

#include "synod/actors/replica/comparison/state_comparison.hpp"

#include <map>
#include <optional>

namespace synod {

/// Notices within seconds that `apply` throws on one host only. Digests would show that too, but up to a day later. From rules 2
/// on, an error that makes a database undo its write counts too, such as an `sql_error`.
///
/// The counts are kept for each second of log time, because all replicas put a slot into the same second. A write counts with a
/// hash of its slot, or two replicas that fail in different slots would outvote a correct one. Two counts are comparable if both
/// replicas have finished that second, or have the same slot_out. A quarantined replica has no vote, so a fault that moves from
/// host to host cannot quarantine all of them.
///
/// Bound: the latest `max_seconds` with failures, for this replica and for each connected one.
class failure_counts {
public:
  using verdict = state_comparison::verdict;

  static constexpr size_t max_seconds = 64;

  /// Call after loading a state. The failures up to its second are unknown.
  void restart(slot_number slot_out, int64_t log_time_ms);
  /// Call after each batch, with the number of its writes that have thrown.
  void add(slot_number slot_out, int64_t log_time_ms, uint64_t writes);
  void on_report(schema::StateDigest::Reader report);
  void forget(node_id replica) { others_.erase(replica); }

  /// Returns whether any replica has counted a failure, so that the others need this one's counts.
  bool has_failures() const;
  void write(schema::FailedWrites::Builder to) const;

  /// Returns the worst verdict of any second. Only the counts of `replicas` matter. `self` is the node of this replica.
  verdict judge(const node_set& replicas, node_id self) const;
  /// Returns those of `replicas` that have another count for some second.
  node_set differing(const node_set& replicas) const;

private:
  struct history {
    int64_t first_second = 0;
    int64_t last_second = 0;
    slot_number slot_out = 1;
    std::map<int64_t, uint64_t> counts{}; // by second

    uint64_t count_of(int64_t second) const { return counts.contains(second) ? counts.at(second) : 0; }
  };

  /// Returns the comparable counts of the other replicas, for each second in which any replica had a failure.
  std::map<int64_t, std::map<node_id, uint64_t>> comparable(const node_set& replicas) const;

  history own_;
  std::map<node_id, history> others_;
};

} // namespace synod
