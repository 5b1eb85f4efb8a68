#include "synod/actors/redis/gateway/master_choice.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace synod {

void master_choice::set_ready(int64_t wall_clock_ms) {
  if (self_.rank != 0)
    return;
  self_.rank = static_cast<uint64_t>(std::max<int64_t>(wall_clock_ms, 1));
  for (auto& [node, other] : others_)
    self_.rank = std::max(self_.rank, other.content.rank + 1);
}

void master_choice::on_report(candidate other) {
  auto node = other.node;
  if (other.rank == 0)
    others_.erase(node);
  else
    others_[node] = {std::move(other)};
}

void master_choice::start_round() {
  for (auto& [node, other] : others_)
    ++other.silent_rounds;
  std::erase_if(others_, [](auto& entry) { return entry.second.silent_rounds >= max_silent_rounds; });
}

const master_choice::candidate* master_choice::master() const {
  if (self_.rank == 0)
    return nullptr;
  auto* oldest = &self_;
  for (auto& [node, other] : others_)
    if (std::tie(other.content.rank, node) < std::tie(oldest->rank, oldest->node))
      oldest = &other.content;
  return oldest;
}

std::vector<master_choice::candidate> master_choice::others() const {
  std::vector<candidate> all;
  for (auto& [node, other] : others_)
    all.push_back(other.content);
  return all;
}

std::optional<master_choice::change> master_choice::take_change() {
  auto* present = master();
  if (!present)
    return std::nullopt;
  auto before = std::exchange(announced_, *present);
  if (!before || before->node == present->node)
    return std::nullopt;
  return change{before->address, present->address};
}

} // namespace synod
