// Requests the status of nodes.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/messages/message.hpp"
#include "synod/messages/node.capnp.h"

#include <optional>
#include <string>
#include <vector>

namespace synod::ctl {

/// One node's report about itself or about a slot.
struct node_report {
  node_description node;
  message<schema::NodeStatus> status; ///< null if the node is unreachable
  std::string problem;                ///< why `status` is null
  std::string origin{};               ///< see `cluster::origin`
};

/// Asks nodes in parallel for their status, or for their records of `slot`. Each connect and each request may take
/// `reply_timeout`. Asks the members of the latest reported configuration and all other running nodes of the cluster file. A
/// non-empty `only` selects one node. Returns the answers in the order of the file, followed by members that the file does not
/// list.
std::vector<node_report> ask_nodes(const cluster& config, const std::string& only, std::optional<uint64_t> slot = {});
constexpr std::chrono::seconds reply_timeout{5};

/// Returns whether every node has answered.
bool all_reached(const std::vector<node_report>& reports);

/// Both functions return the value of a status entry of a role, or `nullopt` if the node did not report it.
std::optional<int64_t> number_of(const node_report& from, const std::string& role, const std::string& entry);
std::optional<std::string> text_of(const node_report& from, const std::string& role, const std::string& entry);
/// Returns the status of a role, or `nullopt` if the node lacks the role or the role did not answer.
std::optional<schema::RoleStatus::Reader> role_of(const node_report& from, const std::string& role);

} // namespace synod::ctl
