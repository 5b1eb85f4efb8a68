#include "synod/actors/acceptor/acceptor_role.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"

#include <spdlog/spdlog.h>

namespace synod {

acceptor::options acceptor_options(const role_context& context) {
  return {.node = context.self.node,
          .chunk_bytes = context.options.bytes("piece-size"),
          .peer_limit_bytes = context.options.bytes("peer-limit"),
          .members = context.self.config->members().latest(),
          .spare_limit_bytes = context.options.bytes("spare-limit"),
          .reserve_bytes = context.options.bytes("disk-reserve"),
          .lease = context.self.config->options_of("leader").duration("lease"),
          .times = context.self.config->times()};
}

namespace {

std::string describe_damage(const log_damage& damage, const log_state& log) {
  if (damage.lost.max_slot < log.first_kept)
    return damage.text + "; no needed vote is lost; check the disk";
  return fmt::format("{}; votes up to slot {} may be lost; a running node repairs this with the other nodes; check the disk",
                     damage.text, damage.lost.max_slot);
}

} // namespace

caf::expected<acceptor::memory> acceptor_memory(const role_context& context) {
  auto& host = *context.environment;
  acceptor::memory recovered{{}, accepted_pvalues{context.options.bytes("cache-size")}, nullptr};
  record_number number = 0; // Any increasing numbers work, because all replayed records are durable.
  auto visit = [&](record_kind kind, const block_ptr& content, const record_position& where) {
    if (kind != record_kind::pvalue)
      return;
    recovered.accepted.accept(message<schema::Pvalue>{content}, ++number, where);
    recovered.accepted.durable(number);
  };
  auto log =
    write_ahead_log::open(host.files(),
                          {host.data_directory() / "acceptor", context.self.config->name, context.self.self().name,
                           context.options.bytes("segment-size"), host.random(), context.has_stored, context.self.config->id},
                          visit, log_progress(host, "acceptor: replaying the log"));
  if (!log)
    return log.error();
  recovered.log = std::move(*log);
  auto& known = recovered.log->state();
  recovered.promised = known.promised;
  recovered.accepted.truncate(known.first_kept);
  recovered.accepted.set_lost(recovered.log->lost());
  for (auto& damage : recovered.log->damage())
    host.log().warn("acceptor: {}", describe_damage(damage, known));
  if (!recovered.log->cut().empty())
    host.log().warn("acceptor: {}", recovered.log->cut());
  return recovered;
}

namespace {

constexpr auto& max_unwritten_bytes = shrinkable<"restore: unwritten bytes of the log", 1u << 20, 1024>();

void verify_log(const stored_context& stored) {
  log_segments segments{
    {stored.data_directory / "acceptor", stored.cluster, stored.node, log_segments::smallest_bytes, 0, true, stored.cluster_id}};
  auto log = scan_log(stored.files, segments, {}, stored.reading("acceptor: the log"));
  if (!log || !log->missing.empty())
    return stored.report({"acceptor", text_of(log ? log->missing.front() : log.error()), true});
  auto& [record, segment, state, lost] = log->last;
  for (auto& damage : log->damage)
    stored.report({"acceptor", describe_damage(damage, state), damage.lost.max_slot >= state.first_kept});
  if (lost && log->damage.empty())
    stored.report({"acceptor", describe_damage({"an earlier start has found damage", lost}, state), true});
  stored.report(
    {"acceptor",
     fmt::format("segments {} to {} are {}intact, up to record {}; promised {}, first kept slot {}, highest slot {}",
                 log->segments.empty() ? segment : log->segments.front(), segment, log->damage.empty() ? "" : "otherwise ",
                 record, to_string(state.promised), state.first_kept, state.highest)});
  if (!log->torn.empty())
    stored.report({"acceptor", log->torn
                                 + ": the next start will cut an unfinished write, which is normal after a crash. Damage in a "
                                   "write just before a crash looks the same, and that write may have been acknowledged"});
}

/// Writes a log in which every slot below `slot_out` is decided and truncated, because replicas have the state from the snapshot.
caf::error restore_log(const restore_context& to) {
  auto log = write_ahead_log::open(to.files,
                                   {to.data_directory / "acceptor", to.config.name, to.node,
                                    to.config.options_of("acceptor").bytes("segment-size"), to.random(), false, to.config.id},
                                   [](record_kind, const block_ptr&, const record_position&) {});
  if (!log)
    return log.error();
  auto& fresh = **log;
  builder<schema::Truncation> truncation;
  truncation->setFirstKept(to.slot_out);
  fresh.append(record_kind::truncation, truncation.finish().content());
  if (to.decided) {
    size_t unwritten_bytes = 0;
    auto append = [&](const message<schema::Pvalue>& pvalue) {
      fresh.append(record_kind::pvalue, pvalue.content());
      unwritten_bytes += pvalue.size_bytes();
      return unwritten_bytes < max_unwritten_bytes ? caf::error{} : (unwritten_bytes = 0, fresh.settle());
    };
    if (auto failure = to.decided(append))
      return failure;
  }
  if (auto failure = fresh.settle())
    return failure;
  return fresh.mark().run();
}

} // namespace

role_definition acceptor_role() {
  using kind = option_spec::kind;
  return {"acceptor",
          "votes on proposals and stores its votes durably",
          {{"segment-size", kind::bytes, "16MiB", "size of each log file", 64 << 10, 1 << 30},
           {"cache-size", kind::bytes, "4MiB", "maximum size of durable accepted values cached in memory", 0},
           {"piece-size", kind::bytes, "1MiB", "", 4096, 16 << 20},
           {"peer-limit", kind::bytes, "16MiB", "", 64 << 10},
           {"spare-limit", kind::bytes, "1GiB", "maximum extra log kept for replicas that are fetching a snapshot", 0},
           {"disk-reserve", kind::bytes, "256MiB", "with less free space, the disk counts as full and gets no new slots", 0}},
          [](const role_context& context) -> caf::expected<caf::actor> {
            auto before = acceptor_memory(context);
            if (!before)
              return before.error();
            return caf::actor_cast<caf::actor>(
              context.environment->system().spawn<acceptor>(std::move(*before), acceptor_options(context), context.environment));
          },
          {},
          verify_log,
          true,
          restore_log};
}

} // namespace synod
