#include "synod/apps/library/restore/restore.hpp"

#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/node/storage/membership.hpp"
#include "synod/actors/node/storage/stored_commands.hpp"
#include "synod/actors/node/storage/volume_entries.hpp"
#include "synod/actors/replica/failures/frontier_files.hpp"
#include "synod/actors/role/machine/self_raising.hpp"
#include "synod/actors/role/records/durable_message.hpp"
#include "synod/apps/library/start_errors.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

namespace fs = std::filesystem;

namespace {

start_error cannot_restore(const fs::path& path, const std::string& what) {
  return bad_input(path.string() + ": " + what);
}

/// Stands in for a user's state machine that synod-ctl does not know, or that would need a directory.
class unknown_machine : public state_machine {
public:
  explicit unknown_machine(version_range versions) : versions_{versions} {}

  machine_traits traits() override { return {.versions = versions_}; }
  void apply(arguments, reply, context&) override {}
  void query(arguments, reply, const context&) const override {}
  void snapshot(const chunk_writer&) const override {}
  void restore(const chunk_reader& read, uint16_t) override {
    while (!read().empty()) {
    }
  }

private:
  version_range versions_;
};

machine_handle machine_to_check_with(const restore_tools& tools, const cluster& config) {
  auto* known = tools.known.machine(config.state_machine);
  if (!known)
    return std::make_unique<unknown_machine>(version_range{1, UINT16_MAX});
  machine_handle made = known->make(config.machine_options, tools.random());
  return made.traits().storage ? std::make_unique<unknown_machine>(made.traits().supported_versions()) : std::move(made);
}

void raise_version(restored_backup& restored, const machine_handle& machine) {
  const auto* store = dynamic_cast<const self_raising*>(machine.get());
  auto from = restored.old_version;
  auto to = restored.version = cluster_version::higher(from, automatic_version(*machine, machine.traits()));
  while (from.rules < to.rules)
    restored.changes.push_back(changes_of_rules(++from.rules, store == nullptr));
  while (store && from.machine < to.machine)
    restored.changes.push_back(store->changes_of(++from.machine));
  std::erase(restored.changes, "");
}

/// Exists while a restore writes the directory, so that the next restore may delete what a killed one has left.
constexpr const char* marker_file = "restoring.new";

bool is_written_by_restore(const std::string& name) {
  return name == "acceptor" || name == "replica" || name == "commands" || name == frontier_files::directory_name
         || name == membership::file_name || name == data_directory::incarnation_file || name.ends_with(unfinished_suffix);
}

/// Returns those of `names` that a restore may delete, because they hold no data of a cluster that has run. These are the
/// identity of a node that has only waited, or the files of an interrupted restore. The marker alone does not suffice, because
/// it outlasts a kill at the very end, after which a node may have used the directory.
std::vector<std::string> leftovers(disk& files, const fs::path& directory, std::vector<std::string> names) try {
  if (std::ranges::contains(names, data_directory::identity_file)) {
    auto identity = value_or_throw(read_message<schema::Identity>(files, directory / data_directory::identity_file));
    if (identity->getClusterId() != 0)
      return {};
    return {data_directory::identity_file};
  }
  if (!std::ranges::contains(names, marker_file))
    return {};
  if (std::ranges::contains(names, data_directory::incarnation_file)) {
    auto starts = value_or_throw(read_message<schema::Incarnation>(files, directory / data_directory::incarnation_file));
    if (starts->getNumber() > 0)
      return {};
  }
  std::erase_if(
    names, [](auto& name) { return !is_written_by_restore(name) || name == marker_file || name == restore_scratch_directory; });
  return names;
} catch (const start_error& why) {
  throw start_error{directory.string() + ": may have data, and restore never overwrites data: " + why.what(), why.is_bad_input()};
}

/// Returns the `leftovers`. Throws if the directory has anything else that matters.
std::vector<std::string> check_empty(disk& files, const fs::path& directory) {
  auto names = value_or_throw(files.list(directory));
  auto removable = leftovers(files, directory, names);
  // A node that was killed in its first start leaves this file.
  auto unfinished_identity = std::string{data_directory::identity_file} + unfinished_suffix;
  for (auto& name : names)
    if (!std::ranges::contains(removable, name) && !is_volume_entry(name) && name != marker_file
        && name != restore_scratch_directory && name != unfinished_identity)
      throw cannot_restore(directory,
                           "is not empty (found '" + name
                             + "'): restore never overwrites data; choose another directory, or rename this one and keep it");
  return removable;
}

void write_directory(const restore_tools& tools, const fs::path& directory, const cluster& config, const initial_state& from,
                     const std::vector<std::string>& removable) {
  auto& files = tools.files;
  auto& self = config.bootstrap_node();
  for (auto& name : removable)
    throw_if(files.remove(directory / name));
  value_or_throw(files.create(directory / marker_file));
  // With the identity of a waiting node, an interrupted restore would look like an empty directory.
  throw_if(files.sync_directory(directory));
  auto end = from.slot_out;
  std::function<caf::error(const restore_context::append&)> decided;
  if (from.decided)
    decided = [&](const restore_context::append& append) {
      from.decided([&](auto& pvalue) { return end = pvalue->getSlot() + 1, append(pvalue); });
      return caf::error{};
    };
  for (auto& name : self.roles)
    if (auto* role = tools.known.role(name); role && role->restore) // Roles without this hook start empty.
      throw_if(role->restore({files, directory, config, self.name, from.snapshot, from.slot_out, tools.random, tools.progress_of,
                              decided, from.min_version}));
  // The old replicas may have acknowledged all of this log, and the new one needs no other replica's abstention for a failure.
  throw_if(frontier_files::create(files, directory, self.id, operation_id{end}));
  if (end > from.slot_out && !from.model.empty())
    throw_if(copy_stored_commands(files, from.model, directory));
  membership members;
  members.begin(config.members(), self.id);
  members.mark_restored();
  throw_if(members.remember(files, directory, config.id)());
  throw_if(data_directory{directory, config.name, self.name}.enter(files, config, self.id));
  throw_if(files.remove(directory / marker_file));
  throw_if(files.sync_directory(directory));
}

} // namespace

