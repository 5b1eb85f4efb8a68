// Distinguishes the causes for which a file cannot be read.
#pragma once

#include "synod/actors/role/disk.hpp"

namespace synod {

/// Returns the error for an operation that has failed with the errno value `why`. A program exits with status 1 after it.
caf::error file_error(std::string text, int why);

/// Returns whether the file system has answered that the file or directory does not exist. Any other failure proves nothing.
bool is_missing_file(const caf::error& failure);

/// Returns whether the process lacks the permission.
bool is_forbidden(const caf::error& failure);

/// Returns whether the device has failed to deliver the data. A bad block and an outage cause the same error, so the data may be
/// intact.
bool is_unreadable(const caf::error& failure);

/// Returns whether the directory exists and has a file or directory of that name, or an error if that is unknown. Blocks.
caf::expected<bool> find_entry(disk& files, const std::filesystem::path& directory, std::string_view name);

} // namespace synod
