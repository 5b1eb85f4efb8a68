#include "synod/apps/simulation/simulator.hpp"

#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/machine/command_table.hpp"
#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/apps/library/process/built_in.hpp"
#include "synod/apps/simulation/program_options.hpp"
#include "synod/apps/simulation/runs/processes.hpp"
#include "synod/apps/simulation/runs/shrink.hpp"
#include "synod/apps/simulation/runs/sweep.hpp"
#include "synod/apps/simulation/scenarios/scenario.hpp"
#include "synod/apps/simulation/view/requested_run.hpp"
#include "synod/apps/simulation/view/view.hpp"
#include "synod/apps/web_ui/static_source.hpp"

#include <sys/resource.h>

#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <map>

namespace synod::simulation {

namespace {

double cpu_seconds() {
  rusage used{};
  ::getrusage(RUSAGE_CHILDREN, &used);
  auto seconds = [](timeval time) { return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6; };
  return seconds(used.ru_utime) + seconds(used.ru_stime);
}

void print_numbers(const run_options& options, const run_statistics& statistics) {
  auto cpu = cpu_seconds();
  auto virtual_seconds = static_cast<double>(statistics.virtual_ms) / 1000;
  print_to(stdout, "{} runs, seeds {} to {}: no invariant is broken\n", statistics.runs, options.seed,
           options.seed + statistics.runs - 1);
  print_to(stdout, "{:.0f} virtual seconds in {:.1f} s of CPU time: {:.0f} per second\n", virtual_seconds, cpu,
           virtual_seconds / cpu);
  print_to(stdout,
           "{} operations of clients ({} with an unknown outcome), {} slots, {} messages between roles, {} steps of actors\n",
           statistics.operations, statistics.unknown, statistics.slots, statistics.messages, statistics.steps);
  print_to(stdout, "{} faults, {} starts of nodes, {} of which cut off an unfinished write\n", statistics.faults_injected,
           statistics.starts, statistics.cuts);
  if (statistics.leased_rounds > 0)
    print_to(stdout, "{} read rounds were answered under a lease\n", statistics.leased_rounds);
  if (statistics.max_wait_ms > 0)
    print_to(stdout, "during faults, a healthy majority answered within {:.1f} s\n",
             static_cast<double>(statistics.max_wait_ms) / 1000);
  if (statistics.undecided > 0)
    print_to(stdout, "the linearizability search reached its step limit for {} histories; they passed all other checks\n",
             statistics.undecided);
}

void print_marks(const run_statistics& statistics) {
  std::map<std::string_view, uint32_t> by_name;
  for (size_t i = 0; auto* mark : simulator_hooks::all<simulator_hooks::mark>())
    by_name[mark->name] = statistics.marks[i++];
  print_to(stdout, "\n  runs  mark\n");
  for (auto [name, runs] : by_name)
    print_to(stdout, "{:6}  {}\n", runs, name);
}

int report(const run_options& options, const failure& failed, const registry& known) {
  auto failing = options;
  failing.seed = failed.seed;
  switch (failed.what.what) {
    case outcome::kind::crashed:
      if (failed.what.signal == 0)
        print_to(stdout, "seed {} ends its process\n", failed.seed);
      else
        print_to(stdout, "seed {} ends with signal {} ({})\n", failed.seed, failed.what.signal, ::strsignal(failed.what.signal));
      break;
    case outcome::kind::hung:
      print_to(stdout, "seed {} has not ended after {} minutes\n", failed.seed, max_run_time.count());
      print_to(stdout, "\nTo repeat it: {}\n", command_line(failing));
      return exit_status::failed; // Shrinking would wait for the timeout many times.
    default:
      print_to(stdout, "seed {} breaks {}{}\n", failed.seed, failed.what.invariant,
               options.story || options.is_swept ? "" : "; making it smaller ...");
  }
  std::fflush(stdout);
  auto small = options.story || options.is_swept ? failing : shrink(failing, failed.what, known);
  print_to(stdout, "\n");
  run_in_child(small, known, true);
  print_to(stdout, "\nTo repeat it:     {}\nAs it was found:  {}\n", command_line(small), command_line(failing));
  if (failed.what.what != outcome::kind::crashed)
    print_to(stdout, "To see it step by step, add --view or --export=failure.html\n");
  return exit_status::failed;
}

int report_one(const run_options& options, const run_result& result) {
  if (!result.broken) {
    std::cerr << "seed " << options.seed << ": no invariant is broken" << std::endl;
    return exit_status::clean;
  }
  std::cerr << "seed " << options.seed << " breaks " << result.broken->invariant << ": " << result.broken->text << std::endl;
  return exit_status::failed;
}

int trace_one(const run_options& options, const registry& known, const std::string& path) {
  auto* file = path == "-" ? stdout : std::fopen(path.c_str(), "w");
  if (!file) {
    std::perror(("error: cannot write " + path).c_str());
    return exit_status::bad_arguments;
  }
  ::setvbuf(file, nullptr, _IOLBF, 1 << 16); // Line buffering preserves the trace if the run crashes.
  auto result = run(options, known, {true, file});
  auto written = std::ferror(file) == 0 && (file == stdout || std::fclose(file) == 0);
  if (!written) {
    std::perror(("error: cannot write " + path).c_str());
    return exit_status::failed;
  }
  return report_one(options, result);
}

int export_one(const run_options& options, const registry& known, const std::string& path) {
  std::ofstream file{path};
  if (!file) {
    std::perror(("error: cannot write " + path).c_str());
    return exit_status::bad_arguments;
  }
  steps::recorder recorder;
  auto result = run(options, known, {.recorder = &recorder});
  file << self_contained_html(recorder.to_json(command_line(options)), parameters_json(options));
  file.close();
  if (!file) {
    std::perror(("error: cannot write " + path).c_str());
    return exit_status::failed;
  }
  std::cerr << "open " << path << " in a browser" << std::endl;
  return report_one(options, result);
}

/// Runs each scenario with all seeds, also after one has failed.
int run_scenarios(const program_options& given, const registry& known) {
  auto status = exit_status::clean;
  auto options = given.first_run;
  run_statistics totals;
  for (auto* story : given.stories) {
    options.story = story;
    print_to(stdout, "{}: {}\n", story->name, story->claim);
    std::fflush(stdout);
    run_statistics numbers;
    if (auto failed = run_all(options, given.runs, given.jobs, known, numbers))
      status = report(options, *failed, known);
    else
      print_to(stdout, "  holds for seeds {} to {}; the longest wait for a reply was {} ms\n", options.seed,
               options.seed + numbers.runs - 1, numbers.max_wait_ms);
    totals.add(numbers);
  }
  if (given.prints_marks)
    print_marks(totals);
  return std::fflush(stdout) == 0 ? status : exit_status::failed;
}

/// Runs one seed, and then again for each of its disk operations.
int sweep(run_options options, unsigned jobs, const registry& known) {
  if (auto undisturbed = run_in_child(options, known); undisturbed.what != outcome::kind::passed)
    return report(options, {options.seed, undisturbed}, known);
  auto operations = operations_to_sweep(options, known);
  run_statistics numbers;
  if (auto failed = run_each(options, operations, jobs, known, numbers)) {
    options.failing = operations[failed->seed];
    return report(options, {options.seed, failed->what}, known);
  }
  auto count = [&](disk_operation kind) { return std::ranges::count(operations, kind, &failing_operation::kind); };
  print_to(stdout, "seed {}: {} reads, {} writes and {} syncs have failed, each in its own run: no invariant is broken\n",
           options.seed, count(disk_operation::read), count(disk_operation::write), count(disk_operation::sync));
  return std::fflush(stdout) == 0 ? exit_status::clean : exit_status::failed;
}

int sweep_all(const program_options& given, const registry& known) {
  auto options = given.first_run;
  for (uint64_t i = 0; i < given.runs; ++i, ++options.seed)
    if (auto status = sweep(options, given.jobs, known); status != exit_status::clean)
      return status;
  return exit_status::clean;
}

} // namespace

int simulate(const registry& known, program_options given, int argc, char** argv) {
  if (auto problem = parse_options(given, argc, argv))
    return report_error(problem);
  if (given.first_run.user_workload) // Exits after a wrong option, which each run would report again.
    draw(given.first_run, known);
  if (auto& first = given.first_run;
      first.user_workload && !first.user_workload->earlier && first.faults.test(static_cast<size_t>(fault::releases))) {
    if (!first.draws_faults)
      return bad_arguments("the fault 'releases' needs an earlier release; set workload::earlier");
    std::cerr << "note: upgrades are not simulated, because workload::earlier names no release" << std::endl;
  }
  if (given.views)
    return serve_view(given.first_run, known, given.known_stories, given.http_port);
  if (!given.trace_file.empty())
    return trace_one(given.first_run, known, given.trace_file);
  if (!given.export_file.empty())
    return export_one(given.first_run, known, given.export_file);
  if (!given.stories.empty())
    return run_scenarios(given, known);
  if (given.first_run.is_swept && !given.first_run.failing)
    return sweep_all(given, known);
  run_statistics numbers;
  if (auto failed = run_all(given.first_run, given.runs, given.jobs, known, numbers))
    return report(given.first_run, *failed, known);
  print_numbers(given.first_run, numbers);
  if (given.prints_marks)
    print_marks(numbers);
  return std::fflush(stdout) == 0 ? exit_status::clean : exit_status::failed;
}

int run_simulator(const registry& known, int argc, char** argv) {
  if (!known.machine(cluster{}.state_machine) || !known.role("gateway"))
    return bad_arguments("without a workload, the registry needs synod::with_store and synod::with_gateway");
  run_options options;
  options.program = argv[0];
  return simulate(known, {options, paper_scenarios()}, argc, argv);
}

int run_simulator(const registry& known, const workload& user_workload, int argc, char** argv) {
  run_options options;
  options.program = argv[0];
  options.user_workload = &user_workload;
  if (!known.machine(user_workload.machine))
    return bad_arguments("the registry has no state machine '" + user_workload.machine + "'");
  if (!user_workload.next)
    return bad_arguments("the workload has no 'next' function to generate commands");
  if (auto& earlier = user_workload.earlier; earlier && (earlier->machine.name != user_workload.machine || !earlier->next))
    return bad_arguments("the earlier release needs a 'next' function, and the state machine '" + user_workload.machine + "'");
  for (auto& role : user_workload.roles)
    if (!known.role(role))
      return bad_arguments("the registry has no role '" + role + "'");
  auto& machine = *known.machine(user_workload.machine);
  if (auto made = machine.make(option_values{machine.options}, 0); auto problem = check_commands(made->traits()))
    return bad_arguments(*problem);
  return simulate(known, {options}, argc, argv);
}

int run_simulator(const basic_machine& machine, const workload& user_workload, int argc, char** argv) {
  auto known = built_in();
  known.add(machine);
  return run_simulator(known, user_workload, argc, argv);
}

} // namespace synod::simulation
