// Runs SQLite on the simulated disk.
#pragma once

namespace synod::simulation {

/// Registers a default VFS that keeps databases, journals and WALs of a `mounted_directory` on its simulated disk, and makes
/// `simulated_database` use such mounts. Its errors are those of SQLite's own VFS for Linux. Call it once, before any run.
void run_sqlite_on_simulated_disks();

/// Returns whether the present sync of a simulated disk is that of a database file.
bool is_syncing_database();

} // namespace synod::simulation
