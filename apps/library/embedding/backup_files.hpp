// Writes and reads backups without a cluster, for tools that convert a state.
#pragma once

#include "synod/actors/role/machine/state_machine.hpp"
#include "synod/actors/role/progress.hpp"

namespace synod {

/// Writes `state` as a backup of the state machine `name`, without sessions. `source` appears where `synod-ctl` would print the
/// name of a cluster. Blocks, replaces the file, and throws `error`.
void write_backup(const std::filesystem::path& file, std::unique_ptr<state_machine> state, const std::string& name,
                  const std::string& source, const progress& on_progress = {});

/// Verifies a backup, and passes its chunks to `restore` of `into`. For a typed `machine`, the first chunk may describe its
/// types. Blocks, and throws `error`.
void read_backup(const std::filesystem::path& file, std::unique_ptr<state_machine> into, const progress& on_progress = {});

} // namespace synod
