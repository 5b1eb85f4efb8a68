#include "synod/actors/leader/cluster_clock.hpp"

#include "synod/messages/batch.hpp"

#include <algorithm>
#include <vector>

namespace synod {

namespace {

int64_t ms(cluster_clock::time_point instant) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(instant.time_since_epoch()).count();
}

cluster_clock::interval shifted(cluster_clock::interval range, int64_t by) {
  return {range.at_least + by, range.at_most + by};
}

} // namespace

void cluster_clock::note(node_id node, int64_t wall_clock_ms, time_point now) {
  if (wall_clock_ms <= 0 || node == self_ || !members_.acceptors().contains(node))
    return;
  auto [known, fresh] = readings_.try_emplace(node);
  auto& reading = known->second;
  auto offset = bounded_time(wall_clock_ms) - ms(now);
  reading.received = now;
  if (fresh || offset > reading.offset || now - reading.since > sample_window) {
    reading.offset = offset;
    reading.since = now;
  }
}

std::optional<cluster_clock::interval> cluster_clock::median(int64_t local_ms, time_point now) {
  node_set sources;
  std::vector<int64_t> offsets;
  if (members_.acceptors().contains(self_)) {
    sources.insert(self_);
    offsets.push_back(local_ms - ms(now));
  }
  for (auto& [node, reading] : readings_)
    if (now - reading.received <= max_age || !estimate_) { // Old readings are better than no cluster time.
      sources.insert(node);
      offsets.push_back(reading.offset);
    }
  if (members_.quorum().satisfied_by(sources)) {
    std::sort(offsets.begin(), offsets.end());
    estimate_ = estimate{{offsets[(offsets.size() - 1) / 2], offsets[offsets.size() / 2]}, now};
  }
  return estimate_ ? std::optional{shifted(estimate_->offsets, ms(now))} : std::nullopt;
}

void cluster_clock::on_report(schema::ClusterTime::Reader reported, time_point now) {
  if (auto valid = interval_of(reported))
    set_from_leader(*valid, now);
}

void cluster_clock::set_from_leader(interval reported, time_point now) {
  estimate_ = estimate{shifted(reported, -ms(now)), now};
}

std::optional<bool> cluster_clock::check_local_clock(int64_t local_ms, time_point now) {
  if (!estimate_ || now - estimate_->when > max_age)
    return std::nullopt;
  auto offset = local_ms - ms(now);
  auto wrong = offset < estimate_->offsets.at_least - limit_.count() || offset > estimate_->offsets.at_most + limit_.count();
  if (wrong == wrong_)
    return std::nullopt;
  wrong_ = wrong;
  return wrong;
}

void write(const std::optional<cluster_clock::interval>& from, schema::ClusterTime::Builder to) {
  if (!from)
    return;
  to.setAtLeast(from->at_least);
  to.setAtMost(from->at_most);
}

std::optional<cluster_clock::interval> interval_of(schema::ClusterTime::Reader source) {
  if (source.getAtLeast() <= 0 || source.getAtMost() < source.getAtLeast())
    return std::nullopt;
  return cluster_clock::interval{bounded_time(source.getAtLeast()), bounded_time(source.getAtMost())};
}

} // namespace synod
