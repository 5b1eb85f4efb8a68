// synod-ctl status.
#pragma once

#include "status_request.hpp"

#include <nlohmann/json_fwd.hpp>

#include <string>
#include <vector>

namespace synod::ctl {

/// A condition that needs an operator's attention.
struct problem {
  std::string code; ///< for alerts: it stays the same from version to version
  std::string node; ///< empty: the whole cluster
  std::string text; ///< states the problem and what to do
};

/// Returns the problems in `reports`. A lag of `window` slots or more is a problem. Cluster-wide checks run only if
/// `covers_all_nodes`.
std::vector<problem> problems_of(const std::vector<node_report>& reports, uint64_t window, bool covers_all_nodes = true);

/// Returns the status and the problems of each node as JSON.
nlohmann::json status_json(const std::vector<node_report>& reports, uint64_t window, bool covers_all_nodes = true);

/// Returns one table per role with one row per node, followed by one line per problem.
std::string status_text(const std::vector<node_report>& reports, uint64_t window, bool covers_all_nodes = true);

} // namespace synod::ctl
