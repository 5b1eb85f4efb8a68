#include "synod/actors/replica/silent_sessions.hpp"

#include "synod/actors/role/timing.hpp"

#include <algorithm>

namespace synod {

bool silent_sessions::on_alive(schema::Alive::Reader alive, const caf::strong_actor_ptr& gateway, node_id relay) {
  if (gateways_.size() >= max_gateways && !gateways_.contains(alive.getNode()))
    return false;
  auto& report = gateways_[alive.getNode()];
  auto watcher = gateway ? gateway : report.watcher; // A leader may pass the same message back.
  auto is_echo = !gateway && report.is_direct && report.relay_rounds == 0;
  report = {.number = alive.getNumber(),
            .session = std::max(report.session, alive.getSession()),
            .watcher = alive.getWantsOwners() ? watcher : nullptr,
            .is_direct = gateway || is_echo,
            .relay = gateway || is_echo ? alive.getNode() : relay,
            .repeated_bytes = alive.getRepeatedBytes()};
  owners_[report.session] = alive.getNode();
  return true;
}

std::vector<uint64_t> silent_sessions::end_round(schema::ProbeRound::Reader round, const session_table& sessions) {
  // A lagging replica may not know the latest session of a gateway, but the next Alive names it again.
  std::erase_if(owners_, [&](auto& entry) { return !sessions.known(entry.first); });
  for (auto& [node, report] : gateways_) // A gateway may learn late that its session is open.
    if (auto opened = sessions.opened_by(report.number))
      owners_[*opened] = node;
  for (auto& [node, report] : gateways_) // A leader that is cut off may stay the leader, so it needs fences too.
    report.relay_rounds = lists_node(round.getActiveNodes(), report.relay) ? 1 : report.relay_rounds + 1;
  if (!round.getCountsSilence())
    return {};
  std::set<uint64_t> in_use;
  for (auto& [node, report] : gateways_) {
    if (lists_node(round.getActiveNodes(), node))
      report.silent_rounds = 0;
    if (report.silent_rounds++ == 0)
      in_use.insert({report.session, sessions.opened_by(report.number).value_or(0)});
  }
  std::erase_if(gateways_, [&](auto& entry) { return entry.second.silent_rounds > round.getMaxSilentRounds(); });
  std::vector<uint64_t> silent;
  auto before = std::exchange(silent_rounds_, {});
  for (auto& [id, session] : sessions.all()) {
    if (session.keep_results || in_use.contains(id))
      continue;
    auto rounds = silent_rounds_[id] = before[id] + 1;
    if (rounds >= round.getMaxSilentRounds() && silent.size() < max_closings)
      silent.push_back(id);
  }
  return silent;
}

// On a link that stalls again and again, a large value would never arrive if each stall made the gateway repeat it.
std::vector<uint64_t> silent_sessions::to_fence(const session_table& sessions, bool only_direct) const {
  std::vector<uint64_t> due;
  for (auto& [node, report] : gateways_) {
    auto silence = (int64_t{report.relay_rounds} - 1) * timing::probe_interval;
    auto patience =
      timing::fence_silence + timing::allowance(report.repeated_bytes) / timing::probe_interval * timing::probe_interval;
    auto session = sessions.opened_by(report.number).value_or(report.session);
    if (silence >= patience && (report.is_direct || !only_direct) && sessions.known(session) && !sessions.is_fenced(session))
      due.push_back(session);
  }
  return due;
}

std::vector<uint64_t> silent_sessions::owned_by(node_id node, const session_table& sessions) const {
  std::vector<uint64_t> owned;
  for (auto [id, owner] : owners_)
    if (owner == node && sessions.known(id) && !sessions.keeps_results(id))
      owned.push_back(id);
  return owned;
}

std::set<node_id> silent_sessions::owners(const session_table& sessions) const {
  std::set<node_id> nodes;
  for (auto& [id, session] : sessions.all())
    if (!session.keep_results)
      nodes.insert(owners_.contains(id) ? owners_.at(id) : 0);
  return nodes;
}

std::vector<caf::strong_actor_ptr> silent_sessions::watchers() const {
  std::vector<caf::strong_actor_ptr> all;
  for (auto& [node, report] : gateways_)
    if (report.watcher)
      all.push_back(report.watcher);
  return all;
}

} // namespace synod
