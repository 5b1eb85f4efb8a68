// Part of class connection: blocking commands. The state machine performs their non-blocking form, which is an *attempt*.
#include "synod/actors/redis/gateway/connection.hpp"
#include "synod/actors/redis/store/work_budget.hpp"
#include "synod/actors/role/simulator_hooks.hpp"

#include <algorithm>

namespace synod {

/// Returns false if the command does not wait. The state machine then answers it like any other, also with its error.
bool connection::begin_wait(const gateway_command& command, arguments args) try {
  constexpr std::chrono::milliseconds forever = std::chrono::years{100};
  auto condition = command.waits(args);
  if (!condition)
    return false;
  auto timeout = condition->timeout.count() == 0 ? forever : std::min(condition->timeout, forever);
  wait_ = blocking_wait{.condition = *condition, .deadline = services_.now() + timeout};
  client_.is_blocked = true;
  return true;
} catch (const key_value::refusal&) {
  return false;
}

/// Takes the next step. No attempt is in flight, so ending the wait here can lose no element.
bool connection::block(const gateway_command& command, arguments args) {
  auto is_first = wait_->now == blocking_wait::phase::before_first_attempt;
  if (input_ended_) {
    if (is_dismissed_) // ioredis disconnects by ending its input, and would report an error.
      reply_error("TRYAGAIN the connection is closing: the command was not performed");
    closing_ = true;
    return true;
  }
  if (is_first && !pending_.empty())
    return false;
  if (is_first && !services_.has_majority()) {
    refuse_without_majority();
    return true;
  }
  if (!wait_->is_registered && !services_.waiting().add(client_.id, client_.database, wait_->condition)) {
    reply_error("ERR the blocking commands of this node wait for too many keys");
    return true;
  }
  wait_->is_registered = true;
  if (is_first)
    return attempt(command, args) ? false : wait_for_session();
  if (!has_space_to_wait()) {
    reply_error("ERR too much input follows this blocking command (command-limit): the command was not performed");
    return true;
  }
  if (services_.now() >= wait_->deadline) {
    ++statistics_.by_command[&command].calls;
    std::string bytes;
    writer_to(bytes).no_array();
    enqueue_reply(std::move(bytes));
    return true;
  }
  if (services_.waiting().is_woken(client_.id) && services_.now() >= wait_->next_attempt && services_.has_majority())
    attempt(command, args); // If the session is full, the next tick tries again.
  return false;
}

/// Returns whether the attempt was submitted.
bool connection::attempt(const gateway_command& command, arguments args) {
  namespace prefixes = key_value::for_gateways;
  auto as_read = command.spec.access == command_spec::read;
  if (!as_read && !services_.sends_at_once()) // A queued attempt could pop long after its client has gone.
    return false;
  wait_->is_retry = wait_->now == blocking_wait::phase::waiting;
  auto sent = in_database(args, client_.database, wait_->is_retry ? prefixes::retry : prefixes::attempt);
  std::string_view ids = wait_->resolved_ids;
  for (auto i = sent.size() - wait_->condition.keys.size(); !ids.empty() && i < sent.size(); ++i) {
    prefixed_[i] = ids.substr(0, ids.find(' '));
    ids.remove_prefix(std::min(ids.size(), prefixed_[i].size() + 1));
  }
  if (as_read ? !services_.submit_read(next_ticket(), sent) : !services_.submit(next_ticket(), sent))
    return false;
  services_.waiting().begin_attempt(client_.id);
  wait_->now = blocking_wait::phase::attempting;
  begin_pending(kind::attempt, as_read, command);
  return true;
}

/// Returns whether the attempt has found nothing. Otherwise `awaited` becomes the command's ordinary reply.
bool connection::keeps_waiting(pending_reply& awaited, schema::Reply::Reader reply) {
  auto has_ids = reply.isBulk() && awaited.as_read;
  if (!has_ids && !reply.isNil() && !reply.isNoArray()) {
    wait_->now = blocking_wait::phase::answered;
    awaited.what = kind::simple;
    return false;
  }
  if (has_ids)
    wait_->resolved_ids = synod::view(reply.getBulk());
  wait_->now = blocking_wait::phase::waiting;
  services_.waiting().end_attempt(client_.id, true);
  return true;
}

/// A retry that was certainly not performed is repeated later. After an unknown outcome, another attempt could pop a second
/// element, and the client would never learn of the first.
bool connection::keeps_waiting(pending_reply& awaited, std::string_view error) {
  constexpr std::chrono::milliseconds retry_pause{500};
  if (!wait_->is_retry || error.starts_with("UNKNOWN")) {
    wait_->now = blocking_wait::phase::answered;
    awaited.what = kind::simple;
    return false;
  }
  wait_->now = blocking_wait::phase::waiting;
  mark_rare<"gateway: repeats a refused attempt of a waiter">();
  wait_->next_attempt = services_.now() + retry_pause;
  services_.waiting().end_attempt(client_.id, false);
  return true;
}

// -- the client that has pushed -----------------------------------------------

/// In Redis, waiters are served in the same step as the push, so the pusher never reads the element. Its next read therefore
/// waits for the waiters of this node. Its writes do not, so that producers keep their speed. Empty `args` mean any key.
void connection::note_write(arguments args) {
  constexpr unsigned max_awaited_turns = 8;
  auto& all = services_.waiting();
  if (all.empty())
    return;
  auto is_waited_for = [&](size_t i) { return i < args.size() && all.has_key(client_.database, args[i]); };
  if (args.empty() || is_waited_for(1) || is_waited_for(2))
    turns_to_await_ = max_awaited_turns;
}

bool connection::waits_for_waiters() {
  auto waits = services_.waiting().watch_turns(client_.id);
  turns_to_await_ = waits ? turns_to_await_ - 1 : 0;
  return waits;
}

} // namespace synod
