#include "restore.hpp"

#include "backup.hpp"
#include "node_connection.hpp"

#include "synod/actors/node/members/shared_settings.hpp"
#include "synod/actors/node/process/built_in.hpp"
#include "synod/actors/node/process/command_line.hpp"
#include "synod/actors/node/restore/restore.hpp"
#include "synod/actors/node/restore/surviving_slots.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/role/internal/durable_message.hpp"
#include "synod/actors/role/internal/error_text.hpp"

#include <nlohmann/json.hpp>
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <deque>
#include <iostream>

namespace synod::ctl {

namespace fs = std::filesystem;

namespace {

constexpr slot_number max_lost_slots = 10'000'000; // Each takes a record in the new log.

constexpr const char* incomplete_restore = " (the restore is incomplete: repeat it with another target directory)";

/// Reads the whole snapshot into a state machine. A user's state machine is not known here, so only the records are checked.
caf::error check_state(disk& files, const fs::path& backup, const cluster& config, terminal_progress& shown) {
  auto* machine = built_in().machine(config.state_machine);
  if (!machine) {
    auto whole = check_backup(files, backup, shown);
    return whole ? caf::error{} : whole.error();
  }
  auto& own = config.options_of("replica");
  replicated_state state{machine->make(config.machine_options, random_number()),
                         session_table{own.duration("session-lifetime").count()},
                         0,
                         1,
                         config.members(),
                         static_cast<uint64_t>(own.number("window"))};
  auto done = restore_snapshot(files, backup, {{}, config.state_machine}, state, shown.of("reading " + backup.string()));
  shown.clear();
  return done ? caf::error{} : done.error();
}

/// Returns an error if the directory exists and is not empty.
caf::error check_target_directory(disk& files, const fs::path& directory) {
  std::error_code unreadable;
  return fs::exists(directory, unreadable) || unreadable ? check_empty(files, directory) : caf::error{};
}

caf::error restore_node(disk& files, const fs::path& directory, const cluster& config, const node_description& node,
                        const initial_state& from, terminal_progress& shown) {
  if (auto problem = files.make_directory(directory))
    return problem;
  directory_lock lock;
  if (auto wrong = lock.acquire(directory))
    return wrong;
  auto problem = restore_data_directory(built_in(), files, directory, config, node, from, random_number,
                                        [&](const std::string& what) { return shown.of(what); });
  shown.clear();
  return problem;
}

void print_created(const fs::path& directory, const node_description& node, const cluster& config) {
  std::cout << fmt::format("{}: node {} of cluster '{}' was restored from {}", directory.string(), node.name, config.name,
                           config.origin)
            << std::endl;
}

} // namespace

int restore_backup(const cluster& file, const std::string& only, const fs::path& from, const fs::path& directory, bool json) {
  terminal_progress shown;
  local_disk files;
  auto backup = describe_snapshot(files, from);
  if (!backup)
    return failure(synod::text_of(backup.error()));
  auto config = file;
  config.origin = origin_of(*backup);
  std::vector<std::pair<const node_description*, fs::path>> nodes;
  for (auto& node : config.nodes)
    if (only.empty() || node.name == only)
      nodes.emplace_back(&node, only.empty() ? directory / node.name : directory);
  for (auto& [node, path] : nodes)
    if (auto problem = check_target_directory(files, path))
      return failure(synod::text_of(problem));
  if (auto problem = check_state(files, from, config, shown))
    return failure(synod::text_of(problem));
  auto done = nlohmann::json::array();
  for (auto& [node, path] : nodes) {
    if (auto problem = restore_node(files, path, config, *node, {from, backup->origin.machine, backup->info.slot_out}, shown))
      return failure(synod::text_of(problem) + incomplete_restore);
    if (json)
      done.push_back({{"node", node->name}, {"directory", path.string()}, {"slot_out", backup->info.slot_out}});
    else
      print_created(path, *node, config);
  }
  if (json)
    std::cout << done.dump(2) << std::endl;
  return exit_status::clean;
}

// -- restoring from surviving data directories --------------------------------

namespace {

/// The data directories of stopped nodes of one cluster. Locks them while it exists.
class surviving_cluster {
public:
  explicit surviving_cluster(disk& files) : slots{files}, files_{files} {}

