// The cluster file's model: nodes, their ids, addresses and roles, the options of roles.
#pragma once

#include "synod/actors/role/machine/key_groups.hpp"
#include "synod/actors/role/options.hpp"
#include "synod/actors/role/timing.hpp"
#include "synod/messages/configuration.hpp"

#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace synod {

struct endpoint {
  std::string host;
  uint16_t port = 0;
};

std::string to_string(const endpoint& address);

/// Parses "HOST:PORT" or "[IPV6]:PORT", and a bare "PORT" if `default_host` is set. Returns `nullopt` if `text` is malformed.
std::optional<endpoint> parse_endpoint(const std::string& text, const char* default_host = nullptr);

/// Returns whether `host` is "localhost", ::1, or in 127.0.0.0/8 (also mapped to IPv6). Does not resolve names.
bool is_loopback(const std::string& host);

bool is_ip_address(const std::string& host);

/// A port at which a role serves clients: the keys `KEY` and `KEY-listen` of a `[[node]]` table.
struct client_port {
  std::string key;
  std::string role;                 ///< the role whose definition asks for the port
  endpoint address;                 ///< where clients connect
  std::optional<endpoint> listen{}; ///< the address to bind instead of `address`; may be a wildcard

  const endpoint& to_bind() const { return listen ? *listen : address; }
};

/// One `[[node]]` table of the cluster file.
struct node_description {
  std::string name;
  node_id id = 0;
  endpoint address;               ///< for connections from other nodes
  std::vector<client_port> ports; ///< for the clients of the node's roles
  std::vector<std::string> roles;
  std::optional<endpoint> listen{}; ///< the address to bind instead of `address`; may be a wildcard
  std::optional<endpoint> http{};   ///< the address to bind for health checks and metrics
  std::vector<unsigned> groups{};   ///< the groups that the node runs; empty: all
  /// The groups that prefer this node as their leader. `nullopt`: an even share of those that no node lists.
  std::optional<std::vector<unsigned>> leads{};

  bool has(const std::string& role) const;
  bool has_paxos_role() const { return has("acceptor") || has("leader") || has("replica"); }
  /// Returns the address to bind for connections from other nodes.
  const endpoint& node_port() const { return listen ? *listen : address; }
  /// Returns the port with that key, or null if the node has none.
  const client_port* port(const std::string& key) const;
  /// Returns whether a role of the node has a port. Such a node needs users, a certificate and some replica.
  bool serves_clients() const { return !ports.empty(); }
};

/// Returns "node NAME at ADDRESS", or "the seed ADDRESS" if the name is empty.
std::string label_of(const std::string& name, const endpoint& address);

/// Returns a non-zero hash of the name. It stands in for a node's id until a data directory or a configuration provides that.
node_id id_of_name(const std::string& name);

/// The table `[resp-tls]` or `[node-tls]`, which names PEM files.
struct tls_files {
  std::filesystem::path certificate;
  std::filesystem::path key;
  std::filesystem::path authorities; ///< of the other side's certificates; empty: clients need no certificate
  bool requires_tls_1_3 = false;
};

/// A validated cluster file (read by node/config/cluster_file.hpp), plus the membership known when the node started. Node names
/// and ids are unique. The order of nodes only determines the `bootstrap_node`.
struct cluster {
  std::string name;
  std::vector<node_description> nodes;
  std::string state_machine = "key-value";
  bool allow_plain_traffic = false;                    ///< clients on other hosts may connect without TLS or without a password
  std::filesystem::path secret_file;                   ///< empty: there is no secret, or a program has given it
  std::vector<std::string> secrets;                    ///< the content of `secret_file` when the cluster file was read
  std::filesystem::path users_file;                    ///< empty: clients need no password
  std::optional<tls_files> resp_tls;                   ///< `nullopt`: clients use plain text
  std::optional<tls_files> node_tls;                   ///< `nullopt`: links use only the secret
  bool http_tls = false;                               ///< the HTTP ports use the certificate of `resp_tls`
  bool metrics_open = false;                           ///< other hosts may read the metrics without a login
  std::optional<std::chrono::milliseconds> drain_time; ///< how long a stopping node keeps serving; `nullopt`: the default
  bool self_healing = true;                            ///< false: only an operator replaces a member or its data directory
  /// The minimum time between two automatic replacements of one name.
  std::chrono::milliseconds healing_interval = std::chrono::minutes{10};
  bool auto_bootstrap = false;  ///< empty nodes may form a new cluster without synod-ctl init
  std::filesystem::path path;   ///< of the cluster file; empty if there is none
  bool is_from_program = false; ///< from `cluster_options`, whose nodes need not be all members
  std::vector<endpoint> seeds;  ///< further addresses at which some member may answer

