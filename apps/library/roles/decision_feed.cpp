#include "synod/apps/library/roles/decision_feed.hpp"

#include "synod/actors/role/flow/peers.hpp"
#include "synod/messages/reserved_commands.hpp"

namespace synod {

namespace {

constexpr std::chrono::milliseconds max_decision_ack_delay{50};

/// Omits Synod's own commands, and the fencing token of a singleton's command.
void add_commands(schema::Request::Reader request, std::vector<decision::command>& to) {
  auto commands = request.getCommands();
  auto number = commands.getFirstCid();
  auto add = [&](arguments words) {
    if (words.size() > reserved::fence_words && words[0] == reserved::fenced)
      words = words.subspan(reserved::fence_words);
    if (!words.empty() && !reserved::includes(words))
      to.push_back({commands.getSession(), number, {words.begin(), words.end()}});
  };
  for (operation_reader next{commands.getOperations()}; next.next(); ++number)
    if (next->what() == operation::kind::command)
      add(next->texts());
    else if (next->what() == operation::kind::transaction)
      for (size_t i = 0; i < next->commands(); ++i)
        add(next->command(i));
}

} // namespace

decision decision_of(schema::Pvalue::Reader pvalue) {
  decision decided{pvalue.getSlot(), {}};
  for (auto request : pvalue.getValue().getRequests())
    if (request.isCommands())
      add_commands(request, decided.commands);
  return decided;
}

decision_feed::decision_feed(caf::scheduled_actor& self, const identity& where, delayed_call after, callbacks learner)
  : self_{self},
    node_{where.node},
    has_local_replica_{where.self().has("replica")},
    after_{std::move(after)},
    learner_{std::move(learner)} {}

void decision_feed::on_replica(const typed_peer<replica_actor>& replica) {
  if (replica.handle && (!has_local_replica_ || replica.node == node_))
    send(replica.handle, follow_atom_v, uint64_t{decision_order::max_bytes});
}

void decision_feed::on_decision(const caf::strong_actor_ptr& sender, const message<schema::Pvalue>& decided,
                                uint64_t ack_offset) {
  acks_.note(sender, ack_offset);
  if (acks_.urgent())
    send_acks(*this, acks_, node_);
  order_.add(decided, self_.clock().now());
  deliver();
  schedule_tick();
}

void decision_feed::describe(status_entries& to) const {
  to.counter("missed slots", order_.skipped(), "Decisions after the first one that no replica has sent to this role");
}

/// A callback may call `quit`.
void decision_feed::deliver() {
  while (auto decided = order_.take(self_.clock().now())) {
    auto slot = decided->getSlot();
    if (auto expected = std::exchange(next_slot_, slot + 1); slot > expected && self_.has_behavior())
      learner_.on_gap(expected, slot);
    if (self_.has_behavior())
      learner_.on_decision(decision_of(*decided));
  }
}

void decision_feed::schedule_tick() {
  if (!std::exchange(is_tick_scheduled_, true))
    after_(max_decision_ack_delay, [this] { on_tick(); });
}

void decision_feed::on_tick() {
  is_tick_scheduled_ = false;
  send_acks(*this, acks_, node_);
  deliver();
  if (!order_.empty())
    schedule_tick();
}

} // namespace synod
