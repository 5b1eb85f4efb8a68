#include "synod/apps/library/restore/surviving_databases.hpp"

#include "synod/actors/node/storage/volume_entries.hpp"
#include "synod/actors/replica/snapshots/state_directory.hpp"
#include "synod/apps/library/start_errors.hpp"

namespace synod {

namespace fs = std::filesystem;

namespace {

void copy_content(const disk::file& from, disk::file& to, const std::function<void(size_t)>& on_copied) {
  std::vector<std::byte> buffer(std::min<size_t>(from.size(), 1u << 20));
  for (size_t offset = 0; offset < from.size(); offset += buffer.size()) {
    buffer.resize(std::min(buffer.size(), from.size() - offset));
    const std::span<const std::byte> part{buffer};
    throw_if(from.read(offset, buffer));
    throw_if(to.write(offset, {&part, 1}));
    on_copied(buffer.size());
  }
  throw_if(to.sync());
}

void copy_entry(disk& files, const fs::path& from, const fs::path& to, const std::function<void(size_t)>& on_copied) {
  auto names = files.list(from);
  auto source = names && !names->empty() ? caf::error{caf::sec::runtime_error} : files.open(from);
  if (source)
    return copy_content(**source, *value_or_throw(files.create(to)), on_copied);
  if (!names)
    throw_if(source.error());
  throw_if(files.make_directory(to));
  for (auto& name : *names)
    if (!is_volume_entry(name))
      copy_entry(files, from / name, to / name, on_copied);
}

/// Files of an earlier copy, such as a write-ahead log, would become part of the next one.
void remove_earlier_copy(disk& files, const fs::path& scratch) {
  throw_if(files.make_directory(scratch.parent_path()));
  if (std::ranges::contains(value_or_throw(files.list(scratch.parent_path())), restore_scratch_directory))
    throw_if(files.remove(scratch));
}

} // namespace

surviving_databases::~surviving_databases() {
  if (is_created_ && !tools_.files.remove(directory_))
    static_cast<void>(tools_.files.sync_directory(directory_.parent_path()));
}

bool surviving_databases::can_open(const surviving_node& node) const {
  return reader_for(node) != nullptr;
}

std::unique_ptr<state_machine> surviving_databases::reader_for(const surviving_node& node) const {
  if (auto* own = tools_.known.machine(file_.state_machine)) {
    auto made = own->make(file_.machine_options, tools_.random());
    return made->traits().storage ? std::move(made) : nullptr;
  }
  auto make_reader = tools_.known.database_reader();
  return make_reader ? make_reader(node.directory / "replica" / state_directory::name) : nullptr;
}

replicated_state surviving_databases::open_copy(const surviving_node& node) {
  auto& files = tools_.files;
  auto original = node.directory / "replica" / state_directory::name;
  if (std::ranges::contains(value_or_throw(files.list(original.parent_path())), state_directory::damage_file))
    throw host_failure(original.string() + ": the database is damaged; if no intact one survives, delete the file "
                       + state_directory::damage_file + " next to it, and try again");
  auto reader = reader_for(node);
  if (!reader)
    throw bad_input(original.string() + ": is a database, which this program cannot read");
  if (copied_ != node.directory) {
    copied_.clear();
    is_created_ = true;
    remove_earlier_copy(files, directory_);
    auto on_copied = [bytes = uint64_t{0}, total = files.used_bytes(original),
                      on_progress = tools_.progress_of("copying " + original.string())](size_t further) mutable {
      if (on_progress)
        on_progress(bytes += further, total);
    };
    copy_entry(files, original, directory_ / state_directory::name, on_copied);
    copied_ = node.directory;
  }
  auto state = state_before_restore(tools_, file_);
  state.machine = std::move(reader);
  if (auto failure = state_directory{files, directory_, {file_.name, file_.state_machine, node.cluster_id}}.open(state))
    throw_if(with_context("the copy of " + original.string(), failure));
  return state;
}

slot_number surviving_databases::slot_out(const surviving_node& node) {
  auto state = open_copy(node);
  state.machine.traits().storage->close();
  return state.slot_out;
}

fs::path surviving_databases::export_snapshot(const surviving_node& node) {
  auto state = open_copy(node);
  auto path = snapshot_path(directory_, state.slot_out);
  auto failure = write_snapshot(tools_.files, path, state, {file_.name, file_.state_machine, node.cluster_id},
                                {state.slot_out, std::max<uint64_t>(1, tools_.random()), tools_.files.used_bytes(directory_)},
                                tools_.progress_of("exporting the database of node " + node.name));
  auto& storage = *state.machine.traits().storage;
  if (auto failed = storage.failure())
    failure = runtime_failure(failed->text);
  storage.close();
  copied_.clear();
  if (!failure) // The new cluster needs the space.
    failure = tools_.files.remove(directory_ / state_directory::name);
  if (failure)
    throw_if(with_context("cannot export the database in " + node.directory.string(), failure));
  return path;
}

fs::path export_database(const restore_tools& tools, const cluster& file, const fs::path& directory) {
  auto replica = directory / "replica";
  throw_if(tools.lock(directory));
  auto node = value_or_throw(read_surviving_node(tools.files, directory, file));
  if (!node.has_replica || !std::ranges::contains(value_or_throw(tools.files.list(replica)), state_directory::name))
    throw bad_input(directory.string() + ": has no database; a state in memory needs no export");
  surviving_databases databases{tools, file, directory};
  auto written = databases.export_snapshot(node);
  auto path = replica / written.filename();
  throw_if(tools.files.rename(written, path));
  throw_if(tools.files.sync_directory(replica));
  return path;
}

} // namespace synod
