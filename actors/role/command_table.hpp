// Finds and checks commands by name. Gateways, replicas and state machines all use this table.
#pragma once

#include "synod/actors/role/state_machine.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <unordered_map>
#include <vector>

namespace synod {

/// Returns `text` with its ASCII letters in lower case.
std::string lower_case(std::string_view text);

/// The maximum number of bytes of a client's input that an error or a log line repeats.
constexpr size_t max_quoted_bytes = 128;
/// Returns the part of a client's input that an error may repeat: at most `max_bytes`, and nothing from a zero byte on.
std::string excerpt(std::string_view input, size_t max_bytes = max_quoted_bytes);

/// Return the texts of error replies.
std::string unknown_command_error(std::string_view name);
std::string wrong_arity_error(std::string_view name);

/// Returns why a state machine must not have these commands, or `nullopt`. For example, a name in upper case could never be
/// called.
std::optional<std::string> check_commands(std::span<const command_spec> commands);

/// An immutable set of commands, sorted by name. `Row` is `command_spec`, or a struct with a `command_spec` named `spec`.
/// The names are not copied, and must outlive the table. A lookup ignores case and allocates no memory unless it fails.
template <class Row = command_spec>
class command_table {
public:
  /// A command with a longer name is never found.
  static constexpr size_t max_name_bytes = 64;

  struct lookup_result {
    const Row* command;               ///< null if the name is unknown
    std::optional<std::string> error; ///< the reply to an unknown name or a wrong number of arguments
  };

  /// If several rows have the same name, the table keeps the first one.
  explicit command_table(std::span<const Row> rows) : rows_{rows.begin(), rows.end()} {
    std::ranges::stable_sort(rows_, {}, name_of);
    auto same_name = [](const Row& first, const Row& second) { return name_of(first) == name_of(second); };
    rows_.erase(std::unique(rows_.begin(), rows_.end(), same_name), rows_.end()); // Clang 14 cannot compile `ranges::unique`.
    for (size_t i = 0; i < rows_.size(); ++i)
      indexes_.emplace(name_of(rows_[i]), i);
  }

  /// Returns the command with this name, or null if there is none.
  const Row* find(std::string_view name) const {
    if (name.size() > max_name_bytes)
      return nullptr;
    std::array<char, max_name_bytes> lower;
    for (size_t i = 0; i < name.size(); ++i)
      lower[i] = name[i] >= 'A' && name[i] <= 'Z' ? static_cast<char>(name[i] | 0x20) : name[i];
    auto found = indexes_.find({lower.data(), name.size()});
    return found == indexes_.end() ? nullptr : &rows_[found->second];
  }

  /// Finds the command with this name, and checks `argument_count`, which includes the name.
  lookup_result look_up(std::string_view name, size_t argument_count) const {
    auto* row = find(name);
    if (!row)
      return {nullptr, unknown_command_error(name)};
    if (!spec_of(*row).accepts_count(argument_count))
      return {row, wrong_arity_error(name)};
    return {row, std::nullopt};
  }
  /// Finds and checks a whole command, which may be empty.
  lookup_result look_up(arguments command) const { return look_up(command.empty() ? "" : command[0], command.size()); }

  auto begin() const { return rows_.begin(); }
  auto end() const { return rows_.end(); }
  size_t size() const { return rows_.size(); }

private:
  static const command_spec& spec_of(const Row& row) {
    if constexpr (std::is_same_v<Row, command_spec>)
      return row;
    else
      return row.spec;
  }
  static std::string_view name_of(const Row& row) { return spec_of(row).name; }

  std::vector<Row> rows_;
  std::unordered_map<std::string_view, size_t> indexes_; // in `rows_`, by name
};

} // namespace synod
