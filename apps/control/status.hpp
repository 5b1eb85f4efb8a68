// synod-ctl status.
#pragma once

#include "synod/apps/library/admin/status_request.hpp"

#include "synod/actors/node/health/cluster_status.hpp"

#include <nlohmann/json_fwd.hpp>

#include <string>
#include <vector>

namespace synod::ctl {

/// Returns the status and the problems of each node as JSON.
nlohmann::json status_json(const std::vector<node_report>& reports, uint64_t window, bool covers_all_nodes = true);

/// Returns a verdict, one line for each node, and one for each cause of problems.
std::string status_text(const std::vector<node_report>& reports, uint64_t window, bool covers_all_nodes = true);

struct group_summaries {
  std::vector<std::optional<std::string>> lines; ///< by group; `nullopt` if `status_text` has more to say
  std::string shared_problems;                   ///< of the groups with a line
};
/// Returns a line for each group that serves writes, and has no problems but those that other groups share, such as a dead host.
group_summaries summarize_groups(const std::vector<std::vector<node_report>>& groups, uint64_t window);

/// Returns one table for each role, with one row for each node.
std::string status_tables(const std::vector<node_report>& reports);

} // namespace synod::ctl
