// Where tests find cluster files.
#pragma once

#include <filesystem>

namespace synod::test {

/// The repository's config/.
extern const std::filesystem::path config_directory;

} // namespace synod::test
