// Derives the ordinary clusters that a cluster file with the key `groups` describes.
#pragma once

#include "synod/actors/role/cluster.hpp"

#include <caf/expected.hpp>

namespace synod {

inline constexpr unsigned max_groups = 64;

/// Returns whether `file` has groups, of which none is selected. No node can run such a cluster.
inline bool has_groups(const cluster& file) {
  return file.group_count > 1 && !file.group;
}

/// Returns whether the file gives the group to the node.
bool runs_group(const node_description& node, unsigned group);

/// Returns "bank.2-of-6". Data directories, backups and handshakes contain this name, so it protects against any mix-up.
std::string group_name(const std::string& cluster_name, unsigned group, unsigned count);

struct group_name_parts {
  std::string cluster_name;
  unsigned group;
  unsigned count;
};
/// Returns the arguments of `group_name`, or `nullopt` for any other name.
std::optional<group_name_parts> parse_group_name(const std::string& name);

/// Returns the group as an ordinary cluster. It has its own name, only its nodes, and each port plus `group`. Its preferred
/// leader is the node that lists it in `leads`, or else that of the file, if that node runs the group. The other groups spread
/// evenly over the nodes without `leads`. A file without groups is its own group 0.
cluster group_of(const cluster& file, unsigned group);
/// Returns `group_of` for each group, in their order.
std::vector<cluster> groups_of(const cluster& file);

/// Like `group_of`, but for a user's choice. Returns an error if the file lacks the group, or if it has groups and none is given.
caf::expected<cluster> select_group(const cluster& file, std::optional<unsigned> group);

/// Returns the directory in which a node keeps the data of `config`, given the node's option --data-dir.
std::filesystem::path directory_of(const cluster& config, const std::filesystem::path& of_node);

/// Returns why the node's key `leads` contradicts the file, or `nullopt` if it does not.
std::optional<std::string> find_wrong_leads(const cluster& file, const node_description& node);

/// Returns why two ports of the file would be equal in some groups, or would exceed 65535. Returns `nullopt` if none would.
std::optional<std::string> find_port_conflict(const cluster& file);

/// The hash slots from `first` to before `end`.
struct hash_slot_range {
  unsigned first;
  unsigned end;

  /// Returns the range of a `group_name`, or all hash slots for any other name.
  static hash_slot_range of_cluster(const std::string& name);

  bool contains(const hash_slot_range& other) const { return first <= other.first && other.end <= end; }
  bool operator==(const hash_slot_range&) const = default;
};

} // namespace synod
