#include "synod/actors/replica/silent_sessions.hpp"

#include <algorithm>
#include <set>

namespace synod {

bool silent_sessions::on_alive(schema::Alive::Reader alive) {
  if (gateways_.size() >= max_gateways && !gateways_.contains(alive.getNode()))
    return false;
  auto& report = gateways_[alive.getNode()];
  report = {alive.getNumber(), std::max(report.session, alive.getSession())};
  return true;
}

std::vector<uint64_t> silent_sessions::end_round(schema::ProbeRound::Reader round, const session_table& sessions) {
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

} // namespace synod
