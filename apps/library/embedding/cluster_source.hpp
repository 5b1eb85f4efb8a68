// Reads the cluster that a program's options describe. All functions throw `start_error`.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/apps/library/embedding/local_cluster.hpp"
#include "synod/apps/library/process/program_registry.hpp"

namespace synod {

/// Returns whether the node forms a cluster by itself, without ports.
inline bool is_alone(const node_options& options) {
  return options.config_file.empty() && !options.cluster;
}

/// Expands "~". The result stays valid if the program changes its working directory.
std::filesystem::path absolute_or_empty(const std::filesystem::path& path);
/// Applies `absolute_or_empty` to all paths.
node_options with_absolute_paths(node_options options);
local_cluster_options with_absolute_paths(local_cluster_options options);

/// Reads a cluster file, which may have groups. Refuses a file that selects another state machine.
cluster read_cluster_file(const program_registry& program, const std::filesystem::path& file,
                          const std::filesystem::path& secret_file = {});
/// Checks the options like a cluster file. An error names the field. `secret_file` may be empty.
cluster cluster_of(const cluster_options& options, const registry& known, const std::filesystem::path& secret_file);
/// Returns the node's cluster, from its file or its options, or a cluster of one node. Includes `check_node`.
cluster cluster_of(const program_registry& program, const node_options& options);
/// The same for `size` nodes in this process.
cluster cluster_of(const program_registry& program, const local_cluster_options& options, size_t size);

/// Like `select_group`, but also refuses a group that the node does not run.
cluster group_of_node(const cluster& file, const std::string& node, std::optional<unsigned> group);
/// Checks that the file has the node, and that the node can use `directory` for its groups.
void check_node(const cluster& file, const std::string& node, const std::filesystem::path& directory);

} // namespace synod
