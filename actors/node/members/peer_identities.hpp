// Which data directory each other node has.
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

  std::vector<start> starts; ///< the last ones, in order
  uint64_t record = 0;       ///< the last record of the log that is known to be durable

  /// Returns whether another node can have seen this directory in that start, with `seen.record` durable. Only the last starts
  /// are recorded: an unknown start is accepted if `seen.record` is older than all of them.
  bool contains(start seen) const;
};

/// Remembers, durably, the token of the data directory that each other node had when this one met it first, or when one did that
/// told this one. A node that comes with another one later has lost what it had promised and accepted, so it must not be heard:
/// with its old votes forgotten, a majority might decide a slot a second time.
///
/// An older copy of a directory is detected by the latest start of the node, which is stored before any message of the node is
/// accepted, and by the last durable record of its log, which is stored every second. A copy that lacks only the last second is
/// not detected.
///
/// (Where all who had met a node are away, it is new to the others, as all are to each other when a cluster begins.)
///
/// Only of nodes with an acceptor or a leader: those promise and accept, and count their starts.
///
/// File `nodes` of the data directory: schema::KnownNodes, a durable message, written in place. One entry for each node of the
/// cluster file.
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
  using tokens = std::map<std::string, directory>; ///< by the node's name, which its greeting bears

  /// Reads them, from a file that is made if it is not there. Blocks.
  caf::error open(disk& files, const std::filesystem::path& directory);

  /// A node that others know, or that shows itself, with another directory than this one knows it with.
  struct difference {
    std::string node;
    uint64_t known;
    uint64_t told;
  };
  std::optional<difference> differs(const tokens& told) const;
  /// Returns whether `history` lacks a start of that node that this node has seen, or a record of an earlier one. The records of
  /// the present start are compared by the node itself: they may change while a greeting is sent.
  bool is_older_copy(const std::string& node, const directory_history& history) const;
  /// All of them are remembered. If not, `remember` them before their nodes are told or asked anything.
  bool has(const tokens& told) const;

  /// Gives what is to be written, which needs this object no more. Works are to be done in the order in which they were given.
  std::function<caf::error()> remember(disk& files, const tokens& told);
  /// That was written.
  void remembered(const tokens& told);
  /// All of that, for those who may wait. Blocks.
  caf::error remember_now(disk& files, const tokens& told);
  /// Notes the last durable record of that node's log in that start; ignored unless it is the latest start that this node knows.
  void note_record(const std::string& node, directory_history::start latest);
  /// Returns the work that stores these records, or null if none has changed.
  std::function<caf::error()> remember_records(disk& files);

  tokens all() const;
  void write(schema::KnownNodes::Builder to) const;

  directory_history own; ///< of this node

private:
  struct meeting {
    uint64_t token = 0;
    directory_history::start latest; // that this node has seen, with the last durable record since then
    bool durably = false;
  };

  block_ptr content() const;

  std::filesystem::path path_;
  std::map<std::string, meeting> met_;
  bool has_new_records_ = false;
};

/// It has something to forget.
bool is_remembered(const node_description& x);

peer_identities::tokens tokens_of(schema::KnownNodes::Reader x);

directory_history history_of(capnp::List<schema::Start>::Reader starts, uint64_t record);
void write(const directory_history& x, capnp::List<schema::Start>::Builder to);

/// What is told of a node with another data directory, and what to do.
std::string another_directory(const peer_identities::difference& x);
/// The error text for a node with an older copy of its data directory.
std::string older_copy(const std::string& node);

} // namespace synod
