#include "synod/actors/replica/runner/attempts.hpp"

#include "synod/actors/role/hosting/worker.hpp"

namespace synod {

void write_attempt::begin(bool has_limits) {
  renew();
  has_limits_ = has_limits;
  is_overdue_.store(false, std::memory_order_relaxed);
  is_stop_requested_.store(false, std::memory_order_relaxed);
  tracker_.allow_time({});
}

bool write_attempt::decides_to_stop(limit exceeded) {
  if (worker::is_awaited()) // The replica stops, and drops the whole batch.
    return true;
  if (exceeded == limit::none || !has_limits_ || !tracker_.may_fail())
    return false;
  cause_ = exceeded == limit::space ? interruption_cause::DISK_SPACE : interruption_cause::WRITE_TIME;
  if (exceeded == limit::space) // Without a frontier, this may be a replay.
    return tracker_.frontier().has_value();
  is_overdue_ = true;
  return is_stop_requested_;
}

void write_attempt::allow_time(milliseconds time) {
  tracker_.allow_time(std::min<milliseconds>(time, std::chrono::years{1}) + std::chrono::minutes{1});
}

write_attempt::milliseconds write_attempt::longest_time() const {
  return tracker_.time_limit().count() > 0 ? tracker_.time_limit() * 3 / 4 : milliseconds::max();
}

} // namespace synod
