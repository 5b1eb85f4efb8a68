#include <synod/actors/library/embedding/run.hpp>
#include <synod/actors/library/follower.hpp>
#include <synod/actors/page/with_page.hpp>
#include <synod/actors/redis/with_gateway.hpp>
#include <synod/actors/redis/with_store.hpp>
#include <synod/actors/simulation/simulator.hpp>

struct learner : synod::follower {
  using follower::follower;
  int64_t count = 0;
  void on_decision(const decision&) override { ++count; }
  void describe(synod::status_entries& to) const override { to.counter("decisions", count, "Learned decisions"); }
};

int main(int argc, char** argv) {
  auto known = synod::with_page(synod::with_gateway(synod::with_store()));
  known.add(synod::role_of<learner>("learner", "counts decisions"));
  return synod::RUN(known, argc, argv); // run_dev, run_node or simulation::run_simulator
}
