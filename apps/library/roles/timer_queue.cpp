#include "synod/apps/library/roles/timer_queue.hpp"

namespace synod {

uint64_t timer_queue::add(time_point deadline, std::chrono::nanoseconds interval, std::function<void()> callback) {
  timers_.emplace(++last_id_, timer{deadline, interval, std::make_shared<const std::function<void()>>(std::move(callback))});
  order_.emplace(deadline, last_id_);
  return last_id_;
}

void timer_queue::cancel(uint64_t id) {
  if (auto cancelled = timers_.extract(id))
    order_.erase({cancelled.mapped().deadline, id});
}

timer_queue::callback_ptr timer_queue::take(time_point now) {
  if (order_.empty() || order_.begin()->first > now)
    return nullptr;
  auto id = order_.extract(order_.begin()).value().second;
  auto& due = timers_.at(id);
  if (due.interval == due.interval.zero())
    return timers_.extract(id).mapped().callback;
  due.deadline += ((now - due.deadline) / due.interval + 1) * due.interval;
  order_.emplace(due.deadline, id);
  return due.callback;
}

std::optional<timer_queue::time_point> timer_queue::next_deadline() const {
  return order_.empty() ? std::nullopt : std::optional{order_.begin()->first};
}

} // namespace synod
