#include "synod/actors/replica/silent_sessions.hpp"

#include <algorithm>

namespace synod {

bool silent_sessions::on_alive(schema::Alive::Reader alive, const caf::strong_actor_ptr& gateway) {
  if (gateways_.size() >= max_gateways && !gateways_.contains(alive.getNode()))
    return false;
  auto& report = gateways_[alive.getNode()];
  auto watcher = gateway ? gateway : report.watcher; // A leader may pass the same message back.
  report = {alive.getNumber(), std::max(report.session, alive.getSession()), 0, alive.getWantsOwners() ? watcher : nullptr};
  owners_[report.session] = alive.getNode();
  return true;
}

std::vector<uint64_t> silent_sessions::end_round(schema::ProbeRound::Reader round, const session_table& sessions) {
  // A lagging replica may not know the latest session of a gateway, but the next Alive names it again.
  std::erase_if(owners_, [&](auto& entry) { return !sessions.known(entry.first); });
  for (auto& [node, report] : gateways_) // A gateway may learn late that its session is open.
    if (auto opened = sessions.opened_by(report.number))
      owners_[*opened] = node;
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
