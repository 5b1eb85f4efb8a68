// How a gateway wakes its waiters and serves its subscribers.
#include "synod/actors/redis/gateway/gateway.hpp"
#include "synod/actors/role/simulator_hooks.hpp"
#include "synod/messages/reserved_commands.hpp"

namespace synod {

// -- the feed -------------------------------------------------------------------

/// An element may have arrived between a waiter's attempt and the start of the feed, so all waiters try again.
void gateway::follow_notifications(const position& present) {
  if (feed_.start(present, event_time_))
    waiters_.wake_all();
}

/// Reads a position if the feed has to start. Also reads one if the replica is silent, because a read that times out makes the
/// gateway try another replica.
void gateway::request_notifications() {
  if (!replicas_.current() || (!feed_.is_running() && waiters_.empty()))
    return;
  auto now = clock().now();
  if (auto request = feed_.next_request(now))
    send(replicas_.current(), request);
  if ((!feed_.is_running() || feed_.is_silent()) && now >= next_position_read_
      && session_.read({own_connection, position_read}, now, [](auto& to) { to.command({reserved::at}); }))
    next_position_read_ = time_point::max();
}

void gateway::on_notifications(const message<schema::Notifications>& page) {
  auto progress = feed_.on_reply(page);
  if (progress == notification_feed::progress::new_page) {
    waiters_.wake_for(view(page->getPacked()));
    request_notifications();
    if (!is_delivering_)
      deliver_messages();
  }
  if (progress != notification_feed::progress::gap)
    return;
  mark_rare<"gateway: has missed notifications">();
  events_.changed("restarting its notifications", "some were missed", {{"subscribers", subscriptions_.client_count()}});
  next_recipient_ = {};
  for (auto id : subscriptions_.clients()) {
    warn("disconnected a subscriber because the gateway has missed messages", clients_.at(id).state.remote());
    disconnect_client(id);
  }
}

/// Delivers messages in steps, because one message may have thousands of recipients.
void gateway::deliver_messages() {
  constexpr int64_t message_work = 128;
  constexpr auto& max_work = shrinkable<"gateway: work of deliveries per turn", state_machine::work_per_turn, 32>();
  auto work_left = static_cast<int64_t>(max_work);
  resume_feed_watchers();
  while (auto* next = feed_.front()) {
    if (work_left <= 0 || !subscriptions_.deliver(next->message, next->at, next_recipient_, work_left, [&](auto& to) {
          push_to(to, next->message);
        }))
      break;
    next_recipient_ = {};
    work_left -= message_work;
    feed_.pop();
    resume_feed_watchers();
  }
  is_delivering_ = feed_.front() != nullptr;
  mark_rare<"gateway: delivers messages in several turns">(is_delivering_);
  if (is_delivering_)
    delayed_send(this, std::chrono::microseconds{1}, wake_atom_v); // The sockets and other actors run first.
}

/// Runs between messages, because a SUBSCRIBE that waits for an earlier UNSUBSCRIBE may need the next one.
void gateway::resume_feed_watchers() {
  while (!feed_watchers_.empty() && feed_.has_passed(feed_watchers_.begin()->first)) {
    auto id = feed_watchers_.extract(feed_watchers_.begin()).value().second;
    if (auto found = clients_.find(id); found != clients_.end()) {
      found->second.state.apply_subscription_changes();
      mark_dirty(found->second, id);
    }
  }
}

bool gateway::await_messages(uint64_t client_id, const position& up_to) {
  if (feed_.has_passed(up_to))
    return true;
  mark_rare<"gateway: an UNSUBSCRIBE waits for earlier messages">();
  feed_watchers_.emplace(up_to, client_id);
  return false;
}

void gateway::push_to(const subscriptions::recipient& to, const key_value::published_message& message) {
  auto& client = clients_.at(to.client);
  if (client.ended)
    return;
  if (to.is_undecided || client.unsent_bytes + client.state.waiting_bytes() > max_unread_message_bytes) {
    warn(to.is_undecided ? "disconnected a subscriber whose pattern takes too long to match"
                         : "disconnected a subscriber with more than 32 MiB of unread messages",
         client.state.remote());
    return disconnect_client(to.client);
  }
  client.state.push(message, to.pattern);
  mark_dirty(client, to.client);
}

// -- the numbers of subscribers ---------------------------------------------------

void gateway::report_subscribers() {
  auto now = event_time_;
  auto words = subscriptions_.next_report(now);
  if (!words)
    return;
  words->insert(words->begin(), {key_value::for_gateways::subscribers, std::to_string(options_.node)});
  if (!has_majority() || !session_.submit({own_connection, subscriber_report}, now, [&](auto& to) { to.command(*words); }))
    subscriptions_.on_reported(std::nullopt, now);
}

void gateway::confirm_when_counted(ticket origin) {
  confirmations_.push_back({origin, subscriptions_.last_change(), event_time_ + max_confirmation_delay});
}

// -- both -------------------------------------------------------------------------

/// `reply` is `nullopt` if the operation has failed.
void gateway::on_own_reply(uint64_t operation, std::optional<schema::Reply::Reader> reply) {
  if (operation == subscriber_report) {
    auto is_counted = reply && reply->isInteger();
    return subscriptions_.on_reported(is_counted ? std::optional{static_cast<uint64_t>(reply->getInteger())} : std::nullopt,
                                      event_time_);
  }
  auto present = reply ? notification_feed::position_in(*reply) : std::nullopt;
  auto has_started = present && !feed_.is_running();
  if (present)
    follow_notifications(*present);
  next_position_read_ = has_started ? event_time_ : event_time_ + notification_feed::max_silence / 2;
}

/// Marks the waiters and subscribers that can continue. Returns whether any client has to be served.
bool gateway::resume_listeners() {
  for (auto id : waiters_.take_ready())
    if (auto found = clients_.find(id); found != clients_.end())
      mark_dirty(found->second, id);
  for (; !confirmations_.empty(); confirmations_.pop_front()) {
    auto& [origin, change, deadline] = confirmations_.front();
    if (!subscriptions_.is_settled(change) && event_time_ < deadline)
      break;
    if (auto found = clients_.find(origin.connection); found != clients_.end()) {
      found->second.state.confirm(origin.number);
      mark_dirty(found->second, origin.connection);
    }
  }
  return !dirty_.empty();
}

} // namespace synod