  caf::error read(const std::vector<fs::path>& directories, const cluster& file, terminal_progress& shown) {
    for (auto& directory : directories) {
      if (auto wrong = locks_.emplace_back().acquire(directory))
        return wrong;
      std::error_code none;
      if (!fs::exists(directory / data_directory::identity_file, none))
        return invalid_input(directory.string() + ": is not a data directory of a node: it has no file 'identity'");
      auto found = read_message<schema::Identity>(files_, directory / data_directory::identity_file);
      if (!found)
        return found.error();
      if (auto wrong = mismatch(directory, **found, file))
        return invalid_input(*wrong);
      auto from = origin_in((*found)->getSharedSettings().cStr());
      if (!names.empty() && from != origin_)
        return invalid_input(fmt::format(
          "{}: belongs to a different cluster than {}: one was restored from {}, the other from {}", directory.string(),
          directories.front().string(), from.empty() ? "nothing" : from, origin_.empty() ? "nothing" : origin_));
      origin_ = from;
      names.emplace_back((*found)->getNode().cStr());
      if (!fs::is_directory(directory / "acceptor", none))
        continue;
      auto problem =
        slots.add({directory, (*found)->getCluster().cStr(), names.back()}, shown.of("reading the log in " + directory.string()));
      shown.clear();
      if (problem)
        return problem;
    }
    return caf::none;
  }

  /// Selects the latest valid snapshot. Prints a warning for each later snapshot that is unusable.
  void find_snapshot(const std::vector<fs::path>& directories, const cluster& config, terminal_progress& shown) {
    std::vector<std::pair<slot_number, fs::path>> all;
    for (auto& directory : directories)
      if (auto names = files_.list(directory / "replica"))
        for (auto& name : *names)
          if (auto slot = snapshot_slot(name))
            all.emplace_back(*slot, directory / "replica" / name);
    std::sort(all.begin(), all.end(), std::greater<>{});
    for (auto& [slot, path] : all) {
      auto problem = check_state(files_, path, config, shown);
      if (!problem) {
        state = {path, config.state_machine, slot};
        return;
      }
      std::cerr << "warning: " << synod::text_of(problem) << std::endl;
    }
  }

  surviving_slots slots;
  initial_state state;
  std::vector<std::string> names; // of the nodes

private:
  /// The state machine must compute the same state again, so its options must not differ.
  static std::optional<std::string> mismatch(const fs::path& directory, schema::Identity::Reader identity, const cluster& file) {
    if (auto reason = data_directory::check_format(identity))
      return directory.string() + ": " + *reason;
    auto same = file;
    same.origin = origin_in(identity.getSharedSettings().cStr());
    auto differs = change_since(without_members(identity.getSharedSettings().cStr()), without_members(shared_settings_of(same)));
    if (differs)
      return fmt::format("{}: was created with \"{}\", but the cluster file says \"{}\"", directory.string(), differs->first,
                         differs->second);
    return std::nullopt;
  }

