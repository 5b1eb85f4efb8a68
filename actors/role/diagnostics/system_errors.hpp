// Decides whether a failed system call is the operator's mistake.
#pragma once

#include <caf/error.hpp>
#include <caf/expected.hpp>

#include <filesystem>
#include <string>

namespace synod {

/// Returns the error for a path or an address that an operator has named. `number` is an errno value.
///
/// The result is `invalid_input` only if the object is missing, is of the wrong kind, or is forbidden. All other errors may pass,
/// so they are a `runtime_failure`, after which a supervisor restarts the node.
///
/// Do not use this function for the files within a data directory. Their readers treat `invalid_input` as damage.
caf::error system_failure(int number, std::string text);

/// Returns the type of such a path, which may be `not_found`, or else a `system_failure`. Follows symbolic links. Blocks.
caf::expected<std::filesystem::file_type> type_of_path(const std::filesystem::path& path);
/// Like `type_of_path`, but returns only whether the path exists.
caf::expected<bool> path_exists(const std::filesystem::path& path);

} // namespace synod
