// The hello: the exchange after the TLS handshake in which two node actors decide whether to accept each other.
#pragma once

#include "synod/actors/node/links/release.hpp"
#include "synod/actors/node/storage/peer_identities.hpp"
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
/// A peer is accepted if it has the same cluster id, the same shared settings (shared_settings.hpp), the same commands
/// (release.hpp) and its latest data directory (peer_identities.hpp). Nodes are identified by their ids, because a name may be
/// used again. Joining nodes, and removed nodes that have not left, are also accepted although they are not members.
class hello_exchange {
public:
  /// `config` is the cluster as this node currently knows it.
  hello_exchange(std::shared_ptr<const cluster> config, node_id self, std::shared_ptr<const peer_identities> known,
                 release own_release = {});

  /// Returns the hello of step 1, which describes this node and comes without role handles.
  message<schema::Hello> opening() const;
  /// Returns the reply to `get_atom`.
  message<schema::Hello> describing(schema::Health::Reader health, bool is_self_sufficient) const;
  /// Returns the hello of step 2, which accepts the peer. Send it together with the handles of `roles`, in the same order.
  message<schema::Hello> accepting(const std::vector<std::string>& roles) const;
  /// Returns a hello that refuses the peer.
  message<schema::Hello> refusing(const std::string& why, bool has_voted_as_copy = false) const;

  /// Returns the member that sent the hello, or null if the sender is not another member.
  const node_description* sender_of(schema::Hello::Reader hello) const;
  /// Returns why this node refuses the sender, or `nullopt`.
  std::optional<std::string> check(schema::Hello::Reader hello) const;

  /// Returns why the sender may belong to a copy of this cluster, or `nullopt`. A clone has the right id, so only its address
  /// distinguishes it. A present or former member must announce its stored address, its previous one, or the one in `file`.
  std::optional<std::string> check_address(schema::Hello::Reader hello, const cluster& file) const;

  /// Returns a start or a record of this node that the sender knows and the data directory lacks, or `nullopt` if there is none.
  std::optional<directory_history::start> missing_start(schema::Hello::Reader hello) const;

  /// Returns whether this node is its own majority, and the sender has a later configuration with this node at this address.
  /// Requires a sender that has passed `check`, and a `missing_start`.
  bool proves_second_cluster(schema::Hello::Reader hello) const;
  /// Returns whether the sender belongs to a cluster of this name that has another history.
  bool is_of_other_cluster(schema::Hello::Reader hello) const;
  /// Returns the sender's entries for the present and former members, except for this node. The result is empty unless the sender
  /// is a member.
  peer_identities::entries reports_in(schema::Hello::Reader hello) const;

private:
  message<schema::Hello> make(const std::function<void(schema::Hello::Builder)>& complete) const;
  bool is_expected(const member& stored, const endpoint& address, const cluster& file) const;
  std::optional<std::string> check_moves(schema::Hello::Reader hello, const cluster& file) const;
  std::optional<std::string> check_members(schema::Hello::Reader hello) const;
  const configuration& latest() const { return members_.latest(); }
  bool was_member(node_id node) const { return !latest().find(node) && (members_.knows(node) || latest().has_removed(node)); }
  const node_description& self() const { return *config_->find(self_); }

  std::shared_ptr<const cluster> config_;
  node_id self_;
  std::shared_ptr<const peer_identities> known_;
  std::string shared_settings_;
  configurations members_;
  release release_;
};

/// Writes the fields that a node has even before its roles run.
void write_sender(const cluster& config, const node_description& self, schema::Hello::Builder to);
void write_roles(const std::vector<std::string>& roles, schema::Hello::Builder to);

/// Returns the first difference between these settings and those of the sender, or `nullopt`.
std::optional<std::string> check_settings(const std::string& own, schema::Hello::Reader hello);

/// Returns the address that the sender announces.
endpoint address_of(schema::Hello::Reader hello);

/// Returns the number of the latest configuration that the sender knows.
uint64_t configuration_number_of(schema::Hello::Reader hello);

/// Returns the number of the sender's current start, or 0 if the hello has none.
uint64_t start_of(schema::Hello::Reader hello);

} // namespace synod
