// Decides when a replica converts the files of its database.
#pragma once

#include "synod/actors/replica/snapshots/commit_schedule.hpp"
#include "synod/actors/replica/snapshots/conversion_turns.hpp"
#include "synod/actors/role/environment.hpp"
#include "synod/actors/role/flow/backoff.hpp"
#include "synod/messages/status.hpp"

#include <atomic>

namespace synod {

/// Wants a turn while the latest commit is outdated, the replica serves, and the disk has space for a second database. The
/// `state_loader` does the work. An attempt that leaves the files outdated is repeated after a growing pause.
class file_conversion {
public:
  using time_point = backoff::time_point;

  /// `host` must outlive this object. The database lies below `directory`, and must not use `reserve_bytes` of the disk.
  file_conversion(environment& host, node_id self, std::filesystem::path directory, uint64_t reserve_bytes)
    : host_{host}, directory_{std::move(directory)}, reserve_bytes_{reserve_bytes}, turns_{self} {}

  /// `is_serving`: the replica has a state, has caught up, and is not quarantined.
  void on_tick(const stored_commit& latest, bool is_serving, time_point now);
  void on_report(schema::StateDigest::Reader report, time_point now) {
    turns_.on_report(report.getNode(), report.getConversion(), now);
  }
  /// Call it when a replica connects or disconnects.
  void on_peer(node_id replica) { turns_.forget(replica); }
  /// Returns the stage for StateDigest, and whether the other replicas need it.
  conversion_turns::stage stage() const { return turns_.own(); }
  bool needs_reports() const { return turns_.needs_reports(); }

  bool is_due(const node_set& replicas, time_point now) const { return turns_.may_start(replicas, now); }
  void on_started(time_point now);
  /// `problem` is empty after a success.
  void on_finished(std::string problem, time_point now);

  void describe(status_entries& to) const;

private:
  static constexpr std::chrono::seconds space_interval{2};
  static constexpr uint64_t unknown = UINT64_MAX;

  void check_space(time_point now);
  bool lacks_space() const { return needed_bytes_ != 0 && *free_bytes_ < needed_bytes_; }

  environment& host_;
  std::filesystem::path directory_;
  uint64_t reserve_bytes_;
  conversion_turns turns_;
  uint64_t needed_bytes_ = 0;                                                                            // 0 unless outdated
  std::shared_ptr<std::atomic<uint64_t>> free_bytes_ = std::make_shared<std::atomic<uint64_t>>(unknown); // a disk job sets it
  time_point next_space_check_{};
  backoff retry_{std::chrono::minutes{1}, std::chrono::hours{24}};
  std::string problem_; // of the latest attempt
};

} // namespace synod
