#include "synod/apps/library/roles/decision_order.hpp"

namespace synod {

void decision_order::add(const message<schema::Pvalue>& decided, time_point now) {
  if (next_ == 0)
    next_ = decided->getSlot();
  if (decided->getSlot() >= next_ && waiting_.try_emplace(decided->getSlot(), arrival{decided, now}).second)
    bytes_ += decided.size_bytes();
}

message<schema::Pvalue> decision_order::take(time_point now) {
  if (waiting_.empty())
    return {};
  auto [slot, first] = *waiting_.begin();
  if (slot > next_ && now - first.time < max_wait && bytes_ <= max_bytes)
    return {};
  skipped_ += slot - std::exchange(next_, slot + 1);
  bytes_ -= first.decided.size_bytes();
  waiting_.erase(slot);
  return first.decided;
}

} // namespace synod
