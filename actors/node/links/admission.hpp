// Decides when a node without usable data may start its roles, and in which cluster.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/messages/message.hpp"
#include "synod/messages/node.capnp.h"

namespace synod {

/// The cluster that a node has bootstrapped or found. The node is a member if `members` lists its id, and otherwise a joiner.
struct initial_cluster {
  uint64_t id = 0;
  configurations members;
  std::string shared_settings;
  bool is_id_used = false; ///< the node has run with its id before, so its directory is a copy from the time of its wait
};

/// Judges the answers of the other Paxos nodes of the cluster file, and of the seeds. Sends and stores nothing.
///
/// - An empty node enters the cluster of any peer that has one.
/// - The file's first Paxos node bootstraps a cluster once all others have answered "empty" in two rounds, with the same ids.
///   They were then all empty at one moment. After a single round, or with a majority, another cluster may exist.
///   A node answers "empty" only with auto-bootstrap, or while an operator permits it, because its volume may just be missing.
/// - The default limits of a new cluster follow from the memory of its smallest voting replica. A replica that cannot hold the
///   data of a running cluster waits.
/// - A node with an unusable directory never answers "empty". It enters its own cluster again once a member serves without it.
class admission {
public:
  struct applicant {
    cluster file; ///< with the cluster id and the node's id from the data directory
    std::string name;
    uint64_t random = 0;                 ///< for the id of a new cluster
    std::optional<std::string> defect{}; ///< why the directory is unusable; `nullopt` if it is empty
    bool has_left = false;               ///< the node knows that the members do not need its data
    bool is_unreadable = false;          ///< the defect is a failed read, so the data may be intact
  };

  struct answer {
    message<schema::Hello> hello; ///< null if the node is unreachable
    std::string problem{};        ///< why `hello` is null
  };
  using answers = std::map<std::string, answer>; ///< by `key_of`, for all `peers`

  explicit admission(applicant own) : own_{std::move(own)} {}

  const applicant& own() const { return own_; }
  const node_description& self() const { return *own_.file.find(own_.name); }
  /// Returns the nodes and the seeds to ask.
  std::vector<node_description> peers() const;
  static std::string key_of(const node_description& peer) { return peer.name.empty() ? to_string(peer.address) : peer.name; }
  /// Returns this node's answer to the polls of others.
  message<schema::Hello> hello() const;

  /// Returns whether the node has never belonged to a cluster, as far as its directory shows.
  bool is_new() const { return own_.file.id == 0 && !own_.defect; }
  /// Gives or withdraws an operator's permission.
  void permit_bootstrap(bool is_permitted) { is_permitted_ = is_permitted; }
  /// Overrides that permission and auto-bootstrap, while there is a sign of a cluster that the peers do not show.
  void forbid_bootstrap(bool is_forbidden) { is_forbidden_ = is_forbidden; }

  /// Returns the cluster to enter, or `nullopt` if the node must wait. The requests must have been sent after the previous call.
  std::optional<initial_cluster> on_poll(const answers& all);

  /// Returns the awaited nodes, the reason, and what the operator can do.
  const std::string& reason() const { return reason_; }
  const std::vector<std::string>& waits_for() const { return waits_for_; }
  /// Returns whether the latest poll has completed the first round, so that the next one should follow at once.
  bool is_confirming() const { return waits_for_.empty() && !first_round_.empty(); }

private:
  using peer_check = std::optional<std::string> (admission::*)(schema::Hello::Reader) const;

  bool may_bootstrap() const { return is_new() && !is_forbidden_ && (own_.file.auto_bootstrap || is_permitted_); }
  std::optional<initial_cluster> try_to_bootstrap(const answers& all);
  std::optional<initial_cluster> try_to_join(const answers& all);
  std::vector<message<schema::Hello>> select(const answers& all, peer_check check, std::string goal);
  std::optional<std::string> check_empty(schema::Hello::Reader hello) const;
  std::optional<std::string> check_memory(schema::Hello::Reader hello) const;
  uint64_t smallest_memory(const cluster& bootstrapped) const;
  std::optional<std::string> check_running(schema::Hello::Reader hello) const;
  std::optional<std::string> check_serving(schema::Hello::Reader hello, const configurations& members) const;

  applicant own_;
  bool is_permitted_ = false;
  bool is_forbidden_ = false;
  std::map<std::string, member> first_round_;    // complete or empty
  std::map<std::string, member> round_;          // the empty peers so far; a round may take several polls
  std::map<std::string, uint64_t> memory_bytes_; // of the empty peers
  std::string reason_ = "waiting for the answers of the other nodes";
  std::vector<std::string> waits_for_;
};

} // namespace synod
