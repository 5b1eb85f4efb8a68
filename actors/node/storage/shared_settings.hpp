// The settings that must be equal on all nodes of a cluster.
#pragma once

#include "synod/actors/role/cluster.hpp"

#include <optional>
#include <set>
#include <string>
#include <utility>

namespace synod {

/// Returns the shared settings as sorted lines of text. If nodes differed in them, two majorities could decide independently, or
/// replicas could diverge.
///
/// The settings are: cluster name, WINDOW, session lifetime, lease (if enabled), and the state machine with its options. They are
/// fixed for a data directory:
/// - Each start performs decided commands again. Other state machine options or session lifetimes would give other results.
/// - WINDOW determines the slot from which a configuration applies.
/// - A restarted acceptor must honour every lease that it may have granted.
std::string shared_settings_of(const cluster& config);

/// Returns the settings, the bootstrap node, and the Paxos roles of all nodes, in the same form. Addresses may differ between
/// cluster files, because a node may have different addresses in different networks.
std::string bootstrap_terms_of(const cluster& file);

/// Returns the name of the bootstrap node, or an empty text for the settings of a node that has a cluster.
std::string bootstrap_node_in(const std::string& bootstrap_terms);

/// Returns the names of the nodes with a Paxos role.
std::set<std::string> bootstrap_nodes_in(const std::string& bootstrap_terms);

/// Returns the name of the state machine.
std::string machine_in(const std::string& shared_settings);

/// Gives the state machine's options with `option_spec::is_first_value` the values in these settings. Every replica must start
/// the log with the same value, whatever its cluster file says now.
void adopt_first_values(cluster& file, const std::string& shared_settings);

/// Returns the first line that only `here` has and the first that only `there` has, or `nullopt` if the settings are equal.
/// Ignores options of the state machine that only one side has, because they belong to a later release.
std::optional<std::pair<std::string, std::string>> disagreement(const std::string& here, const std::string& there);

} // namespace synod
