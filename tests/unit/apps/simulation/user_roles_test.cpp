// The roles of users in the simulator, and the mistakes of their authors.
#include "apps/store/with_redis.hpp"

#include "synod/apps/simulation/runs/processes.hpp"
#include "synod/apps/simulation/runs/run.hpp"
#include "synod/role.hpp"
#include "synod/simulation.hpp"

#include <doctest/doctest.h>

#include <future>

namespace synod::simulation::user_roles_test {

using namespace std::chrono_literals;

struct undeclared {
  int32_t number = 0;
};
auto inspect(auto& visit, undeclared& value) {
  return visit(value.number);
}

namespace {

using number_actor = caf::typed_actor<caf::reacts_to<int32_t>>;

/// Runs a script in its constructor.
struct constructed : role<number_actor> {
  using script = std::function<void(constructed&)>;
  explicit constructed(const script& run) { run(*this); }
  behavior_type make_behavior() override {
    return {[](int32_t) {}};
  }
};

registry with_role(const constructed::script& script) {
  auto known = test::with_redis();
  known.add(role_of<constructed>("mine", "", script));
  return known;
}

/// Runs the role on all nodes. Returns the violation, or an empty text.
std::string verdict_of(const constructed::script& script, const char* faults = "none") {
  workload load{"key-value", {}, {"mine"}, [](auto&, auto) { return std::vector<std::string>{"INCR", "n"}; }, {}};
  load.places = [](auto&, auto&) { return true; };
  run_options options;
  options.user_workload = &load;
  options.nodes = 3;
  options.draws_faults = false;
  REQUIRE(!parse_faults(faults, options.faults));
  options.virtual_time = 3s;
  auto broken = run(options, with_role(script)).broken;
  return broken ? broken->invariant + ": " + broken->text : "";
}

/// Lets a child send an undeclared type to the role on each other node.
void send_from_child(constructed& self, const std::function<void(const caf::error&)>& on_error) {
  self.watch_peers<number_actor>([&self, on_error](auto& other) {
    self.spawn<caf::linked>([on_error, to = caf::actor_cast<caf::actor>(other.handle)](caf::event_based_actor* child) {
      if (to)
        child->request(to, caf::infinite, undeclared{}).then([] {}, on_error);
    });
  });
}

} // namespace

TEST_CASE("a role may send the same command as the simulated clients") {
  int replies = 0;
  CHECK(verdict_of([&](auto& self) {
          self.every(1s, [&] { self.client().call_words({"INCR", "n"}).then([&](auto) { ++replies; }, [](auto&) {}); });
        })
        == "");
  CHECK(replies > 0);
}

TEST_CASE("the simulator names a constructor that throws on every node") {
  for (auto* faults : {"none", "kill,members,lost-disk"})
    CHECK(verdict_of([](auto&) { throw std::runtime_error{"no licence"}; }, faults)
            .ends_with("role mine failed to start: no licence"));
}

// The run has a process of its own, because its thread never ends.
TEST_CASE("the simulator refuses a detached child") {
  auto known = with_role([](constructed& self) { self.after(0s, [&] { self.spawn<caf::detached>([] {}); }); });
  CHECK(std::string{run_in_child({}, known).invariant} == "roles");
}

TEST_CASE("the simulator and a cluster in one process name an undeclared type in a child's message") {
  CHECK(verdict_of([](auto& self) { send_from_child(self, [](auto&) {}); }).contains("undeclared cannot be sent"));
  std::promise<caf::error> failure;
  std::once_flag first;
  local_cluster_options options;
  options.roles = {"mine"};
  auto on_error = [&](const caf::error& why) { std::call_once(first, [&] { failure.set_value(why); }); };
  local_cluster cluster{with_role([&](auto& self) { send_from_child(self, on_error); }), 2, options};
  CHECK(failure.get_future().get() == caf::sec::unknown_type);
}

TEST_CASE("the events of all nodes show each step that a decision needs, in the paper's order") {
  using enum paxos_event::kind;
  std::map<std::tuple<paxos_event::kind, ballot, slot_number>, node_set> steps;
  std::map<paxos_event::kind, size_t> counts;
  auto note = [&](const paxos_event& event) {
    auto has = [&](auto what, slot_number slot = 0) { return steps[{what, event.under, slot}].contains(event.node); };
    CHECK((event.what != adopted || has(scout_started)));
    CHECK((event.what != commander_started || (has(adopted) && !has(preempted) && !has(abandoned))));
    CHECK((event.what != decided || has(commander_started, event.slot)));
    steps[{event.what, event.under, event.what == scout_started || event.what == adopted ? 0 : event.slot}].insert(event.node);
    ++counts[event.what];
  };
  CHECK(verdict_of(
          [&](auto& self) {
            self.observe({scout_started, adopted, preempted, abandoned, commander_started, decided, promised, voted}, note);
          },
          "duel,partition")
        == "");
  for (auto what : {adopted, preempted, decided})
    CHECK(counts[what] > 0);
  for (auto& [step, nodes] : std::map{steps})
    if (auto [what, under, slot] = step; what == decided)
      CHECK((steps[{voted, under, slot}].size() >= 2 && !steps[{promised, under, 0}].empty()));
}

} // namespace synod::simulation::user_roles_test
