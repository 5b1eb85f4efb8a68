// synod-ctl init, apply, remove-node, raise-version, release-engine and move-leader.
#pragma once

#include "synod/actors/node/health/node_report.hpp"
#include "synod/actors/role/cluster.hpp"
#include "synod/messages/message.hpp"
#include "synod/messages/node.capnp.h"

#include <string>

namespace synod::ctl {

/// Lets the empty nodes of the file found their cluster, and waits until it serves. Changes nothing if the cluster exists.
/// Returns the exit status.
int init_cluster(const cluster& file, std::chrono::seconds patience, bool json);

/// Returns a problem if some groups are empty, while others were restored or have a history of commands, restarts or membership
/// changes. The empty groups may then have had data. Returns `nullopt` otherwise, so that init can continue a bootstrap.
std::optional<std::string> describe_lost_groups(const std::vector<std::vector<node_report>>& groups);
/// Returns a refusal for `describe_lost_groups`. With `needs_all`, also if the nodes of some group do not answer in time.
std::optional<std::string> why_not_init_groups(const cluster& file, std::chrono::seconds patience, bool needs_all);

/// Asks node `only`, or any member if `only` is empty, to make the change. Prints the progress to standard error, and then the
/// result. Returns the exit status. For `apply`, this function fills in the nodes.
int change_members(const cluster& file, const std::string& only, schema::Change::Reader goal, bool json);

/// Makes the leader of node `to` the active leader, or any other one if `to` is empty. Returns the exit status.
int move_leader(const cluster& file, const std::string& to, bool json);

/// Returns whether SIGINT or SIGTERM has arrived since `change_members` has started to wait.
bool was_interrupted();

} // namespace synod::ctl
