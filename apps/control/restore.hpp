// synod-ctl restore.
#pragma once

#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/registry.hpp"
#include "synod/apps/library/restore/survivors.hpp"

namespace synod::ctl {

// These functions run the restores of apps/library/restore/ on the local disk. They print the result and return the exit status.

int restore_backup(const registry& known, const cluster& file, const std::filesystem::path& backup,
                   const std::filesystem::path& directory, bool json);

int restore_survivors(const registry& known, const cluster& file, const survivor_options& options,
                      const std::filesystem::path& directory, bool json);

} // namespace synod::ctl
