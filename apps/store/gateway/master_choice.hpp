// Chooses the node that SENTINEL names as the master.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/messages/client.capnp.h"
#include "synod/messages/status.hpp"

#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <vector>

namespace synod {

/// Every ready gateway can serve every client. All gateways should still name the same node, because a client cannot notice by
/// itself that its node is frozen. The other gateways must send it `+switch-master`.
///
/// A client that moves sends its unanswered commands again, and continues. A first copy that arrived afterwards would undo its
/// later writes. **The master therefore changes only when no command on its connections can take effect.** For that reason it
/// cannot follow the leader: an election takes 0.5 s, but a silent gateway keeps its session for 2 s.
///
/// Gateways exchange reports in each round of probes, and adopt the `appointment` with the highest term. There are three ways to
/// a new one, which names the leader's node, or else the *candidate* with the lowest id:
///
/// - A master that shuts down appoints its successor after its last command (`hand_over`).
/// - While no gateway trusts the master, each asks its replica for the owners of the open sessions. A gateway appoints a
///   successor when the master has no session. The replicas close that session after a silence. A gateway asks them to close it
///   earlier if the master's process has ended, or if the master cannot serve (`evicted`). The request names the session, because
///   the master may restart before a majority can decide. The session of its new process gets `grace_rounds` of its own.
/// - The first master is appointed when every owner of a session has reported that it knows none, or after a silence.
///
/// Bound: one entry for each connected gateway.
class master_choice {
public:
  /// A master is distrusted after so many silent rounds.
  static constexpr unsigned max_trusted_silence = 2;
  /// The rounds for which a gateway may lack readiness before it is evicted as the master, or skipped as the first one.
  static constexpr unsigned grace_rounds = 3;

  struct candidate {
    node_id node = 0;
    endpoint address;                   ///< for clients
    std::optional<endpoint> sentinel{}; ///< of its `sentinel_port`
  };
  struct appointment {
    uint64_t term = 0;
    candidate master;
  };
  /// The latest status of another gateway.
  struct report {
    std::optional<candidate> as_candidate{}; ///< `nullopt` if it cannot be the master
    std::optional<appointment> latest{};
    bool trusts_master = false;
    uint64_t session = 0;
  };
  struct change {
    endpoint from;
    endpoint to;
  };

  master_choice(node_id self, endpoint address) : self_{self, std::move(address)} {}

  /// This gateway becomes a candidate when its node is ready, and stays one while the node is only busy. The master also stays
  /// one while it stops, or `uses_remote_replica`, because an eviction would disconnect clients that it still serves.
  void on_health(schema::Health::Reader health, bool uses_remote_replica = false);
  /// Sets the session for this gateway's reports.
  void set_session(uint64_t own) { session_ = own; }
  void on_report(node_id from, const report& content);
  void on_disconnect(node_id other);
  void on_session_owners(schema::SessionOwners::Reader owners);
  /// Appoints another candidate if this gateway is the master. Requires that no further command of a client will take effect.
  void hand_over();

  const candidate& self() const { return self_; }
  bool is_master() const { return latest_ && latest_->master.node == self_.node; }
  /// Returns the master for new clients. Returns null if there is none, if it reports that it cannot serve, or if this gateway is
  /// no candidate.
  const candidate* master() const { return is_candidate_ && latest_ && !has_master_resigned() ? &latest_->master : nullptr; }
  /// Returns whether a new master is expected within moments, so that clients should wait for it. Lasts at most `grace_rounds`.
  bool expects_master() const { return is_vacant() && (!master() || vanished_) && vacant_rounds_ <= grace_rounds; }
  /// Returns the other candidates, in the order of their ids.
  std::vector<candidate> others() const;

  /// Writes this gateway's report, except for its addresses.
  void write(schema::GatewayFacts::Builder facts) const;
  /// Writes the requests to the replica.
  void write(schema::Alive::Builder alive) const;
  /// Returns whether the report or the requests have changed since the previous call. They should then be sent at once.
  bool take_news();
  /// Returns the change of the master since the previous call, or `nullopt` if there is none to announce. A gateway does not
  /// announce its own replacement, or one that it has missed. Its subscribers have moved by then, and would move again.
  std::optional<change> take_change();

private:
  struct other_gateway : report {
    unsigned silent_rounds = 0;
    unsigned session_rounds = 0; // since its first report of a session

    bool is_audible() const { return silent_rounds < max_trusted_silence; }
  };

  struct disconnection {
    node_id leader; // at that time
    unsigned rounds = 0;
  };

  void count_round(schema::ProbeRound::Reader round);
  void note_master_session();
  void adopt(const appointment& next);
  void fill_vacancy();
  void appoint_successor(uint64_t term);

  const other_gateway* find(node_id node) const;
  bool trusts_master() const;
  bool is_vacant() const;
  bool can_appoint_first() const;
  bool is_master_fenced() const;
  bool has_master_resigned() const;
  bool has_master_ended() const;
  node_id evicted() const;
  const candidate* successor() const;

  candidate self_;
  bool is_candidate_ = false;
  bool has_handed_over_ = false;
  bool disks_stop_writes_ = false;
  uint64_t session_ = 0;
  uint64_t master_session_ = 0; // the latest one that may be closed early; 0 if it is unknown
  node_id leader_ = 0;
  unsigned max_silent_rounds_ = timing{}.silent_rounds();
  std::map<node_id, other_gateway> others_;
  std::optional<appointment> latest_;

  std::optional<disconnection> vanished_; // of the master, without an earlier silence
  unsigned vacant_rounds_ = 0;
  std::optional<std::set<node_id>> session_owners_; // during a vacancy; 0 means an unknown gateway
  slot_number owners_slot_ = 0;

  std::tuple<uint64_t, node_id, bool, bool, bool, node_id, uint64_t> reported_{}; // by `take_news`
  std::optional<candidate> announced_;
};

} // namespace synod
