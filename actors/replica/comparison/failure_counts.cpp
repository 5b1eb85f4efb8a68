#include "synod/actors/replica/comparison/failure_counts.hpp"

#include "synod/actors/role/machine/state_machine.hpp"

#include <algorithm>
#include <set>

namespace synod {

namespace {

int64_t second_of(int64_t log_time_ms) {
  return log_time_ms / 1000;
}

} // namespace

void failure_counts::restart(slot_number slot_out, int64_t log_time_ms) {
  own_ = {second_of(log_time_ms) + 1, second_of(log_time_ms), slot_out};
}

void failure_counts::add(slot_number slot_out, int64_t log_time_ms, uint64_t writes) {
  own_.slot_out = slot_out;
  own_.last_second = second_of(log_time_ms);
  if (writes == 0 || own_.last_second < own_.first_second)
    return;
  own_.counts[own_.last_second] += writes * hash_for_digest({}, slot_out);
  if (own_.counts.size() > max_seconds)
    own_.first_second = own_.counts.extract(own_.counts.begin()).key() + 1;
}

void failure_counts::on_report(schema::StateDigest::Reader report) {
  auto failed = report.getFailedWrites();
  if (report.getQuarantined() || !report.hasFailedWrites() || failed.getCounts().size() > max_seconds)
    return forget(report.getNode());
  auto& known = others_[report.getNode()] = {failed.getFirstSecond(), failed.getLastSecond(), failed.getSlotOut()};
  for (auto count : failed.getCounts())
    known.counts[count.getSecond()] = count.getSum();
}

bool failure_counts::has_failures() const {
  return !own_.counts.empty() || std::ranges::any_of(others_, [](auto& other) { return !other.second.counts.empty(); });
}

void failure_counts::write(schema::FailedWrites::Builder to) const {
  to.setFirstSecond(own_.first_second);
  to.setLastSecond(own_.last_second);
  to.setSlotOut(own_.slot_out);
  auto list = to.initCounts(static_cast<unsigned>(own_.counts.size()));
  for (unsigned i = 0; auto [second, writes] : own_.counts) {
    list[i].setSecond(second);
    list[i++].setSum(writes);
  }
}

std::map<int64_t, std::map<node_id, uint64_t>> failure_counts::comparable(const node_set& replicas) const {
  std::set<int64_t> seconds;
  for (auto& [second, writes] : own_.counts)
    seconds.insert(second);
  for (auto& [node, other] : others_)
    for (auto& [second, writes] : other.counts)
      seconds.insert(second);
  std::map<int64_t, std::map<node_id, uint64_t>> found;
  for (auto second : seconds)
    for (auto& [node, other] : others_) {
      auto is_known = second >= std::max(own_.first_second, other.first_second);
      auto is_finished = second < std::min(own_.last_second, other.last_second);
      if (replicas.contains(node) && is_known && (is_finished || own_.slot_out == other.slot_out))
        found[second][node] = other.count_of(second);
    }
  return found;
}

failure_counts::verdict failure_counts::judge(const node_set& replicas, node_id self) const {
  auto worst = verdict::none;
  for (auto& [second, counts] : comparable(replicas))
    worst = std::max(worst, state_comparison::vote(own_.count_of(second), counts, replicas, self));
  return worst;
}

node_set failure_counts::differing(const node_set& replicas) const {
  node_set found;
  for (auto& [second, counts] : comparable(replicas))
    for (auto [node, writes] : counts)
      if (writes != own_.count_of(second))
        found.insert(node);
  return found;
}

} // namespace synod
