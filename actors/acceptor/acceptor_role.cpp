#include "synod/actors/acceptor/acceptor_role.hpp"

#include "synod/actors/role/error_text.hpp"
#include "synod/actors/role/simulator_hooks.hpp"

#include <spdlog/spdlog.h>

namespace synod {

acceptor::options acceptor_options(const role_context& context) {
  return {.node = context.self.node,
          .chunk_bytes = context.options.bytes("piece-size"),
          .peer_limit_bytes = context.options.bytes("peer-limit"),
          .members = context.self.config->members().latest(),
          .spare_limit_bytes = context.options.bytes("spare-limit"),
          .reserve_bytes = context.options.bytes("disk-reserve"),
          .lease = context.self.config->options_of("leader").duration("lease")};
}

namespace {

/// The ballot and the first kept slot, recovered by replaying the log.
struct replayed_state {
  ballot promised;
  slot_number first_kept = 1;

  /// Applies the next record. Passes pvalues to `use`.
  template <class Use>
  void apply(record_kind kind, const block_ptr& content, Use use) {
    if (kind == record_kind::segment_start) {
      message<schema::SegmentStart> start{content};
      note(ballot_of(start->getPromised()), start->getFirstKept());
    } else if (kind == record_kind::promise) {
      message<schema::Promise> promise{content};
      note(ballot_of(promise->getBallot()), 1);
    } else if (kind == record_kind::truncation) {
      message<schema::Truncation> truncation{content};
      note({}, truncation->getFirstKept());
    } else if (kind == record_kind::pvalue) {
      message<schema::Pvalue> pvalue{content};
      note(ballot_of(pvalue->getBallot()), 1);
      use(pvalue);
    }
  }

private:
  void note(ballot logged_ballot, slot_number kept) {
    promised = std::max(promised, logged_ballot);
    first_kept = std::max(first_kept, kept);
  }
};

} // namespace

caf::expected<acceptor::memory> acceptor_memory(const role_context& context) {
  auto& host = *context.environment;
  acceptor::memory recovered{{}, accepted_pvalues{context.options.bytes("cache-size")}, nullptr};
  record_number number = 0; // Any increasing numbers work, because all replayed records are durable.
  replayed_state known;
  auto visit = [&](record_kind kind, const block_ptr& content, const record_position& where) {
    known.apply(kind, content, [&](const message<schema::Pvalue>& pvalue) {
      if (pvalue->getSlot() < known.first_kept)
        return;
      recovered.accepted.accept(pvalue, ++number, where);
      recovered.accepted.durable(number);
    });
  };
  auto log = write_ahead_log::open(host.files(),
                                   {host.data_directory() / "acceptor", context.self.config->name, context.self.self().name,
                                    context.options.bytes("segment-size"), host.random(), context.has_stored},
                                   visit, log_progress(host, "acceptor: replaying the log"));
  if (!log)
    return log.error();
  recovered.log = std::move(*log);
  recovered.promised = known.promised;
  recovered.accepted.truncate(known.first_kept);
  recovered.log->carry({known.promised, known.first_kept});
  if (!recovered.log->cut().empty())
    host.log().warn("acceptor: {}", recovered.log->cut());
  return recovered;
}

namespace {

constexpr auto& max_unwritten_bytes = shrinkable<"restore: unwritten bytes of the log", 1u << 20, 1024>();

void verify_log(const stored_context& stored) {
  log_segments segments{{stored.data_directory / "acceptor", stored.cluster, stored.node, log_segments::smallest_bytes, 0, true}};
  replayed_state known;
  slot_number highest = 0;
  auto visit = [&](record_kind kind, const block_ptr& content, const record_position&) {
    known.apply(kind, content, [&](const message<schema::Pvalue>& pvalue) { highest = std::max(highest, pvalue->getSlot()); });
  };
  auto recovered = log_recovery{stored.files, segments, stored.reading("acceptor: the log")}.inspect(visit);
  if (!recovered)
    return stored.report({"acceptor", text_of(recovered.error()), true});
  stored.report({"acceptor", "segments " + std::to_string(recovered->first_segment) + " to "
                               + std::to_string(recovered->last_segment) + " are intact, up to record "
                               + std::to_string(recovered->records) + "; promised " + to_string(known.promised)
                               + ", first kept slot " + std::to_string(known.first_kept) + ", highest slot "
                               + std::to_string(std::max(highest, known.first_kept - 1))});
  if (!recovered->cut.empty())
    stored.report(
      {"acceptor", recovered->cut
                     + " (the next start will do this). After a crash this is normal, and the write was not acknowledged. Damage "
                       "in the last write looks the same, and that write may have been acknowledged"});
}

/// Writes a log in which every slot below `slot_out` is decided and truncated, because replicas have the state from the snapshot.
caf::error restore_log(const restore_context& to) {
  auto log = write_ahead_log::open(to.files,
                                   {to.data_directory / "acceptor", to.config.name, to.node,
                                    to.config.options_of("acceptor").bytes("segment-size"), to.random(), false},
                                   [](record_kind, const block_ptr&, const record_position&) {});
  if (!log)
    return log.error();
  auto& fresh = **log;
  fresh.carry({{}, to.slot_out});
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
  return fresh.close().append();
}

} // namespace

role_definition acceptor_role() {
  using kind = option_spec::kind;
  return {"acceptor",
          "votes on proposals and stores its votes durably",
          {{"segment-size", kind::bytes, "16MiB", "size of each log file", 64 << 10, 1 << 30},
           {"cache-size", kind::bytes, "4MiB", "maximum size of durable accepted values cached in memory", 0},
           {"piece-size", kind::bytes, "1MiB", "maximum size of one reply to a scout or a lagging replica", 4096, 16 << 20},
           {"peer-limit", kind::bytes, "16MiB", "maximum unacknowledged bytes sent to one lagging replica", 64 << 10},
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
