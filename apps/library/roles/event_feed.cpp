#include "synod/apps/library/roles/event_feed.hpp"

#include "synod/apps/library/roles/role.hpp"

namespace synod {

event_feed::event_feed(role_lifecycle_ptr role, const role_context& context)
  : context_{context}, waiting_{std::move(role), [](auto& next) { next.first->deliver(next.second); }} {}

void event_feed::add(const std::vector<paxos_event::kind>& kinds, callback deliver) {
  uint32_t mask = 0;
  for (auto what : kinds)
    mask |= 1u << what;
  observers_.push_back({mask, std::move(deliver)});
  hooks_.add_sink(*this, mask);
}

void event_feed::on_event(const paxos_event& event) {
  constexpr int64_t warning_interval_us = 10'000'000;
  auto now_us = context_.environment->wall_clock_us();
  auto numbered = event;
  numbered.node = context_.self.node;
  numbered.time += std::chrono::microseconds{now_us};
  for (auto& to : observers_) {
    if ((to.kinds >> event.what & 1) == 0)
      continue;
    numbered.number = ++to.events;
    if (waiting_.size() < basic_role::max_waiting_events) {
      waiting_.push({&to, numbered});
    } else if (++dropped_; now_us >= next_warning_us_) {
      next_warning_us_ = now_us + warning_interval_us;
      context_.environment->log().warn("role {} handles the events of Paxos too slowly, so some are dropped: dropped={}",
                                       context_.role, dropped_);
    }
  }
}

void event_feed::describe(status_entries& to) const {
  to.counter("events dropped", dropped_, "Events of Paxos that this role has missed, because too many were waiting");
}

} // namespace synod
