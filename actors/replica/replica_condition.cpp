#include "synod/actors/replica/replica_condition.hpp"

#include <algorithm>
#include <utility>

namespace synod {

replica_condition::replica_condition(milliseconds max_lag)
  : max_lag_{std::min<milliseconds>(max_lag, max_rounds * timing::probe_interval)} {}

void replica_condition::end_round(slot_number front, const facts& now) {
  if (!fronts_.empty() && fronts_.front() == 0) // The others may have advanced while this node was cut off.
    fronts_.clear();
  auto is_in_one_task = std::exchange(task_, now.task) == now.task && now.task;
  // A replica that catches up counts for the front as soon as it has reached this one, and would hide that others are ahead.
  if (is_in_one_task && front > 0 && !fronts_.empty())
    front = std::max(front, fronts_.front());
  remember(fronts_, front);
  remember(received_, now.received_below);
  task_time_ = is_in_one_task ? task_time_ + timing::probe_interval : milliseconds{0};
  blocked_time_ = now.is_in_blocking_call ? blocked_time_ + timing::probe_interval : milliseconds{0};
  auto is_slow_query = now.is_in_query && task_time_ >= slow_query_time;
  since_slow_query_ = is_slow_query ? milliseconds{0} : since_slow_query_ + timing::probe_interval;
  // A queue of long commands delays the next proposal too, so each new decision would hide the backlog for `max_lag_`.
  // A blocking call does not count, because a loaded database is nearly always in one.
  stays_busy_ = now.task && !now.is_in_blocking_call && busy_time(now.slot_out);
  // If clients left during one slow query, they would carry it to the next replica.
  auto is_excused = is_in_one_task || now.is_in_query || now.has_backlog || now.is_suspended;
  auto falls_behind = observed_lag(now.slot_out) >= max_lag_ && !is_excused;
  mark_rare<"replica: falls behind">(falls_behind && !was_behind_);
  was_behind_ = now.needs_snapshot || falls_behind || is_still_behind(now);
}

schema::ReplicaCondition replica_condition::judge(const facts& now) const {
  using condition = schema::ReplicaCondition;
  if (now.is_quarantined)
    return condition::QUARANTINED;
  if (now.is_loading)
    return condition::LOADING;
  if (is_machine_stalled() || now.is_stuck)
    return condition::STALLED;
  if (now.needs_snapshot || is_still_behind(now))
    return condition::BEHIND;
  return now.is_working ? condition::WORKING : condition::CURRENT;
}

uint32_t replica_condition::lag_ms(const facts& now) const {
  auto lag = observed_lag(now.slot_out);
  auto is_unknown = now.needs_snapshot || lag == std::ssize(fronts_) * timing::probe_interval;
  return is_unknown ? unknown_lag_ms : static_cast<uint32_t>(lag.count());
}

std::optional<timing::milliseconds> replica_condition::busy_time(slot_number slot_out) const {
  auto time = std::max(task_time_, time_ahead(received_, slot_out));
  return time >= max_lag_ || stays_busy_ ? std::optional{std::max(time, max_lag_)} : std::nullopt;
}

void replica_condition::remember(slot_history& history, slot_number slot) {
  history.push_front(slot);
  if (history.size() > max_rounds)
    history.pop_back();
}

timing::milliseconds replica_condition::time_ahead(const slot_history& history, slot_number slot_out) {
  auto reached = std::ranges::find_if(history, [slot_out](auto slot) { return slot <= slot_out; });
  return (reached - history.begin()) * timing::probe_interval;
}

} // namespace synod
