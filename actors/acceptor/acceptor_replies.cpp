// Sends the replies whose state is durable.
#include "synod/actors/acceptor/acceptor.hpp"

namespace synod {

/// Sends a p1b or Learned as soon as `record` is durable and the values are in memory.
void acceptor::reply_when_durable(pending_replies::chunk_reply outgoing, record_number record) {
  outgoing.decided_below = accepted_.decided_below();
  auto key = outgoing.key;
  std::optional<pending_replies::read> needed_read;
  if (auto reason = replies_.hold(std::move(outgoing), record, needed_read))
    return events_.ignored(key.is_learn ? "learn" : "p1a", *reason, {{"first_slot", key.first}});
  if (needed_read)
    submit(log_->read(std::move(needed_read->where), std::move(needed_read->into)),
           [this, number = needed_read->number] { replies_.values_read(number); });
  if (record <= log_->durable())
    send_due_replies();
  else
    sync_soon();
}

void acceptor::send_due_replies() {
  auto due = replies_.release(log_->durable());
  for (auto& vote : due.votes)
    send_p2b(vote);
  for (auto& report : due.chunks)
    report.key.is_learn ? send_learned(report) : send_p1b(report);
}

void acceptor::send_p2b(const pending_replies::vote& outgoing) {
  builder<schema::P2b> reply{128 + 8 * outgoing.slots.size()};
  reply->setAcceptor(options_.node);
  write(outgoing.under, reply->initBallot());
  reply->setAckOffset(outgoing.ack_offset);
  auto slots = reply->initSlots(static_cast<unsigned>(outgoing.slots.size()));
  auto now_ms = environment_->wall_clock_ms();
  for (unsigned i = 0; i < slots.size(); ++i) {
    slots.set(i, outgoing.slots[i]);
    history_.durable(outgoing.slots[i], outgoing.under, now_ms);
  }
  reply->setFull(disk_space_.full());
  reply->setWallClock(now_ms);
  send(caf::actor_cast<leader_actor>(outgoing.leader), reply.finish());
}

void acceptor::send_p1b(pending_replies::chunk_reply& outgoing) {
  builder<schema::P1b> reply{chunk_header_bytes + outgoing.content.bytes};
  reply->setAcceptor(options_.node);
  write(outgoing.promised, reply->initBallot());
  reply->setScout(outgoing.key.scout);
  reply->setFirstSlot(outgoing.key.first);
  reply->setNextSlot(outgoing.content.items.empty() ? 0 : outgoing.content.next);
  reply->setWallClock(environment_->wall_clock_ms());
  reply->setDecidedBelow(outgoing.decided_below);
  reply->setFirstKept(accepted_.first_kept());
  reply->setFull(disk_space_.full());
  auto list = reply->initPvalues(static_cast<unsigned>(outgoing.content.items.size()));
  for (unsigned i = 0; i < list.size(); ++i)
    list.set(i, outgoing.content.items[i].pvalue.as_data());
  send(caf::actor_cast<leader_actor>(outgoing.to), reply.finish());
}

void acceptor::send_learned(pending_replies::chunk_reply& outgoing) {
  builder<schema::Learned> reply{chunk_header_bytes + outgoing.content.bytes};
  reply->setAcceptor(options_.node);
  reply->setFirstSlot(outgoing.key.first);
  reply->setNextSlot(outgoing.content.next);
  reply->setDecidedBelow(outgoing.decided_below);
  reply->setAckOffset(outgoing.ack_offset);
  reply->setFirstKept(accepted_.first_kept());
  auto size = static_cast<unsigned>(outgoing.content.items.size());
  auto accepted = reply->initAccepted(size);
  auto pvalues = reply->initPvalues(outgoing.key.with_values ? size : 0);
  for (unsigned i = 0; i < size; ++i) {
    auto& item = outgoing.content.items[i];
    accepted[i].setSlot(item.slot);
    write(item.under, accepted[i].initBallot());
    if (outgoing.key.with_values)
      pvalues.set(i, item.pvalue.as_data());
  }
  send(caf::actor_cast<replica_actor>(outgoing.to), reply.finish());
}

} // namespace synod
