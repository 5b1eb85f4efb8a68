// Fuzzes the limits of scripts: runs hostile loops until they stop, and fails if one takes more than its limits allow.
// Usage: fuzz-script-costs SEED COUNT [VERSION]
// A plain run checks the resident memory. Under callgrind, whose files are in $SYNOD_DUMPS, it checks the instructions.
#include "apps/store/scripts/scripts_fixture.hpp"
#include "script_grammar.hpp"

#include <spdlog/fmt/fmt.h>
#include <valgrind/callgrind.h>

#include <malloc.h>

#include <filesystem>
#include <fstream>
#include <random>

namespace {

/// A unit of work is about a nanosecond, in which a CPU runs about seven instructions.
constexpr double max_instructions_per_unit = 21;
/// The limit applies to the heap with its buffers, and again to the changes. A buffer that grows exists twice for a moment.
constexpr double max_resident_per_limit = 3;
constexpr size_t memory_limit_bytes = 4u << 20;

uint64_t number_after(const std::string& label, const std::filesystem::path& file) {
  std::ifstream lines{file};
  for (std::string line; std::getline(lines, line);)
    if (line.starts_with(label))
      return std::stoull(line.substr(label.size()));
  throw std::runtime_error{file.string() + ": has no line " + label};
}

/// Returns the peak of the further resident memory, as a multiple of the limit.
double memory_of(synod::test::scripts_fixture& store, const std::string& source) {
  store.subject.bounds().script_work = 100'000'000;
  ::malloc_trim(0);
  std::ofstream{"/proc/self/clear_refs"} << 5; // resets the peak
  auto before = number_after("VmHWM:", "/proc/self/status");
  store.eval_alone(source);
  return static_cast<double>(number_after("VmHWM:", "/proc/self/status") - before) * 1024 / memory_limit_bytes;
}

/// Returns the instructions for each unit of the work limit.
double instructions_of(synod::test::scripts_fixture& store, const std::string& source) {
  store.subject.bounds().script_work = 10'000'000;
  CALLGRIND_ZERO_STATS;
  store.eval_alone(source);
  CALLGRIND_DUMP_STATS;
  uint64_t count = 0;
  for (auto& dump : std::filesystem::directory_iterator{std::getenv("SYNOD_DUMPS")})
    if (dump.file_size() > 0) {
      count += number_after("totals:", dump);
      std::filesystem::remove(dump);
    }
  return static_cast<double>(count) / static_cast<double>(store.subject.bounds().script_work);
}

} // namespace

int main(int argc, char** argv) {
  using namespace synod::test;
  if (argc < 3)
    return fmt::print(stderr, "usage: fuzz-script-costs SEED COUNT [VERSION]\n"), 2;
  std::vector<std::string> sources;
  for (auto& loop : costly_loops)
    sources.push_back(loop.source("1e9"));
  std::mt19937 random{static_cast<unsigned>(std::stoul(argv[1]))};
  for (size_t i = 0, count = std::stoul(argv[2]); i < count; ++i) // Each statement gets its turn.
    sources.push_back(hostile_loop_for(
      std::string{static_cast<char>(i), static_cast<char>(random()), static_cast<char>(random()), static_cast<char>(random())}));
  for (auto* statement : {"struct.pack(('s'):rep(999), unpack(a))", "cmsgpack.pack(a)", "redis.call('mget', unpack(b))"})
    sources.push_back(hostile_functions + "local s, a, b = ('x'):rep(1e5), {}, {} for i = 1, 999 do a[i], b[i] = s, 'large' end "
                      + statement);

  scripts_fixture store;
  store.context.version = argc > 3 ? static_cast<uint16_t>(std::stoul(argv[3])) : store.context.version;
  store.at(1000);
  store.subject.bounds().script_bytes = memory_limit_bytes;
  store.run({"SET", "large", std::string(100'000, 'x')});
  store.eval("return 1");
  auto counts_instructions = RUNNING_ON_VALGRIND != 0;
  auto* unit = counts_instructions ? "instructions for each unit of the work limit" : "times the memory limit";
  auto limit = counts_instructions ? max_instructions_per_unit : max_resident_per_limit;
  double highest = 0;
  for (auto& source : sources) {
    auto found = counts_instructions ? instructions_of(store, source) : memory_of(store, source);
    if (found > limit)
      fmt::print("{:.1f} {}: {}\n", found, unit, source.substr(hostile_functions.size()));
    highest = std::max(highest, found);
  }
  fmt::print("{} scripts take at most {:.1f} {}; the limit is {}\n", sources.size(), highest, unit, limit);
  return highest <= limit ? 0 : 1;
}
