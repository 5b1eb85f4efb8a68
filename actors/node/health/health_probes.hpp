// Finds out what a node can serve now.
#pragma once

#include "synod/actors/node/health/link_watch.hpp"
#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/leader_info.hpp"
#include "synod/actors/role/replica_lag.hpp"
#include "synod/messages/roles.hpp"

#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <vector>

namespace synod {

/// The reasons not to rely on a node that no probe shows.
struct node_weaknesses {
  uint32_t crashes = 0;          ///< `crash_count::in_loop` of this node
  bool awaits_snapshots = false; ///< `membership::awaits_snapshots` of this node
  node_set without_snapshot{};   ///< the replicas that would need the acceptors of an earlier configuration after a restart
};

/// Plans a node's probes, and judges its health from their answers. The state of links would not suffice, because a frozen peer
/// stays connected for 20 s. In each round, there are two kinds of probes:
///
/// - AskHighest to each acceptor. The replies show whether a majority answers, and how many acceptors the cluster can spare. A
///   read alone would not show that, because it needs only a quorum, and with a lease no acceptor at all.
/// - A read at the local replica, which shares its read round with the reads of clients. A node with clients also reads at the
///   other replicas if it has no replica, or one that does not serve.
///
/// An answer counts for `timing::probe_lifetime` from the moment when its probe was sent. A node therefore turns unready within
/// that time, and stays ready during shorter pauses, such as an election. A lease makes elections longer, so a read counts for
/// that much longer, but only while a majority answers. A read does not age while its replica is `working`,
/// or one long command would make all nodes unready.
///
/// Late answers only make the node *busy*. The node is *cut off* if its links to a majority are lost (`link_watch`).
///
/// Bounds: one entry for each connected acceptor and replica. A replica gets no further read until it has answered, or until
/// `retry_pause` has passed. The answers to its latest `max_reads_in_flight` reads count.
class health_probes {
public:
  using time_point = caf::actor_clock::time_point;

  static constexpr std::chrono::seconds retry_pause{10};
  static constexpr size_t max_reads_in_flight = 30;

  struct probe {
    caf::strong_actor_ptr to;
    caf::message content;
  };

  /// `lease` is the option of [leader], which delays elections.
  health_probes(node_description self, timing times, std::chrono::milliseconds lease)
    : self_{std::move(self)},
      lifetime_{times.probe_lifetime()},
      read_lifetime_{lifetime_ + lease},
      links_{times.silent_rounds()} {}

  /// Call for each role that becomes reachable or unreachable, including the local ones.
  void on_peer(const peer& change);
  /// Returns the probes to send now. Call it in each round, and after `on_peer` and `on_read`.
  std::vector<probe> due(time_point now);

  /// Call it in each round. `active` has this node, and those from which bytes have arrived since the previous call.
  /// Returns the result of `judge`, with the round.
  message<schema::Health> end_round(const configuration& members, const node_set& active, time_point now,
                                    const node_weaknesses& known = {},
                                    const std::function<void(schema::Health::Builder)>& add = {});
  void on_health_of_peer(schema::Health::Reader health);

  void on_highest(schema::Highest::Reader highest, time_point now);
  /// Returns false if the replies belong to no probe in flight.
  bool on_read(schema::QueryReplies::Reader replies);
  void on_report(const message<schema::Performed>& report);
  /// Notes that this node or another one is about to stop. For another node, the note lasts until it disconnects.
  void on_stopping(node_id node) { stopping_.insert(node); }
  /// Keeps the node unready until the same role reports that it is ready.
  void on_readiness(const role_readiness& reported);
  bool is_stopping() const { return stopping_.contains(self_.id); }

  /// Returns when the latest read that the local replica has answered was sent, or `nullopt` if there is none.
  std::optional<time_point> last_read() const {
    return replicas_.contains(self_.id) ? replicas_.at(self_.id).answered : std::nullopt;
  }

  const link_watch& links() const { return links_; }
  /// Returns the acceptors of `members` that have answered recently.
  node_set answering(const configuration& members, time_point now) const;

  /// `members` is the latest configuration. `linked` has the reachable nodes; it matters only
  /// for nodes without an acceptor.
  message<schema::Health> judge(const configuration& members, const node_set& linked, time_point now,
                                const node_weaknesses& known = {}) const;

  /// Writes what the replicas of other nodes have reported about their memory.
  void write_peer_memory(const configuration& members, schema::NodeStatus::Builder to) const;

  /// Drops all handles.
  void clear();

private:
  struct acceptor_state {
    caf::strong_actor_ptr handle;
    time_point next{};                     // of the next probe
    std::optional<time_point> confirmed{}; // when the latest answered probe was sent
    bool can_vote = false;
  };
  struct memory_setting {
    std::string name;
    uint64_t bytes;
    uint64_t max_bytes;
  };
  struct replica_state {
    caf::strong_actor_ptr handle;
    std::map<uint64_t, time_point> in_flight{}; // when each unanswered read was sent, by its number
    std::optional<time_point> asked{};
    std::optional<time_point> answered{};    // when the latest answered read was sent
    std::optional<time_point> confirmed{};   // the same, plus the rounds of work since
    std::optional<slot_number> front_slot{}; // its slot_out, while the replica counts for the front
    uint32_t lag_ms = unknown_lag_ms;        // from its latest report, or from its node's Health
    schema::ReplicaCondition condition{};    // likewise
    message<schema::Performed> report{};     // may be null
    std::optional<leader_info> leader{};     // from its node's Health
    std::vector<memory_setting> memory{};    // likewise
    unsigned failed_rounds = 0;              // consecutive rounds in which it did not serve
    unsigned slow_rounds = 0;                // the same, while another replica did
  };

  bool is_recent(const std::optional<time_point>& sent, time_point now) const { return sent && now - *sent < lifetime_; }
  /// A replica that is only behind still answers.
  static bool is_out_of_service(const replica_state& replica) { return !is_serving(replica.condition) && !is_behind(replica); }
  static bool is_behind(const replica_state& replica) { return replica.condition == schema::ReplicaCondition::BEHIND; }
  bool is_usable(const replica_state& replica, const configuration& members, time_point now) const;
  bool serves(const replica_state& replica, time_point now) const;
  bool is_cut_off(const configuration& members, time_point now) const;
  bool needs_other_replicas() const;
  slot_number front(const configuration& members) const;
  const replica_state* serving_replica(const configuration& members, time_point now) const;
  std::optional<leader_info> leader_of_peers() const;
  node_set voters(const configuration& members, time_point now) const;
  std::string why_no_reads(const configuration& members, time_point now, const node_weaknesses& known) const;
  std::string why_no_writes(const configuration& members, time_point now) const;
  size_t failures_tolerated(const configuration& members, const node_set& linked, time_point now,
                            const node_weaknesses& known) const;
  bool is_busy(const configuration& members, time_point now) const;
  void write_replicas(schema::Health::Builder health, time_point now) const;
  void write_health(schema::Health::Builder health, const configuration& members, const node_set& linked, time_point now,
                    const node_weaknesses& known) const;

  node_description self_;
  std::chrono::milliseconds lifetime_;
  std::chrono::milliseconds read_lifetime_;
  link_watch links_;
  std::map<node_id, acceptor_state> acceptors_;
  std::map<node_id, replica_state> replicas_;
  std::set<node_id> stopping_;
  std::map<std::string, std::string> unready_reasons_; // by local role
  uint64_t reads_ = 0;
};

} // namespace synod
