// Option parsing and exit statuses, shared by all executables.
#pragma once

#include "synod/apps/library/errors.hpp"

#include <caf/error.hpp>

#include <memory>
#include <string>

namespace CLI {
class App;
}

namespace spdlog {
class logger;
}

namespace synod {

/// Exit status of every executable.
namespace exit_status {
constexpr int clean = 0;
constexpr int failed = 1;        ///< runtime or machine failure; retrying may help
constexpr int bad_arguments = 2; ///< bad configuration, options or data directory; retrying does not help
} // namespace exit_status

/// Opens /dev/null for closed standard descriptors. Otherwise a data file could get such a number and receive log output.
void hold_standard_descriptors();

/// Parses the options. Returns an error if the program should not run: `invalid_argument` for a bad option, and `user_shutdown`
/// after printing --help or --version. The type name of an option selects a conversion. "PATH" gets `expand_home`. "DURATION"
/// accepts a unit and yields seconds, and "SECONDS" also requires that they are whole.
caf::error parse_command_line(CLI::App& app, int argc, char** argv);

/// Prints the error to standard error, and returns `bad_arguments` for `invalid_argument` and `failed` for other errors. For
/// `user_shutdown`, prints nothing and returns `clean`.
int report_error(const caf::error& problem);
int report_error(const start_error& why);
/// Prints the error to standard error and returns `exit_status::bad_arguments`.
int bad_arguments(const std::string& why);
/// Prints the error to standard error and returns `exit_status::failed`.
int failure(const std::string& why);
void print_warning(const std::string& text);

/// Makes the functions above write to `log` instead. Call it before starting any thread.
void print_errors_with(std::shared_ptr<spdlog::logger> log);

} // namespace synod
