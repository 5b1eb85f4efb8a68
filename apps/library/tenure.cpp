#include "synod/apps/library/tenure.hpp"

#include <algorithm>

namespace synod {

bool tenure::is_held() const {
  std::lock_guard guard{mutex_};
  return clock_() < until_;
}

bool tenure::wait(time pause) const {
  check_may_wait("tenure::wait_for");
  std::unique_lock guard{mutex_};
  auto now = clock_();
  for (auto end = now + pause; now < std::min(end, until_); now = clock_())
    ended_.wait_for(guard, std::min(end, until_) - now);
  return now < until_;
}

bool tenure::grant_wait() {
  std::lock_guard guard{mutex_};
  auto now = clock_();
  if (now >= until_)
    cleanup_deadline_ = std::min(cleanup_deadline_, now + cleanup_time);
  return now < cleanup_deadline_;
}

void tenure::extend(time until) {
  std::lock_guard guard{mutex_};
  if (clock_() < until_)
    until_ = until;
}

void tenure::end() {
  std::lock_guard guard{mutex_};
  until_ = time::min();
  ended_.notify_all();
}

} // namespace synod
