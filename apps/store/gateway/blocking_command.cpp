#include "synod/apps/store/gateway/blocking_command.hpp"

#include "synod/apps/store/protocol/redis_text.hpp"
#include "synod/apps/store/protocol/store_contract.hpp"

#include <algorithm>

namespace synod {

std::optional<blocking_command> blocking_command::parse(const gateway_command& command, arguments args,
                                                        const client_state& client, time_point now) try {
  constexpr std::chrono::milliseconds forever = std::chrono::years{100};
  auto condition = command.waits(args);
  if (!condition)
    return std::nullopt;
  auto timeout = condition->timeout.count() == 0 ? forever : std::min(condition->timeout, forever);
  return blocking_command{command, client, *condition, now, now + timeout};
} catch (const redis::refusal&) {
  return std::nullopt;
}

blocking_command::step blocking_command::next_step(const situation& present, waiters& all) {
  if (is(phase::without_result) && present.can_submit) { // For the `waiters`, the earlier attempt continues.
    mark_rare<"gateway: recovers the result of a pop">();
    phase_ = phase::attempting;
    is_recovering_ = true;
    return step::attempt;
  }
  if (has_lost_result())
    return step::result_lost;
  if (is(phase::receipt_refused)) {
    may_have_receipt_ = is_recovering_ = false;
    phase_ = present.can_submit ? phase::attempting : phase::waiting;
    if (present.can_submit)
      return step::attempt;
    all.end_attempt(client_, waiters::outcome::not_performed);
  }
  if (!is(phase::waiting))
    return first_step(present, all);
  if (present.has_too_much_input)
    return step::too_much_input;
  if (present.now >= deadline_)
    return step::time_out;
  if (all.is_woken(client_) && present.now >= next_attempt_ && present.accepts_commands && present.can_submit)
    return begin_attempt(present, all);
  return step::wait;
}

blocking_command::step blocking_command::first_step(const situation& present, waiters& all) {
  if (present.has_earlier_replies)
    return step::wait;
  if (!present.accepts_commands)
    return step::no_majority;
  // The client joins the waiters before its attempt, so that it misses no push after the attempt.
  if (is(phase::starting) && !all.add(client_, database_, condition_))
    return step::too_many_keys;
  if (present.can_submit)
    return begin_attempt(present, all);
  return std::exchange(phase_, phase::awaiting_session) == phase::starting ? step::wait_for_session : step::wait;
}

blocking_command::step blocking_command::begin_attempt(const situation& present, waiters& all) {
  may_have_receipt_ = present.asks_for_receipt;
  is_retry_ = is(phase::waiting);
  is_recovering_ = false;
  phase_ = phase::attempting;
  all.begin_attempt(client_);
  return step::attempt;
}

void blocking_command::resolve_ids(std::span<std::string_view> attempt) const {
  std::string_view ids = resolved_ids_;
  for (auto i = attempt.size() - condition_.keys.size(); !ids.empty() && i < attempt.size(); ++i) {
    attempt[i] = ids.substr(0, ids.find(' '));
    ids.remove_prefix(std::min(ids.size(), attempt[i].size() + 1));
  }
}

bool blocking_command::on_reply(schema::Reply::Reader reply, waiters& all) {
  if (reply.isError() && may_have_receipt() && reply.getError() == redis::errors::syntax) { // `parse` has checked the syntax.
    phase_ = phase::receipt_refused;
    return false;
  }
  auto is_lost = reply.isError() && may_have_receipt() && reply.getError() == result_not_kept_error;
  if (is_lost || (reply.isError() && is_recovering_)) {
    phase_ = is_lost ? phase::without_result : phase::unrecoverable;
    return false;
  }
  if (reply.isBulk() && way() == route::read) { // XREAD has found nothing after these ids.
    resolved_ids_ = view(reply.getBulk());
  } else if (!reply.isNil() && !reply.isNoArray()) {
    phase_ = phase::answered;
    if (!reply.isError())
      all.end_attempt(client_, waiters::outcome::served);
    return true;
  }
  phase_ = phase::waiting;
  all.end_attempt(client_, waiters::outcome::found_nothing);
  return false;
}

/// A retry that was certainly not performed is repeated later. After an unknown outcome, another attempt could pop a second
/// element, and the client would never learn of the first.
bool blocking_command::on_error(std::string_view error, time_point now, waiters& all) {
  constexpr std::chrono::milliseconds retry_pause{500};
  if (is_recovering_) { // The error might claim that nothing was performed.
    phase_ = phase::unrecoverable;
    return false;
  }
  if (!is_retry_ || error.starts_with("UNKNOWN")) {
    phase_ = phase::answered;
    return true;
  }
  mark_rare<"gateway: repeats a refused attempt of a waiter">();
  phase_ = phase::waiting;
  next_attempt_ = now + retry_pause;
  all.end_attempt(client_, waiters::outcome::not_performed);
  return false;
}

} // namespace synod
