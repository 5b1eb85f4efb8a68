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

/// TLS 1.3, with a pre-shared key if both sides have the same one, and otherwise with certificates. A key proves that a process
/// belongs to the cluster. A certificate also proves which node it is. The key exchange is ephemeral. There are no session
/// tickets or early data.
///
/// 1. The connecting side sends the id of its key, its process id, its node's name, the cluster's name and whether it has a
///    certificate, as the PSK identity. It offers every protocol version that it supports (ALPN).
/// 2. The accepting side checks these, and chooses the highest common version. If it refuses, its alert gives the reason.
/// 3. Without a common key, both sides verify each other's certificate. That of a node must name it (`check_node_identity`).
/// 4. The accepting side sends its own process id and name, encrypted. The connecting side checks them.
///
/// A cluster with a secret or certificates stays encrypted, also on loopback. A cluster with neither has only loopback addresses
/// and a key that anybody can derive, so it continues in plain text.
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

  /// Adapts a context from `load_certificates` to links.
  static void prepare(const tls_context& context);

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
  void refuse_after_failure();
  bool uses_key() const;

  tls_side side_;
  options options_;
  std::unique_ptr<tls_stream> tls_; // null until an unauthenticated peer has sent something that may be TLS
  tls_context certificates_ = options_.keys->certificates(); // null without certificates
  std::optional<cluster_keys::key> key_;                     // that the connecting side offers, if this side has it
  std::string identity_;                                     // sent by the connecting side
  std::string introduction_;                                 // received from the accepting side
  std::string other_node_;
  std::optional<std::string> refusal_;
  size_t received_bytes_ = 0;
  bool complete_ = false;
};

} // namespace synod
