// Part of class replica: obtains missed decisions from the acceptors (Learn) or the leader (DecideAgain).
#include "synod/actors/replica/replica.hpp"
#include "synod/actors/role/simulator_hooks.hpp"

namespace synod {

void replica::ask(const catch_up::plan& plan) {
  if (auto* leader = plan.leader_below > 0 ? leader_to_ask() : nullptr) {
    builder<schema::DecideAgain> again;
    again->setFirstSlot(slot_out());
    again->setEndSlot(plan.leader_below);
    send(leader->handle, again.finish());
    events_.changed("catching up by DecideAgain", "the acceptors did not prove a value chosen",
                    {{"leader", node_ref{leader->node}}, {"slot_out", slot_out()}, {"target", target()}});
  } else if (plan.leader_below > 0 && missing_slots() > 0) {
    events_.delayed("DecideAgain", "no leader is connected", {{"slot_out", slot_out()}});
  }
  for (auto& acceptor : plan.acceptors)
    if (auto* to = acceptors_.find(acceptor.acceptor)) {
      builder<schema::Learn> learn;
      learn->setFirstSlot(slot_out());
      learn->setWithValues(acceptor.with_values);
      learn->setAckOffset(acceptor.ack_offset);
      send(to->handle, learn.finish());
      if (acceptor.with_values && events_.enabled())
        events_.changed("catching up by Learn", missing_slots() > 0 ? "decisions are missing" : "it has just started",
                        {{"values_from", node_ref{acceptor.acceptor}}, {"slot_out", slot_out()}, {"target", target()}});
    }
}

void replica::on_learned(const message<schema::Learned>& learned) {
  auto before = slot_out();
  if (events_.enabled() && learned->getAccepted().size() > 0 && learned->getNextSlot() <= before)
    events_.ignored("learned pvalues", "their slots were already performed",
                    {{"acceptor", node_ref{learned->getAcceptor()}}, {"slot_out", before}});
  perform_learned(catch_up_.on_learned(learned), before);
}

/// A reply may contain more values than `decisions_` can store, so they are performed in between. `before` is slot_out at the
/// time of the reply.
void replica::perform_learned(std::vector<message<schema::Pvalue>> chosen, slot_number before) {
  auto has_values = !chosen.empty();
  for (auto from = slot_out(); !chosen.empty();) {
    for (auto& pvalue : chosen) {
      if (decisions_.has(slot_out()) && !decisions_.can_store(pvalue, slot_out()))
        perform_decided();
      store_decision(pvalue);
    }
    perform_decided();
    chosen.clear();
    if (slot_out() > std::exchange(from, slot_out()))
      chosen = catch_up_.next_chosen(slot_out()); // The configuration of the next WINDOW slots is known only now.
  }
  if (slot_out() > before && missing_slots() == 0)
    events_.changed("caught up", "it has learned all missing slots", {{"slot_out", slot_out()}});
  if (catch_up_.needs_snapshot(slot_out()))
    return fetch_snapshot();
  if (has_values && waits_for_turn())
    learned_at_ = learned_at_.value_or(before);
  if (!learned_at_)
    ask(slot_out() > before ? catch_up_.on_progress(slot_out(), target(), connected_acceptors_, clock().now())
                            : catch_up_.on_no_progress(slot_out(), target(), connected_acceptors_));
}

/// Without this, each yield would stop the learning until a retry is due.
void replica::resume_learning() {
  if (learned_at_ && !waits_for_turn()) {
    mark_rare<"replica: resumes learning after a turn">();
    perform_learned(catch_up_.next_chosen(slot_out()), *std::exchange(learned_at_, std::nullopt));
  }
}

} // namespace synod
