// Part of class replica: subscribers to notifications.
#include "synod/actors/replica/replica.hpp"

namespace synod {

// Subscribe: send the next notifications, now or when there are some.
void replica::on_subscribe(const message<schema::Subscribe>& request) {
  auto& client = current_sender();
  if (!client || is_quarantined()) // Without a reply, the client tries another replica.
    return events_.ignored("Subscribe", client ? "this replica is quarantined" : "it has no sender");
  if (auto reply = subscribers_.add(client, *request, notification_source()))
    send(caf::actor_cast<subscriber_actor>(client), reply);
}

void replica::serve_subscribers() {
  if (is_quarantined())
    subscribers_.clear();
  if (subscribers_.size() > 0 && !execution_->is_in_batch())
    for (auto& [client, reply] : subscribers_.take_replies(notification_source()))
      send(caf::actor_cast<subscriber_actor>(client), reply);
}

subscribers::source replica::notification_source() const {
  auto& state = execution_->state();
  return {state.notifications, slot_out(), state.has_reserved_commands(), has_leader(), clock().now(), execution_->is_in_batch()};
}

} // namespace synod
