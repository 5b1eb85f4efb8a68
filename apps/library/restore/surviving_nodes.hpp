// Checks that surviving data directories belong to one cluster.
#pragma once

#include "synod/actors/node/storage/membership.hpp"
#include "synod/messages/message.hpp"

#include <span>
#include <string>
#include <vector>

namespace synod {

/// The identity of a stopped node.
struct surviving_node {
  std::filesystem::path directory;
  std::string name;
  node_id id = 0;
  uint64_t cluster_id = 0; ///< 0 if the node has never found its cluster
  membership members{};
  std::vector<std::string> unreadable{}; ///< errors about files that a restore can do without
  std::vector<std::string> missing{};    ///< entries that the directory had at the node's last start
  bool has_log = false;                  ///< false also if the first start has ended before the log existed
  bool has_replica = false;              ///< the replica's directory exists
  bool has_previous = false;             ///< `data_directory::previous_directory` exists
  bool is_before_1_0 = false;            ///< see `changed_results`; files that release 0.9.0 wrote also lack the cluster's id
};

/// Returns an error if the directory is not a data directory, or has other shared settings than `file`. Blocks.
caf::expected<surviving_node> read_surviving_node(disk& files, const std::filesystem::path& directory, const cluster& file);

/// Throws `start_error` if two of the nodes would refuse each other as members of different clusters. Otherwise returns warnings
/// about nodes that were removed.
std::vector<std::string> check_one_cluster(std::span<const surviving_node> nodes);

} // namespace synod
