// The hello: the exchange after the TLS handshake in which two node actors decide whether to accept each other.
#pragma once

#include "synod/actors/node/members/peer_identities.hpp"
#include "synod/actors/role/cluster.hpp"
#include "synod/messages/message.hpp"
#include "synod/messages/node.capnp.h"
#include "synod/messages/versions.hpp"

#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace synod {

/// Builds this node's hellos (schema::Hello) and checks those of its peers. Sends and stores nothing.
///
/// A peer is accepted if it has the same shared settings (shared_settings.hpp) and its original data directory
/// (peer_identities.hpp). Both nodes must also agree on the data directory of every node that both know.
///
/// Members are compared only between nodes that know the same configuration; otherwise the lagging node first learns the later
/// one. Joining nodes, and removed nodes that have not left, are also accepted although they are not members.
class hello_exchange {
public:
  /// `config` is the cluster as this node currently knows it. `token` identifies this node's data directory.
  hello_exchange(std::shared_ptr<const cluster> config, node_id self, uint64_t token,
                 std::shared_ptr<const peer_identities> known);

  /// Returns the hello of step 1, which describes this node and comes without role handles.
  message<schema::Hello> opening() const;
  /// Returns the hello of step 2, which accepts the peer. Send it together with the handles of `roles`, in the same order.
  message<schema::Hello> accepting(const std::vector<std::string>& roles) const;
  /// Returns a hello that refuses the peer.
  message<schema::Hello> refusing(const std::string& why) const;

  /// Returns the member that sent the hello, or null if the sender is not another member.
  const node_description* sender_of(schema::Hello::Reader hello) const;
  /// Returns why this node refuses the sender or the sender refuses this node, or `nullopt` if neither does.
  std::optional<std::string> check(schema::Hello::Reader hello) const;
  /// Returns whether the sender has seen a start or a record of this node that its data directory lacks, because it is an older
  /// copy.
  bool has_seen_later_start(schema::Hello::Reader hello) const;
  /// Returns the data directories that this node should remember from the hello, including the sender's. The result has at most
  /// one entry for each other member.
  peer_identities::tokens directories_in(schema::Hello::Reader hello) const;

private:
  message<schema::Hello> make(const std::vector<std::string>* roles, const std::string& refusal) const;
  std::optional<std::string> check_members(schema::Hello::Reader hello) const;
  std::optional<std::string> check_directories(schema::Hello::Reader hello) const;
  const configuration& latest() const { return members_.latest(); }
  bool was_member(node_id node) const {
    return !latest().find(node) && (members_.knows(node) || latest().removed().contains(node));
  }
  const node_description& self() const { return *config_->find(self_); }

  std::shared_ptr<const cluster> config_;
  node_id self_;
  uint64_t token_;
  std::shared_ptr<const peer_identities> known_;
  std::string shared_settings_;
  configurations members_;
};

/// Returns the number of the latest configuration that the sender knows.
uint64_t configuration_number_of(schema::Hello::Reader hello);

/// Returns the number of the sender's current start, or 0 if the hello has none.
uint64_t start_of(schema::Hello::Reader hello);

} // namespace synod
