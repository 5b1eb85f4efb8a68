#include "synod/actors/replica/replica_role.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/disk_errors.hpp"
#include "synod/actors/role/records/durable_message.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>

namespace synod {

replica::options replica_options(const role_context& context) {
  auto& own = context.options;
  auto& config = *context.self.config;
  auto file_options = config.ignored_machine_options;
  for (auto& name : config.machine_options.first_values())
    file_options.try_emplace(name, config.machine_options.number(name));
  std::erase_if(file_options, [&](auto& option) { return !config.machine_options.is_given(option.first); });
  // A single node stays the only acceptor for good, and a later start must not lower its limits.
  auto is_restoring = config.awaits_acceptor || (config.acceptors_after_restore == 1 && context.self.incarnation == 1);
  return {{.window = static_cast<uint64_t>(own.number("window")),
           .batch_limit_bytes = own.bytes("batch-limit"),
           .batch_limit_requests = static_cast<size_t>(own.number("batch-count"))},
          context.self.node,
          own.bytes("peer-limit"),
          own.bytes("waiting-limit"),
          {.directory = context.environment->data_directory() / "replica",
           .origin = {config.name, config.state_machine, config.id},
           .after_bytes = own.bytes("snapshot-after"),
           .are_exports = context.environment->make_state_machine()->traits().storage != nullptr,
           .reserve_bytes = config.options_of("acceptor").bytes("disk-reserve")},
          own.bytes("snapshot-rate"),
          own.bytes("snapshot-chunk"),
          // A weak pointer avoids a cycle: the environment owns the replica, which owns this function.
          [here = std::weak_ptr{context.environment}, lifetime = own.duration("session-lifetime"),
           members = config.initial_members(), window = static_cast<uint64_t>(own.number("window"))] {
            return replicated_state{here.lock()->make_state_machine(), session_table{lifetime.count()}, 0, 1, members, window};
          },
          own.duration("compare-interval"),
          config.times(),
          config.options_of("leader").duration("lease"),
          std::move(file_options),
          config.members().latest().replicas().size() == 1,
          config.awaits_acceptor,
          own.duration("command-time-limit"),
          config.own_group(),
          config.memory_bytes,
          is_restoring ? restored_memory{config.memory_bytes, config.acceptors_after_restore} : restored_memory{}};
}

caf::expected<replica::recovered> recover_replica(environment& here, const replica::options& options) {
  auto& directory = options.snapshots.directory;
  auto found = find_snapshots(here.files(), directory, options.snapshots.origin);
  if (!found)
    return found.error();
  auto has_database = find_entry(here.files(), directory, state_directory::name);
  if (!has_database)
    return has_database.error();
  if (*has_database && !options.snapshots.are_exports)
    return invalid_input((directory / state_directory::name).string()
                         + ": is a database, but this program's state machine lives in memory; use the program that wrote it");
  auto stored = read_comparison(here.files(), directory, options.node);
  if (!stored && stored.error() != caf::sec::invalid_argument)
    return stored.error();
  if (!stored)
    here.log().error("replica: {}; compare the states", text_of(stored.error()));
  else if (stored->is_quarantined() && (*has_database || !found->kept.empty()))
    here.log().error("replica: is quarantined and serves no clients, because its state differs from that of a majority; the "
                     "runbook has the repair");
  auto frontier = frontier_files::open(here.files(), here.pages(), here.data_directory(), options.node, here.program_id());
  if (!frontier)
    return frontier.error();
  return replica::recovered{std::move(*found), stored ? std::move(*stored) : state_comparison{}, std::move(*frontier)};
}

namespace {

void verify_snapshots(const stored_context& stored) {
  auto directory = stored.data_directory / "replica";
  auto names = stored.files.list(directory);
  if (!names)
    return stored.report({"replica", text_of(names.error()), true});
  std::sort(names->begin(), names->end());
  for (auto& name : *names) {
    if (!snapshot_slot(name))
      continue;
    auto found =
      check_snapshot(stored.files, directory / name, {stored.cluster, {}, stored.cluster_id}, stored.reading("replica: " + name));
    stored.report(found ? finding{"replica", name + " is intact: " + std::to_string(found->bytes) + " bytes, every slot below "
                                               + std::to_string(found->slot_out)}
                        : finding{"replica", text_of(found.error()), true});
  }
  auto has_database = std::ranges::contains(*names, state_directory::name);
  if (has_database && std::ranges::contains(*names, state_directory::damage_file))
    stored.report({"replica", "the database is damaged; the next start fetches the state of another replica", true});
  if (auto comparison = read_comparison(stored.files, directory); !comparison)
    stored.report({"replica", text_of(comparison.error()), true});
  else if (comparison->is_quarantined()
           && (has_database || std::ranges::any_of(*names, [](auto& name) { return snapshot_slot(name).has_value(); })))
    stored.report({"replica",
                   "is quarantined: its state before slot " + std::to_string(comparison->own().slot_out)
                     + " differed from that of a majority",
                   true});
}

/// Writes the backup's state as a snapshot of the new cluster.
caf::error restore_backup(const restore_context& to) {
  if (to.backup.empty())
    return caf::none;
  auto directory = to.data_directory / "replica";
  if (auto failure = to.files.make_directory(directory))
    return failure;
  auto copied =
    copy_snapshot(to.files, to.backup, directory, {to.config.name, to.config.state_machine, to.config.id}, to.config.members(),
                  to.slot_out, to.random, to.writing("replica: the snapshot"), to.decided != nullptr, to.min_version);
  return copied ? caf::error{} : copied.error();
}

} // namespace

role_definition replica_role() {
  using kind = option_spec::kind;
  return {
    "replica",
    "performs decided commands on the state machine",
    {{"window", kind::number, "256", "WINDOW: how far slot_in may run ahead of slot_out", 1, 1024},
     {"batch-limit", kind::bytes, "1MiB", "maximum size of a batch; a larger request gets its own slot", 1024, 16 << 20},
     {"batch-count", kind::number, "4096", "", 1, int64_t{max_requests}},
     {"waiting-limit", kind::bytes, "96MiB", "maximum size of waiting requests, of waiting reads and of waiting decisions",
      16 << 20},
     {"peer-limit", kind::bytes, "16MiB", "", 64 << 10},
     {"session-lifetime", kind::duration, "1h", "idle time after which a session expires", 1000},
     {"command-time-limit", kind::duration, "4min",
      "time after which a command ends its node, and fails if it has ended all replicas; 0 means none"},
     {"hold-version", kind::flag, "false", "keeps the version from rising by itself, a day after an upgrade and in a restore"},
     {"snapshot-after", kind::bytes, "64MiB", "decided bytes between snapshots; at least a quarter of the last snapshot's size",
      4096},
     {"compare-interval", kind::duration, "10min",
      "minimum time between snapshots at which the replicas compare their states; 0 means only on request"},
     {"snapshot-rate", kind::bytes, "256MiB", "maximum bytes per second when fetching a snapshot", 64 << 10},
     {"snapshot-chunk", kind::bytes, "256KiB", "", 1024, snapshot_sender::max_chunk_bytes}},
    [](const role_context& context) -> caf::expected<caf::actor> {
      auto options = replica_options(context);
      auto before = recover_replica(*context.environment, options);
      if (!before)
        return before.error();
      return caf::actor_cast<caf::actor>(
        context.environment->system().spawn<replica>(context.environment, std::move(*before), options));
    },
    [](const cluster& config) -> std::optional<std::string> {
      auto& own = config.options_of("replica");
      constexpr size_t max_seconds = 5; // The longest acceptable time for one chunk.
      if (own.bytes("snapshot-chunk") <= max_seconds * own.bytes("snapshot-rate"))
        return std::nullopt;
      return "[replica] snapshot-chunk is more than snapshot-rate allows in 5 s; lower the chunk size or raise the rate";
    },
    verify_snapshots,
    true,
    restore_backup};
}

} // namespace synod
