#include "synod/actors/replica/snapshots/state_directory.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/disk_errors.hpp"
#include "synod/actors/role/running/crash_report.hpp"
#include "synod/actors/role/storage_format.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

namespace fs = std::filesystem;

namespace {

machine_storage& storage_of(replicated_state& state) {
  return *state.machine.traits().storage;
}

/// Returns the failure of the storage after `call`, or else the exception of `call`, as an error.
caf::error call_storage(replicated_state& state, const fs::path& directory, const std::function<void()>& call) {
  std::optional<std::string> problem;
  try {
    call();
  } catch (...) {
    problem = text_of(std::current_exception());
  }
  if (auto failure = storage_of(state).failure())
    problem = failure->text;
  return problem ? runtime_failure(directory.string() + ": " + *problem) : caf::error{};
}

std::string recorded_damage(disk& files, const fs::path& path) {
  constexpr size_t max_bytes = 1000;
  auto file = files.open(path);
  std::string text(file ? std::min((*file)->size(), max_bytes) : 0, ' ');
  return text.empty() || (*file)->read(0, std::as_writable_bytes(std::span{text})) ? "see the log of the last run" : text;
}

/// Reads each file of a directory to its end, and returns the first error. Subdirectories fail to open, and are skipped.
caf::error read_all_files(disk& files, const fs::path& directory, const progress& on_progress) {
  auto names = files.list(directory);
  if (!names)
    return names.error();
  std::vector<std::byte> buffer(1u << 20);
  for (auto& name : *names) {
    auto file = files.open(directory / name);
    for (size_t offset = 0, size = file ? (*file)->size() : 0; offset < size; offset += buffer.size()) {
      if (auto failure = (*file)->read(offset, std::span{buffer}.first(std::min(buffer.size(), size - offset))))
        return failure;
      if (on_progress)
        on_progress(0, 0);
    }
  }
  return caf::none;
}

} // namespace

caf::expected<state_directory::outcome> state_directory::load(replicated_state& into, const replacement& file,
                                                              const progress& on_progress) const {
  auto names = files_->list(directory_);
  if (!names)
    return names.error();
  auto has_directory = std::ranges::contains(*names, name);
  auto is_file_verified = file.is_verified;
  if (has_directory && !is_file_verified) {
    auto found = inspect_after(*names, into, file.replaces_damage, on_progress);
    if (!found)
      return found.error();
    if (!found->mark.empty() && found->described.slot_out >= file.slot_out) {
      auto loaded = read_mark(found->mark, path(), &into);
      if (auto reason = into.cannot_use_engine(into.engine))
        return runtime_failure(path().string() + ": " + *reason);
      return loaded ? commit_after_open(into, loaded->points) : runtime_failure(text_of(loaded.error()));
    }
    storage_of(into).close();
    if (!found->damage.empty() && (file.slot_out == 0 || !file.replaces_damage || found->is_unreadable)) // S4
      return outcome{.damage = found->damage, .is_unreadable = found->is_unreadable};
    if (file.slot_out == 0)
      return runtime_failure(path().string()
                             + ": has no commit of a replica; move this directory away, or put the right one back");
    if (auto intact = check_snapshot(*files_, snapshot_path(directory_, file.slot_out), origin_, on_progress); !intact) // S4
      return intact.error();
    is_file_verified = true;
  }
  if (file.slot_out == 0 && !file.may_be_missing)
    return outcome{.damage = path().string() + " is missing"};
  if (file.slot_out == 0 && into.members.empty())
    return outcome{};
  check_invariant(!has_directory || (file.slot_out != 0 && is_file_verified), "S4",
                  "{} would be deleted without a verified snapshot", path().string());
  auto failure = file.slot_out != 0 ? check_version(*files_, snapshot_path(directory_, file.slot_out), into) : caf::error{};
  if (!failure)
    failure = remove_directory(*names);
  if (!failure)
    failure = build(into, file.slot_out, on_progress);
  if (failure)
    return failure;
  auto found = inspect(into);
  if (found && !found->damage.empty())
    return runtime_failure(found->damage);
  if (found && (found->mark.empty() || found->described.slot_out != into.slot_out))
    return runtime_failure(path().string() + ": the state machine's open does not return the mark of its last commit");
  return found ? commit_after_open(into, found->described.points) : found.error();
}

caf::error state_directory::open(replicated_state& into) const {
  auto found = inspect(into);
  if (!found || found->mark.empty())
    return !found ? found.error() : runtime_failure(found->damage.empty() ? path().string() + ": has no commit" : found->damage);
  auto loaded = read_mark(found->mark, path(), &into);
  return loaded ? caf::error{} : loaded.error();
}

/// Like `inspect`, but first heeds the failure that an earlier process has recorded among `names`. The database would open
/// despite a bad block, and stop the node again at each read of that block.
caf::expected<state_directory::contents> state_directory::inspect_after(const std::vector<std::string>& names,
                                                                        replicated_state& state, bool has_other_copy,
                                                                        const progress& on_progress) const {
  if (std::ranges::contains(names, damage_file))
    return contents{.damage = path().string() + ": " + recorded_damage(*files_, directory_ / damage_file)};
  if (std::ranges::contains(names, unreadable_file)) {
    if (auto failure = has_other_copy ? read_all_files(*files_, path(), on_progress) : caf::error{})
      return contents{.damage = text_of(failure), .is_unreadable = true};
    static_cast<void>(files_->remove(directory_ / unreadable_file)); // A leftover only makes the next start read again.
  }
  return inspect(state);
}

