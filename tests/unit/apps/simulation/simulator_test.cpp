#include "apps/library/releases.hpp"
#include "apps/store/with_redis.hpp"
#include "synod/actors/acceptor/acceptor_role.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/apps/library/roles/role_of.hpp"
#include "synod/apps/simulation/faults/mutants.hpp"
#include "synod/apps/simulation/plan/workload.hpp"
#include "synod/apps/simulation/runs/shrink.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"
#include "synod/apps/simulation/view/requested_run.hpp"

#include <doctest/doctest.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>

namespace synod::simulator_test {

using namespace synod::simulation;

namespace {

std::string traced(const run_options& options, const registry& known = test::with_redis()) {
  auto* file = std::tmpfile();
  REQUIRE(file);
  run(options, known, {true, file});
  std::string text(static_cast<size_t>(std::ftell(file)), '\0');
  REQUIRE(std::fseek(file, 0, SEEK_SET) == 0);
  CHECK(std::fread(text.data(), 1, text.size(), file) == text.size());
  std::fclose(file);
  return text;
}

registry with_acceptor(decltype(role_definition::spawn) spawn) {
  auto known = test::with_redis();
  auto role = acceptor_role();
  role.spawn = std::move(spawn);
  known.add(role);
  return known;
}

// These tests simulate minutes to compare or search runs. The sanitizers skip them, and run a short simulation instead.
const doctest::test_suite long_runs{"long runs"};

run_options seed(uint64_t number) {
  run_options options;
  options.seed = number;
  return options;
}

} // namespace

TEST_CASE("faults are chosen by name") {
  fault_set chosen;
  CHECK(!parse_faults("all", chosen));
  CHECK(chosen.all());
  CHECK(!parse_faults("none", chosen));
  CHECK(chosen.none());
  CHECK(!parse_faults("drop,torn", chosen));
  CHECK(chosen.count() == 2);
  CHECK(chosen.test(static_cast<size_t>(fault::torn)));
  CHECK(!parse_faults("-kill,-power", chosen));
  CHECK(chosen.count() == fault_count - 2);
  CHECK_FALSE(chosen.test(static_cast<size_t>(fault::kill)));
  CHECK(!parse_faults("all,-clock", chosen));
  CHECK(chosen.count() == fault_count - 1);
  CHECK(parse_faults("drop,meteor", chosen) == "unknown fault 'meteor'");
  CHECK(parse_faults("", chosen).has_value());
  CHECK(parse_faults("drop,", chosen).has_value());
  for (auto& description : fault_descriptions()) {
    CHECK(!parse_faults(description.name, chosen));
    CHECK(to_string(chosen) == description.name);
  }
}

TEST_CASE("the same seed gives the same trace, and different seeds give different traces" * long_runs) {
  auto trace_of = [](uint64_t number, int seconds) {
    auto options = seed(number);
    options.virtual_time = std::chrono::seconds{seconds};
    return traced(options);
  };
  for (uint64_t number = 1; number <= 3; ++number) {
    auto first = trace_of(number, 25);
    CHECK(first.size() > 100'000);
    CHECK(first == trace_of(number, 25));
  }
  CHECK(trace_of(1, 2) != trace_of(2, 2));
}

TEST_CASE("tracing does not change a run" * long_runs) {
  auto known = test::with_redis();
  auto silent = run(seed(7), known);
  auto loud = run(seed(7), known, {true, nullptr});
  CHECK(silent.numbers.steps == loud.numbers.steps);
  CHECK(silent.numbers.messages == loud.numbers.messages);
  CHECK(loud.last.size() == trace::kept_lines);
}

TEST_CASE("an address with a wrong run is refused") {
  auto is_valid = [](const char* name, const char* value) {
    return parse_run({{name, value}, {"scenario", "sandbox"}}, {}, {}).engaged();
  };
  for (std::string action : {"send:a:SET a:b c", "cut:a:b", "drop", "wait", "kill:f"})
    CHECK(is_valid("do1", ("end.1:" + action).c_str()));
  for (std::string action : {"", "melt:a", "kill", "kill:g", "kill:A", "cut:a", "send:a: ", "send:a:a\nb"})
    CHECK_FALSE(is_valid("do1", ("end.1:" + action).c_str()));
  CHECK_FALSE(is_valid("do1", "5:kill:a"));
  for (auto [name, value] : {std::pair{"scenario", "none"}, {"nodes", "0"}, {"nodes", "8"}, {"seed", "-1"}, {"mutant", "none"}})
    CHECK_FALSE(is_valid(name, value));
}

TEST_CASE("an address names a random run completely") {
  auto options = seed(7);
  options.story = &sandbox(3);
  auto wanted = parse_run({{"seed", "9"}, {"faults", "all,-kill"}, {"clients", "2"}}, options, {});
  CHECK(parameters_json(wanted.value().options) == R"({"seed":"9","clients":"2","faults":"all,-kill"})");
  for (auto [name, value] : {std::pair{"seed", "x"}, {"nodes", "8"}, {"faults", "rain"}, {"virtual-seconds", "601"}})
    CHECK_FALSE(parse_run({{name, value}}, options, {}));
}

namespace {

std::string recording_of(const std::map<std::string, std::string>& parameters) {
  return record_run(parse_run(parameters, {}, paper_scenarios()).value(), test::with_redis());
}

/// Returns the lines before the first one that contains `text`.
std::string frames_before(const std::string& recording, const char* text) {
  REQUIRE(recording.contains(text));
  return recording.substr(0, recording.rfind('\n', recording.find(text)));
}

} // namespace

TEST_CASE("a branch has the frames of its origin up to the viewer's action") {
  auto branch = recording_of({{"scenario", "first-write"}, {"do1", "script.1:kill:b"}});
  CHECK(recording_of({{"scenario", "first-write"}}).starts_with(frames_before(branch, R"("kind":"branch")")));
  CHECK(frames_before(branch, R"("kind":"branch")").contains(R"("kind":"script")"));
  CHECK(!branch.contains("SET greeting"));
}

TEST_CASE("a bug changes no frame before it has an effect") {
  std::map<std::string, std::string> story{
    {"scenario", "sandbox"}, {"do1", "end.1:send:a:SET k v"}, {"do2", "chosen.1:kill:a"}, {"do3", "end.1:start:a"}};
  auto correct = recording_of(story);
  CHECK(!correct.contains(R"("kind":"broken")"));
  for (auto& mutant : mutant_roles()) {
    story["mutant"] = mutant.name;
    auto wrong = recording_of(story);
    CHECK(wrong.contains(fmt::format(R"("check":"{}")", mutant.breaks)));
    auto* last_equal = mutant.breaks == std::string_view{"majority"} ? "SET k v" : R"("kind":"node stops")";
    CHECK(frames_before(correct, last_equal) == frames_before(wrong, last_equal));
  }
}

TEST_CASE("an action is left out, and the recording says so, if its event does not happen") {
  auto recording = recording_of({{"scenario", "sandbox"}, {"do1", "node-stops.b.1:kill:a"}});
  CHECK(recording.contains("the event before action 1 does not happen"));
  CHECK(!recording.contains(R"("kind":"node stops")"));
}

TEST_CASE("a viewer may stop the node that a scenario has cloned") {
  const scenario story{"clone", "", [](scripted_cluster& cluster) {
                         cluster.clone(0, clone_file::same);
                         cluster.wait(std::chrono::seconds{10});
                       }};
  auto wanted = parse_run({{"scenario", "clone"}, {"do1", "health-sample.30:kill:a"}}, {}, {&story, 1});
  auto recording = record_run(wanted.value(), test::with_redis());
  REQUIRE(recording.contains(R"("kind":"branch")"));
  CHECK(recording.find("IS A CLONE") < recording.find(R"("kind":"branch")"));
  CHECK(!recording.contains(R"("kind":"broken")"));
}

TEST_CASE("no actions of a viewer break an invariant") {
  for (uint64_t number = 1; number <= 12; ++number) {
    random_stream random{number, "actions"};
    auto options = seed(number);
    options.story = &paper_scenarios()[number % paper_scenarios().size()];
    auto event = fmt::format("health-sample.{}", 1 + random.below(30));
    for (; options.interventions.size() < 30; event = fmt::format("health-sample.{}", 1 + random.below(2)))
      options.interventions.push_back({event, static_cast<intervention::kind>(random.below(10)),
                                       static_cast<uint32_t>(random.below(4)), static_cast<uint32_t>(random.below(4)), "INCR n"});
    steps::recorder recorder{{.frames = 0, .names_events = true}};
    auto result = run(options, test::with_redis(), {.recorder = &recorder});
    CHECK(result.broken.value_or(violation{}).text == "");
  }
}

TEST_CASE("a run uses the given numbers of nodes and clients and the given faults") {
  auto options = seed(3);
  options.nodes = 7;
  options.clients = 9;
  REQUIRE(!parse_faults("kill,drop", options.faults));
  options.draws_faults = false;
  auto x = run(options, test::with_redis());
  CHECK(!x.broken);
  CHECK(x.acceptors == 7);
  CHECK(x.clients == 9);
  CHECK(x.faults == options.faults);
  CHECK(x.numbers.virtual_ms >= 60'000);
  CHECK(x.numbers.operations > 100);
  CHECK(x.numbers.slots > 10);
}

TEST_CASE(
  "without faults, all outcomes are known and nodes restart only for the bootstrap, the final read and one trial of ok-to-stop") {
  auto options = seed(5);
  options.faults.reset();
  auto x = run(options, test::with_redis());
  CHECK(!x.broken);
  CHECK(x.numbers.faults_injected == 0);
  CHECK(x.numbers.unknown == 0);
  CHECK(x.numbers.starts == 4 * draw(options, test::with_redis()).config->nodes.size() - 1);
}

TEST_CASE("clock drift within the bound is harmless, and drift beyond it makes leased reads stale" * long_runs) {
  workload one_writer; // Only client 0 writes, so the others never block on a write at an isolated leader.
  one_writer.machine = "key-value";
  one_writer.next = [](random_stream&, uint32_t client) -> std::vector<std::string> {
    if (client == 0)
      return {"INCR", "n"};
    return {"GET", "n"};
  };
  run_options options;
  options.user_workload = &one_writer;
  options.draws_faults = false;
  options.clients = 6;
  REQUIRE(!parse_faults("partition,cut,drift", options.faults));
  auto run_with = [&](unsigned drift_beyond) {
    options.drift_beyond = drift_beyond;
    return run(options, test::with_redis());
  };
  constexpr uint64_t first_seed = 86, max_runs = 300; // Few seeds show a stale read. The first one did so when it was chosen.
  for (options.seed = first_seed; options.seed < first_seed + max_runs; ++options.seed) {
    if (draw(options, test::with_redis()).config->options_of("leader").duration("lease") < std::chrono::seconds{1})
      continue; // A shorter lease ends before an election.
    auto beyond = run_with(20);
    if (!beyond.broken)
      continue;
    CHECK(beyond.broken->invariant == "linearizability");
    auto within = run_with(0);
    CHECK_FALSE(within.broken);
    CHECK(within.numbers.leased_rounds > 100);
    return;
  }
  FAIL("no seed produced a stale read with drift beyond the bound");
}

TEST_CASE("the simulator names the slot at which a replica first differs") {
  struct count {};
  struct unreliable {
    int64_t calls = 0;
    uintptr_t address = 0;
    void apply(count) { address = ++calls >= 10 ? reinterpret_cast<uintptr_t>(this) : 0; }
  };
  auto described = machine<unreliable>("unreliable").command<count>("count");
  auto known = test::with_redis();
  known.add(described);
  auto counts = examples(described, count{});
  run_options options;
  options.user_workload = &counts;
  options.faults.reset();
  auto result = run(options, known);
  REQUIRE(result.broken);
  CHECK(result.broken->text.contains("differs from the reference first after slot "));
}

TEST_CASE("the simulator finds an apply that sets an appended field before the version is raised") {
  using namespace releases;
  static uint16_t sets_limit_from;
  struct generous_ledger {
    std::vector<extended> all;
    void apply(const extended& opened, step& at) {
      all.push_back(opened);
      all.back().limit += at.version >= sets_limit_from;
      at.emit(opened);
    }
  };
  auto first = machine<ledger<account>>("ledger").command<account>("open").notification<account>();
  auto second =
    machine<generous_ledger>("ledger").command<extended>("open").notification<extended>().field<extended>("limit", since{2});
  auto known = test::with_redis();
  known.add(second);
  auto upgrade = examples(second, extended{1, 2, 3});
  upgrade.earlier = {first, examples(first, account{1, 2}).next};
  auto has_sent_limit = false;
  upgrade.check = [&](auto&, auto all) {
    has_sent_limit = all.back().command.size() == 4;
    return std::nullopt;
  };
  run_options options{
    .user_workload = &upgrade, .nodes = 3, .clients = 1, .draws_faults = false, .virtual_time = std::chrono::seconds{30}};
  REQUIRE(!parse_faults("releases", options.faults));
  sets_limit_from = 2;
  for (; !has_sent_limit && options.seed < 10; ++options.seed) // Some runs never raise the version.
    CHECK(run(options, known).broken.value_or(violation{}).text == "");
  CHECK(has_sent_limit);
  sets_limit_from = 1;
  CHECK(run(options, known).broken.value_or(violation{}).text.contains("appended field"));
}

TEST_CASE("a workload places its roles, sets their options and inspects them") {
  struct idle_role : role<> {
    void describe(status_entries& to) const override { to.gauge("option", option, ""); }
    int64_t option = options().number("size");
  };
  auto known = test::with_redis();
  known.add(role_of<idle_role>("idle", "").option({"size", option_spec::kind::number, "1", ""}));
  workload with_role{"key-value", {}, {"idle"}, [](auto&, auto) { return std::vector<std::string>{"INCR", "n"}; }, {}};
  with_role.role_options["idle"]["size"] = "7";
  with_role.places = [](auto&, auto& node) { return node.name == "b"; };
  run_options options;
  options.user_workload = &with_role;
  options.faults.reset();
  options.virtual_time = std::chrono::seconds{1};
  with_role.check_roles = [](auto&, auto roles) {
    return roles[0].node + roles[0].status.at("option") + std::to_string(roles.size());
  };
  CHECK(run(options, known).broken.value_or(violation{}).text == "b71");
  with_role.check_step = [](auto roles) {
    return roles.empty() ? std::nullopt : std::optional{std::to_string(dynamic_cast<const idle_role&>(*roles[0].object).option)};
  };
  CHECK(run(options, known).broken.value_or(violation{}).text == "7");
}

TEST_CASE("a failing seed is reproducible and can be minimized" * long_runs) {
  auto known = with_acceptor(mutant_roles().front().role().spawn);
  auto first = run(seed(1), known, {true, nullptr});
  REQUIRE(first.broken);
  auto again = run(seed(1), known, {true, nullptr});
  REQUIRE(again.broken);
  CHECK(first.broken->invariant == again.broken->invariant);
  CHECK(first.broken->text == again.broken->text);
  CHECK(first.last == again.last);

  auto in_child = run_in_child(seed(1), known);
  REQUIRE(in_child.what == outcome::kind::broken);
  CHECK(in_child.invariant == first.broken->invariant);
  auto small = shrink(seed(1), in_child, known);
  CHECK(small.faults.count() < first.faults.count());
  CHECK(small.clients.value_or(99) <= first.clients);
  CHECK(run(small, known).broken);
}

TEST_CASE("a run that crashes is reported as a failure") {
  auto known = with_acceptor([](const role_context&) -> caf::expected<caf::actor> {
    std::signal(SIGABRT, SIG_DFL); // doctest has a handler
    std::abort();
  });
  auto x = run_in_child(seed(1), known);
  CHECK(x.what == outcome::kind::crashed);
  CHECK(x.signal == SIGABRT);
}

TEST_CASE("the command that repeats a run lists its fixed or excluded faults") {
  auto options = seed(3);
  CHECK(command_line(options).contains("--faults=all "));
  REQUIRE(!parse_faults("all,-kill,-clock", options.faults));
  CHECK(command_line(options).contains("--faults=all,-kill,-clock "));
  options.draws_faults = false;
  REQUIRE(!parse_faults("kill,clock", options.faults));
  CHECK(command_line(options).contains("--faults=kill,clock "));
}

} // namespace synod::simulator_test
