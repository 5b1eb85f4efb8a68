// The protocol logic for one Redis client. Works on bytes and knows no sockets.
#pragma once

#include "synod/actors/redis/gateway/local_commands.hpp"
#include "synod/actors/redis/gateway/services.hpp"
#include "synod/actors/redis/protocol/resp.hpp"
#include "synod/actors/role/simulator_hooks.hpp"

#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <string>

namespace synod {

/// Parses a client's commands, submits them, and writes the replies in the order of the commands.
///
/// Each command sees the effects of all earlier commands of its connection, and of no later ones. Two rules ensure that:
/// - A read bypasses the log only while no logged command (one that is decided in a slot) is in flight. Otherwise the read is
///   logged too.
/// - A logged command waits until the reads that bypassed the log are answered.
///
/// A blocking command stays the connection's current command until it ends (connection_blocking.cpp). Consecutive changes of
/// subscriptions are in flight together, and other commands wait for them (connection_subscriptions.cpp).
///
/// Bounds: `resp::parser` and `transaction` limit the input. A new connection may have `initial_pending` commands in flight. That
/// number then adapts, up to `max_pending`, so that replies of the recent size add up to `pending_limit_bytes`. Replies are never
/// dropped. No further command starts while `waiting_limit_bytes` of replies wait here, or while the connection is paused.
///
/// A client without the right to write can put at most `logged_read_limit_bytes` into a slot with one command or transaction. The
/// connection closes after `max_commands_before_login` commands without a login.
class connection {
public:
  using time_point = client_state::time_point;

  static constexpr size_t initial_pending = 8;
  static constexpr size_t max_pending = 1024;
  static constexpr auto& pending_limit_bytes = shrinkable<"gateway: pending reply bytes of a client", 4u << 20, 64>();
  static constexpr size_t waiting_limit_bytes = 1u << 20;
  static constexpr auto& logged_read_limit_bytes =
    shrinkable<"gateway: bytes of a logged read", 256u << 10, 32, affects::results>();
  static constexpr size_t max_commands_before_login = 32;

  struct address {
    std::string remote;
    std::string local;
  };

  connection(uint64_t id, address where, resp::limits limits, time_point now, gateway_services& services);

  /// Parses bytes from the client and starts the commands that need not wait.
  void receive(std::string_view bytes, time_point now);
  /// Notes that the client has closed its sending side. The connection answers all complete commands before it is `finished`,
  /// but a blocking command makes no further attempt, and ends the connection.
  void end_input() { input_ended_ = true; }
  /// Like `end_input`, but the node has ended the input. A blocking command then gets an error.
  void dismiss() { input_ended_ = is_dismissed_ = true; }
  /// Continues with buffered commands. Returns false if there are none, or if they still have to wait.
  bool resume();
  /// Drops the command that `waits_for_session`, if any, and replies with `error`.
  void give_up(const char* error);
  /// Accepts the reply to a submitted command. Does nothing if the command was answered already.
  void deliver(uint64_t ticket, schema::Reply::Reader reply);
  void deliver_error(uint64_t ticket, std::string_view text);
  /// Lets each SUBSCRIBE and UNSUBSCRIBE take effect that need not wait for its barrier or for earlier messages.
  void apply_subscription_changes();
  /// Sends the confirmations of a SUBSCRIBE or UNSUBSCRIBE, and the messages that wait for them.
  void confirm(uint64_t ticket);
  /// Sends a message of a subscription. `pattern` is set if the subscription is one of PSUBSCRIBE.
  void push(const key_value::published_message& message, std::optional<std::string_view> pattern);

  /// Returns whether the cluster has users and this client has not logged in.
  bool awaits_login() const { return !client_.login && services_.users(); }
  /// Returns whether the client has been without a login for longer than `limit`.
  bool is_late_to_log_in(time_point now, std::chrono::seconds limit) const {
    return awaits_login() && now - client_.without_login_since > limit;
  }
  /// Applies changed users to this client's login. Returns false if its user or password was deleted, or if a subscriber may
  /// no longer read.
  bool renew_login(const user_table& users);

