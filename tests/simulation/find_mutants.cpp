// Runs the simulator with each mutant until a check fails, and prints the seed.
// Usage: find-mutants [--seeds mutants.md] [NAME ...]
//        find-mutants --table                   prints the content of mutants.md
//        find-mutants --run NAME [OPTION ...]   runs synod-sim with that mutant
#include "scheduler/workload.hpp"
#include "simulation/mutants.hpp"

#include "synod/actors/simulation/processes.hpp"
#include "synod/actors/simulation/scenarios/scenario.hpp"
#include "synod/actors/simulation/simulator.hpp"

#include <spdlog/fmt/fmt.h>

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <string>
#include <string_view>
#include <thread>

using namespace synod;
using namespace synod::test;

namespace {

constexpr uint64_t max_runs = 600;

constexpr const char* table_head =
  R"(Each row is a role with a deliberate bug (see `mutants/`), the simulator's check that detects it, and the number of runs needed
with seeds 1, 2, 3, ... The test `mutants` fails if a mutant survives 600 runs. `reads-earlier-round` runs with only the faults
that expose it: delay, duplicate and reorder. Mutants that name a scenario in `mutants/` run that scenario, and the others
run with random faults.

The last column changes with the roles and the simulator. The test tries the recorded seed first, so it is much faster with a
current table. To regenerate the table:
`build/release/bin/find-mutants --table > tests/simulation/mutants.md`.

| mutant | what is wrong | found by | runs |
|---|---|---|---|
)";

/// Returns the seed that has found this mutant according to `table`, or 1.
uint64_t recorded_seed(const std::string& table, const mutant& variant) {
  std::ifstream in{table};
  for (std::string row; std::getline(in, row);)
    if (row.starts_with(fmt::format("| `{}` |", variant.name)))
      return std::max<uint64_t>(1, std::strtoull(&row[row.rfind("| ") + 1], nullptr, 10));
  return 1;
}

/// Tries the seeds from 1 to `max_runs`, with `first_seed` and 1 swapped. Prints one row. Returns whether a check has failed.
bool find(const mutant& variant, bool as_table, uint64_t first_seed) {
  auto known = registry_with(variant);
  simulation::run_options options;
  auto workload = jobs::workload();
  options.user_workload = variant.runs_scheduler ? &workload : nullptr;
  options.tamper = variant.tamper;
  options.tamper_with_restore = variant.tamper_with_restore;
  for (auto& story : simulation::scenarios())
    if (variant.scenario && std::string_view{story.name} == variant.scenario)
      options.story = &story;
  if (variant.faults) {
    options.draws_faults = false;
    static_cast<void>(simulation::parse_faults(variant.faults, options.faults));
  }
  for (uint64_t run = 1; run <= max_runs; ++run) {
    options.seed = run == 1 ? first_seed : run == first_seed ? 1 : run;
    auto result = simulation::run(options, known);
    if (!result.broken)
      continue;
    if (as_table)
      fmt::print("| `{}` | {} | {} | {} |\n", variant.name, variant.what, result.broken->invariant, options.seed);
    else
      fmt::print("{}: {} with seed {}: {}\n", variant.name, result.broken->invariant, options.seed,
                 result.broken->text.substr(0, result.broken->text.find('\n')));
    return true;
  }
  fmt::print("{}: NOT FOUND within {} runs: {}\n", variant.name, max_runs, variant.what);
  return false;
}

int unknown(std::string_view name) {
  fmt::print(stderr, "error: there is no mutant '{}'\n", name);
  return 2;
}

const mutant* mutant_of(std::string_view name) {
  auto found = std::find_if(mutants().begin(), mutants().end(), [&](auto& mutant) { return mutant.name == name; });
  return found == mutants().end() ? nullptr : &*found;
}

} // namespace

int main(int argc, char** argv) {
  std::vector<std::string_view> names(argv + 1, argv + argc);
  if (names.size() > 1 && names[0] == "--run") {
    auto* variant = mutant_of(names[1]);
    if (variant && (variant->tamper || variant->tamper_with_restore)) {
      fmt::print(stderr, "error: --run supports only mutants of roles; run find-mutants {}\n", names[1]);
      return 2;
    }
    if (variant && variant->runs_scheduler)
      return simulation::run_simulator(registry_with(*variant), jobs::workload(), argc - 2, argv + 2);
    return variant ? simulation::run_simulator(registry_with(*variant), argc - 2, argv + 2) : unknown(names[1]);
  }
  std::string table; // A recorded seed usually finds its mutant again, which saves hundreds of runs.
  if (names.size() > 1 && names[0] == "--seeds") {
    table = names[1];
    names.erase(names.begin(), names.begin() + 2);
  }
  auto as_table = std::erase(names, "--table") > 0;
  for (auto name : names)
    if (!mutant_of(name))
      return unknown(name);
  if (as_table)
    fmt::print("{}", table_head);
  const auto jobs = as_table ? 1u : std::max(1u, std::thread::hardware_concurrency());
  auto free = jobs;
  auto all_found = true;
  auto wait_for_one = [&] {
    int status = 0;
    if (::wait(&status) > 0)
      all_found &= WIFEXITED(status) && WEXITSTATUS(status) == 0;
    ++free;
  };
  for (auto& mutant : mutants()) {
    if (!names.empty() && std::find(names.begin(), names.end(), mutant.name) == names.end())
      continue;
    if (free == 0)
      wait_for_one();
    --free;
    std::fflush(stdout); // Otherwise the child would print the buffered output again.
    auto process = ::fork();
    if (process < 0) {
      std::perror("fork");
      return 1;
    }
    if (process == 0) {
      auto found = find(mutant, as_table, recorded_seed(table, mutant));
      std::fflush(stdout);
      ::_exit(found ? 0 : 1);
    }
  }
  while (free < jobs)
    wait_for_one();
  return all_found ? 0 : 1;
}
