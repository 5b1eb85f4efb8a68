#include "synod/actors/node/storage/stored_commands.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/machine/layout.hpp"

#include <spdlog/fmt/fmt.h>
#include <xxhash.h>

#include <set>
#include <sstream>

namespace synod {

namespace {

constexpr auto commands_file = "commands";
constexpr size_t max_commands_file_bytes = 64u << 20;

std::string with_checksum(const std::string& text) {
  return fmt::format("{:016x}\n{}", XXH3_64bits(text.data(), text.size()), text);
}

/// Returns an empty text if the file does not exist or is damaged. The caller then writes it again. Returns an error if the
/// file is unreadable.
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
  if (auto failure = (*file)->read(0, std::as_writable_bytes(std::span{text})))
    return failure;
  auto lines = text.substr(text.find('\n') + 1);
  return text == with_checksum(lines) ? lines : std::string{};
}

/// Returns `text` with `own` as the layout of its version, or `invalid_input` if `own` conflicts with a stored layout. The layout
/// of a later version remains, because this program may find that the data needs that version.
caf::expected<std::string> with_layout(const std::string& text, const std::string& own, uint16_t version) {
  auto updated = own.empty() ? own : own + "\n";
  std::istringstream lines{text};
  for (std::string line; std::getline(lines, line);) {
    auto stored = layout::parse(line);
    if (stored && stored->version <= version)
      if (auto problem = layout_conflict(own, line, "the data directory", layout::scope::stored))
        return invalid_input(*problem);
    if (!stored || stored->version != version || own.empty())
      updated += line + "\n";
  }
  return updated;
}

} // namespace

caf::expected<std::string> check_stored_commands(disk& files, const std::filesystem::path& data_directory,
                                                 const machine_traits& machine, bool may_have_log) {
  auto path = data_directory / commands_file;
  auto stored = read_commands_file(files, path);
  if (!stored)
    return stored.error();
  auto versions = machine.supported_versions();
  auto text = with_layout(may_have_log ? *stored : "", machine.layout, versions.newest);
  if (!text)
    return with_context(path.string(), text.error());
  std::set<std::string> own; // lines: VERSION NAME SHAPE
  for (auto& command : machine.commands)
    if (command.shape && command.access == command_spec::write)
      own.insert(fmt::format("{} {} {}", command.since, command.name, command.shape));
  std::istringstream lines{*text};
  for (std::string line; std::getline(lines, line);)
    if (auto since = std::atoi(line.c_str()); own.erase(line) == 0 && since >= versions.oldest && since <= versions.newest)
      return invalid_input(
        fmt::format("{}: this program lacks the command \"{}\" (version, name, fields), which the log may contain. "
                    "Keep the old command, and add a new one with another name. If it was never called, delete this file",
                    path.string(), line));
  if (own.empty() && *text == *stored)
    return std::string{};
  for (auto& line : own)
    *text += line + "\n";
  return with_checksum(*text);
}

caf::error store_commands(disk& files, const std::filesystem::path& data_directory, const std::string& text) {
  if (text.empty())
    return caf::none;
  auto failure = write_atomically(files, data_directory / commands_file, std::as_bytes(std::span{text}));
  return is_disk_full(failure) ? caf::error{} : failure; // The next start tries again.
}

caf::error copy_stored_commands(disk& files, const std::filesystem::path& from, const std::filesystem::path& to) {
  auto text = read_commands_file(files, from / commands_file);
  return text && !text->empty() ? store_commands(files, to, with_checksum(*text)) : caf::error{};
}

} // namespace synod