  /// Returns the bytes to send to the client. The caller removes the bytes that it sends.
  std::string& output() { return output_; }
  /// While paused, no further command is started. Replies to those in flight are still written.
  void pause(bool on) { paused_ = on; }
  bool paused() const { return paused_; }
  /// Returns whether no further command can start now.
  bool blocked() const {
    auto limit = changes_.empty() && unconfirmed_ == 0 ? pending_limit_ : max_pending; // Confirmations are small.
    return blocked_ || paused_ || pending_.size() >= limit || waiting_bytes() >= waiting_limit_bytes;
  }
  /// Returns whether the caller should read from the socket.
  bool wants_input() const { return !closing_ && (wait_ ? has_space_to_wait() : !blocked()); }
  /// Returns whether the client is in a blocking command or has subscriptions, and so does not count as idle.
  bool is_listening() const { return wait_ || client_.is_subscribed(); }
  bool is_changing_subscriptions() const { return !changes_.empty(); }
  /// Returns the size of the replies that the connection holds, including `output`.
  size_t waiting_bytes() const { return output_.size() + held_bytes_; }
  size_t last_reply_bytes() const { return last_reply_bytes_; }
  /// Returns whether the next command waits because the gateway's session has too much in flight.
  bool waits_for_session() const { return waits_for_session_; }
  /// Returns whether the connection ignores further input, for example after QUIT or a protocol error.
  bool closing() const { return closing_; }
  /// Returns whether the last reply is in `output`. The caller closes the socket after sending it.
  bool finished() const {
    auto all_read = input_ended_ && all_parsed_ && !have_command_ && !blocked();
    return (closing_ || all_read) && pending_.empty() && changes_.empty();
  }
  const std::string& remote() const { return client_.remote_address; }
  client_view view() const {
    return {client_, transaction_, parser_.buffered_bytes() + backlog_.size(), output_.size() + held_bytes_};
  }

  time_point used() const { return client_.used; }
  /// Restarts the idle time, because the client has read replies.
  void note_used(time_point now) { client_.used = now; }
  size_t pending() const { return pending_.size(); }

private:
  enum class kind : uint8_t { local, simple, info, settings, versions, transaction, attempt, barrier, confirmation };

  struct pending_reply {
    uint64_t ticket;
    kind what;
    int version;  // of RESP, when the command was dispatched
    bool as_read; // bypasses the log
    bool done = false;
    std::string bytes;                        // the reply; for an unanswered INFO, the gateway's sections
    const gateway_command* command = nullptr; // null for a local reply
    time_point since{};
    uint64_t arguments_at = 0; // in `arguments_`
    uint32_t arguments_bytes = 0;
    bool is_muted = false;
  };

  /// The state of a blocking command.
  struct blocking_wait {
    enum class phase : uint8_t { before_first_attempt, attempting, waiting, answered };

    phase now = phase::before_first_attempt;
    bool is_registered = false; // among the `waiters`
    bool is_retry = false;
    key_value::wait_condition condition; // refers to the current command
    time_point deadline;
    time_point next_attempt{};
    std::string resolved_ids{}; // from XREAD's first attempt
  };

  /// A SUBSCRIBE or UNSUBSCRIBE that has not taken effect.
  struct subscription_change {
    uint64_t ticket; // of its barrier
    std::vector<std::string> args;
    size_t bytes;                               // in `held_bytes_`
    std::optional<time_point> drain_deadline{}; // set when the barrier is answered
    std::optional<position> barrier{};
    std::string error{}; // instead of `barrier`
  };

  bool process();
  bool parse_command();

  // These return false if the command has to wait.
  bool dispatch(arguments args);
  bool perform(const gateway_command& command, arguments args);
  bool perform_replicated(const gateway_command& command, arguments args);
  bool submit(arguments args, const gateway_command& command);
  bool watch(const gateway_command& command, arguments given);
  bool exec(const gateway_command& command);
  bool wait_for_session();
  bool block(const gateway_command& command, arguments args);
  bool change_subscriptions(const gateway_command& command, arguments args);

  /// Returns the command with the prefix for the selected database. The result is valid until the next call.
  arguments in_database(arguments args, size_t database, const char* prefix = key_value::for_gateways::select);
  /// The same, with the prefix that this command and this client's rights need.
  arguments for_replicas(arguments args, const gateway_command& command, size_t database);
  const char* restriction_of(const gateway_command& command) const;
  void end_command();