/// Opens the directory, and checks that it belongs to this cluster. Changes only the state machine of `state`.
caf::expected<state_directory::contents> state_directory::inspect(replicated_state& state) const {
  std::string mark;
  if (auto problem = call_storage(state, path(), [&] { mark = storage_of(state).open(path()); })) {
    auto failure = storage_of(state).failure();
    if (!failure || !(failure->is_damage || failure->is_unreadable))
      return problem;
    return contents{.damage = text_of(problem), .is_unreadable = !failure->is_damage};
  }
  if (mark.empty())
    return contents{};
  auto described = read_mark(mark, path(), nullptr);
  if (!described && described.error() == caf::sec::invalid_argument)
    return contents{.damage = text_of(described.error())};
  if (!described)
    return described.error();
  if (described->origin.cluster_id != origin_.cluster_id || described->origin.machine != origin_.machine)
    return runtime_failure(
      fmt::format("{}: belongs to cluster '{}' with id {:016x} and state machine '{}', expected id {:016x} and "
                  "'{}'; move this directory away, or put the right one back",
                  path().string(), described->origin.cluster, described->origin.cluster_id, described->origin.machine,
                  origin_.cluster_id, origin_.machine));
  return contents{std::move(mark), *described};
}

// S3
caf::expected<state_directory::outcome> state_directory::commit_after_open(replicated_state& state,
                                                                           const retention_points& points) const {
  outcome done;
  auto problem = recorded(call_storage(state, path(), [&] { done.commit = commit(state, points); }), state);
  return problem ? caf::expected<outcome>{problem} : done;
}

/// Records the failure of the storage, if there is one, and returns `problem`.
caf::error state_directory::recorded(caf::error problem, replicated_state& state) const {
  if (auto failure = storage_of(state).failure())
    record_failure(*failure);
  return problem;
}

stored_commit state_directory::commit(replicated_state& state, const retention_points& points) const {
  if (storage_of(state).failure()) // S2
    return {};
  auto mark = make_mark(state, {origin_, state.slot_out, points});
  const machine_call named{"commit", state.slot_out};
  auto* format = storage_of(state).file_format();
  if (format)
    format->use_rules(state.version.rules);
  storage_of(state).commit(mark);
  return {.slot_out = state.slot_out,
          .points = points,
          .mark = std::move(mark),
          .directory_bytes = files_->used_bytes(path()),
          .has_left_work = storage_of(state).wants_commit(),
          .log_time = state.log_time,
          .is_outdated = format && format->is_outdated(),
          .raise_risk = format ? format->raise_risk() : ""};
}

caf::expected<std::string> state_directory::convert(replicated_state& state, const retention_points& points,
                                                    const progress& on_progress) const {
  auto& storage = storage_of(state);
  auto failure = call_storage(state, path(), [&] { commit(state, points); });
  auto problem = failure ? failure : call_storage(state, path(), [&] { storage.file_format()->convert(on_progress); });
  if (storage.failure())
    failure = recorded(problem, state);
  storage.close();
  return failure ? caf::expected<std::string>{failure} : problem ? text_of(problem) : "";
}

void state_directory::record_failure(const storage_failure& found) const {
  if (found.is_damage || found.is_unreadable)
    static_cast<void>(write_atomically(*files_, directory_ / (found.is_damage ? damage_file : unreadable_file),
                                       std::as_bytes(std::span{found.text})));
}

/// Renames the directory first, because a crash would otherwise leave a part of a database. A start removes the renamed
/// directory.
caf::error state_directory::remove_directory(const std::vector<std::string>& names) const {
  auto removed = directory_ / fmt::format("removed-{}{}", name, unfinished_suffix);
  caf::error failure;
  if (std::ranges::contains(names, name)) {
    failure = files_->rename(path(), removed);
    if (!failure)
      failure = files_->sync_directory(directory_);
    if (!failure)
      failure = files_->remove(removed);
  }
  for (auto* note : {damage_file, unreadable_file})
    if (!failure && std::ranges::contains(names, note))
      failure = files_->remove(directory_ / note);
  return failure;
}

/// Creates the directory, with the state of the snapshot unless that is 0. Leaves the state machine closed.
caf::error state_directory::build(replicated_state& into, slot_number snapshot, const progress& on_progress) const {
  auto unfinished = directory_ / fmt::format("{}{}", name, unfinished_suffix);
  auto& storage = storage_of(into);
  auto leftovers = files_->list(unfinished);
  if (!leftovers && !is_missing_file(leftovers.error()))
    return leftovers.error();
  auto failure = leftovers && !leftovers->empty() ? files_->remove(unfinished) : caf::error{};
  if (!failure)
    failure = files_->make_directory(unfinished);
  if (!failure)
    failure = call_storage(into, unfinished, [&] { storage.open(unfinished); });
  if (!failure && snapshot != 0) {
    auto restored = restore_snapshot(*files_, snapshot_path(directory_, snapshot), origin_, into, on_progress);
    failure = storage.failure() ? call_storage(into, unfinished, [] {}) : restored ? caf::error{} : restored.error();
  }
  if (!failure)
    failure = call_storage(into, unfinished, [&] { commit(into, {.newer = into.slot_out}); });
  storage.close();
  if (!failure)
    failure = files_->sync_directory(unfinished);
  if (!failure)
    failure = files_->rename(unfinished, path());
  if (!failure)
    return files_->sync_directory(directory_);
  static_cast<void>(files_->remove(unfinished)); // This only frees space, so a failure is harmless.
  return failure;
}

} // namespace synod
