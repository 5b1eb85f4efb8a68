// Looks for what makes a copy wrong although all keys arrive. A probe without an answer is reported as "not checked".
#pragma once

#include "synod/apps/store/import/import_report.hpp"
#include "synod/apps/store/import/redis_client.hpp"

namespace synod::ctl {

// Each `info` is the source's reply to INFO ALL.

/// Returns whether the source has libraries of functions, or `nullopt` if it refuses to say.
std::optional<bool> has_functions(redis_client& source, const std::string& info);

/// Reports functions, and modules that may hold data outside of keys.
void report_data_outside_keys(redis_client& source, const std::string& info, import_report& report);

/// Throws `import_failure` if a sentinel monitors the source.
void refuse_sentinels(redis_client& source, const std::string& info, import_report& report);

/// Reports whether the source has changed since `info`. A replica must first receive something from its master within `timeout`,
/// because changes may be stuck in its link.
void report_changes(redis_client& source, const std::string& info, std::chrono::seconds timeout, import_report& report);

} // namespace synod::ctl
