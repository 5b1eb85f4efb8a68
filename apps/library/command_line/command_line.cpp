#include "synod/apps/library/command_line/command_line.hpp"

#include "synod/actors/node/config/config_files.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/units.hpp"

#include <CLI/CLI.hpp>
#include <caf/exit_reason.hpp>
#include <caf/sec.hpp>
#include <spdlog/logger.h>

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <iostream>
#include <string>
#include <string_view>
#include <vector>

namespace synod {

namespace {

std::shared_ptr<spdlog::logger> error_log; // null: plain lines

void print(spdlog::level::level_enum level, const char* prefix, const std::string& text) {
  if (error_log)
    error_log->log(level, "{}", text);
  else
    std::cerr << prefix << text << std::endl;
}

} // namespace

namespace {

/// The library would read "010" as octal, but the names of snapshots show slots with leading zeros.
std::string as_decimal(std::string text) {
  if (!text.empty() && text.find_first_not_of("0123456789") == std::string::npos)
    text.erase(0, std::min(text.find_first_not_of('0'), text.size() - 1));
  return text;
}

std::string as_path(const std::string& text) {
  auto path = expand_home(text);
  if (!path)
    throw CLI::ValidationError{text_of(path.error())};
  return path->string();
}

std::string as_seconds(const std::string& text, bool must_be_whole) {
  auto time = parse_duration(text).or_else([&] { return parse_duration(text + " s"); });
  if (!time || (must_be_whole && time->count() % 1000 != 0))
    throw CLI::ValidationError{
      fmt::format("expected {}seconds, or a duration like 90s or 2min, found '{}'", must_be_whole ? "whole " : "", text)};
  return fmt::format("{}", static_cast<double>(time->count()) / 1000);
}

void convert_by_type_name(CLI::App& app) {
  for (auto* option : app.get_options()) {
    auto type = option->get_type_name();
    if (type.starts_with("INT") || type.starts_with("UINT"))
      option->transform(as_decimal);
    else if (type.starts_with("PATH"))
      option->transform(as_path);
    else if (type.starts_with("SECONDS") || type.starts_with("DURATION"))
      option->transform([is_whole = type.starts_with("SECONDS")](const std::string& text) { return as_seconds(text, is_whole); });
  }
  for (auto* subcommand : app.get_subcommands({}))
    convert_by_type_name(*subcommand);
}

} // namespace

caf::error parse_command_line(CLI::App& app, int argc, char** argv) {
  for (int i = 1; i < argc; ++i)
    if (*argv[i] == '\0') // An unset variable of a script must not select a default.
      return invalid_input("An argument is empty\nSee " + app.get_name() + " --help.");
  // For "--name=" the library would take the next argument as the value.
  for (int i = 1; i < argc; ++i)
    if (std::string_view text{argv[i]}; text.starts_with("--") && text.ends_with('=') && text.find('=') == text.size() - 1)
      return invalid_input(std::string{text.substr(0, text.size() - 1)} + " has an empty value\nSee " + app.get_name()
                           + " --help.");
  convert_by_type_name(app);
  try {
    app.parse(argc, argv);
    return caf::none;
  } catch (const CLI::Success& request) {
    app.exit(request);
    return caf::exit_reason::user_shutdown;
  } catch (const CLI::ParseError& problem) {
    // For an unknown command, CLI11 only reports that a command is missing.
    auto unknown = app.get_subcommands().empty() ? app.remaining() : std::vector<std::string>{};
    auto is_command = app.get_require_subcommand_min() > 0 && !unknown.empty() && !unknown.front().starts_with('-');
    auto why = is_command ? "There is no command '" + unknown.front() + "'" : std::string{problem.what()};
    return invalid_input(why + "\nSee " + app.get_name() + " --help.");
  }
}

void hold_standard_descriptors() {
  for (auto descriptor : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO})
    if (::fcntl(descriptor, F_GETFD) < 0 && errno == EBADF)
      static_cast<void>(::open("/dev/null", descriptor == STDIN_FILENO ? O_RDONLY : O_WRONLY)); // Gets the lowest free number.
}

int report_error(const caf::error& problem) {
  if (problem == caf::exit_reason::user_shutdown)
    return exit_status::clean;
  return problem == caf::sec::invalid_argument ? bad_arguments(text_of(problem)) : failure(text_of(problem));
}

int report_error(const start_error& why) {
  return why.is_bad_input() ? bad_arguments(why.what()) : failure(why.what());
}

int bad_arguments(const std::string& why) {
  print(spdlog::level::err, "error: ", why);
  return exit_status::bad_arguments;
}

int failure(const std::string& why) {
  print(spdlog::level::err, "error: ", why);
  return exit_status::failed;
}

void print_warning(const std::string& text) {
  print(spdlog::level::warn, "warning: ", text);
}

void print_errors_with(std::shared_ptr<spdlog::logger> log) {
  error_log = std::move(log);
}

} // namespace synod
