#include "latencies.hpp"

#include <algorithm>
#include <cmath>

namespace synod::bench {

namespace {

constexpr double shortest = 1, longest = 1e9; // microseconds
constexpr double precision = 1.01;

} // namespace

latencies::latencies()
  : buckets_{std::make_tuple(
      axis{static_cast<unsigned>(std::ceil(std::log(longest / shortest) / std::log(precision))), shortest, longest})} {}

void latencies::add(double microseconds, uint64_t times) {
  buckets_(boost::histogram::weight(times), std::clamp(microseconds, shortest, longest * 0.999));
  count_ += times;
  sum_ += microseconds * static_cast<double>(times);
  max_ = std::max(max_, microseconds);
}

double latencies::quantile(double share) const {
  auto wanted = static_cast<uint64_t>(std::ceil(share * static_cast<double>(count_)));
  double found = 0;
  auto done = false;
  each([&](double microseconds, uint64_t up_to) {
    if (!std::exchange(done, done || up_to >= wanted))
      found = microseconds;
  });
  return found;
}

void latencies::each(const std::function<void(double microseconds, uint64_t up_to)>& use) const {
  uint64_t up_to = 0;
  for (auto&& step : boost::histogram::indexed(buckets_))
    if (*step > 0)
      use(std::min(step.bin().upper(), max_), up_to += *step);
}

} // namespace synod::bench
