// Finds and checks commands by name. Gateways, replicas and state machines all use this table.
#pragma once

#include "synod/actors/role/machine/state_machine.hpp"

#include <algorithm>
#include <bit>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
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
std::optional<std::string> check_commands(const machine_traits& machine);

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
    rows_.erase(std::ranges::unique(rows_, {}, name_of).begin(), rows_.end());
    buckets_.resize(std::bit_ceil(4 * rows_.size() + 1));
    for (size_t i = 0; i < rows_.size(); ++i)
      buckets_[bucket_of(name_of(rows_[i]))] = {name_of(rows_[i]), i};
  }

  /// Returns the command with this name, or null if there is none.
  const Row* find(std::string_view name) const {
    if (name.size() > max_name_bytes)
      return nullptr;
    auto& found = buckets_[bucket_of(name)];
    return found.name.data() ? &rows_[found.index] : nullptr;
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

  static char lowered(char letter) { return letter >= 'A' && letter <= 'Z' ? static_cast<char>(letter | 0x20) : letter; }

  /// Returns the bucket with this name, or a free one. Each command is looked up several times on its way. With an
  /// `unordered_map`, that took 9 % of the CPU time under a pipelined load.
  size_t bucket_of(std::string_view name) const {
    size_t hash = 0;
    for (auto letter : name)
      hash = hash * 131 + static_cast<uint8_t>(letter | 0x20);
    for (;; ++hash) {
      auto stored = buckets_[hash &= buckets_.size() - 1].name;
      if (!stored.data()
          || std::equal(name.begin(), name.end(), stored.begin(), stored.end(), [](char a, char b) { return lowered(a) == b; }))
        return hash;
    }
  }

  struct bucket {
    std::string_view name{};
    size_t index = 0; // in `rows_`
  };

  std::vector<Row> rows_;
  std::vector<bucket> buckets_; // open addressing; at most a quarter is used
};

} // namespace synod
