// A node's links to all its peers.
#pragma once

#include "synod/actors/node/links/peer_link.hpp"
#include "synod/actors/node/storage/membership.hpp"
#include "synod/actors/transport/remote_link.hpp"
#include "synod/messages/status.hpp"

#include <spdlog/fwd.h>

#include <random>
#include <set>

namespace synod {

/// A shorter absence of a peer, a majority or a leader is no problem.
constexpr std::chrono::seconds absence_warning_delay{5};

/// Decides which node connects, where and when, and reports absent and refused peers. Sends nothing.
///
/// Of two members, the one that was added later connects; on a tie, the one whose name sorts first. A joiner (a joining or
/// removed node) connects to all members, and no member connects to a joining node. A lost connection is retried with backoff.
///
/// Bounds: one link for each member plus `max_joiners`; `max_unauthenticated` names of refused non-members.
class link_table {
public:
  using time_point = peer_link::time_point;

  static constexpr size_t max_joiners = 64;
  static constexpr size_t max_unauthenticated = 64;

  /// The functions of the transport. The simulator replaces them.
  struct transport {
    std::function<connector_actor(const std::string& peer)> make_connector;
    decltype(&remote_link::close_of) close_of = remote_link::close_of;
    decltype(&remote_link::is_gone) is_gone = remote_link::is_gone;
    decltype(&remote_link::silence_of) silence_of = remote_link::silence_of;
  };

  /// `members` and `log` must outlive the table. `seed` determines the jitter.
  link_table(node_description self, const membership& members, transport functions, uint64_t seed, spdlog::logger& log);

  const std::map<node_id, peer_link>& all() const { return links_; }
  /// Returns null if there is no such link, for example because the peer was removed.
  const peer_link* find(node_id other) const { return links_.contains(other) ? &links_.at(other) : nullptr; }
  /// Returns null unless the link is up.
  const peer_link::up* connection_to(node_id other) const;
  bool leads_to(node_id other, const caf::strong_actor_ptr& actor) const;
  /// Returns this node and the connected peers that have sent something after `since`. A frozen process stays connected
  /// for a while, so a connection alone proves little.
  node_set active_since(time_point since, time_point now) const;
  /// Returns the node actors of the connected members.
  std::vector<caf::strong_actor_ptr> connected_members() const;
  /// Returns the connected joiners of that name, with the descriptions under which they can become members.
  std::vector<member> joiners_named(const std::string& name) const;
  /// Returns the node that has answered when this node last dialled the disconnected peer `other`, or 0.
  node_id found_instead_of(node_id other) const { return links_.contains(other) ? links_.at(other).found_instead : 0; }
  /// Returns whether another process is connected under the sender's id.
  bool is_second_process(schema::Hello::Reader hello) const;

  /// Gives every member a link, with its address in `config`. Returns the peers to which this node must start to connect.
  std::vector<node_id> add_members(const cluster& config, time_point now);
  /// Gives the sender a link unless it has one. Returns false if there are too many joiners.
  bool add_sender(schema::Hello::Reader hello);
  /// Drops the links that `is_obsolete` selects. Returns their connectors, which the caller must stop.
  std::vector<connector_actor> remove_if(const std::function<bool(node_id)>& is_obsolete);

  /// Returns the address for the next attempt, or `nullopt` if there is none now. Alternates between the cluster file's address
  /// and the stored one, because either may be out of date.
  std::optional<endpoint> next_address(node_id other, const cluster& file);
  /// Returns the next node of the file, or seed, to ask for later configurations, or `nullopt`. A node asks after the majority
  /// that it knows has been absent for `absence_warning_delay`. Skips the nodes that a link already connects to.
  std::optional<node_description> next_to_ask(const cluster& file, time_point now);
  /// Lets this node connect to a disconnected peer. Returns false if there is no such peer, or it has a connector already.
  bool add_connector(node_id other);
  /// Returns false, and changes nothing, unless the peer is disconnected, has a connector, and no attempt is in flight.
  bool start_attempt(node_id other) { return links_.contains(other) && links_.at(other).start_attempt(); }
  void end_attempt(node_id other) { links_.at(other).end_attempt(); }
  /// Notes which node has answered at the address of `other`.
  void note_reached(node_id other, node_id reached) { links_.at(other).found_instead = reached == other ? 0 : reached; }
  /// Exempts that start of the peer from the check of its address.
  void trust(node_id other, uint64_t start) { links_.at(other).trusted_start = start; }
  /// Ends the attempt to connect, and returns the pause before the next one.
  std::chrono::milliseconds back_off(node_id other, time_point now);
  /// Marks the sender's link as up. Returns a connector that the caller must stop, or null.
  connector_actor set_up(schema::Hello::Reader hello, caf::strong_actor_ptr sender);
  /// Marks the link as down, and returns the connection that has ended.
  peer_link::up set_down(node_id other, time_point now) { return links_.at(other).set_down(now); }
  /// Notes how far the peer's replica has performed.
  void note_progress(node_id other, bool has_caught_up) { links_.at(other).has_caught_up = has_caught_up; }

  /// Keeps the reason for the status, and logs it unless it repeats the previous one.
  void note_refusal(node_id other, const std::string& why, time_point now);
  void forget_refusal(node_id other) { links_.at(other).refused.reset(); }
  /// Notes why an attempt has reached no process. Logs a new cause if the absence was already reported.
  void note_failure(node_id other, const std::string& why);
  /// Logs the refusal of a node that has no link, once for each name.
  void note_unknown_node(const std::string& name, const std::string& why);
  /// Reports the problem different-clusters for as long as a refusal. `sender` is "node NAME at ADDRESS".
  void note_other_cluster(std::string sender, time_point now) { other_cluster_ = {std::move(sender), now}; }
  /// Logs and returns the peers that stay disconnected without a refusal, once for each absence. Call it every second.
  std::vector<node_id> report_absent(time_point now);
  /// Writes the connections to `status`, and their problems to `entries`.
  void describe(schema::NodeStatus::Builder status, status_entries& entries, time_point now) const;

private:
  bool connects_to(const member& other) const;

  node_description self_;
  const membership& members_;
  transport transport_;
  std::minstd_rand random_;
  spdlog::logger& log_;
  std::map<node_id, peer_link> links_;
  std::set<std::string> unauthenticated_;
  std::optional<std::pair<std::string, time_point>> other_cluster_; // the latest sender
  size_t file_position_ = 0;                                        // of `next_to_ask`
};

} // namespace synod
