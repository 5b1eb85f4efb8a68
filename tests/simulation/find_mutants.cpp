// Runs the simulator with each mutant until a check fails that is listed for it, and prints the seed.
// Usage: find-mutants [--seeds mutants.md] [NAME ...]
//        find-mutants --update mutants.md       like --seeds, and records the seeds in that file
//        find-mutants --run NAME [OPTION ...]   runs synod-sim with that mutant
#include "scheduler/workload.hpp"
#include "simulation/mutants.hpp"
#include "simulation/scenarios/scenarios.hpp"

#include "synod/apps/simulation/program_options.hpp"
#include "synod/apps/simulation/runs/processes.hpp"
#include "synod/apps/simulation/simulator.hpp"

#include <spdlog/fmt/fmt.h>

#include <sys/mman.h>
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
  R"(Each row is a role with a deliberate bug (see `mutants/`), the simulator's checks that should detect it, and a seed with which one
of them does. The failure of any other check does not count. The test `mutants` fails if a mutant survives 600 runs.
A mutant runs with random faults, unless it names its faults or a scenario in `mutants/`.
A bug that would need a hook in the sources is a row of `tests/tools/source-mutants.txt` instead, with the key `simulate`.

The seeds change with the roles and the simulator. The test tries the recorded seed first, so it is much faster with a
current table. To update the table:
`build/release/bin/find-mutants --update tests/simulation/mutants.md`.

| mutant | what is wrong | found by | seed |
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

bool is_listed(const mutant& variant, const std::string& check) {
  return fmt::format(", {},", variant.found_by).contains(", " + check + ',');
}

/// Tries the seeds from 1 to `max_runs`, with `first_seed` and 1 swapped. Returns the seed that has found the mutant, or 0.
uint64_t find(const mutant& variant, uint64_t first_seed) {
  auto known = registry_with(variant);
  simulation::run_options options;
  auto workload = jobs::workload();
  options.user_workload = variant.runs_scheduler ? &workload : nullptr;
  options.tamper = variant.tamper;
  options.tamper_with_waiting = variant.tamper_with_waiting;
  for (auto& story : simulation::all_scenarios())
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
    auto& [check, text] = *result.broken;
    fmt::print("{}: {}{} with seed {}: {}\n", variant.name, is_listed(variant, check) ? "" : "not counted: ", check, options.seed,
               text.substr(0, std::min<size_t>(text.find('\n'), 200)));
    std::fflush(stdout);
    if (is_listed(variant, check))
      return options.seed;
  }
  return 0;
}

/// Searches in one process for each mutant, because a mutant may crash. Returns the results of `find`.
std::vector<uint64_t> find_all(const std::vector<mutant>& chosen, const std::string& table) {
  auto* seeds = static_cast<uint64_t*>(
    ::mmap(nullptr, chosen.size() * sizeof(uint64_t), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0));
  for (size_t i = 0; i < chosen.size(); ++i) {
    if (i >= std::thread::hardware_concurrency())
      ::wait(nullptr);
    auto process = seeds == MAP_FAILED ? -1 : ::fork();
    if (process < 0) {
      std::perror("error: cannot start a process");
      std::exit(1);
    }
    if (process == 0) {
      seeds[i] = find(chosen[i], recorded_seed(table, chosen[i]));
      ::_exit(0);
    }
  }
  while (::wait(nullptr) > 0) {
  }
  return {seeds, seeds + chosen.size()};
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
    if (variant && !variant->role) {
      fmt::print(stderr, "error: --run supports only mutants of roles; run find-mutants {}\n", names[1]);
      return 2;
    }
    if (variant && variant->runs_scheduler)
      return simulation::run_simulator(registry_with(*variant), jobs::workload(), argc - 2, argv + 2);
    return variant ? simulation::simulate(registry_with(*variant), {{}, simulation::all_scenarios()}, argc - 2, argv + 2)
                   : unknown(names[1]);
  }
  std::string table; // A recorded seed usually finds its mutant again, which saves hundreds of runs.
  auto updates = names.size() == 2 && names[0] == "--update";
  if (updates || (names.size() > 1 && names[0] == "--seeds")) {
    table = names[1];
    names.erase(names.begin(), names.begin() + 2);
  }
  auto chosen = names.empty() ? mutants() : std::vector<mutant>{};
  for (auto name : names) {
    if (!mutant_of(name))
      return unknown(name);
    chosen.push_back(*mutant_of(name));
  }
  auto seeds = find_all(chosen, table);
  std::string rows;
  for (size_t i = 0; i < chosen.size(); ++i) {
    rows += fmt::format("| `{}` | {} | {} | {} |\n", chosen[i].name, chosen[i].what, chosen[i].found_by, seeds[i]);
    if (seeds[i] == 0)
      fmt::print("{}: NOT FOUND by {}: the mutant has crashed, or survived {} runs\n", chosen[i].name, chosen[i].found_by,
                 max_runs);
  }
  if (updates && !(std::ofstream{table} << table_head << rows << std::flush)) {
    std::perror(("error: cannot write " + table).c_str());
    return 1;
  }
  return std::count(seeds.begin(), seeds.end(), 0) == 0 ? 0 : 1;
}
