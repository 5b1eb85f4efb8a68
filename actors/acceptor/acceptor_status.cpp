// An acceptor's replies to `synod-ctl status` and `synod-ctl explain`.
#include "synod/actors/acceptor/acceptor.hpp"

#include "synod/actors/role/descriptions/slot_description.hpp"
#include "synod/messages/status.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

// Describes a slot for `synod-ctl explain`. Reads the value from the log if necessary.
acceptor::explanation acceptor::on_explain(slot_number slot) {
  auto to = make_response_promise<message<schema::RoleStatus>>();
  auto is_truncated = slot < accepted_.first_kept();
  auto* entry = is_truncated ? nullptr : accepted_.find(slot);
  auto known = std::make_shared<builder<schema::SlotFacts>>();
  auto facts = **known;
  history_.describe(slot, facts.getAcceptor());
  facts.getAcceptor().setFirstKept(accepted_.first_kept());
  using vote_state = schema::SlotFacts::Vote;
  facts.getAcceptor().setVote(is_truncated         ? vote_state::TRUNCATED
                              : !entry             ? vote_state::NONE
                              : is_durable(*entry) ? vote_state::DURABLE
                                                   : vote_state::NOT_DURABLE);
  if (entry)
    synod::write(entry->under, facts.initBallot());
  if (entry && entry->pvalue)
    describe_value(entry->pvalue, facts);
  if (!entry || entry->pvalue || pending_explanations_ >= max_pending_explanations) {
    to.deliver(slot_status("acceptor", facts));
    return to;
  }
  ++pending_explanations_;
  auto value = std::make_shared<std::vector<block_ptr>>();
  submit(log_->read({entry->where}, value), [this, to, known, value]() mutable {
    --pending_explanations_;
    if (!value->empty())
      describe_value(message<schema::Pvalue>{value->front()}, **known);
    to.deliver(slot_status("acceptor", **known));
  });
  return to;
}

message<schema::RoleStatus> acceptor::status() const {
  builder<schema::RoleStatus> built{status_bytes};
  auto facts = built->initAcceptor();
  synod::write(ballot_, facts.initBallot());
  facts.setHighestSlot(accepted_.highest_durable());
  facts.setDecidedBelow(accepted_.decided_below());
  facts.setFirstKept(accepted_.first_kept());
  facts.setDoubtedSlot(accepted_.lost().max_slot);
  facts.setLogBytes(log_->kept_bytes());
  auto latency = disk_latency_.value(clock().now());
  facts.setSyncUs(static_cast<uint64_t>(latency.count()));
  auto replicas = truncation_.awaited_replicas(clock().now());
  auto listed = facts.initAwaitedReplicas(static_cast<unsigned>(replicas.size()));
  std::string awaited;
  for (unsigned i = 0; auto replica : replicas) {
    listed.set(i++, replica);
    awaited += (awaited.empty() ? "" : ", ") + name_or_id(replica, &truncation_.members());
  }
  auto pending = pending_write_time();
  status_entries all;
  all.text("ballot", ballot_name(ballot_, &truncation_.members()), "The highest promised ballot")
    .gauge("ballot round", ballot_.round, "Round of the highest promised ballot")
    .gauge("accepted slots", accepted_.entries().size(), "Slots with an accepted pvalue that is not truncated")
    .gauge("highest slot", accepted_.highest_durable(), "The highest slot with a durable pvalue")
    .gauge("first kept slot", accepted_.first_kept(), "All lower slots were truncated")
    .text("truncation waits for", awaited.empty() ? "-" : awaited, "Replicas whose missing snapshots prevent log truncation")
    .gauge("log bytes", in_bytes(log_->kept_bytes()), "Size of the log on disk")
    .gauge("damaged ranges", log_->damage().size(), "Ranges of damaged records that the start has found in the log")
    .gauge("doubted slot", facts.getDoubtedSlot(), "Damage may have destroyed votes up to this slot; 0 after the repair")
    .gauge("disk free bytes", in_bytes(disk_space_.free_bytes().value_or(0)), "Free space on the disk of the log")
    .gauge("disk reserve bytes", in_bytes(options_.reserve_bytes), "With less free space, the disk counts as full")
    .flag("full", disk_space_.full(), "Whether the disk is full")
    .text("lease", lease_forbids({}) ? ballot_name(lease_.holder(), &truncation_.members()) : "-",
          "The ballot to which a lease is granted")
    .flag("lease granted", lease_forbids({}), "Whether a leader holds a lease of this acceptor")
    .gauge("decided below", accepted_.decided_below(), "All lower slots are known to be decided")
    .counter("accepts", accepts_, "Accepted pvalues")
    .counter("syncs", syncs_, "Writes to the log, each with one sync")
    .histogram("sync duration", sync_times_, "Time to write and sync a group of log records")
    .gauge("disk latency us", latency, "Mean time of recent syncs; also measured while the log is idle")
    .gauge("durable record", log_->durable(), "Number of the last durable record of the log")
    .gauge("pending write ms", pending, "Age of the log write in flight")
    .gauge("cached bytes", in_bytes(accepted_.cached_bytes()), "Accepted values in memory")
    .gauge("cached limit bytes", in_bytes(accepted_.cache_limit_bytes()), "Limit for durable values in memory (cache-size)")
    .problem("disk-silent", pending >= silent_disk_time,
             fmt::format("the acceptor of this node has waited {} s for a disk write; check the disk's health and load",
                         pending / std::chrono::seconds{1}))
    .problem("disk-slow", disk_latency_.is_slow(),
             fmt::format("the disk of this node needs {} ms for a write; use a faster disk, or write less",
                         latency / std::chrono::milliseconds{1}))
    .problem("log-damaged", facts.getDoubtedSlot() != 0,
             fmt::format("the log of this node is damaged, and may have lost votes up to slot {}; keep all nodes running until "
                         "it has repaired itself, and check the disk",
                         facts.getDoubtedSlot()))
    .problem("truncation-blocked", !awaited.empty(),
             "the log of this node grows, because truncation waits for a snapshot of replica " + awaited
               + "; start that node, give it disk space, or replace it")
    .problem("disk-full", disk_space_.full(),
             "the disk of this node is full, so its acceptor refuses new values; free disk space or enlarge the disk");
  all.write("acceptor", *built);
  return built.finish();
}

} // namespace synod
