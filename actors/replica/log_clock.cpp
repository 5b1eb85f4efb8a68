#include "synod/actors/replica/log_clock.hpp"

#include "synod/messages/batch.hpp"

#include <algorithm>
#include <utility>

namespace synod {

void log_clock::advance(int64_t now_us) {
  auto elapsed = std::exchange(is_running_, true) ? std::max<int64_t>(0, now_us - at_us_) : 0;
  at_us_ = std::max(at_us_, now_us);
  log_us_ += elapsed;
  if (!cluster_)
    return;
  auto lag = std::max<int64_t>(0, cluster_->at_least_us + at_us_ - log_us_);
  auto ahead = std::max<int64_t>(0, log_us_ - cluster_->at_most_us - at_us_);
  // Carry fractions of a microsecond over. Otherwise frequent calls would round every correction down to zero.
  auto slew_budget = elapsed * slew_per_thousand + slew_remainder_;
  slew_remainder_ = slew_budget % 1000;
  auto max_slew = slew_budget / 1000;
  log_us_ += lag > std::chrono::microseconds{jump_threshold}.count() ? lag : std::clamp(lag - ahead, -max_slew, max_slew);
}

void log_clock::on_log_time(int64_t log_time, time_point now) {
  advance(us(now));
  log_time = bounded_time(log_time);
  log_us_ = std::max(log_us_, log_time * 1000);
}

void log_clock::on_cluster_time(int64_t at_least, int64_t at_most, time_point now) {
  advance(us(now));
  at_least = bounded_time(at_least);
  at_most = bounded_time(at_most);
  cluster_ = offsets{at_least * 1000 - us(now), at_most * 1000 - us(now)};
}

std::optional<int64_t> log_clock::read(time_point now) {
  advance(us(now));
  return cluster_ ? std::optional{log_us_ / 1000} : std::nullopt;
}

std::optional<int64_t> log_clock::read_lower_bound(time_point now) {
  auto time = read(now);
  return time ? std::optional{std::min(*time, (cluster_->at_least_us + at_us_) / 1000)} : std::nullopt;
}

} // namespace synod
