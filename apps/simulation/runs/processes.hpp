// Runs simulations in child processes, to survive crashes and to use all CPUs.
#pragma once

#include "synod/apps/simulation/runs/run.hpp"

#include <spdlog/fmt/fmt.h>

#include <chrono>

namespace synod::simulation {

constexpr std::chrono::minutes max_run_time{10}; ///< real time after which a run counts as hung

/// The result of a run. Trivially copyable, because it is sent through a pipe.
struct outcome {
  enum class kind : uint8_t { passed, broken, crashed, hung };
  kind what = kind::passed;
  int signal = 0;       ///< if crashed; 0: the process exited without a result
  char invariant[32]{}; ///< if broken
  run_statistics numbers{};
  // Parameters of the run:
  unsigned long faults = 0;
  unsigned clients = 0;
  unsigned acceptors = 0;
};

/// Runs one seed in a child process. With `report`, prints a violation and the last steps before it to standard output.
outcome run_in_child(const run_options& options, const registry& known, bool report = false);

struct failure {
  uint64_t seed;
  outcome what;
};

/// Runs `runs` consecutive seeds from `options.seed`, `jobs` at a time. Prints progress to standard error and stores the totals
/// in `numbers`. Returns the first failure, or `nullopt` if all runs passed.
std::optional<failure> run_all(const run_options& options, uint64_t runs, unsigned jobs, const registry& known,
                               run_statistics& numbers);

/// Like `run_all`, but runs the one seed of `options` with each of the operations failing. The failure's `seed` is the index of
/// its operation.
std::optional<failure> run_each(const run_options& options, std::span<const failing_operation> operations, unsigned jobs,
                                const registry& known, run_statistics& numbers);

/// Like `fmt::print`, but leaves write errors in the stream instead of throwing.
template <class... Ts>
void print_to(std::FILE* to, fmt::format_string<Ts...> text, Ts&&... values) {
  std::fputs(fmt::format(text, std::forward<Ts>(values)...).c_str(), to);
}

} // namespace synod::simulation
