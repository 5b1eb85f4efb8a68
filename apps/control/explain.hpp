// synod-ctl explain.
#pragma once

#include "synod/apps/library/admin/status_request.hpp"

#include <nlohmann/json_fwd.hpp>

#include <string>
#include <vector>

namespace synod::ctl {

/// Returns the history of a slot, merged from the answers of the nodes.
nlohmann::json explain_json(uint64_t slot, const std::vector<node_report>& reports);

/// Returns the history as text: the decided value and its proposer, a timeline, and the reasons for missing information.
std::string explain_text(uint64_t slot, const std::vector<node_report>& reports);

} // namespace synod::ctl
