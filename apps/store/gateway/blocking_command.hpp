// A command that waits for data, such as BRPOP.
#pragma once

#include "synod/apps/store/gateway/reply_queue.hpp"
#include "synod/apps/store/waiting/waiters.hpp"

namespace synod {

/// The state machine never waits. It performs the non-blocking form of the command, an *attempt*, and the gateway repeats that
/// when the key has changed. This is the way of `BRPOP jobs 0` on an empty list:
///
/// 1. `connection::dispatch` makes this object the connection's mode. `connection::continue_blocking` does what `next_step` says.
/// 2. The client joins the `waiters` of the key, and the first attempt is decided in a slot. `on_reply` gets no element.
/// 3. A push through any node makes the state machine emit a notification. `listeners::on_page` receives it from the gateway's
///    replica, and wakes the first waiter of the key. `client_table::serve_all` resumes that connection.
/// 4. The next attempt pops the element, and its reply is the reply to BRPOP. If another client was faster, step 3 repeats.
/// 5. `connection::end_command` removes the client from the `waiters`, which wakes the next four.
///
/// WAIT and WAITAOF use only the deadline, and make no attempt.
///
/// A replica that installs a snapshot has no results for the slots in it. A pop then *recovers* its result from the receipt.
///
/// Bound: one attempt is in flight. The command never ends during an attempt, because the attempt may have popped an element.
class blocking_command {
public:
  using time_point = client_state::time_point;

  enum class phase : uint8_t {
    starting,         ///< before the first attempt
    awaiting_session, ///< the first attempt could not be submitted
    attempting,
    waiting,        ///< for a wake-up or the deadline
    without_result, ///< the last attempt was performed, but its result was lost
    unrecoverable,
    receipt_refused, ///< the store's version has no receipts for this command, so the attempt is repeated without one
    answered,        ///< the client has the outcome of the last attempt
  };
  struct situation {
    time_point now;
    bool accepts_commands = true;
    bool can_submit = true;
    bool asks_for_receipt = false;
    bool has_earlier_replies = false; ///< of the same connection, which are incomplete
    bool has_too_much_input = false;  ///< the connection has stopped reading, and would not notice that the client has gone
  };
  /// All steps after `attempt` end the command.
  enum class step : uint8_t {
    wait,
    wait_for_session,
    attempt,
    time_out,
    no_majority,
    too_many_keys,
    too_much_input,
    result_lost
  };

  /// Returns `nullopt` if the arguments are invalid or ask for no wait. The state machine then answers as for any other command.
  /// `args` must outlive the result.
  static std::optional<blocking_command> parse(const gateway_command& command, arguments args, const client_state& client,
                                               time_point now);

  /// Requires that the phase is neither `attempting` nor `answered`. After `step::attempt`, the caller must submit one.
  step next_step(const situation& present, waiters& all);
  /// Returns the name of the state machine's command that performs the attempt.
  const char* attempt_prefix() const { return is_retry_ ? redis::for_gateways::retry : redis::for_gateways::attempt; }
  /// Returns whether the latest attempt asks for a receipt.
  bool may_have_receipt() const { return may_have_receipt_; }
  /// Returns the name of the command within the attempt. Requires `may_have_receipt`.
  const char* pop_prefix() const { return is_recovering_ ? redis::for_gateways::recover : redis::for_gateways::pop; }
  bool has_lost_result() const { return is(phase::without_result) || is(phase::unrecoverable); }
  /// Returns whether the latest attempt must be repeated or reported, even if the client has closed its sending side.
  bool has_unfinished_attempt() const { return has_lost_result() || is(phase::receipt_refused); }
  /// Returns whether the client has had to wait, so that the end of its input means that it has left. Otherwise the client may
  /// have closed only its sending side, as `nc` does, and gets the reply as from Redis.
  bool has_waited(time_point now) const { return is_retry_ || now - start_ >= max_prompt_reply_time; }
  /// Replaces the ids at the end of an XREAD by those of its first attempt, so that `$` keeps its meaning.
  void resolve_ids(std::span<std::string_view> attempt) const;
  /// These accept the outcome of an attempt. They return whether the client gets it as its reply.
  bool on_reply(schema::Reply::Reader reply, waiters& all);
  bool on_error(std::string_view error, time_point now, waiters& all);

  bool is_overdue(time_point now) const { return now >= deadline_; }
  bool is(phase wanted) const { return phase_ == wanted; }
  const gateway_command& command() const { return *command_; }
  route way() const { return command_->spec.access == command_spec::read ? route::read : route::logged; }

private:
  static constexpr std::chrono::milliseconds max_prompt_reply_time{400}; // below the timeouts of client libraries

  blocking_command(const gateway_command& command, const client_state& client, redis::wait_condition condition, time_point start,
                   time_point deadline)
    : command_{&command},
      client_{client.id},
      database_{client.database},
      condition_{condition},
      start_{start},
      deadline_{deadline} {}

  step first_step(const situation& present, waiters& all);
  step begin_attempt(const situation& present, waiters& all);

  const gateway_command* command_;
  uint64_t client_;
  size_t database_;
  redis::wait_condition condition_;
  time_point start_;
  time_point deadline_;
  phase phase_ = phase::starting;
  bool is_retry_ = false;      // the latest attempt is not the first
  bool is_recovering_ = false; // the latest attempt repeats one without a result
  bool may_have_receipt_ = false;
  time_point next_attempt_{};
  std::string resolved_ids_; // separated by spaces
};

} // namespace synod
