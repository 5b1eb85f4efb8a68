// synod-ctl status.
#pragma once

#include "synod/actors/control/status_request.hpp"

#include "synod/actors/node/health/cluster_status.hpp"

#include <nlohmann/json_fwd.hpp>

#include <string>
#include <vector>

namespace synod::ctl {

/// Returns the status and the problems of each node as JSON.
nlohmann::json status_json(const std::vector<node_report>& reports, uint64_t window, bool covers_all_nodes = true);

/// Returns one table per role with one row per node, followed by one line per problem.
std::string status_text(const std::vector<node_report>& reports, uint64_t window, bool covers_all_nodes = true);

} // namespace synod::ctl
