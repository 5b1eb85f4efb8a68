#include "synod/apps/library/embedding/backup_files.hpp"

#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/replica/snapshots/snapshot_file.hpp"
#include "synod/actors/role/hosting/system_random.hpp"
#include "synod/apps/library/admin/node_connection.hpp"
#include "synod/apps/library/start_errors.hpp"

namespace synod {

void write_backup(const std::filesystem::path& file, std::unique_ptr<state_machine> state, const std::string& name,
                  const std::string& source, const progress& on_progress) {
  const member placeholder{1, "a", "127.0.0.1", 1, {"replica", "leader", "acceptor"}}; // A restore replaces the members.
  replicated_state whole{std::move(state), session_table{1}};
  whole.slot_out = 2; // The state before slot 1 is empty by definition.
  whole.members = configurations{configuration{0, {placeholder}}};
  local_disk files;
  throw_if(write_snapshot(files, file, whole, {source, name}, {whole.slot_out, system_random() | 1}, on_progress));
}

void read_backup(const std::filesystem::path& file, std::unique_ptr<state_machine> into, const progress& on_progress) {
  replicated_state whole{std::move(into), session_table{1}};
  local_disk files;
  value_or_throw(restore_snapshot(files, file, {}, whole, on_progress));
}

} // namespace synod
