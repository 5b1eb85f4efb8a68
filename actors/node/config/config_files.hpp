// Reads the small files that an operator writes.
#pragma once

#include <caf/expected.hpp>

#include <filesystem>
#include <string>
#include <vector>

namespace synod {

/// The highest permission that a file's mode may grant to "others". A file that grants more is refused. Permission to
/// replace the file in its directory counts as permission to write it.
enum class others_may { write, read, nothing };

/// Returns the text of a regular file of at most 1 MiB, without a byte order mark, or an error that starts with its path.
/// Follows symbolic links.
caf::expected<std::string> read_config_file(const std::filesystem::path& file, others_may allowed = others_may::write);
/// Returns the bytes as `read_config_file` would return them from a file. An error starts with `name`.
caf::expected<std::string> decode_text(std::string bytes, const std::string& name);

/// Returns the first line of a file, or an error that starts with its path.
caf::expected<std::string> read_password(const std::filesystem::path& file);

/// Returns the path with the home directory in place of a leading `~`, which no shell replaces in `--option=~/x`. Returns an
/// error if the path has data under its literal name, or starts with `~user/` or `$`. A relative path starts at `base`.
caf::expected<std::filesystem::path> expand_home(const std::filesystem::path& path, const std::filesystem::path& base = {});

/// Returns the lines of a secret file without surrounding blanks, or an error that starts with its path. Skips empty lines and
/// lines that start with `#`. A line that might be no secret is an error. So is a file without a secret, unless `may_be_empty`.
caf::expected<std::vector<std::string>> read_secrets(const std::filesystem::path& file, bool may_be_empty = false);
/// Checks the number and the form of a program's secrets. An error names `name`, and contains no secret.
caf::error check_secrets(const std::vector<std::string>& secrets, const std::string& name);

/// Keeps the memory of this process out of core dumps. Call it before reading a secret.
void forbid_core_dumps();

} // namespace synod
