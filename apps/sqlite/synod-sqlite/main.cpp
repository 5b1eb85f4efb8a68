#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/apps/library/command_line/terminal_progress.hpp"
#include "synod/apps/sqlite/conversion.hpp"
#include "synod/messages/versions.hpp"

#include <CLI/CLI.hpp>

#include <csignal>
#include <iostream>

namespace {

volatile std::sig_atomic_t is_interrupted = false;

/// The first signal lets the conversion remove its files. A second one ends the process.
void interrupt(int number) {
  is_interrupted = true;
  std::signal(number, SIG_DFL);
}

} // namespace

int main(int argc, char** argv) try {
  synod::hold_standard_descriptors();
  std::signal(SIGXFSZ, SIG_IGN); // A write beyond the file size limit then returns an error, like on a full disk.
  std::string source, machine, target;
  synod::sqlite::database_options options;
  CLI::App app{"Converts between an SQLite file and a backup of a Synod cluster.", "synod-sqlite"};
  app.footer("A schema with your own SQL functions or collations needs the library's functions in conversion.hpp instead.");
  app.set_version_flag("--version", synod::release_version);
  auto* to_backup = app.add_subcommand("to-backup", "Checks a database, and writes a backup for synod-ctl restore");
  to_backup->add_option("DATABASE", source, "An SQLite file, or a file with the output of its .dump")
    ->type_name("PATH")
    ->required();
  to_backup->add_option("MACHINE", machine, "The name of the state machine, as in the cluster file")->required();
  to_backup->add_option("BACKUP", target, "The file to create")->type_name("PATH")->required();
  to_backup->add_flag_callback(
    "--no-foreign-keys", [&] { options.foreign_keys = false; },
    "Accepts rows without their parent; only for a state machine with the option foreign_keys = false");
  auto* to_database = app.add_subcommand("to-database", "Writes the contents of a backup to a plain SQLite file");
  to_database->add_option("BACKUP", source, "A file from synod-ctl backup")->type_name("PATH")->required();
  to_database->add_option("DATABASE", target, "The file to create")->type_name("PATH")->required();
  app.require_subcommand(1);
  if (auto problem = synod::parse_command_line(app, argc, argv))
    return synod::report_error(problem);

  synod::terminal_progress shown;
  auto on_progress = [print = shown.of("converting " + source)](uint64_t bytes, uint64_t total_bytes) {
    if (is_interrupted)
      throw synod::error{"interrupted"};
    if (print)
      print(bytes, total_bytes);
  };
  for (auto number : {SIGINT, SIGTERM})
    std::signal(number, interrupt);
  if (to_backup->parsed())
    synod::sqlite::to_backup(source, machine, target, options, on_progress);
  else
    synod::sqlite::to_database(source, target, options, on_progress);
  shown.clear();
  std::cout << target << ": has the contents of " << source << std::endl;
  return synod::exit_status::clean;
} catch (const std::exception& why) {
  std::string text = why.what(); // The text may quote the input, whose control characters must not reach a terminal.
  std::ranges::replace_if(text, [](unsigned char letter) { return (letter < ' ' && letter != '\n') || letter == 0x7f; }, '?');
  return synod::failure(text);
}
