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

/// Returns the content of a regular file of at most 1 MiB, or an error that starts with its path. Follows symbolic links.
caf::expected<std::string> read_config_file(const std::filesystem::path& file, others_may allowed = others_may::write);

/// Returns the lines of a secret file without surrounding blanks, or an error that starts with its path. Skips empty lines and
/// lines that start with `#`. A file without a secret is an error unless `may_be_empty` is set.
caf::expected<std::vector<std::string>> read_secrets(const std::filesystem::path& file, bool may_be_empty = false);
/// Returns an error unless `read_secrets` could return these secrets, or there are none. It names `name`, and contains no secret.
caf::error check_secrets(const std::vector<std::string>& secrets, const std::string& name);

/// Keeps the memory of this process out of core dumps. Call it before reading a secret.
void forbid_core_dumps();

} // namespace synod
