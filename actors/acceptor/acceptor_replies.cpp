// Sends the replies whose state is durable.
#include "synod/actors/acceptor/acceptor.hpp"

namespace synod {

/// Sends a p1b or Learned as soon as `record` is durable and the values are in memory.
void acceptor::reply_when_durable(pending_replies::page_reply outgoing, record_number record) {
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
  for (auto& each : due.votes)
    send_p2b(each);
  for (auto& each : due.answers)
    each.key.is_learn ? send_learned(each) : send_p1b(each);
}

void acceptor::send_p2b(const pending_replies::vote& outgoing) {
  builder<schema::P2b> answer{128 + 8 * outgoing.slots.size()};
  answer->setAcceptor(options_.node);
  write(outgoing.under, answer->initBallot());
  answer->setAckOffset(outgoing.ack_offset);
  auto slots = answer->initSlots(static_cast<unsigned>(outgoing.slots.size()));
  auto now_ms = environment_->wall_clock_ms();
  for (unsigned i = 0; i < slots.size(); ++i) {
    slots.set(i, outgoing.slots[i]);
    history_.durable(outgoing.slots[i], outgoing.under, now_ms);
  }
  answer->setFull(disk_space_.full());
  answer->setWallClock(now_ms);
  send(caf::actor_cast<leader_actor>(outgoing.leader), answer.finish());
}

void acceptor::send_p1b(pending_replies::page_reply& outgoing) {
  builder<schema::P1b> answer{page_header_bytes + outgoing.content.bytes};
  answer->setAcceptor(options_.node);
  write(outgoing.promised, answer->initBallot());
  answer->setScout(outgoing.key.scout);
  answer->setFirstSlot(outgoing.key.first);
  answer->setNextSlot(outgoing.content.items.empty() ? 0 : outgoing.content.next);
  answer->setWallClock(environment_->wall_clock_ms());
  answer->setDecidedBelow(outgoing.decided_below);
  answer->setFirstKept(accepted_.first_kept());
  answer->setFull(disk_space_.full());
  auto list = answer->initPvalues(static_cast<unsigned>(outgoing.content.items.size()));
  for (unsigned i = 0; i < list.size(); ++i)
    list.set(i, outgoing.content.items[i].pvalue.as_data());
  send(caf::actor_cast<leader_actor>(outgoing.to), answer.finish());
}

void acceptor::send_learned(pending_replies::page_reply& outgoing) {
  builder<schema::Learned> answer{page_header_bytes + outgoing.content.bytes};
  answer->setAcceptor(options_.node);
  answer->setFirstSlot(outgoing.key.first);
  answer->setNextSlot(outgoing.content.next);
  answer->setDecidedBelow(outgoing.decided_below);
  answer->setAckOffset(outgoing.ack_offset);
  answer->setFirstKept(accepted_.first_kept());
  auto size = static_cast<unsigned>(outgoing.content.items.size());
  auto accepted = answer->initAccepted(size);
  auto pvalues = answer->initPvalues(outgoing.key.with_values ? size : 0);
  for (unsigned i = 0; i < size; ++i) {
    auto& each = outgoing.content.items[i];
    accepted[i].setSlot(each.slot);
    write(each.under, accepted[i].initBallot());
    if (outgoing.key.with_values)
      pvalues.set(i, each.pvalue.as_data());
  }
  send(caf::actor_cast<replica_actor>(outgoing.to), answer.finish());
}

} // namespace synod
