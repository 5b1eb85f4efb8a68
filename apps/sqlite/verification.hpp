// Checks the files of a closed database.
#pragma once

#include "synod/actors/role/progress.hpp"

#include <filesystem>

namespace synod::sqlite {

/// Compares each page of a database and of its WAL with its checksum. Leaves out the pages that a crash may have torn. Returns
/// false if the database has no checksums. Throws `error` for damage, and for a failed read. Blocks, and changes no file.
///
/// Bound: a number for each page in the WAL.
bool verify_pages(const std::filesystem::path& database, const progress& on_progress);

} // namespace synod::sqlite
