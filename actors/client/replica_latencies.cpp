#include "synod/actors/client/replica_latencies.hpp"

#include <algorithm>

namespace synod {

void replica_latencies::measurements::add_sample(time_point now) {
  samples.push_back(now - *asked);
  if (samples.size() > sample_count)
    samples.pop_front();
}

bool replica_latencies::start_probe(node_id replica, time_point now) {
  auto& measured = replicas_[replica];
  if (measured.asked)
    measured.add_sample(now);
  if (measured.asked && now - *measured.asked < retry_pause)
    return false;
  measured.asked = now;
  return true;
}

void replica_latencies::on_answer(node_id replica, time_point now) {
  auto found = replicas_.find(replica);
  if (found == replicas_.end() || !found->second.asked)
    return;
  found->second.add_sample(now);
  found->second.asked.reset();
}

std::optional<node_id> replica_latencies::faster_than(node_id current) const {
  auto used = replicas_.find(current);
  if (used == replicas_.end() || used->second.samples.size() < sample_count)
    return std::nullopt;
  auto best = std::ranges::min(used->second.samples);
  auto limit = std::min(best * 3 / 4, best - min_gain);
  std::optional<node_id> fastest;
  for (auto& [replica, measured] : replicas_)
    if (measured.samples.size() == sample_count && std::ranges::max(measured.samples) < limit) {
      limit = std::ranges::max(measured.samples);
      fastest = replica;
    }
  return fastest;
}

} // namespace synod
