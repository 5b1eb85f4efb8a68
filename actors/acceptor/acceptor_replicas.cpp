// The requests of replicas: reads, catching up and log truncation.
#include "synod/actors/acceptor/acceptor.hpp"

#include <spdlog/spdlog.h>

namespace synod {

// -- reads and catch-up -------------------------------------------------------

// Replies with the highest slot that this acceptor may have helped to decide. Only durable pvalues count: others got no vote.
void acceptor::on_ask_highest(const message<schema::AskHighest>& request) {
  builder<schema::Highest> reply;
  reply->setAcceptor(options_.node);
  reply->setRound(request->getRound());
  reply->setSlot(accepted_.highest_durable());
  reply->setCannotVote(disk_space_.full() || pending_write_time() >= silent_disk_time);
  send(caf::actor_cast<replica_actor>(current_sender()), reply.finish());
}

// Sends accepted pvalues to a lagging replica, which compares the replies of a quorum to find the decided ones.
void acceptor::on_learn(const message<schema::Learn>& request) {
  if (request->getIsReminder())
    return on_learn_reminder(request->getNumber());
  pending_replies::chunk_reply outgoing;
  outgoing.to = current_sender();
  outgoing.key = {true, 0, request->getFirstSlot(), 0, request->getWithValues()};
  outgoing.learn_number = request->getNumber();
  if (replies_.is_pending(outgoing.to, outgoing.key))
    return events_.ignored("learn", "the reply to the same request is waiting for the disk",
                           {{"first_slot", outgoing.key.first}});
  auto wanted = outgoing.key.with_values ? accepted_pvalues::detail::values : accepted_pvalues::detail::ballots;
  auto max_bytes = std::min<size_t>(request->getMaxBytes(), options_.peer_limit_bytes);
  outgoing.content = accepted_.durable_chunk_of(outgoing.key.first, no_end, wanted, max_bytes);
  if (outgoing.content.next == no_end) // The chunk must not cover slots that may be accepted later.
    outgoing.content.next = std::max(outgoing.key.first, accepted_.highest() + 1);
  auto record = outgoing.content.waits_for;
  reply_when_durable(std::move(outgoing), record);
}

void acceptor::on_learn_reminder(uint64_t number) {
  builder<schema::Learned> answer;
  answer->setAcceptor(options_.node);
  answer->setNumber(number);
  answer->setKind(replies_.has_chunk_for(current_sender()) ? schema::ReplyKind::WAITS_FOR_DISK
                                                           : schema::ReplyKind::NOTHING_PENDING);
  send(caf::actor_cast<replica_actor>(current_sender()), answer.finish());
}

// keep: the local replica has learned a pvalue. Without it, this node's directory would lack a write that the node has served.
// A leader has issued the pvalue, so this is a delayed p2a that needs no p2b.
void acceptor::on_keep(const message<schema::Pvalue>& pvalue) {
  const vote_request p2a{ballot_of(pvalue->getBallot()), pvalue->getSlot(), 0};
  if (auto* known = accepted_.find(p2a.slot); is_truncated(p2a.slot) || (known && known->under >= p2a.requested))
    return events_.ignored("keep", "the slot is already stored or truncated", {{"slot", p2a.slot}});
  if (auto* reason = cannot_keep(p2a, pvalue.size_bytes())) {
    mark_rare<"acceptor: cannot keep a learned pvalue">();
    events_.refused("keep", reason, {{"slot", p2a.slot}, {"ballot", p2a.requested}, {"promised", ballot_}});
    return send(caf::actor_cast<replica_actor>(current_sender()), not_kept_atom_v, p2a.slot);
  }
  store(pvalue, p2a.requested);
  sync_soon();
}

/// Returns the reason to refuse a learned pvalue, or null.
const char* acceptor::cannot_keep(const vote_request& p2a, size_t pvalue_bytes) const {
  if (p2a.requested.round > max_round)
    return "the round exceeds the maximum";
  if (p2a.requested < ballot_) // A2
    return "a higher ballot was promised";
  if (disk_space_.full() || cannot_vote_now(p2a, pvalue_bytes)) // The rest of a full disk is for the slots in flight.
    return "the disk is full, or another leader holds a lease";
  return accepted_.not_durable_bytes() >= options_.peer_limit_bytes ? "too many bytes wait for the disk" : nullptr;
}

// -- log truncation -----------------------------------------------------------

// A replica reports its durable snapshot. Slots that f+1 snapshots cover are truncated (section 4.2).
void acceptor::on_durable(const message<schema::Durable>& report) {
  reconfigure(report->getConfigurations());
  if (!truncation_.on_report(report->getNode(), report->getBelow(), report->getKeepFrom(), clock().now()))
    events_.ignored("snapshot report", "the replica is not a member", {{"replica", node_ref{report->getNode()}}});
  truncation_.note_database_bytes(report->getNode(), report->getDatabaseBytes());
  if (!report->getCannotSnapshot())
    truncation_.note_working(report->getNode(), clock().now());
  auto lost = accepted_.lost();
  if (auto above = repair_.on_report(lost, report->getNode(), report->getBelow(), report->getLatest(), clock().now())) {
    builder<schema::RepairLog> repair;
    repair->setAbove(*above);
    send(caf::actor_cast<replica_actor>(current_sender()), repair.finish());
  }
  auto first_kept = first_to_keep();
  if (first_kept <= accepted_.first_kept())
    return; // The report is recorded, but allows no further truncation.
  if (!log_->has_space(record_kind::truncation, small_record_bytes, disk_space_.full())) // The next report tries again.
    return events_.delayed("log truncation", "the disk is full", {{"first_kept", first_kept}});
  events_.changed("truncating its log", "enough replicas hold a snapshot", {{"first_kept", first_kept}});
  accepted_.truncate(first_kept);
  if (lost && !accepted_.lost())
    environment_->log().info("acceptor: the log is repaired, because snapshots cover its damaged records; first_kept={}",
                             first_kept);
  builder<schema::Truncation> truncated;
  truncated->setFirstKept(first_kept);
  truncation_record_ = log_->append(record_kind::truncation, truncated.finish().content()).number;
  sync_soon();
}

/// Each report carries the configurations known to its sender. Adopts the latest one if it is new.
void acceptor::reconfigure(schema::Configurations::Reader report) {
  auto list = report.getList();
  if (list.size() == 0 || list[list.size() - 1].getConfiguration().getNumber() <= truncation_.members().number())
    return;
  auto known = configurations_of(report);
  if (known.empty())
    return events_.ignored("configurations", "the list in a snapshot report is invalid");
  truncation_.reconfigure(known.latest());
  events_.changed("in a new configuration", "a replica reported it", {{"configuration", known.latest().number()}});
}

/// Honours the reservations of replicas that fetch a snapshot, unless they cost more than `spare_limit_bytes` of extra log.
/// A database may be much larger than that, so its reservations may cost its size, or half of the free space.
slot_number acceptor::first_to_keep() const {
  auto now = clock().now();
  auto spared = truncation_.first_kept(log_truncation::reservations::honour, now);
  auto needed = truncation_.first_kept(log_truncation::reservations::ignore, now);
  auto segment_of = [this](slot_number slot) { return accepted_.first_segment(slot).value_or(log_->last_segment()); };
  auto bytes = (segment_of(needed) - segment_of(spared)) * log_->segment_bytes();
  auto free_bytes = disk_space_.free_bytes().value_or(0);
  auto for_database = std::min(truncation_.database_bytes(), free_bytes - std::min<uint64_t>(free_bytes, options_.reserve_bytes));
  return bytes <= std::max<uint64_t>(options_.spare_limit_bytes, for_database) ? spared : needed;
}

bool acceptor::is_truncated(slot_number slot) const {
  return slot > 0 && slot < accepted_.first_kept();
}

/// A vote for a truncated slot must wait until both the ballot and the truncation are durable.
record_number acceptor::truncated_vote_record() const {
  return std::max(replies_.ballot_waits_for(), truncation_record_);
}

/// Waits until the truncation is durable. Otherwise, after a crash, the missing slots would look as if they were never accepted.
void acceptor::release_segments() {
  if (truncation_record_ == 0 || truncation_record_ > log_->durable())
    return;
  truncation_record_ = 0;
  log_->release_before(accepted_.first_segment());
}

} // namespace synod
