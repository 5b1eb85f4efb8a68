#include "synod/actors/node/members/healing.hpp"

#include "synod/actors/node/members/change.hpp"

#include <spdlog/spdlog.h>

namespace synod {

healing::step healing::on_tick(const change_context& node) {
  waiting_.clear();
  step next;
  if (!node.self.has("replica") || !node.members.is_member(node.self.id))
    return next;
  for (auto& old : node.latest().nodes()) {
    auto joiners = node.links.joiners_named(old.name);
    if (joiners.empty() || node.connected().contains(old.id))
      continue;
    next.to_dial.push_back(old.id);
    auto dialled = std::ranges::find(joiners, node.links.found_instead_of(old.id), &member::id);
    auto& successor = dialled == joiners.end() ? joiners.front() : *dialled;
    auto delayed = delay_of(old, successor, node);
    if (!delayed && next.proposal.empty())
      next.proposal = proposal_of(with_member(node.latest(), successor));
    waiting_.emplace(old.name, delayed.value_or(delay{false, "the members are deciding the change"}));
  }
  return next;
}

std::optional<healing::delay> healing::delay_of(const member& old, const member& successor, const change_context& node) const {
  if (node.has_voted_as_copy(old.id)) // A replacement would end the alarm older-copy-voted.
    return delay{true, voting_copy_error(old.name)};
  if (!has_same_address(old, successor) || !has_same_roles(old, successor))
    return delay{true, "it has another address or other roles; add the node, or stop the new node"};
  if (!node.config.self_healing)
    return delay{true, "self-healing is off; add the node"};
  if (replaced_at_.contains(old.name) && node.now - replaced_at_.at(old.name) < node.config.healing_interval)
    return delay{
      true, "the previous replacement was less than healing-interval ago; check that its volume is mounted, and add the node"};
  if (node.links.found_instead_of(old.id) != successor.id) // Any process can announce an address.
    return delay{false, fmt::format("it must first answer at {}:{}; if it runs elsewhere, stop it", old.host, old.port)};
  if (auto refusal = refusal_of(with_member(node.latest(), successor), node))
    return delay{refusal->what != change_refusal::kind::lag, refusal->text};
  node_set lost; // These replicas report no snapshot, so waiting for them could block every replacement.
  for (auto replica : node.latest().replicas())
    if (!node.connected().contains(replica))
      lost.insert(replica);
  if (node.awaits_snapshots(lost))
    return delay{false, "the replicas must first take snapshots of the previous change"};
  return std::nullopt;
}

void healing::on_change(const configuration& before, const configuration& after, change_context::time_point now) {
  std::erase_if(replaced_at_, [&](auto& entry) { return !after.find(entry.first); });
  for (auto& node : after.nodes())
    if (auto* old = before.find(node.name); old && old->id != node.id) {
      log_.warn("node {0} was replaced by a node with a new data directory; unless you did that, check its disk; peer={0}",
                node.name);
      replaced_at_[node.name] = now;
      waiting_.erase(node.name);
      ++replacements_;
    }
}

void healing::describe(schema::NodeStatus::Builder status, status_entries& entries) const {
  entries.counter("replacements", replacements_,
                  "Members that were replaced by a node of the same name with a new data directory");
  entries.problem("replacing", false, {}).problem("not-replaced", false, {}); // Each code needs a series.
  auto list = status.initReplacements(static_cast<unsigned>(waiting_.size()));
  unsigned i = 0;
  for (auto& [name, delayed] : waiting_) {
    list[i].setNode(name);
    auto text = fmt::format("node {} has a new data directory, and {} a member by itself: {}", name,
                            delayed.needs_operator ? "does not become" : "becomes", delayed.text);
    list[i].setText(text);
    list[i++].setNeedsOperator(delayed.needs_operator);
    entries.problem(delayed.needs_operator ? "not-replaced" : "replacing", true, text);
  }
}

} // namespace synod
