#include "synod/apps/simulation/program_options.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/apps/simulation/view/requested_run.hpp"
#include "synod/messages/versions.hpp"

#include <CLI/CLI.hpp>
#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <random>
#include <thread>

namespace synod::simulation {

caf::error parse_options(program_options& parsed, int argc, char** argv) {
  auto& [options, known_stories, runs, jobs, trace_file, stories, export_file, views, http_port, prints_marks] = parsed;
  std::string faults = "all", story_name, failing;
  unsigned nodes = 0, clients = 0, seconds = 60;
  jobs = std::max(1u, std::thread::hardware_concurrency());
  CLI::App app{"Runs the real roles in virtual time, injects faults, and checks the Paxos invariants after every step.",
               options.program};
  auto* seed = app.add_option("--seed", options.seed, "Seed that determines the whole run (default: random, and printed)");
  app.add_option("--runs", runs, "Number of consecutive seeds to run, starting at --seed")
    ->check(CLI::Range(uint64_t{1}, uint64_t{1} << 40))
    ->capture_default_str();
  app.add_option("--nodes", nodes, "Number of acceptors (default: 3, 5 or 7, depending on the seed)")->check(CLI::Range(1, 7));
  app.add_option("--clients", clients, "Number of clients (default: 1 to 12, depending on the seed)")
    ->check(CLI::Range(1u, run_options::max_clients));
  app
    .add_option(
      "--faults", faults,
      "Faults to inject: 'all' (each run picks about half), 'all,-NAME' (never NAME), 'NAME,NAME' (exactly these) or 'none'")
    ->capture_default_str();
  app
    .add_option("--virtual-seconds", seconds,
                "Duration of faults and load in each run; afterwards all pending operations must complete")
    ->type_name("SECONDS")
    ->check(CLI::Range(1, 86400))
    ->capture_default_str();
  if (!options.user_workload)
    app.add_flag(
      "--data-types", options.always_has_data_types,
      "Add clients that use collections, blocking commands and subscriptions to every run (default: to half of the runs)");
  auto* sweep =
    app.add_flag("--sweep", options.is_swept,
                 "Repeat the run for each read, write and sync of its disks, and fail that operation once. Changes the "
                 "defaults to --virtual-seconds=1 --nodes=3 --clients=2 --faults=eviction");
  auto* fail = app.add_option("--fail", failing, "Repeat one run of a sweep, such as b:sync:17 or all:read:0")->excludes(sweep);
  if (!options.user_workload)
    app.add_option("--scenario", story_name, "Run this scenario, or 'all', instead of random clients and faults")
      ->excludes("--nodes", "--clients", "--faults", "--virtual-seconds", "--data-types", "--sweep", "--fail");
  app.add_option("--trace", trace_file, "Write every event of one run to this file; - is standard output")->type_name("PATH");
  app.add_option("--export", export_file, "Write one run to this HTML file, which shows it step by step in a browser")
    ->type_name("PATH")
    ->excludes("--trace");
  app
    .add_flag(
      "--view", views,
      "Serve a web UI on which you send commands, inject faults and choose scenarios. With --seed, it shows that run instead")
    ->excludes("--trace", "--export", "--runs");
  app.add_option("--http-port", http_port, "Port of the web UI")->needs("--view")->capture_default_str();
  app.add_flag("--coverage-marks", prints_marks, "Print how many runs have reached each rare state that the sources mark")
    ->excludes("--trace", "--export", "--view");
  app.add_option("--jobs", jobs, "Number of parallel runs")->check(CLI::Range(1, 1024))->capture_default_str();
  app.set_version_flag("--version", release_version);
  std::string footer = "Faults:\n";
  for (auto& description : fault_descriptions())
    footer += fmt::format("  {:12} {}\n", description.name, description.help);
  if (!options.user_workload) {
    footer += "\nScenarios:\n";
    for (auto& story : known_stories)
      footer += fmt::format("  {:24} {}\n", story.name, story.claim);
  }
  footer += "\nExit status: 0 all runs passed, 1 a run failed (a minimized command to repeat it is printed), 2 invalid options.";
  app.footer(footer);
  if (auto problem = parse_command_line(app, argc, argv))
    return problem;
  if (fail->count() > 0) {
    options.failing = failing_operation::parse(failing);
    if (!options.failing)
      return invalid_input("--fail: expected NODE:KIND:NUMBER with read, write or sync, found '" + failing + "'");
    options.is_swept = true;
  }
  if (options.is_swept) {
    faults = app.count("--faults") > 0 ? faults : "eviction";
    seconds = app.count("--virtual-seconds") > 0 ? seconds : 1;
    nodes = nodes > 0 ? nodes : 3;
    clients = clients > 0 ? clients : 2;
  }
  if (auto problem = set_faults(options, faults))
    return invalid_input(*problem + "\nSee " + options.program + " --help.");
  for (auto& story : known_stories)
    if (story_name == "all" || story_name == story.name)
      stories.push_back(options.story = &story);
  if (!story_name.empty() && stories.empty())
    return invalid_input("there is no scenario '" + story_name + "'\nSee " + options.program + " --help.");
  if ((!trace_file.empty() || !export_file.empty()) && (runs > 1 || stories.size() > 1))
    return invalid_input("--trace and --export require --runs=1 and at most one scenario");
  if (auto count = simulator_hooks::all<simulator_hooks::mark>().size(); prints_marks && count > max_marks)
    return invalid_input(fmt::format("this program has {} marks, and --coverage-marks counts at most {}", count, max_marks));
  if (views && stories.size() > 1)
    return invalid_input("--view takes at most one scenario; the web UI has a menu of all");
  if (views && stories.empty() && !options.user_workload
      && seed->count() + app.count("--clients") + app.count("--faults") + app.count("--virtual-seconds") == 0)
    options.story = &sandbox(nodes > 0 ? nodes : 3);
  if (options.seed + (runs - 1) < options.seed)
    return invalid_input(fmt::format("--runs={} with --seed={} exceeds the largest seed", runs, options.seed));
  options.virtual_time = std::chrono::seconds{seconds};
  if (nodes > 0)
    options.nodes = nodes;
  if (clients > 0)
    options.clients = clients;
  if (seed->count() == 0)
    options.seed = views && options.story ? 1 : std::random_device{}();
  return caf::none;
}

} // namespace synod::simulation
