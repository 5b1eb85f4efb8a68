#include "synod/actors/replica/gathering.hpp"

#include <doctest/doctest.h>

#include <cmath>
#include <functional>
#include <random>
#include <set>

namespace synod::gathering_test {

using namespace std::chrono_literals;
using std::chrono::microseconds;

namespace {

/// A proposer with one slot in flight, and its clients.
struct model {
  static constexpr auto decision_time = 400us;

  std::vector<microseconds> return_times{}; // of the clients that wait for each reply
  double independent_per_decision = 0;

  /// Returns the mean time from the arrival of a command to its decision, in decision times.
  double mean_latency(bool gathers) const {
    constexpr size_t independent = SIZE_MAX, commands = 50'000;
    std::mt19937_64 random{1}; // NOLINT(bugprone-random-generator-seed, cert-msc32-c, cert-msc51-cpp): the test must repeat.
    std::exponential_distribution<> pause{std::max(independent_per_decision, 1e-9) / decision_time.count()};
    gathering subject{gathers ? 1ms : 0ms};
    gathering::time_point now{};
    std::multiset<std::pair<gathering::time_point, size_t>> future{{now + microseconds{std::lround(pause(random))}, independent}};
    for (size_t client = 0; client < return_times.size(); ++client)
      future.emplace(now + 2 * decision_time * client / return_times.size(), client);
    std::vector<std::pair<gathering::time_point, size_t>> queued;
    uint64_t arrived = 0, answered = 0;
    auto advance_to = [&](gathering::time_point end) {
      for (now = end; future.begin()->first <= end; ++arrived) {
        auto [time, client] = queued.emplace_back(future.extract(future.begin()).value());
        if (client == independent)
          future.emplace(time + microseconds{std::lround(pause(random))}, independent);
      }
    };
    std::chrono::duration<double> total{0};
    while (answered < commands) {
      while (queued.empty() || subject.delays(arrived, now))
        advance_to(std::min(future.begin()->first, queued.empty() ? future.begin()->first : subject.until().value_or(now)));
      subject.on_proposed(arrived);
      auto batch = std::exchange(queued, {});
      advance_to(now + decision_time);
      subject.on_decided(batch.size(), arrived, decision_time, now);
      answered += batch.size();
      for (auto [since, client] : batch) {
        total += now - since;
        if (client != independent)
          future.emplace(now + return_times[client], client);
      }
    }
    return total / answered / decision_time;
  }
  double gain() const { return mean_latency(false) / mean_latency(true); }
};

} // namespace

TEST_CASE("clients that wait for each reply need about one decision time for a write, instead of almost two") {
  for (const size_t count : {2, 4, 16}) {
    model clients;
    while (clients.return_times.size() < count)
      clients.return_times.push_back(30us + 5us * clients.return_times.size());
    CHECK(clients.mean_latency(false) > 1.7);
    CHECK(clients.mean_latency(true) < 1.15);
  }
}

TEST_CASE("independent clients lose less than 1 % by gathering, at any rate and next to a waiting client") {
  for (const double rate : {0.1, 0.3, 1.0, 2.0, 4.0, 16.0}) {
    CAPTURE(rate);
    CHECK(model{{}, rate}.gain() > 0.99);
    CHECK(model{{50us}, rate}.gain() > 0.99);
  }
}

TEST_CASE("clients that return after a decision time lose less than 1 % by gathering, and so do the near ones next to them") {
  CHECK(model{{500us, 510us, 520us, 530us}}.gain() > 0.99);
  CHECK(model{{50us, 20ms, 20ms, 21ms}}.gain() > 0.99);
  CHECK(model{{50us, 60us, 700us, 720us}}.gain() > 0.99);
}

TEST_CASE("a wait ends after the decision time, or at its limit if the round trip is long") {
  gathering subject{1ms};
  const gathering::time_point now{1h};
  subject.on_decided(8, 0, 400us, now);
  CHECK(subject.delays(7, now + 399us));
  CHECK_FALSE(subject.delays(7, now + 400us));
  CHECK_FALSE(subject.delays(8, now));
  subject.on_decided(8, 0, 50ms, now);
  CHECK((subject.until() == now + 1ms));
}

} // namespace synod::gathering_test
