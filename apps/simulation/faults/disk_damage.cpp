#include "synod/apps/simulation/faults/disk_damage.hpp"

#include "synod/actors/acceptor/log/log_scan.hpp"
#include "synod/actors/role/records/durable_message.hpp"
#include "synod/apps/simulation/hosts/simulated_database.hpp"

#include <algorithm>

namespace synod::simulation {

namespace {

using harm = simulated_disk::harm;

bool is_proven(simulated_host& host, uint64_t cluster_id, disk& copy, const std::filesystem::path& path, size_t begin,
               size_t end) {
  log_segments segments{
    {.directory = path.parent_path(), .cluster = host.file()->name, .node = host.node_name(), .cluster_id = cluster_id}};
  auto log = scan_log(copy, segments, {});
  return log && log->torn.empty()
         && (path != segments.path_of(log->last.segment)
             || std::max(begin, log->proven_offset) >= std::min(end, log->end_offset.value_or(0)));
}

/// Returns whether the host is the one replica that may lose its whole state, because all others keep theirs.
bool may_lose_state(run_context& context, const simulated_host& host) {
  auto& replicas = context.checks->expected().latest().replicas();
  auto keeps_disks =
    !context.drawn.has(fault::members) && !context.drawn.has(fault::lost_disk) && !context.drawn.has(fault::rollback);
  return keeps_disks && replicas.size() > 1 && host.id() == *replicas.begin();
}

bool has_other_snapshot(run_context& context, simulated_host& host, disk& copy, const std::string& path,
                        std::span<const std::string> all) {
  auto& expected = context.checks->expected();
  if (may_lose_state(context, host))
    return true;
  if (expected.traits().storage) // Only a fetched file may be newer than the database.
    return snapshot_slot(std::filesystem::path{path}.filename()) <= context.checks->committed_slot(host.index());
  return std::ranges::any_of(all.last(std::min(all.size(), snapshot_store::max_kept)), [&](auto& other) {
    auto intact = check_snapshot(copy, other, {});
    return other != path && intact && intact->slot_out >= expected.latest_from();
  });
}

/// The checks read a new snapshot when its replica learns that the file is complete.
bool is_being_written(simulated_host& host, const std::filesystem::path& path) {
  auto* role = host.inspect().find<replica>();
  return role && role->parts().snapshots.slot_in_progress() == snapshot_slot(path.filename());
}

/// Synod cannot repair such a file.
bool is_of_user_role(const std::filesystem::path& path) {
  auto directory = path.parent_path().filename();
  return directory != "data" && directory != "previous" && directory != "acceptor" && directory != "replica"
         && directory != frontier_files::directory_name;
}

bool has_differing_copies(std::span<const std::byte> file) {
  return file.size() % (2 * copy_unit_bytes) == 0 && !std::ranges::equal(file.first(file.size() / 2), file.last(file.size() / 2));
}

} // namespace

void damage_file(run_context& context, simulated_host& host, const std::string& path, size_t bit, harm how) {
  constexpr const char* texts[] = {"a flipped bit", "a zeroed block", "an unreadable block"};
  context.tracer.note("fault", context.time.now(), "{}'s DISK IS DAMAGED: {} in {} at offset {}", host.name(),
                      texts[static_cast<size_t>(how)], path, bit / 8);
  host.disk().damage(path, bit, how);
  if (path.ends_with(".log"))
    context.checks->damaged_log(host.index());
}

bool damage_any_file(run_context& context, simulated_host& host, random_stream& random) {
  auto files = host.disk().copy();
  std::erase_if(files, [](auto& file) { return file.first.ends_with(unfinished_suffix) || file.second.empty(); });
  if (host.is_impostor() || !std::ranges::all_of(files, [&](auto& file) { return host.disk().is_synced(file.first); }))
    return false;
  auto kind = random.of<std::string>({".log", ".log", ".snapshot", ""});
  std::vector<std::string> paths;
  for (auto& [path, bytes] : files)
    if (std::filesystem::path{path}.extension() == kind && !is_of_user_role(path))
      paths.push_back(path);
  if (paths.empty())
    return false;
  // Recent records matter most. The very last segment is normally unused.
  auto prefers_end = kind == ".log" && paths.size() > 1 && random.below(2) == 0;
  auto& path = prefers_end ? paths[paths.size() - 2] : random.of(paths);
  auto& bytes = files.at(path);
  auto used = std::max<size_t>(1, static_cast<size_t>(bytes.rend() - std::find_if(bytes.rbegin(), bytes.rend(), [](auto byte) {
                                                        return byte != std::byte{0};
                                                      })));
  auto offset = used - 1 - random.below(prefers_end ? std::min<size_t>(used, 2000) : used);
  auto how = random.of<harm>({harm::flipped_bit, harm::flipped_bit, harm::zeroed_block, harm::unreadable_block});
  auto unit = how == harm::flipped_bit ? 1 : disk::block_bytes;
  simulated_disk scratch{0, 0};
  scratch.put_back(files);
  auto copy = scratch.plug();
  auto is_covered = kind == ".log"
                      ? is_proven(host, context.cluster_id, *copy, path, offset / unit * unit, offset / unit * unit + unit)
                    : kind == ".snapshot" ? !is_being_written(host, path) && has_other_snapshot(context, host, *copy, path, paths)
                                          : !has_differing_copies(bytes);
  if (is_covered)
    damage_file(context, host, path, 8 * offset + random.below(8), how);
  return is_covered;
}

void remap_end_of_log(run_context& context, simulated_host& host) {
  if (!host.disk().was_damaged() || host.is_idle())
    return;
  const simulated_disk::inspection by_check;
  if (unreadable_log_end(*host.disk().plug(), {.directory = std::filesystem::path{simulated_host::directory} / "acceptor",
                                               .cluster = host.file()->name,
                                               .node = host.node_name(),
                                               .cluster_id = context.cluster_id}))
    host.disk().remap_bad_blocks();
}

bool harm_database(run_context& context, simulated_host& host, const simulated_disk::image& earlier, random_stream& random) {
  auto path = fmt::format("{}/replica/{}/{}", simulated_host::directory, state_directory::name, simulated_database::file_name);
  auto files = host.disk().copy();
  if (host.is_impostor() || !may_lose_state(context, host) || !files.contains(path) || !earlier.contains(path))
    return false;
  if (auto torn = std::exchange(host.torn_database, {}); !torn.empty() && random.below(2) == 0) {
    context.tracer.note("fault", context.time.now(), "{}'s DATABASE IS TORN, and its journal is deleted", host.name());
    host.stop(simulated_host::stop_mode::kill);
    auto bytes = std::as_bytes(std::span{torn});
    host.disk().replace(path, std::vector<std::byte>{bytes.begin(), bytes.end()});
    return true;
  }
  auto kind = random.below(3);
  // A node without any file of its replica would count as incomplete, and be replaced.
  auto is_deleted = kind == 0 && files.contains(digest_path(std::filesystem::path{simulated_host::directory} / "replica"));
  auto bytes = kind == 1 ? files.at(path) : earlier.at(path);
  if (kind == 1)
    bytes[random.below(bytes.size())] ^= std::byte{1};
  context.tracer.note("fault", context.time.now(), "{}'s DATABASE IS {}", host.name(),
                      is_deleted  ? "DELETED"
                      : kind == 1 ? "DAMAGED"
                                  : "AN OLDER COPY");
  host.stop(simulated_host::stop_mode::kill);
  host.disk().replace(path, is_deleted ? std::nullopt : std::optional{std::move(bytes)});
  return true;
}

} // namespace synod::simulation
