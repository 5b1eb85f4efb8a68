// The roles of the scheduler.
#pragma once

#include <synod/actors/library/singleton.hpp>
#include <synod/actors/redis/with_gateway.hpp>

#include <string_view>

namespace jobs {

/// Claims due jobs, runs them and finishes them. A job runs again if its node is lost in between.
synod::role_definition scheduler_role();
/// Appends each change to the file `change-log/changes` in the node's data directory, once.
synod::role_definition change_log_role();

inline synod::registry all_roles() {
  auto known = synod::with_gateway();
  known.add(synod::singleton(scheduler_role()));
  known.add(change_log_role());
  return known;
}

/// A line of the change log: POSITION NUMBER EVENT ID TOKEN NAME CHECKSUM. The event "skipped" replaces all changes up to
/// NUMBER that the cluster no longer kept.
struct log_line {
  synod::position position;
  int64_t number = 0;
  std::string event;
  int64_t token = 0;
};

struct log_content {
  std::vector<log_line> lines;
  size_t bytes = 0; ///< of these lines; a crash may have left a damaged rest
};

/// Reads the change log in a data directory. Blocks.
caf::expected<log_content> read_change_log(synod::disk& files, const std::filesystem::path& data_directory);

} // namespace jobs
