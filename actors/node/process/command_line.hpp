// Option parsing and exit statuses, shared by all executables.
#pragma once

#include <optional>
#include <string>

namespace CLI {
class App;
}

namespace synod {

/// Exit status of every executable.
namespace exit_status {
constexpr int clean = 0;
constexpr int failed = 1;        ///< runtime or machine failure; retrying may help
constexpr int bad_arguments = 2; ///< bad configuration, options or data directory; retrying does not help
} // namespace exit_status

/// Parses the options. Returns the exit status after --help, --version or a bad option, or `nullopt` if the program should run.
std::optional<int> parse_command_line(CLI::App& app, int argc, char** argv);

/// Prints the error to standard error and returns `exit_status::bad_arguments`.
int bad_arguments(const std::string& why);
/// Prints the error to standard error and returns `exit_status::failed`.
int failure(const std::string& why);

} // namespace synod
