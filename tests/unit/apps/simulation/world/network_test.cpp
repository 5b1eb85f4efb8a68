// Users' roles in the simulator.
#include "string_machine.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/hosting/error_handlers.hpp"
#include "synod/apps/library/roles/role_of.hpp"
#include "synod/apps/simulation/plan/workload.hpp"
#include "synod/apps/simulation/runs/run.hpp"

#include <doctest/doctest.h>

namespace synod::network_test {

namespace {

using namespace synod::simulation;

struct unregistered {};

struct counts {
  bool sends_unregistered = false;
  int answers = 0, failures = 0, lost_workers = 0, direct_handles = 0;
};

class worker : public caf::event_based_actor {
public:
  using event_based_actor::event_based_actor;
  caf::behavior make_behavior() override {
    return {[this](const caf::actor& claimed) { return claimed == current_sender(); }};
  }
};

/// Spawns a worker on every other node, and sends it requests without a timeout until one fails.
class employer : public caf::event_based_actor {
public:
  employer(caf::actor_config& config, remote_actors actors, node_id own, counts* seen)
    : event_based_actor{config}, actors_{std::move(actors)}, own_{own}, seen_{*seen} {}

  caf::behavior make_behavior() override {
    set_down_handler([this](const caf::down_msg&) { ++seen_.lost_workers; });
    return {[this](const peer& change) {
              if (change.role == "acceptor" && change.handle && change.node != own_)
                actors_.spawn<caf::actor>(this, change.node, "worker", {}, [this](auto hired) {
                  if (hired)
                    employ(*hired);
                });
            },
            [this](tick_atom, const caf::actor& hired) { ask(hired); }};
  }

private:
  void employ(const caf::actor& hired) {
    seen_.direct_handles += dynamic_cast<worker*>(caf::actor_cast<caf::abstract_actor*>(hired)) != nullptr;
    monitor(hired);
    if (seen_.sends_unregistered)
      send(hired, unregistered{});
    else
      ask(hired);
  }

  void ask(const caf::actor& hired) {
    request(hired, caf::infinite, caf::actor{this})
      .then(
        [this, hired](bool is_sender) {
          ++(is_sender ? seen_.answers : seen_.direct_handles);
          delayed_send(this, std::chrono::milliseconds{200}, tick_atom_v, hired);
        },
        [this](const caf::error&) { ++seen_.failures; });
  }

  remote_actors actors_;
  node_id own_;
  counts& seen_;
};

run_result run_employers(uint64_t seed, counts& seen) {
  auto known = test::with_strings();
  known.add_actor_type<worker>("worker");
  known.add(role_definition{
    "employer", "", {}, [&](auto& context) { return spawn_role<employer>(context, context.actors, context.self.node, &seen); }});
  workload load{"key-value", {}, {"employer"}, [](auto&, uint32_t) { return std::vector<std::string>{"GET", "n"}; }, {}};
  run_options options;
  options.seed = seed;
  options.user_workload = &load;
  options.clients = 1;
  options.virtual_time = std::chrono::seconds{15};
  return run(options, known);
}

} // namespace

TEST_CASE("simulated hosts answer requests, fail them with the link, and never share a handle") {
  counts seen;
  for (uint64_t seed = 1; seed <= 6; ++seed)
    CHECK_FALSE(run_employers(seed, seen).broken);
  CHECK(seen.answers > 100);
  CHECK(seen.failures > 0);
  CHECK(seen.lost_workers > 0);
  CHECK(seen.direct_handles == 0);
}

TEST_CASE("a message with an unregistered type fails the simulation") {
  counts seen{.sends_unregistered = true};
  auto broken = run_employers(1, seen).broken;
  REQUIRE(broken);
  CHECK(broken->text.contains("unregistered cannot be sent"));
}

} // namespace synod::network_test
