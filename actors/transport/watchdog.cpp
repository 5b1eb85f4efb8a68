#include "synod/actors/transport/watchdog.hpp"

#include <pthread.h>

namespace synod {

watchdog::check::check(std::shared_ptr<watchdog> owner, std::function<void()> sample) : owner_{std::move(owner)} {
  std::lock_guard guard{owner_->mutex_};
  position_ = owner_->samples_.insert(owner_->samples_.end(), std::move(sample));
}

watchdog::check::~check() {
  std::lock_guard guard{owner_->mutex_};
  owner_->samples_.erase(position_);
}

watchdog::~watchdog() {
  {
    std::lock_guard guard{mutex_};
    is_stopped_ = true;
  }
  stopped_.notify_one();
  thread_.join();
}

void watchdog::run() {
  ::pthread_setname_np(::pthread_self(), "synod.watchdog");
  for (std::unique_lock guard{mutex_}; !stopped_.wait_for(guard, interval, [this] { return is_stopped_; });)
    for (auto& sample : samples_)
      sample();
}

} // namespace synod
