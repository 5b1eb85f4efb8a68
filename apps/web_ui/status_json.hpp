// The answers of nodes in the form that the web UI reads.
#pragma once

#include "synod/actors/node/health/cluster_status.hpp"

namespace synod {

/// Returns a sample for `recorder::set_health`. `config` provides the WINDOW. `own` names the node that has asked, if any.
std::string health_json(reports_ref reports, const cluster& config, const std::string& own = "");

/// Returns the history of a slot. It names commands, but no keys or values.
std::string slot_json(uint64_t slot, reports_ref reports);

/// Returns a JSON string.
std::string quoted_json(const std::string& text);

} // namespace synod
