// A node's answer to a request for its status or for a slot.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/messages/message.hpp"
#include "synod/messages/node.capnp.h"

#include <optional>
#include <string>

namespace synod {

struct node_report {
  node_description node;
  message<schema::NodeStatus> status; ///< null if the node is unreachable
  std::string problem;                ///< why `status` is null
  std::string origin{};               ///< see `cluster::origin`
};

/// Returns the status of a role, or `nullopt` if the node lacks the role or the role did not answer.
std::optional<schema::RoleStatus::Reader> role_of(const node_report& from, const std::string& role);

/// These three functions return a status entry of a role or its value, or `nullopt` if the node did not report it.
std::optional<schema::Entry::Reader> entry_of(const node_report& from, const std::string& role, const std::string& name);
std::optional<int64_t> number_of(const node_report& from, const std::string& role, const std::string& entry);
std::optional<std::string> text_of(const node_report& from, const std::string& role, const std::string& entry);

/// Completes a status with the list of the present problems of all its parts.
void collect_problems(schema::NodeStatus::Builder status);

} // namespace synod
