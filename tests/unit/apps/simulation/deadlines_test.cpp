#include "machine_calls.hpp"
#include "simulation/session_table.hpp"

#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/machine/layout.hpp"
#include "synod/apps/simulation/runs/run.hpp"
#include "synod/simulation.hpp"

#include <doctest/doctest.h>

namespace synod::deadlines_test {

namespace {

using namespace std::chrono_literals;
using namespace test;

std::unique_ptr<state_machine> made(const state_machine_definition& definition) {
  return definition.make(option_values{definition.options}, 0);
}

struct count_calls {};

/// Never moves its deadline.
struct forgetful {
  int64_t calls = 0;

  std::optional<step::time> next_deadline() const { return step::time{5s}; }
  void on_deadline(step&) {
    if (++calls == 2)
      throw std::out_of_range{"a mistake"};
  }
  int64_t query(const count_calls&) const { return calls; }
};

} // namespace

TEST_CASE("a deadline that does not advance gets a limited number of calls, and a pause before the next batch") {
  auto described = machine<forgetful>("forgetful").command<count_calls>("calls");
  auto subject = made(described);
  for (int64_t now : {4999, 5000, 5100, 5200}) {
    machine_context at{.now = now, .version = 1};
    subject->begin_batch(at);
    CHECK(subject->traits().expiry->next_deadline() == (now < 5000 ? 5000 : now + 100));
  }
  CHECK(simulation::query(described, *subject, count_calls{}) == 2 + 2 * 1024);
}

TEST_CASE("the quiet time before the version of the deadlines is no outage") {
  auto described = sessions_machine().deadlines(since{2});
  auto subject = made(described);
  builder<schema::Reply> ignored;
  apply_to(subject, std::vector<std::string_view>{"keep", "client", "900000"}, reply{*ignored});
  auto granted_after = [&](int64_t now, uint16_t version) {
    machine_context at{.now = now, .version = version, .elapsed_ms = 5000};
    subject->begin_batch(at);
    return simulation::query(described, *subject, count_granted_ms{});
  };
  CHECK(granted_after(10'000, 1) == 0);
  CHECK(granted_after(15'000, 2) == 0);
  CHECK(granted_after(20'000, 2) == 5000);
}

TEST_CASE("a release that adds deadlines must declare their version") {
  auto first = sessions_machine<endless_sessions>().layout();
  CHECK(layout_conflict(sessions_machine().layout(), first, "the other", layout::scope::all)
          .value_or("")
          .contains(".deadlines(synod::since{"));
  CHECK_FALSE(layout_conflict(sessions_machine().deadlines(since{2}).layout(), first, "the other", layout::scope::all));
}

TEST_CASE("replicas reach deadlines at the same positions, under all faults and through an upgrade") {
  auto first = sessions_machine<endless_sessions>();
  auto second = sessions_machine().deadlines(since{2});
  registry known = built_in();
  known.add(second);
  auto load = simulation::examples(second, keep_alive{"a", 1}, keep_alive{"b", 40}, keep_alive{"c", 700}, keep_alive{"d", 3000},
                                   count_sessions{}, count_granted_ms{});
  auto has_granted = false;
  load.check = [&](const state_machine& state, auto) {
    has_granted = has_granted || simulation::query(second, state, count_granted_ms{}) > 0;
    return std::nullopt;
  };
  load.earlier = {first, load.next};
  simulation::run_options options{.user_workload = &load, .nodes = 3, .clients = 2, .draws_faults = false, .virtual_time = 30s};
  options.faults.set();
  for (; options.seed <= 4 || (!has_granted && options.seed < 20); ++options.seed) // Some runs never raise the version.
    CHECK_MESSAGE(simulation::run(options, known).broken.value_or(simulation::violation{}).text == "", options.seed);
  CHECK(has_granted);
}

} // namespace synod::deadlines_test
