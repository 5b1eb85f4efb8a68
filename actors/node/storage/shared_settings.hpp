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
/// The settings are: cluster name, current members (ids, names, Paxos roles), WINDOW, session lifetime, lease (if enabled), state
/// machine with its options, and origin. Addresses may differ, because a node may have different addresses in different networks.
std::string shared_settings_of(const cluster& config);

/// Returns the settings' line for each node with a Paxos role. Other roles may differ between cluster files.
std::set<std::string> member_lines(const configuration& members);

/// Returns the settings without the members, which change by decided configurations. The others are fixed for a data directory:
/// - Each start performs decided commands again. Other state machine options or session lifetimes would give other results.
/// - WINDOW determines the slot from which a configuration applies.
/// - A restarted acceptor must honour every lease that it may have granted.
std::string without_members(const std::string& shared_settings);

/// Returns the members in these settings, with their Paxos roles and without addresses.
std::vector<member> members_in(const std::string& shared_settings);

/// Returns the origin (`cluster::origin`) in these settings, or an empty string if the cluster was not restored.
std::string origin_in(const std::string& shared_settings);
/// Returns the name of the state machine.
std::string machine_in(const std::string& shared_settings);

/// Gives the state machine's options with `option_spec::is_first_value` the values in these settings. Every replica must start
/// the log with the same value, whatever its cluster file says now.
void adopt_first_values(cluster& file, const std::string& shared_settings);

/// Returns the settings without the options that `adopt_first_values` sets.
std::string without_first_values(const std::string& shared_settings, const cluster& file);

/// Returns the first line that only `here` has and the first that only `there` has, or `nullopt` if the settings are equal.
/// Ignores options of the state machine that only one side has, because they belong to a later release.
std::optional<std::pair<std::string, std::string>> disagreement(const std::string& here, const std::string& there);

} // namespace synod