void check_target(disk& files, const fs::path& directory) {
  if (files.list(directory)) // Otherwise `restore_data_directory` creates the directory, and checks it again.
    check_empty(files, directory);
}

replicated_state state_before_restore(const restore_tools& tools, const cluster& config) {
  auto& options = config.options_of("replica");
  return {machine_to_check_with(tools, config),
          session_table{options.duration("session-lifetime").count()},
          0,
          1,
          config.members(),
          static_cast<uint64_t>(options.number("window"))};
}

replicated_state read_state(const restore_tools& tools, const fs::path& snapshot, const cluster& config, uint64_t cluster_id) {
  auto state = state_before_restore(tools, config);
  value_or_throw(restore_snapshot(tools.files, snapshot, {{}, config.state_machine, cluster_id}, state,
                                  tools.progress_of("reading " + snapshot.string())));
  return state;
}

cluster restored_cluster(const restore_tools& tools, const cluster& file) {
  auto config = file;
  config.id = tools.random() | 1;
  config.nodes = {file.bootstrap_node()};
  config.nodes.front().id = static_cast<node_id>(tools.random() | 1);
  return config;
}

void restore_data_directory(const restore_tools& tools, const fs::path& directory, const cluster& config,
                            const initial_state& from) {
  throw_if(tools.files.make_directory(directory));
  throw_if(tools.lock(directory));
  auto removable = check_empty(tools.files, directory);
  try {
    write_directory(tools, directory, config, from, removable);
  } catch (const start_error& why) {
    throw host_failure(std::string{why.what()} + " (the restore is incomplete: repeat it)");
  }
}

restored_backup restore_from_backup(const restore_tools& tools, const cluster& file, const fs::path& backup,
                                    const fs::path& directory) {
  auto described = value_or_throw(describe_snapshot(tools.files, backup));
  auto config = restored_cluster(tools, file);
  check_target(tools.files, directory);
  if (described.origin.machine != config.state_machine)
    throw cannot_restore(backup, fmt::format("was written by state machine '{}', but the node's settings say '{}'",
                                             described.origin.machine, config.state_machine));
  auto held = hash_slot_range::of_cluster(described.origin.cluster), needed = hash_slot_range::of_cluster(config.name);
  if (!held.contains(needed))
    throw cannot_restore(
      backup, fmt::format("is a backup of the group '{}', which has the hash slots {} to {}, but '{}' needs {} "
                          "to {}: keys would be missing; use a backup that contains them",
                          described.origin.cluster, held.first, held.end - 1, config.name, needed.first, needed.end - 1));
  auto state = read_state(tools, backup, config);
  restored_backup restored{described, state.version, state.version, {}};
  if (state.version.is_set() && !config.options_of("replica").flag("hold-version"))
    raise_version(restored, state.machine);
  restore_data_directory(tools, directory, config,
                         {.snapshot = backup, .slot_out = described.info.slot_out, .min_version = restored.version});
  return restored;
}

} // namespace synod
