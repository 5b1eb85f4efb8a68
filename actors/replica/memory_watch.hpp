// Compares the memory that a state machine needs with the memory that its replica may use.
#pragma once

#include "synod/actors/role/environment.hpp"

#include <map>

namespace synod {

/// Only logs and reports. Limits differ between hosts, so they must not affect the result of a command. All replicas have the
/// same data and run low together, so leaving the service or replacing a node would not help either.
class memory_watch {
public:
  /// `host` must outlive this object.
  explicit memory_watch(environment& host) : host_{host} {}

  /// Warns of each setting that is too high. Logs again only after the setting or the limit has changed.
  void check_settings(const memory_demand& demand);
  /// Writes the settings and the size of the data as `check_settings` has last seen them.
  void write_settings(uint64_t snapshot_bytes, schema::Performed::Builder to) const;
  /// Adds the problem `memory-low`, and the highest values that fit. `snapshot_bytes` is the size of the latest snapshot.
  void describe(const memory_demand& demand, uint64_t snapshot_bytes, status_entries& to,
                schema::ReplicaFacts::Builder facts) const;

private:
  environment& host_;
  std::map<std::string, std::string> warnings_; // by setting
  std::vector<memory_demand::setting> checked_; // empty if the limit is unknown
  uint64_t checked_limit_ = 0;
  std::optional<uint64_t> data_bytes_;
};

} // namespace synod