  disk& files_;
  std::deque<directory_lock> locks_;
  std::string origin_; // of the cluster
};

/// Prints what an operator must know before using the new cluster.
void print_summary(const surviving_cluster& found, const std::vector<surviving_slots::range>& gaps) {
  auto& slots = found.slots;
  if (found.state.snapshot.empty())
    std::cout << "no snapshot: only the logs are restored\n";
  else
    std::cout << "snapshot " << found.state.snapshot.string() << ": every slot below " << found.state.slot_out << "\n";
  std::cout << slots.size() << " accepted slots from " << found.state.slot_out << " on";
  if (slots.size() > 0)
    std::cout << ", the last one is " << slots.end() - 1;
  std::cout << "\n";
  for (auto& gap : gaps)
    std::cout << "GAP: slots " << gap.first << " to " << gap.end - 1 << " are in no log\n";
  std::cout
    << "Acknowledged writes may be missing, and writes that were never acknowledged may be present: too few logs survive to "
       "prove which values were decided."
    << std::endl;
}

bool is_within(const fs::path& path, const fs::path& parent) {
  std::error_code none;
  auto relative = fs::weakly_canonical(path, none).lexically_relative(fs::weakly_canonical(parent, none));
  return !relative.empty() && *relative.begin() != "..";
}

/// Returns the new cluster. Its configuration is decided, so other nodes of a cluster file are not members.
cluster single_node_cluster(const cluster& file, const std::string& name, const std::vector<std::string>& from) {
  auto config = file;
  std::erase_if(config.nodes, [&](auto& node) { return node.name != name; });
  auto members = config.members().latest().nodes();
  members.front().since = 1;
  config.decided = config.first_members = configurations{configuration{1, members}};
  config.origin = fmt::format("surviving data of {}, {:016x}", fmt::join(from, ", "), random_number());
  return config;
}

} // namespace

int restore_survivors(const cluster& file, const std::string& node, const survivor_options& options, const fs::path& directory,
                      bool json) {
  terminal_progress shown;
  local_disk files;
  if (auto problem = check_target_directory(files, directory))
    return failure(synod::text_of(problem));
  for (auto& source_directory : options.directories)
    if (is_within(directory, source_directory))
      return failure(directory.string() + ": is within " + source_directory.string() + ", which must not change");
  surviving_cluster found{files};
  if (auto wrong = found.read(options.directories, file, shown))
    return failure(synod::text_of(wrong));
  auto config = single_node_cluster(file, node, found.names);
  found.state.machine = config.state_machine;
  found.find_snapshot(options.directories, config, shown);
  auto& slots = found.slots;
  auto& state = found.state;
  slots.drop_before(state.slot_out);
  auto gaps = slots.gaps();
  if (!json)
    print_summary(found, gaps);
  nlohmann::json summary{{"node", node},
                         {"directory", directory.string()},
                         {"snapshot", state.snapshot.string()},
                         {"slot_out", state.slot_out},
                         {"accepted", slots.size()},
                         {"end", slots.end()},
                         {"gaps", nlohmann::json::array()}};
  for (auto& gap : gaps)
    summary["gaps"].push_back({{"first", gap.first}, {"last", gap.end - 1}});
  if (!gaps.empty() && !options.past_gaps)
    return failure(fmt::format("stopped at the gap from slot {} to {}: nothing was created; --past-gaps continues after gaps",
                               gaps.front().first, gaps.front().end - 1));
  if (state.snapshot.empty() && slots.size() == 0)
    return failure("nothing to restore: there is neither a snapshot nor an accepted slot");
  if (options.failed_slot && !slots.has(*options.failed_slot))
    return failure(fmt::format("--fail-slot: slot {} is not among the accepted ones", *options.failed_slot));
  surviving_slots::options log{config.nodes.front().id, config.decided.latest().number(), state.slot_out, options.failed_slot};
  if (auto first = slots.first(); first && !state.snapshot.empty())
    log.first = state.slot_out = *first; // Skips a gap after the snapshot, which may be too large to fill.
  if (auto lost = slots.end() - log.first - slots.size(); lost > max_lost_slots)
    return failure(fmt::format("cannot restore: {} slots are lost, and the limit is {}", lost, max_lost_slots));
  state.decided = [&](const restore_context::append& append) {
    return slots.restore(log, append, shown.of("writing the accepted slots"));
  };
  if (auto problem = restore_node(files, directory, config, config.nodes.front(), state, shown))
    return failure(synod::text_of(problem) + incomplete_restore);
  if (json)
    std::cout << summary.dump(2) << std::endl;
  else
    print_created(directory, config.nodes.front(), config);
  return exit_status::clean;
}

} // namespace synod::ctl