  unsigned group_count = 1;       ///< the key `groups`
  std::optional<unsigned> group;  ///< set if this cluster is one of those groups (node/config/groups.hpp)
  unsigned groups_in_process = 1; ///< the groups that share the memory and the open files of this process
  /// This node's part of the memory at its start, from which default limits follow. 0 if it is unknown, as in a cluster file.
  uint64_t memory_bytes = 0;

  uint64_t id = 0; ///< random, from the bootstrap or a restore; 0 in a cluster file
  /// The configurations that the node knew when it started. Empty in a cluster file.
  configurations decided;
  /// The cluster's first configuration, for use when `decided` is set. Empty if this node joined later and must get its state
  /// from other nodes.
  configurations first_members;
  /// This node was restored, has been the only acceptor since, and its cluster file names further ones or seeds.
  bool awaits_acceptor = false;
  /// The number of acceptors in the cluster file, if this node was restored and has been the only one since. Otherwise 0.
  size_t acceptors_after_restore = 0;

  std::map<std::string, option_values> role_options;
  option_values machine_options;
  /// The values in the cluster file that `machine_options` does not use (`option_spec::is_first_value`).
  std::map<std::string, int64_t> ignored_machine_options;

  key_group own_group() const { return {group.value_or(0), group_count}; }
  node_set nodes_with(const std::string& role) const;
  /// Returns the node, or null if the cluster has no such node.
  const node_description* find(node_id id) const;
  const node_description* find(const std::string& node) const;
  /// Returns the first node with a Paxos role. Only this node creates a cluster, by bootstrapping or from a restore.
  const node_description& bootstrap_node() const;
  /// Returns the nodes, followed by an entry for each seed at another address. Such an entry has no name and no roles.
  std::vector<node_description> nodes_and_seeds() const;
  /// Throws `std::out_of_range` if the role is not registered.
  const option_values& options_of(const std::string& role) const { return role_options.at(role); }
  /// Returns the name of the node that should lead, or an empty string.
  const std::string& preferred_leader() const { return options_of("leader").text("preferred"); }
  timing times() const {
    auto& leader = options_of("leader");
    return {leader.duration("ping-interval"), leader.duration("min-timeout"), leader.duration("max-timeout")};
  }

  /// Returns the latest known configurations: `decided`, or else the nodes of the cluster file.
  configurations members() const;
  /// Returns the configuration of a state that has performed no commands. The result is empty if this node does not know it.
  configurations initial_members() const { return decided.empty() ? members() : first_members; }
};

/// Returns the node's name from the first `cluster` or `configuration` that has it, or else its id. Skips null pointers.
std::string name_or_id(node_id id, const auto*... sources) {
  for (auto* source : {sources...})
    if (auto* described = source ? source->find(id) : nullptr)
      return described->name;
  return std::to_string(id);
}

/// Returns "1c" for round 1 of node c, and "none" for the bottom ballot. Other names follow a slash, as in "1/node-2", to keep
/// them apart from the round. `sources` are those of `name_or_id`.
std::string ballot_name(ballot value, const auto*... sources) {
  auto node = name_or_id(value.leader, sources...);
  return value == ballot{} ? "none" : std::to_string(value.round) + (node.size() == 1 && node[0] > '9' ? "" : "/") + node;
}

} // namespace synod
