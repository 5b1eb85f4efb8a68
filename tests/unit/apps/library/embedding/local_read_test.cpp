#include "apps/library/embedding/embedded_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::embedding_test {

namespace local_read_test {

struct checked_value {};
struct slow_value {};

std::atomic<bool> may_return = false; // from `slow_value`

struct gauge {
  int64_t total = 0;

  int64_t apply(const add& x) { return total += x.amount; }
  int64_t query(const checked_value&) const { throw command_error{"refused"}; }
  int64_t query(const value&) const { return total; }
  int64_t query(const slow_value&) const {
    while (!may_return)
      step::pause();
    return total;
  }
};

const auto gauging =
  machine<gauge>("gauge").command<add>("add").command<value>("value").command<checked_value>("checked").command<slow_value>(
    "slow");

void await_readiness(const basic_member& member) {
  status_when(member, [](auto& status) { return status.is_ready; });
}

TEST_CASE("a node without a majority answers local reads with a growing age, while its other calls wait") {
  local_cluster_options options;
  options.client.max_calls = 2;
  local_cluster cluster{counting, 3, options};
  cluster[0].client().call(add{5}).get();
  status_when(cluster[0], [&](auto& status) { return status.is_ready && cluster[0].read_local(value{}).get().value == 5; });
  cluster.stop(1);
  cluster.stop(2);
  auto cut = std::chrono::steady_clock::now();
  auto waiting = cluster[0].client().call(value{}, patience);
  CHECK_THROWS_AS(cluster[0].client().call(value{}, 300ms).get(), outcome_unknown);
  auto filling = cluster[0].client().call(add{1}, patience);
  CHECK_THROWS_AS(cluster[0].client().call(value{}).get(), not_performed); // The limit is reached.

  auto since_cut = std::chrono::steady_clock::now() - cut;
  auto [total, position, age] = cluster[0].read_local(value{}).get();
  CHECK(total == 5);
  CHECK(age >= since_cut);
  status_when(cluster[0], [](auto& status) { return !status.lag; });
  CHECK_THROWS_WITH_AS(cluster[0].read_local(value{}, 250ms).get(), doctest::Contains{"at most 250 ms"}, not_performed);
  CHECK(cluster[0].read_local(value{}, std::chrono::milliseconds::max()).get().position == position);

  cluster.start(1);
  CHECK(filling.get() == 6);
  waiting.get();
  for (auto& batch : cluster[0].client().subscribe<changed>(position))
    if (!batch.empty()) {
      CHECK(batch.front().value.total == 6);
      break;
    }
}

TEST_CASE("a restarted node refuses local reads until it has reached a majority") {
  local_cluster cluster{counting, 3};
  cluster[0].client().call(add{5}).get();
  for (size_t i : {0, 1, 2})
    cluster.stop(i);
  CHECK_THROWS_AS(cluster[0].read_local(value{}).get(), stopped);
  cluster.start(0);
  CHECK_THROWS_AS(cluster[0].read_local(value{}).get(), not_performed);
  cluster.start(1);
  await_readiness(cluster[0]);
  CHECK(cluster[0].read_local(value{}).get().value == 5);
}

TEST_CASE("an outdated state cannot refuse a local read that has a maximum age") {
  local_cluster cluster{gauging, 1};
  await_readiness(cluster[0]);
  CHECK_THROWS_AS(cluster[0].read_local(checked_value{}).get(), command_error);
  CHECK_THROWS_AS(cluster[0].read_local(checked_value{}, -1ms).get(), not_performed);
}

TEST_CASE("the age of a local read includes the time of its query, and the node keeps running meanwhile") {
  local_cluster cluster{gauging, 1};
  await_readiness(cluster[0]);
  may_return = false;
  auto slow = cluster[0].read_local(slow_value{});
  auto later = cluster[0].read_local(value{});
  CHECK(cluster[0].status().members.size() == 1);
  CHECK(later.wait_for(500ms) == wait_status::timeout);
  may_return = true;
  CHECK(slow.get().age >= 500ms);
  CHECK(later.get().value == 0);
}

} // namespace local_read_test

} // namespace synod::embedding_test
