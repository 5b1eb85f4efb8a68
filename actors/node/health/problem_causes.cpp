#include "synod/actors/node/health/problem_causes.hpp"

#include <algorithm>

namespace synod {

namespace {

bool has_code(const cluster_problem& problem, std::initializer_list<std::string_view> codes) {
  return std::ranges::contains(codes, problem.code);
}

bool concerns(const cluster_problem& problem, const std::string& node) {
  return node.empty() || problem.node == node || problem.peer == node;
}

bool explains(const cluster_problem& cause, const cluster_problem& effect) {
  if (cause.code == "slot-blocked" && has_code(effect, {"log-damaged", "replacing", "not-reached"}))
    return true;
  if (cause.code == "no-space-for-snapshot")
    return has_code(effect, {"replacing", "replica-behind", "disk-full"}) && effect.node == cause.node;
  if (cause.code == "snapshot-unreadable")
    return has_code(effect, {"state-lost", "replica-behind", "not-performed", "no-leader", "truncation-blocked"});
  if (cause.code == "replica-loading")
    return has_code(effect, {"no-leader", "truncation-blocked", "awaiting-snapshots"});
  if (cause.code == "machine-stalled")
    return has_code(effect, {"replica-behind", "replica-busy", "not-performed"}) && concerns(effect, cause.node);
  if (cause.code == "replica-stuck")
    return has_code(effect, {"replica-behind", "not-performed", "truncation-blocked", "awaiting-snapshots"});
  if (cause.code == "replica-busy")
    return has_code(effect, {"replica-behind", "not-performed"});
  if (effect.code == "truncation-blocked" && cause.code == "awaiting-snapshots")
    return true;
  if (cause.code == "older-copy-voted" && has_code(effect, {"node-refused", "not-replaced", "waiting"}))
    return true;
  if (cause.code == "state-lost" && effect.code == "data-lost")
    return true;
  if (cause.code == "disk-silent" && effect.code == "disk-slow")
    return effect.node == cause.node;
  if (effect.code == "leader-stalled")
    return has_code(cause, {"disk-slow", "disk-silent", "disk-full"});
  if (effect.code == "not-performed" && has_code(cause, {"disk-slow", "leader-stalled"}))
    return true;
  auto lacks_data = has_code(cause, {"data-lost", "different-clusters", "waiting", "replacing", "not-replaced"});
  auto is_absent = lacks_data || has_code(cause, {"not-reached", "not-connected", "node-refused", "role-silent"});
  auto stops_service = is_absent || has_code(cause, {"slot-blocked", "state-lost", "disk-silent"});
  if (has_code(effect, {"no-majority", "no-leader", "not-performed"}))
    return stops_service || cause.code == "no-majority";
  if (effect.code == "truncation-blocked")
    return is_absent || has_code(cause, {"disk-full", "replica-quarantined"});
  if (effect.code == "replica-behind")
    return (stops_service || has_code(cause, {"snapshot-loop", "replica-quarantined", "release-too-old"}))
           && (cause.node.empty() || concerns(cause, effect.node));
  if (has_code(effect, {"not-connected", "node-refused"}))
    return (lacks_data && concerns(effect, cause.node))
           || (cause.code == "node-refused" && concerns(effect, cause.node) && concerns(effect, cause.peer));
  if (has_code(effect, {"data-lost", "waiting", "replacing", "not-replaced", "not-a-member"}))
    return has_code(cause, {"data-lost", "different-clusters"}) && concerns(effect, cause.node);
  if (effect.code == "credentials-differ")
    return cause.code == "reload-failed";
  return effect.code == "file-differs" && has_code(cause, {"not-a-member", "not-replaced", "different-clusters"});
}

bool repeats(const cluster_problem& first, const cluster_problem& second) {
  if (first.code != second.code)
    return false;
  if (!first.peer.empty())
    return concerns(second, first.node);
  return first.text == second.text
         || has_code(first, {"no-leader", "store-full", "states-differ", "file-differs", "truncation-blocked", "slot-blocked",
                             "replica-busy", "different-clusters", "script-at-limit", "script-near-limit"});
}

} // namespace

void mark_consequences(std::vector<cluster_problem>& all) {
  // The node with the most broken links is the likeliest cause, so its problems are the last to be given up.
  std::vector<std::pair<ptrdiff_t, size_t>> order;
  order.reserve(all.size());
  for (size_t i = 0; i < all.size(); ++i)
    order.emplace_back(-std::ranges::count_if(all, [&](auto& link) { return !link.peer.empty() && concerns(link, all[i].node); }),
                       i);
  std::ranges::sort(order, std::greater{});
  for (auto [links, i] : order)
    all[i].is_consequence = std::ranges::any_of(all, [&effect = all[i]](auto& cause) {
      return &cause != &effect && !cause.is_consequence && (explains(cause, effect) || repeats(cause, effect));
    });
}

} // namespace synod
