// The time zone of SQL's modifiers 'localtime' and 'utc'.
#pragma once

#include "synod/apps/sqlite/options.hpp"
#include "synod/messages/versions.hpp"

namespace synod::sqlite {

/// Decides the time zone of the calling thread's statements while it lives. SQLite would use that of the host. Its only hook for
/// this is a test interface that applies to the whole process, so other connections still get the host's zone through it.
class local_time {
public:
  /// Installs the hook. Throws `native_error` if this build of SQLite has none.
  static void install();
  /// Returns a text that differs if `utc_offset` does, judged by fixed dates in the past. Requires that option.
  static std::string describe(const database_options& options);

  /// Under rules 1, statements keep the host's zone, and set `has_used_host_zone` if that is not UTC. `options` and the flag must
  /// outlive this object.
  local_time(const database_options& options, cluster_version in_use, bool& has_used_host_zone);
  ~local_time();
  local_time(const local_time&) = delete;
  local_time& operator=(const local_time&) = delete;

private:
  static int convert(const void* time, void* fields) noexcept;

  const database_options& options_;
  cluster_version in_use_;
  bool& has_used_host_zone_;
};

} // namespace synod::sqlite
