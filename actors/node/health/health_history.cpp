#include "synod/actors/node/health/health_history.hpp"

#include "synod/actors/node/links/link_table.hpp"
#include "synod/messages/facts.hpp"

namespace synod {

bool health_history::note(schema::Health::Reader health, time_point now) {
  if (health.getHasMajority())
    majority_at_ = now;
  if (health.getLeader().size() > 0)
    leader_at_ = now;
  // After a start, the other nodes need some time to connect.
  auto patience = has_majority_ ? 2 * timing::probe_interval : absence_warning_delay;
  if (!health.getHasMajority() && now - majority_at_ < patience)
    return false;
  return std::exchange(has_majority_, health.getHasMajority()) != health.getHasMajority();
}

status_entries health_history::describe(schema::Health::Reader health, const configuration& members, size_t answering,
                                        std::chrono::milliseconds uptime, time_point now) const {
  status_entries all;
  all.flag("ready", why_unready(health).empty(), "Whether this node can serve reads now (/readyz)")
    .flag("ready for writes", why_unready(health, true).empty(), "Whether writes are accepted too (/readyz?write)")
    .flag("stopping", health.getIsStopping(), "Whether this node is about to stop")
    .flag("majority", health.getHasMajority(), "Whether a majority of acceptors answers this node")
    .gauge("failures tolerated", health.getFailuresTolerated(), "How many more nodes may fail before writes stop")
    .gauge("members", members.nodes().size(), "Nodes in the latest configuration")
    .gauge("members limit", configuration::max_nodes, "Limit for the nodes of a configuration")
    .gauge("acceptors", members.acceptors().size(), "Acceptors in the latest configuration")
    .gauge("answering acceptors", answering, "Acceptors that have answered a recent probe")
    .gauge("crashes in a row", health.getCrashes(), "Crashes of this node while it is in a crash loop; otherwise 0")
    .gauge("uptime ms", uptime, "Time since the roles have started");
  all.problem("no-majority", !health.getHasMajority() && now - majority_at_ >= absence_warning_delay,
              "no majority of acceptors answers this node; start or reconnect the missing acceptors");
  all.problem("no-leader", needs_leader_ && health.getLeader().size() == 0 && now - leader_at_ >= absence_warning_delay,
              "this node knows no active leader; check that a majority of acceptors is running and connected");
  all.problem(
    "role-unready", health.hasUnreadyReason() && uptime >= absence_warning_delay,
    fmt::format("this node is unready because of {}; see the documentation of that role", health.getUnreadyReason().cStr()));
  return all;
}

} // namespace synod
