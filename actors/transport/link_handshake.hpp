// The handshake between two processes of a cluster.
#pragma once

#include "synod/actors/transport/cluster_keys.hpp"
#include "synod/actors/transport/handshake.hpp"
#include "synod/actors/transport/tls_stream.hpp"
#include "synod/messages/versions.hpp"

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace synod {

/// TLS 1.3 with a pre-shared key: both sides prove that they know a key of the cluster. A key proves that a process belongs to
/// the cluster, not which node it is. The key exchange is ephemeral. There are no certificates, session tickets or early data.
///
/// 1. The connecting side sends the id of its key, its process id, its node's name and the cluster's name as the PSK identity. It
///    offers every protocol version that it supports (ALPN).
/// 2. The accepting side checks these, and chooses the highest common version. If it refuses, its alert gives the reason.
/// 3. The accepting side sends its own process id and name, encrypted. The connecting side checks them.
///
/// A cluster with a secret stays encrypted, also on loopback. A cluster without one has only loopback addresses and a key that
/// anybody can derive, so it continues in plain text.
class link_handshake : public handshake {
public:
  static constexpr size_t max_bytes = 16u << 10; ///< the other side is refused if it sends more

  struct options {
    std::shared_ptr<const cluster_keys> keys;
    std::string node;            ///< the name of this node; empty for a tool
    std::string process;         ///< a random id, so that a redirected connection cannot lead back to this process
    std::string expected_node{}; ///< the connecting side refuses any other node; empty: every node is accepted
    version_range versions = protocol_versions;
  };

  link_handshake(tls_side side, options opts);
  link_handshake(const link_handshake&) = delete;
  link_handshake& operator=(const link_handshake&) = delete;

  void receive(std::string_view bytes) override;
  std::string take_output() override;
  bool is_complete() const override { return complete_; }
  const std::optional<std::string>& refusal() const override { return refusal_; }
  std::string other_node() const override { return other_node_; }
  peer_connection finish(int socket) override;

private:
  struct callbacks;

  void start();
  void advance();
  void read_introduction();
  void refuse(std::string why);

  tls_side side_;
  options options_;
  std::unique_ptr<tls_stream> tls_; // null until an unauthenticated peer has sent something that may be TLS
  cluster_keys::key key_{};
  std::string identity_;     // sent by the connecting side
  std::string introduction_; // received from the accepting side
  std::string other_node_;
  std::optional<std::string> refusal_;
  size_t received_bytes_ = 0;
  bool complete_ = false;
};

} // namespace synod
