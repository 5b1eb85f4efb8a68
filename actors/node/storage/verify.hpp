// Checks the data directory of a stopped node.
#pragma once

#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/registry.hpp"

#include <filesystem>
#include <functional>

namespace synod {

/// Checks the directory's identity and completeness, and the data of each role in `known` (`role_definition::verify`). Locks the
/// directory and changes nothing. Passes each finding to `on_finding` at once, and returns true if none is a problem.
/// `make_progress` creates the progress reporter for a large part. Blocks until all data is read.
bool verify_data_directory(
  const registry& known, disk& files, const std::filesystem::path& directory,
  const std::function<void(const finding&)>& on_finding,
  const std::function<progress(const std::string& label)>& make_progress = [](const std::string&) { return progress{}; });

} // namespace synod