  /// A waiter must keep reading, or it would not notice the end of the input.
  bool has_space_to_wait() const { return backlog_.size() < parser_.bounds().command_bytes + waiting_limit_bytes; }
  bool begin_wait(const gateway_command& command, arguments args);
  bool attempt(const gateway_command& command, arguments args);
  bool keeps_waiting(pending_reply& awaited, schema::Reply::Reader reply);
  bool keeps_waiting(pending_reply& awaited, std::string_view error);
  void note_write(arguments args);
  bool waits_for_waiters();

  void on_barrier(pending_reply& awaited, schema::Reply::Reader reply);
  void reply_error_after_changes(std::string text);
  void confirm_subscriptions(arguments args, std::optional<position> from);

  std::optional<std::string> denial_of(const gateway_command& command) const;
  void refuse(const gateway_command* command, std::string_view error);
  void refuse_without_majority();
  bool may_write() const { return !client_.login || client_.login->rights.write; }
  bool may_log(size_t bytes) { return may_write() || services_.may_log_read(bytes); }
  void refuse_large_read(size_t bytes);
  void report_refused(const char* reason) { services_.report_refused(client_.id, reason); }
  void queue(arguments args, const gateway_command& command);
  void answer_locally(const gateway_command& command, arguments args);
  void perform_locally(const gateway_command& command, arguments args, resp::writer out);

  ticket next_ticket() const { return {client_.id, next_ticket_}; }
  void begin_pending(kind reply_kind, bool as_read, const gateway_command& command);
  void count_answered(const pending_reply& answered);
  std::string settings_reply(arguments patterns, int version, schema::Reply::Reader of_machine);
  std::string settings_reply(const pending_reply& awaited, schema::Reply::Reader of_machine);
  static message<schema::Reply> error_reply(std::string_view text);
  pending_reply* find_unanswered(uint64_t ticket);
  void write_reply(pending_reply& awaited, schema::Reply::Reader reply);
  void end_pending(pending_reply& awaited, std::string bytes);
  void flush_answered();
  void note_reply_size(size_t bytes);
  std::string exec_reply(schema::Reply::Reader reply, int version);
  void enqueue_reply(std::string bytes);
  void enqueue_output(std::string bytes);
  void reply_error(std::string_view text);
  void reply_status(std::string_view text);
  /// Returns a writer for a local reply, limited to `reply_limit_bytes`.
  resp::writer writer_to(std::string& out) const { return {out, client_.version, reply_limit_bytes}; }
  static resp::writer writer_to(std::string& out, const pending_reply& awaited) { return {out, awaited.version}; }

  client_state client_;
  gateway_services& services_;
  command_statistics& statistics_ = services_.statistics();
  resp::parser parser_;
  std::string backlog_; // input that arrived while a parsed command was waiting
  transaction transaction_;
  std::string output_;

  std::deque<pending_reply> pending_;                             // with consecutive tickets
  size_t held_bytes_ = 0;                                         // of complete replies that wait for earlier ones
  argument_queue arguments_;                                      // of the commands in `pending_`
  std::map<uint64_t, std::vector<std::string>> setting_patterns_; // of each unanswered CONFIG GET, by ticket
  size_t pending_limit_ = initial_pending;
  size_t reply_bytes_ = pending_limit_bytes / initial_pending; // moving average of the reply size
  size_t last_reply_bytes_ = 0;
  uint64_t next_ticket_ = 1;
  size_t commands_without_login_ = 0; // since the last login
  size_t reads_in_flight_ = 0;
  size_t logged_in_flight_ = 0; // includes EXEC and every WATCH

  std::vector<std::string_view> prefixed_; // for `in_database`
  std::string database_text_;              // likewise
  std::optional<blocking_wait> wait_;
  unsigned turns_to_await_ = 0; // by the next read
  std::list<subscription_change> changes_;
  size_t unconfirmed_ = 0; // changes of subscriptions that have taken effect

  bool have_command_ = false; // a command is parsed and not dispatched
  bool paused_ = false;
  bool blocked_ = false; // the parsed command waits for `resume`
  bool waits_for_session_ = false;
  bool closing_ = false;
  bool all_parsed_ = true; // the remaining input is at most an incomplete command
  bool input_ended_ = false;
  bool is_dismissed_ = false;
  bool processing_ = false;
};

} // namespace synod
