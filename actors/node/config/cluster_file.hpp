// Reads the cluster file.
#pragma once

#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/registry.hpp"

#include <filesystem>
#include <string>
#include <string_view>

namespace synod {

/// Reads a cluster file (TOML). An error names the file, line and key, what was found and what was expected. `secret_file`
/// overrides the key `secret-file`, unless the path or the file is empty.
caf::expected<cluster> read_cluster(const std::filesystem::path& file, const registry& known,
                                    const std::filesystem::path& secret_file = {});
/// Like `read_cluster`, but parses `text`. Errors use `name` as the file name.
caf::expected<cluster> parse_cluster(std::string_view text, const std::string& name, const registry& known);

/// The input of a program in addition to the text of its cluster.
struct program_input {
  std::vector<std::string> secrets;
  std::filesystem::path secret_file;
  std::function<std::string(size_t line)> field_in_line; ///< for errors; the line is 0 for the cluster as a whole
};
/// Like `read_cluster`, for a text that a program has generated. Sets `cluster::is_from_program`.
caf::expected<cluster> parse_cluster(std::string_view text, const registry& known, program_input given);

/// Returns synod-dev's default cluster: `count` nodes with all built-in roles and consecutive RESP ports from `first_port`.
cluster dev_cluster(size_t count, uint16_t first_port, const registry& known);

} // namespace synod
