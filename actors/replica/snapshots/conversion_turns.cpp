#include "synod/actors/replica/snapshots/conversion_turns.hpp"

#include <algorithm>
#include <utility>

namespace synod {

void conversion_turns::set_own(stage present, time_point now) {
  if (std::exchange(own_, present) != present)
    own_since_ = now;
}

bool conversion_turns::needs_reports() const {
  return own_ == stage::WANTED
         || std::ranges::any_of(reports_, [](auto& entry) { return entry.second.reported == stage::WANTED; });
}

bool conversion_turns::may_start(const node_set& replicas, time_point now) const {
  auto agrees = [&](node_id other) {
    auto found = reports_.find(other);
    if (found == reports_.end() || now - found->second.received > max_report_age)
      return other == self_;
    return found->second.reported == stage::NONE || (found->second.reported == stage::WANTED && self_ < other);
  };
  return own_ == stage::WANTED && now - own_since_ >= notice && std::ranges::all_of(replicas, agrees);
}

} // namespace synod
