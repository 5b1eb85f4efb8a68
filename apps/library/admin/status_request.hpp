// Requests the status of nodes.
#pragma once

#include "synod/actors/node/health/node_report.hpp"

#include <optional>
#include <string>
#include <vector>

namespace synod::ctl {

/// Asks nodes in parallel for their status, or for their records of `slot`. Each connect and each request may take
/// `reply_timeout`. Asks the members of the latest reported configuration and all other running nodes of the cluster file. A
/// non-empty `only` selects one node. Returns the answers in the order of the file, followed by members that the file does not
/// list.
std::vector<node_report> ask_nodes(const cluster& config, const std::string& only, std::optional<uint64_t> slot = {});

/// Returns whether the node is a member, or was one in a configuration that the members still know. Also returns true if no
/// member answers.
bool may_have_member(const cluster& config, const std::string& name);

/// Returns whether every node has answered.
bool all_reached(const std::vector<node_report>& reports);

} // namespace synod::ctl
