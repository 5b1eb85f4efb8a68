// The conclusions from the status of all nodes, for synod-ctl status and the web UI.
#pragma once

#include "synod/actors/node/health/node_report.hpp"
#include "synod/actors/node/health/problem_causes.hpp"
#include "synod/messages/versions.hpp"

#include <vector>

namespace synod {

using reports_ref = const std::vector<node_report>&;

/// Until this uptime, a node may still be connecting, so `problems_of` does not report its missing links.
constexpr uint64_t connected_after_ms = 5000;

/// Returns the causes and consequences in `reports`. A lag of `window` slots or more is a problem. Cluster-wide checks run only
/// if `covers_all_nodes`.
std::vector<cluster_problem> problems_of(reports_ref reports, uint64_t window, bool covers_all_nodes = true);

/// Returns the result of `problems_of`. If that is empty although no node serves clients, or although a node that has just
/// started is unready, returns the problem "not-serving".
std::vector<cluster_problem> status_problems(reports_ref reports, uint64_t window, bool covers_all_nodes = true);

/// Returns whether the node answers, and has a replica or a role with a port.
bool serves_clients(const node_report& report);
/// Returns whether such a node serves reads.
bool can_serve(reports_ref reports);

/// Returns how many more nodes may fail, or `nullopt` if no node reaches a majority. Each node knows some weaknesses that the
/// others do not, so the lowest number counts.
std::optional<uint32_t> failures_tolerated(reports_ref reports);

/// Returns the problem if the nodes belong to more than one cluster.
std::optional<cluster_problem> different_clusters(reports_ref reports);

/// Returns the highest slot that `slot_of` finds in any report, or 0 without reports.
slot_number highest(reports_ref reports, auto slot_of) {
  slot_number slot = 0;
  for (auto& report : reports)
    slot = std::max(slot, slot_of(report));
  return slot;
}

/// Returns 0 if no replica answers.
slot_number highest_slot_out(reports_ref reports);

/// Returns the configured roles of a reachable node that reported no status.
std::vector<std::string> silent_roles(const node_report& from);

/// Returns the highest version that any replica uses.
cluster_version version_in_use(reports_ref reports);

/// Both functions return what a node uses for an option such as "users-file", or `nullopt` if it does not report that.
std::optional<schema::NodeStatus::Credential::Reader> credential_of(const node_report& from, const char* option);
std::optional<std::string> id_of(const node_report& from, const char* option);

} // namespace synod
