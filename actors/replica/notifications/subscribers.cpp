#include "synod/actors/replica/notifications/subscribers.hpp"

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

namespace {

using subscribe_outcome = schema::Notifications::Outcome;

bool has_news(const notification_log::page& found) {
  return !found.packed.empty() || (found.outcome != subscribe_outcome::DELIVERED && found.outcome != subscribe_outcome::AHEAD);
}

message<schema::Notifications> reply_with(uint64_t number, const position& after, const notification_log::page& found,
                                          std::string reason = {}) {
  if (found.outcome == subscribe_outcome::TRUNCATED)
    reason = fmt::format("the notifications after position {} are no longer kept", to_string(after));
  if (found.outcome == subscribe_outcome::UNKNOWN)
    reason = fmt::format("this cluster does not contain position {}; it may have been restored from a backup", to_string(after));
  builder<schema::Notifications> reply{found.packed.size() + reason.size() + 128};
  reply->setNumber(number);
  after.write(reply->initAfter());
  found.next.write(reply->initNext());
  reply->setPacked(as_data(found.packed));
  reply->setOutcome(found.outcome);
  reply->setReason(reason);
  return reply.finish();
}

} // namespace

message<schema::Notifications> subscribers::add(const caf::strong_actor_ptr& client, schema::Subscribe::Reader request,
                                                const source& from) {
  auto number = request.getNumber();
  auto after = position::of(request.getAfter());
  auto continues = request.getContinues();
  auto is_same = [&](const waiting_request& earlier) { return earlier.client == client && earlier.number == number; };
  if (request.getIsReminder()) // The answer travels behind any page, and so reveals a loss.
    return std::ranges::any_of(waiting_, is_same) ? message<schema::Notifications>{}
                                                  : reply_with(number, after, {subscribe_outcome::AHEAD, after});
  mark_rare<"notifications: a subscriber asks within a batch">(from.is_in_batch);
  if (!from.is_in_batch)
    if (auto found = from.log.read(after, from.slot_out, continues); has_news(found) || !continues)
      return reply_with(number, after, found);
  std::erase_if(waiting_, is_same);
  if (waiting_.size() >= max_waiting)
    return reply_with(number, after, {subscribe_outcome::REFUSED, after},
                      fmt::format("the replica has {} subscribers already", max_waiting));
  waiting_.push_back({client, number, after, from.now + timing::subscription_interval, continues});
  return {};
}

std::vector<std::pair<caf::strong_actor_ptr, message<schema::Notifications>>> subscribers::take_replies(const source& from) {
  std::vector<std::pair<caf::strong_actor_ptr, message<schema::Notifications>>> replies;
  auto has_new_slots = std::exchange(checked_below_, from.slot_out) != from.slot_out;
  if (!has_new_slots && (waiting_.empty() || from.now < waiting_.front().deadline)) // The oldest request is due first.
    return replies;
  std::erase_if(waiting_, [&](const waiting_request& request) {
    if (!has_new_slots && from.now < request.deadline)
      return false;
    auto found = from.log.read(request.after, from.slot_out, request.continues);
    auto is_due = from.now >= request.deadline || !request.continues;
    if (has_news(found) || !request.continues || (is_due && from.has_leader))
      replies.emplace_back(request.client, reply_with(request.number, request.after, found));
    return has_news(found) || is_due;
  });
  return replies;
}

} // namespace synod
