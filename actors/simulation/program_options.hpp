// The command line of a simulator program.
#pragma once

#include "synod/actors/simulation/plan.hpp"

#include <cstdint>
#include <optional>
#include <string>

namespace synod::simulation {

struct program_options {
  run_options first_run; ///< each further run uses the next seed
  uint64_t runs = 1;
  unsigned jobs = 1;           ///< number of parallel runs
  std::string trace_file = {}; ///< empty: no trace
};

/// Reads the command line into `parsed`. Returns the exit status after --help, --version or a bad option, or `nullopt` if the
/// simulator should run.
std::optional<int> parse_options(program_options& parsed, int argc, char** argv);

} // namespace synod::simulation
