// Detects peers whose data directory was wiped, replaced or rolled back.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/disk.hpp"
#include "synod/messages/log.capnp.h"
#include "synod/messages/message.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace synod {

/// The starts of a node, as its data directory records them. An older copy of the directory lacks the later ones.
struct directory_history {
  struct start {
    /// The incarnation in the upper half, so that later starts have higher numbers; random in the lower half.
    uint64_t number = 0;
    uint64_t record = 0; ///< the last record of the acceptor's log at this start
  };
  static constexpr size_t max_starts = 1000;

  std::vector<start> starts; ///< the most recent starts, oldest first
  uint64_t record = 0;       ///< the last record of the log that is known to be durable

  /// Returns whether this history includes the start `seen.number`, and the log reached `seen.record` before the next start. Once
  /// `starts` is full, an unknown start may have been dropped. It is then accepted if `seen.record` is at most the oldest start's
  /// record.
  bool contains(start seen) const;
};

/// Durably remembers the token of each peer's data directory, as first learned from that peer or from a third node. A peer that
/// later presents another token has lost its promises and votes. Such a peer must be refused, because otherwise a majority could
/// decide a slot a second time.
///
/// An older copy of a directory has the right token, and is detected by two other values. The peer's latest start is stored
/// before any of its messages is accepted. The last durable record of its log is stored every second.
///
/// Two cases go undetected: a copy that lacks only the last second, and a wiped node while all nodes that knew it are down.
///
/// Stored in the file `nodes` of the data directory, as a durable message (schema::KnownNodes) that is written in place. The file
/// has one entry for each peer with an acceptor or a leader.
class peer_identities {
public:
  static constexpr const char* file_name = "nodes";

  /// The token of a node's data directory and the number of the node's latest start that is known; 0 if none is.
  struct directory {
    directory(uint64_t of_token, uint64_t in_start = 0) : token{of_token}, start{in_start} {}
    bool operator==(const directory&) const = default;
    uint64_t token;
    uint64_t start;
  };
  using tokens = std::map<std::string, directory>; ///< by node name

  /// Loads the file, or creates it if it does not exist. Blocks.
  caf::error open(disk& files, const std::filesystem::path& directory);

  /// A node whose reported token differs from the remembered one.
  struct difference {
    std::string node;
    uint64_t known;
    uint64_t reported;
  };
  /// Returns the first node whose token differs from the remembered one, or `nullopt` if there is none.
  std::optional<difference> differs(const tokens& reported) const;
  /// Returns whether `history` lacks a start of that node that this node has seen, or a record of an earlier start. The peer
  /// itself checks the records of its current start, because they may advance while a hello is in flight.
  bool is_older_copy(const std::string& node, const directory_history& history) const;
  /// Returns whether all these identities are stored durably. If not, `remember` them before any role talks to these nodes.
  bool has(const tokens& reported) const;

  /// Adds the identities and returns a disk job that stores them. A known token never changes. The job may outlive this object.
  /// Run jobs in the order of their creation.
  std::function<caf::error()> remember(disk& files, const tokens& reported);
  /// Marks the identities as durable. Call it after the job from `remember` has succeeded.
  void remembered(const tokens& reported);
  /// Calls `remember`, runs its job and calls `remembered`. Blocks.
  caf::error remember_now(disk& files, const tokens& reported);
  /// Notes `latest.record` as the last durable record of the peer's log. Does nothing unless `latest.number` is the peer's latest
  /// known start.
  void note_record(const std::string& node, directory_history::start latest);
  /// Returns a disk job that stores the noted records, or null if none has changed.
  std::function<caf::error()> remember_records(disk& files);

  tokens all() const;
  void write(schema::KnownNodes::Builder to) const;

  directory_history own; ///< this node's own history, for its hellos

private:
  struct peer_entry {
    uint64_t token = 0;
    directory_history::start latest; // the latest known start, with its last known durable record
    bool is_durable = false;
  };

  block_ptr content() const;

  std::filesystem::path path_;
  std::map<std::string, peer_entry> peers_;
  bool has_new_records_ = false;
};

/// Returns whether peers track this node's data directory. Only acceptors and leaders have state whose loss breaks safety.
bool is_remembered(const node_description& described);

peer_identities::tokens tokens_of(schema::KnownNodes::Reader source);

directory_history history_of(capnp::List<schema::Start>::Reader starts, uint64_t record);
void write(const directory_history& source, capnp::List<schema::Start>::Builder to);

/// The error text for a node whose data directory was wiped or replaced.
std::string replaced_directory_error(const peer_identities::difference& mismatch);
/// The error text for a node with an older copy of its data directory.
std::string older_copy_error(const std::string& node);

} // namespace synod
