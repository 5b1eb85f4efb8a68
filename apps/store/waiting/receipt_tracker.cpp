#include "synod/apps/store/waiting/receipt_tracker.hpp"

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/apps/store/protocol/redis_text.hpp"

#include <algorithm>
#include <utility>

namespace synod {

// -- attempts -----------------------------------------------------------------

bool receipt_tracker::asks_for_receipt(std::string_view command, time_point now) const {
  return redis::for_gateways::has_receipt_in_all_versions(command)
         || (redis::for_gateways::is_blocking_pop(command) && now >= next_version_check_);
}

schema::Reply::Reader receipt_tracker::on_reply(uint64_t client, schema::Reply::Reader reply, time_point now) {
  if (reply.isError() && reply.getError() == redis::errors::syntax && attempts_.erase(client) > 0)
    next_version_check_ = now + version_check_interval;
  if (reply.isError()) // The error may replace a result.
    return reply;
  auto attempt = attempts_.extract(client);
  if (!attempt || !reply.isArray() || reply.getArray().size() < 2 || !reply.getArray()[1].isInteger())
    return reply;
  const settlement received{attempt.mapped(), reply.getArray()[1].getInteger()};
  if (reply.getArray().size() > 2) {
    unwritten_[client].push_back(received);
    return reply.getArray()[0];
  }
  auto& held = held_[client];
  held.confirmations.push_back(received);
  held.popped_at = now;
  has_popped_since_fault_ = true;
  if (held.confirmations.size() > max_per_client) {
    settle(held.confirmations.front(), now + max_confirmation_delay);
    held.confirmations.erase(held.confirmations.begin());
  }
  return reply.getArray()[0];
}

void receipt_tracker::end_command(uint64_t client) {
  if (auto attempt = attempts_.extract(client))
    settle({attempt.mapped()}, {});
}

// -- evidence -----------------------------------------------------------------

void receipt_tracker::on_written(uint64_t client, time_point now) {
  if (auto written = unwritten_.extract(client))
    for (auto confirmation : written.mapped())
      settle(confirmation, now + max_confirmation_delay);
}

void receipt_tracker::confirm(uint64_t client, time_point now) {
  if (auto held = held_.extract(client))
    for (auto confirmation : held.mapped().confirmations)
      settle(confirmation, now + max_confirmation_delay);
}

void receipt_tracker::on_orderly_close(uint64_t client, time_point now) {
  if (is_held_by(client) && !held_.at(client).saw_fault)
    confirm(client, now);
}

void receipt_tracker::on_fault(time_point now) {
  if (std::exchange(has_popped_since_fault_, false)) // Thousands of commands may fail together.
    for (auto& [client, held] : held_)
      held.saw_fault |= now - held.popped_at < time_to_fail_;
}

void receipt_tracker::remove(uint64_t client) {
  if (auto held = held_.extract(client)) {
    mark_rare<"gateway: a client disconnects with a receipt">();
    for (auto confirmation : held.mapped().confirmations)
      settle({confirmation.number}, {});
  }
  if (auto unwritten = unwritten_.extract(client))
    for (auto confirmation : unwritten.mapped())
      settle({confirmation.number}, {});
  end_command(client);
}

bool receipt_tracker::is_drained(time_point now) const {
  return attempts_.empty()
         && std::ranges::all_of(held_, [&](auto& held) { return now - held.second.popped_at >= time_to_store; });
}

// -- settlements --------------------------------------------------------------

void receipt_tracker::settle(settlement added, time_point due) {
  due_ = unsent_.empty() ? due : std::min(due_, due);
  unsent_.push_back(added);
}

std::optional<receipt_tracker::command> receipt_tracker::next_command(bool has_other_writes, time_point now) {
  if (unsent_.empty() || now < paused_until_ || (now < due_ && !has_other_writes && !is_draining_))
    return std::nullopt;
  command next{next_id_++, {redis::for_gateways::settle}};
  for (auto& sent = in_flight_[next.id]; !unsent_.empty() && sent.size() < max_per_command; unsent_.pop_back()) {
    auto [number, checksum] = sent.emplace_back(unsent_.back());
    next.words.push_back(std::to_string(number));
    next.words.push_back(std::to_string(checksum));
  }
  return next;
}

void receipt_tracker::on_outcome(uint64_t id, bool is_performed, time_point now) {
  auto sent = in_flight_.extract(id);
  if (!sent || is_performed)
    return;
  mark_rare<"gateway: repeats the settlement of a receipt">();
  paused_until_ = now + retry_pause;
  for (auto repeated : sent.mapped())
    settle(repeated, now);
}

} // namespace synod
