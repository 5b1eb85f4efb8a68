// A node's view of the members of its cluster.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/disk.hpp"
#include "synod/messages/log.capnp.h"

#include <filesystem>
#include <functional>
#include <map>
#include <optional>

namespace synod {

/// The configurations that a node knows. They override the cluster file.
///
/// Stored in the file `configurations` of the data directory, as a durable message (schema::KnownConfigurations).
class membership {
public:
  static constexpr const char* file_name = "configurations";

  /// Loads the stored configurations. Leaves this object unchanged if the directory or the file does not exist. Blocks.
  /// Refuses a file with another `cluster_id`, because peers would adopt its later configurations.
  caf::error read(disk& files, const std::filesystem::path& directory, uint64_t cluster_id);
  /// Returns whether a data directory records that its node has left the cluster. Returns false if a start would refuse its
  /// files. Blocks.
  static bool has_left(disk& files, const std::filesystem::path& directory);

  /// Starts with the configurations from the bootstrap, a restore or a peer.
  void begin(const configurations& reported, node_id self);

  bool empty() const { return all_.empty(); }
  const configurations& all() const { return all_; }
  /// Returns the number of the latest configuration; 0 is the initial one.
  uint64_t number() const { return all_.empty() ? 0 : all_.latest().number(); }
  /// Returns whether this node was removed and has left. Its roles must not start again.
  bool has_left() const { return left_; }

  /// Returns whether it has left, and no successor has taken its name and address. Only such a successor is a sign of healing.
  bool is_retired(const node_description& self) const;
  bool is_member(node_id node) const { return !all_.empty() && all_.latest().find(node) != nullptr; }
  /// Returns whether the node was a member and has been removed.
  bool was_removed(node_id node) const {
    return !is_member(node) && !all_.empty() && (all_.latest().has_removed(node) || all_.knows(node));
  }

  /// Adopts these configurations if they are later than the known ones. Returns whether they were. Node `self` leaves if its
  /// removal is so old that they have dropped its id, because it would otherwise look like a joiner.
  bool learn(const configurations& reported, node_id self = 0);
  /// Records the slot of a replica's latest durable snapshot. Ignores replicas that are not members.
  void note_durable(node_id replica, slot_number latest);
  /// Returns the current replicas that have reported no durable snapshot of all slots of earlier configurations.
  node_set replicas_without_snapshot() const;

  /// Returns whether enough current replicas have such a snapshot (section 4.2). The data of removed nodes is then not needed.
  bool is_self_sufficient() const;

  /// Returns whether the latest configuration has added this node, and still needs the other old members instead of it. That ends
  /// with the node's own snapshot, or when all `connected` replicas have theirs.
  bool awaits_snapshots(node_id node, const node_set& connected) const;

  /// Returns whether the node was removed and is not needed. A replica at the same address cannot run, so it is not awaited.
  bool may_leave(node_id node) const;

  /// Call it for the directory that a restore creates. See `cluster::awaits_acceptor`.
  void mark_restored() { is_restored_ = true; }
  bool is_restored() const { return is_restored_; }
  void leave() { left_ = true; }
  /// Returns a disk job that stores the current state. The job may outlive this object. Run jobs in the order of their creation.
  std::function<caf::error()> remember(disk& files, const std::filesystem::path& directory, uint64_t cluster_id) const;

  /// Returns `file` with its nodes replaced by the current members. Node `self` is always included, as `file` describes it.
  cluster now(const cluster& file, node_id self) const;
  /// Returns a warning for each node whose address in the cluster file differs from the decided one.
  std::vector<std::string> address_mismatches(const cluster& file, node_id self) const;
  /// Returns the first node with a Paxos role that only the file or only the configuration names, or `nullopt`.
  std::optional<std::string> contradiction(const cluster& file) const;
  /// Returns an error text if the file gives `self` other Paxos roles than the decided configuration, or `nullopt`. The
  /// node must not start with such a file.
  std::optional<std::string> role_mismatch(const cluster& file, node_id self) const;

private:
  configurations all_;
  configurations initial_; // empty if this node joined later
  bool left_ = false;
  bool is_restored_ = false;                 // until a second acceptor becomes a member
  std::map<node_id, slot_number> snapshots_; // by replica: slot_out of its latest durable snapshot
};

/// Returns the member with its stored address and Paxos roles. The rest comes from `file`, if that names the node.
node_description description_of(const member& node, const cluster& file);

/// Returns the node as the latest configuration that contains it describes it, or null if none does.
const member* last_description(const configurations& all, node_id node);

/// Returns whether a member with this id runs at another address than the stored one. Its directory may then be a copy.
bool has_moved(const configurations& all, node_id node, const endpoint& runs_at);

/// Returns whether the node `self`, which runs at `runs_at`, may connect to the stored address of `other`. A node that has moved
/// may be a copy, so it trusts only addresses that were decided with or after its own move.
bool trusts_stored_address(const configurations& all, node_id self, const endpoint& runs_at, node_id other);

/// Returns whether the lists have different configurations with the same number.
bool contradict(const configurations& first, const configurations& second);

/// Returns the reason why a node that has left cannot start.
std::string removed_node_error(const std::string& name, const std::filesystem::path& directory);

} // namespace synod
