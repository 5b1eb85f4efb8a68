// The small messages of leaders: reminders, heartbeats and the pre-vote (explanations/liveness.md).
#include "synod/actors/acceptor/acceptor.hpp"

#include "synod/messages/reminder.hpp"

namespace synod {

// -- reminders ----------------------------------------------------------------

void acceptor::on_reminder(const message<schema::Reminder>& reminder) {
  if (reminder->isPvalue())
    on_p2a_reminder(*reminder);
  else if (reminder->isP1a())
    on_p1a_reminder(*reminder);
  else
    events_.ignored("Reminder", "it names neither a p1a nor a p2a");
}

// The same steps as in `on_p2a`. Only the last one needs the value.
void acceptor::on_p2a_reminder(schema::Reminder::Reader reminder) {
  auto name = reminder.getPvalue();
  const vote_request p2a{ballot_of(name.getBallot()), name.getSlot(), 0};
  if (p2a.requested.round > max_round)
    return events_.ignored("Reminder", "the round exceeds the maximum", {{"ballot", p2a.requested}});
  if (p2a.requested < ballot_)
    refuse(p2a, "a higher ballot was promised");
  else if (auto record = earlier_vote(p2a))
    repeat_vote(p2a, *record);
  else if (auto reason = cannot_vote_now(p2a, name.getBytes()))
    withhold_vote(p2a, *reason);
  else
    return send_paxos(unknown_node, caf::actor_cast<leader_actor>(current_sender()), resend_for(reminder, options_.node));
  sync_soon();
}

// The acceptor need not remember the p1b's that it has sent. If one arrives before the Resend, the scout ignores the Resend.
void acceptor::on_p1a_reminder(schema::Reminder::Reader reminder) {
  auto requested = ballot_of(reminder.getP1a().getBallot());
  if (replies_.is_pending(current_sender(), key_of(reminder.getP1a())))
    return events_.ignored("Reminder", "the p1b is waiting for the disk", {{"ballot", requested}});
  if (blocked_ && blocked_->request && blocked_->requested == requested)
    return events_.ignored("Reminder", "the p1a is waiting for a lease to end", {{"ballot", requested}});
  send_paxos(unknown_node, caf::actor_cast<leader_actor>(current_sender()), resend_for(reminder, options_.node));
}

// Acknowledgements wait for the disk, because they bound the values in memory.
void acceptor::on_ask_received(const message<schema::AskReceived>& question) {
  if (accepted_.not_durable_bytes() > 0)
    return events_.ignored("AskReceived", "pvalues are waiting for the disk");
  replies_.decline(current_sender(), question->getAckOffset());
  sync_soon();
}

// -- heartbeats and the pre-vote ----------------------------------------------

// The reply does not wait for the disk, so that the leader can distinguish a slow disk from a lost acceptor. A slow disk also
// keeps the support for an unfit leader, because a successor that needs this acceptor would wait for the same disk.
void acceptor::on_heartbeat(const message<schema::Heartbeat>& heartbeat) {
  auto waits_for_disk = pending_write_time() >= options_.times.ping_interval;
  auto now = environment_->running_time(clock());
  if (waits_for_disk)
    support_.on_slow_disk(now);
  support_.on_heartbeat(ballot_of(heartbeat->getBallot()), heartbeat->getIsFit(), now);
  builder<schema::HeartbeatReply> reply;
  reply->setAcceptor(options_.node);
  write(replies_.durable_ballot(), reply->initBallot());
  reply->setP1bBytes(std::max(p1b_bytes_, accepted_.not_durable_bytes()));
  reply->setWaitsForDisk(waits_for_disk);
  reply->setWallClock(environment_->wall_clock_ms());
  send(caf::actor_cast<leader_actor>(current_sender()), reply.finish());
  release_pre_vote();
}

void acceptor::on_ask_pre_vote(const message<schema::AskPreVote>& question) {
  auto now = environment_->running_time(clock());
  if (support_.agrees(*question, ballot_, now))
    return send_pre_vote({question, current_sender()});
  events_.delayed("AskPreVote", "a fit leader sends heartbeats",
                  {{"leader", node_ref{question->getNode()}}, {"supported", support_.supported()}});
  support_.hold({question, current_sender()}, now);
}

void acceptor::on_peer(const peer& change) {
  if (!change.as<leader_actor>() || change.handle)
    return; // Acceptors send only to actors that contacted them, so they need no peer list.
  support_.on_disconnected(change.node);
  release_pre_vote();
}

void acceptor::release_pre_vote() {
  if (auto question = support_.release(ballot_, environment_->running_time(clock())))
    send_pre_vote(*question);
}

void acceptor::send_pre_vote(const leader_support::question& question) {
  builder<schema::PreVote> reply;
  reply->setAcceptor(options_.node);
  reply->setNumber(question.content->getNumber());
  send(caf::actor_cast<leader_actor>(question.from), reply.finish());
}

} // namespace synod
