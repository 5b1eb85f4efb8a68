// The keys that the processes of a cluster share.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/digest.hpp"
#include "synod/actors/transport/tls_stream.hpp"

#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace synod {

/// Holds one key for each line of the secret file, derived from that line and the cluster's name, and the certificates of
/// `[node-tls]`. A cluster with neither has one key, derived from its name alone: this keeps out other clusters, but no attacker.
/// Safe to use from any thread.
class cluster_keys {
public:
  struct key {
    digest bytes;
    std::string id; ///< identifies the key in a handshake; not secret
  };

  explicit cluster_keys(const cluster& config);

  const std::string& cluster_name() const { return cluster_name_; }
  /// Returns whether the cluster has a secret or certificates.
  bool are_secret() const { return are_secret_; }
  /// Returns the key with which this process connects to others, or `nullopt` if it has only certificates.
  std::optional<key> first() const;
  /// Returns the key with this id, or `nullopt` if it is not accepted.
  std::optional<key> find(std::string_view id) const;
  /// Returns the ids of all keys, in the order of the file.
  std::vector<std::string> ids() const;
  /// Replaces all keys. `secrets` may be empty only with certificates.
  void replace(const std::vector<std::string>& secrets);

  /// Returns null without certificates.
  tls_context certificates() const;
  /// `context` comes from `link_handshake::prepare`.
  void replace_certificates(tls_context context);

private:
  const std::string cluster_name_;
  const bool are_secret_;
  mutable std::mutex mutex_;
  std::vector<key> keys_;
  tls_context certificates_;
};

} // namespace synod
