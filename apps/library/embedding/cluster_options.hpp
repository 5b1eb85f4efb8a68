// A cluster that a program describes in code.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

namespace synod {

/// A node of a `cluster_options`.
struct cluster_node {
  std::string name;    ///< 1 to 64 letters, digits, '-', '_' and '.'
  std::string address; ///< HOST:PORT, at which other nodes reach it
  std::vector<std::string> roles{"replica", "leader", "acceptor"};
  std::string listen{}; ///< HOST or HOST:PORT to bind instead of `address`; may be a wildcard
};

/// The PEM files of the table `[node-tls]`. A node reloads them when they change.
struct node_certificates {
  std::filesystem::path certificate; ///< of this node, which it names, or of a client
  std::filesystem::path key;
  std::filesystem::path authorities; ///< of this cluster alone; may also have revocation lists
};

/// Replaces the cluster file and the secret file.
struct cluster_options {
  std::string name;
  /// Only a way to find the cluster, because a data directory knows its members. A node lists itself. While its directory may be
  /// empty, it also needs a running member, here or in `seeds`. `basic_node::bootstrap` makes the listed nodes the first members,
  /// and needs each role of Paxos among them.
  std::vector<cluster_node> nodes;
  /// Each is like a line of a secret file, with 16 to 1024 bytes. Required without `node_tls`, unless all addresses are on the
  /// loopback.
  std::vector<std::string> secrets{};
  std::string settings{}; ///< any other keys and tables of the cluster file, in TOML
  /// Up to 64 further addresses, as HOST:PORT, at which any member may answer. A host name may resolve to several nodes,
  /// including this one; a bootstrap needs an answer from all its addresses of one version of IP. With groups, each seed is the
  /// address of group 0.
  std::vector<std::string> seeds{};
  std::optional<node_certificates> node_tls{}; ///< instead of `secrets`, or in addition to them
};

/// Returns a cluster file without `secrets` and `seeds`. For `synod-ctl`, `settings` must have the keys `secret-file` and
/// `state-machine`.
std::string to_string(const cluster_options& options);

} // namespace synod
