// Both sides of a request of synod-ctl, and the checks before every membership change.
#pragma once

#include "synod/actors/node/health/link_watch.hpp"
#include "synod/actors/node/links/link_table.hpp"
#include "synod/actors/node/storage/peer_identities.hpp"

namespace synod {

/// A node's knowledge at one moment.
struct change_context {
  using time_point = link_table::time_point;

  const cluster& config; ///< with the current members
  const node_description& self;
  const membership& members;
  const link_table& links;
  const link_watch& watch;
  const peer_identities& known;
  const cluster& file = config; ///< with the addresses of the cluster file
  time_point now{};
  message<schema::Performed> report{};   ///< the local replica's latest report; null before the first one
  std::optional<time_point> last_read{}; ///< when the latest read that the local replica has answered was sent
  cluster_version newest{};              ///< the newest version that this program supports
  engine_version engine = 0;             ///< of this program's state machine

  node_set connected() const { return links.active_since({}, now); }
  /// Returns the connected nodes that are not lost, and have sent something after `since`.
  node_set reachable(time_point since = {}) const { return watch.reachable(links.active_since(since, now)); }
  const configuration& latest() const { return members.all().latest(); }
  bool has_voted_as_copy(node_id other) const { return known.find(other) && known.find(other)->has_voted_as_copy; }
  slot_number slot_out() const { return report ? report->getBelow() : 1; }
  bool latest_applies() const { return report && slot_out() >= members.all().latest_from(); }
  cluster_version version_in_use() const { return report ? cluster_version::of(*report) : cluster_version{}; }
  engine_choice engine_in_use() const { return report ? engine_choice::of(*report) : engine_choice{}; }
  /// Returns whether the latest configuration is not self-sufficient, and a replica other than the `lost` ones can change that.
  bool awaits_snapshots(const node_set& lost) const;
};

/// A reason not to propose a configuration now.
struct change_refusal {
  enum class kind {
    invalid,   ///< waiting does not help
    no_quorum, ///< too few nodes answer
    lag,       ///< a replica must perform more slots
  };

  kind what;
  std::string text;
};

/// Returns why `next` must not be proposed, or `nullopt`. Only reachable nodes count. An operator may have just stopped one,
/// so a request passes its start as `active_since`.
std::optional<change_refusal> refusal_of(const configuration& next, const change_context& node,
                                         change_context::time_point active_since = {});

/// Returns the message that makes the local replica propose `next`. The replica may drop it.
caf::message proposal_of(const configuration& next);

struct change_step {
  message<schema::ChangeState> reply;
  caf::message to_send{}; ///< for the local leader (move-leader) or the local replica; may be empty
};

/// Compares the goal of a request with the node's knowledge, and returns the next step. The node keeps no state. Any member can
/// therefore continue a change, and an abandoned change is never proposed later. `check_successor` settles competing proposals.
change_step answer_change(schema::Change::Reader request, const change_context& node);

/// The sender's side: builds the repetitions of one request.
class change_poller {
public:
  using time_point = change_context::time_point;

  message<schema::Change> next(schema::Change::Reader goal, time_point now);
  void on_reply(message<schema::ChangeState> reply);
  /// Call it before asking another process, which may need time to connect.
  void restart() { since_.reset(); }
  /// Returns the latest reply. Before the first one, the outcome is `WAITS`.
  schema::ChangeState::Reader state() const { return *state_; }

private:
  message<schema::ChangeState> state_;
  std::optional<time_point> since_;
};

} // namespace synod
