#include "synod/actors/node/storage/stored_commands.hpp"

#include "synod/actors/role/error_text.hpp"

#include <spdlog/fmt/fmt.h>
#include <xxhash.h>

#include <set>
#include <sstream>

namespace synod {

namespace {

constexpr size_t max_commands_file_bytes = 1u << 20;

std::string with_checksum(const std::string& text) {
  return fmt::format("{:016x}\n{}", XXH3_64bits(text.data(), text.size()), text);
}

/// Returns an empty text if the file does not exist or is damaged. The caller then writes it again.
caf::expected<std::string> read_commands_file(disk& files, const std::filesystem::path& path) {
  auto names = files.list(path.parent_path());
  if (!names)
    return names.error();
  if (std::count(names->begin(), names->end(), path.filename()) == 0)
    return std::string{};
  auto file = files.open(path);
  if (!file)
    return file.error();
  std::string text(std::min((*file)->size(), max_commands_file_bytes), '\0');
  auto failure = (*file)->read(0, std::as_writable_bytes(std::span{text}));
  auto lines = text.substr(text.find('\n') + 1);
  return !failure && text == with_checksum(lines) ? lines : std::string{};
}

} // namespace

caf::error check_stored_commands(disk& files, const std::filesystem::path& data_directory, const state_machine& machine) {
  auto path = data_directory / "commands";
  auto text = read_commands_file(files, path);
  if (!text)
    return text.error();
  std::set<std::string> own; // lines: VERSION NAME SHAPE
  for (auto& command : machine.commands())
    if (command.shape && command.access == command_spec::write)
      own.insert(fmt::format("{} {} {}", command.since, command.name, command.shape));
  auto versions = machine.supported_versions();
  std::istringstream lines{*text};
  for (std::string line; std::getline(lines, line);)
    if (auto since = std::atoi(line.c_str()); own.erase(line) == 0 && since >= versions.oldest && since <= versions.newest)
      return invalid_input(
        fmt::format("{}: this program lacks the command \"{}\" (version, name, fields), which the log may contain. "
                    "Keep the old command, and add a new one with another name. If it was never called, delete this file",
                    path.string(), line));
  if (own.empty())
    return caf::none;
  for (auto& line : own)
    *text += line + "\n";
  *text = with_checksum(*text);
  auto failure = write_atomically(files, path, std::as_bytes(std::span{*text}));
  return is_disk_full(failure) ? caf::error{} : failure; // The next start tries again.
}

} // namespace synod
