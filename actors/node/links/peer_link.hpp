// The state of the connection to one peer.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/flow/backoff.hpp"
#include "synod/actors/role/timing.hpp"
#include "synod/actors/transport/connector.hpp"
#include "synod/messages/roles.hpp"
#include "synod/messages/versions.hpp"

#include <optional>
#include <variant>

namespace synod {

/// A link outlives its connections. Either node may connect, and both may do so at once.
///
///     down --start_attempt--> connecting --end_attempt--> down
///     down or connecting --set_up--> up --set_down--> down, or connecting if this node's attempt is still in flight
///
/// A refusal is no state, because it may concern another process that claims to be the connected peer.
class peer_link {
public:
  using time_point = caf::actor_clock::time_point;

  struct down {};
  /// This node's connection attempt, or its hello, is in flight.
  struct connecting {};
  /// Both nodes have accepted the hello, from which the fields come.
  struct up {
    caf::strong_actor_ptr actor; ///< the peer's node actor
    uint64_t start = 0;          ///< the number of the peer's current start
    endpoint announced{};
    cluster_version newest{}; ///< the newest version that the peer supports
    engine_version engine = 0;
    std::vector<std::string> roles{};
    bool is_joiner = false;   ///< the peer has not been a member since it connected
    bool has_attempt = false; ///< the peer has connected while an attempt of this node was in flight
  };

  struct refusal {
    std::string reason;
    time_point time;
  };

  /// Returns null unless the link is up.
  const up* connection() const { return std::get_if<up>(&state_); }
  bool has_attempt() const;

  /// Returns false, and changes nothing, unless the link is down and has a connector.
  bool start_attempt();
  void end_attempt();
  void set_up(up established);
  /// Notes that the connected peer is a member.
  void note_member() { std::get<up>(state_).is_joiner = false; }
  /// Returns the connection that has ended.
  up set_down(time_point now);

  std::string name;
  endpoint address;
  connector_actor connector;      ///< null if the peer connects to this node
  std::string failure;            ///< why the latest attempt has reached no process; empty otherwise
  std::optional<refusal> refused; ///< the latest refusal by either node
  bool has_caught_up = false;     ///< as the peer's replica has last reported it
  uint64_t trusted_start = 0;     ///< a start of the peer whose address needs no check, because this node has reached it
  node_id found_instead = 0;      ///< another node that the latest attempt has reached
  bool uses_file_address = false; ///< the latest attempt used the cluster file's address instead of the decided one
  backoff retry{std::chrono::milliseconds{50}, timing::reconnect_pause};
  time_point absent_since{};
  bool is_absence_logged = false;

private:
  std::variant<down, connecting, up> state_;
};

} // namespace synod
