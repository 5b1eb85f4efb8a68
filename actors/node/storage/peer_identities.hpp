// Detects peers whose data directory is an older copy.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/disk.hpp"
#include "synod/messages/log.capnp.h"

#include <compare>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string>

namespace synod {

/// The starts of a node, as its data directory records them. An older copy of the directory lacks the later ones.
struct directory_history {
  struct start {
    /// The incarnation in the upper half, so that later starts have higher numbers; random in the lower half.
    uint64_t number = 0;
    uint64_t record_number = 0; ///< the last record of the acceptor's log at this start

    auto operator<=>(const start&) const = default;
  };

  static constexpr size_t max_starts = 1000;

  std::vector<start> starts;  ///< the most recent starts, oldest first
  uint64_t record_number = 0; ///< the last record of the log that is known to be durable

  /// Returns the number of the latest start, or 0 if there is none.
  uint64_t current() const { return starts.empty() ? 0 : starts.back().number; }

  /// Returns whether this history includes the start `seen.number`, and the log reached `seen.record_number` before the next
  /// start. Once `starts` is full, an unknown start may have been dropped. It is then accepted if `seen.record_number` is at most
  /// the oldest start's record.
  bool contains(start seen) const;

  /// Returns whether the acceptor has certainly promised or voted after this history departed from the one that has `missing`.
  bool has_written_without(start missing) const;
};

/// Durably remembers the data directories of other nodes, by node id. A peer with an older copy of its directory has lost
/// promises and votes. Such a peer must be refused, because otherwise a majority could decide a slot a second time.
///
/// An older copy has the right id, but its history lacks a start or a record that some node has seen. A peer's
/// start is stored before any of its messages is accepted. The last durable record of its log is stored every second. Reports of
/// third nodes are kept apart from this node's own evidence, because a third node may have accepted a copy.
///
/// Two cases go undetected: a copy that lacks only the last second, and a copy that starts while all nodes that know
/// better are down.
///
/// Stored in the file `nodes` of the data directory, as a durable message (schema::KnownNodes) that is written in place. The file
/// has one entry for each present or recent member with an acceptor or a leader.
class peer_identities {
public:
  static constexpr const char* file_name = "nodes";

  struct entry {
    std::string name;
    directory_history::start seen{};     ///< the latest start that this node has accepted, with its last known durable record
    directory_history::start reported{}; ///< the latest other start that a third node has accepted
    bool has_voted_as_copy = false;      ///< an older copy has taken part, so acknowledged writes may have been lost
    uint64_t address = 0;                ///< hash of the address that the node announced in `seen`

    bool was_at(const endpoint& announced) const;
    bool operator==(const entry&) const = default;
  };

  using entries = std::map<node_id, entry>;

  /// Loads the file, or creates it if it does not exist. Blocks.
  caf::error open(disk& files, const std::filesystem::path& directory);

  const entries& all() const { return peers_; }

  /// Returns the node's entry, or null if there is none.
  const entry* find(node_id node) const;

  /// Returns whether `history` lacks a known start of that node, or a record of an earlier start. The peer itself checks the
  /// records of its current start, because they may advance while a hello is in flight.
  bool is_older_copy(node_id node, const directory_history& history) const;

  // -- learning -------------------------------------------------------------------

  /// Notes a start that the node itself has presented. Requires that its history is no older copy.
  void accept(node_id node, const std::string& name, uint64_t start, const endpoint& announced = {});

  /// Notes a third node's entry. Returns whether it has a start or a record that the node must still be checked against.
  bool add_report(node_id node, const entry& reported);

  /// Notes the last durable record of the peer's log. Does nothing unless this node has accepted the start `latest.number`.
  void note_record(node_id node, directory_history::start latest);

  void note_voting_copy(node_id node);

  /// Drops the entries of nodes that none of these configurations contains, so that replacements cannot fill the file.
  void keep_only(const configurations& members) {
    std::erase_if(peers_, [&](auto& known) { return !members.knows(known.first); });
  }

  // -- storing --------------------------------------------------------------------

  /// Counts the changes that must be durable before any role talks to the peer: all except records and reported starts.
  uint64_t revision() const { return revision_; }
  bool is_durable() const { return durable_revision_ == revision_; }
  bool is_durable(uint64_t revision) const { return durable_revision_ >= revision; }

  /// Returns whether anything has changed since the last call of `store`.
  bool has_changed() const { return has_changed_; }

  /// Returns a disk job that stores all entries. The job may outlive this object. Run jobs in the order of their creation.
  std::function<caf::error()> store(disk& files);

  /// Call it after a job from `store` has succeeded, with the revision at the job's creation.
  void stored(uint64_t revision) { durable_revision_ = revision; }

  /// Calls `store`, runs its job and calls `stored`. Blocks.
  caf::error store_now(disk& files);

  void write(schema::KnownNodes::Builder to) const;

  directory_history own; ///< this node's own history, for its hellos

private:
  entry* find_or_add(node_id node, const std::string& name);
  void add_revision();

  std::filesystem::path path_;
  entries peers_;
  uint64_t revision_ = 0;
  uint64_t durable_revision_ = 0;
  bool has_changed_ = false;
};

/// Returns whether peers track this node's data directory. Only acceptors and leaders have state whose loss breaks safety.
bool is_remembered(const auto& node) {
  return node.has("acceptor") || node.has("leader");
}

/// Returns the entries by id.
peer_identities::entries entries_of(schema::KnownNodes::Reader source);

directory_history history_of(capnp::List<schema::Start>::Reader starts, uint64_t record_number);
void write(const directory_history& source, capnp::List<schema::Start>::Builder to);

/// The error text for a node with an older copy of its data directory.
std::string older_copy_error(const std::string& node);

/// The error text for a directory that has `data_directory::second_cluster_file`.
std::string second_cluster_error(const std::filesystem::path& mark);
/// The problem text for a node that has taken part with an older copy of its data directory.
std::string voting_copy_error(const std::string& node);

} // namespace synod
