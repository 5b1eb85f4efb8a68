// The protocol logic for one Redis client. Works on bytes and knows no sockets.
#pragma once

#include "synod/apps/store/gateway/blocking_command.hpp"
#include "synod/apps/store/gateway/local_commands.hpp"
#include "synod/apps/store/gateway/subscription_changes.hpp"

#include <map>
#include <string>
#include <variant>

namespace synod {

/// Parses a client's commands, submits them, and writes the replies in the order of the commands.
///
/// Each command sees the effects of all earlier commands of its connection, and of no later ones. Two rules ensure that:
/// - A read bypasses the log only while no logged command (one that is decided in a slot) is in flight. Otherwise the read is
///   logged too. With a blocking state machine, it waits instead, unless it is one of the `quick_reads` in a pipeline that
///   alternates.
/// - A logged command waits until the reads that bypassed the log are answered.
///
/// A command gets a `plan` first, which says whether it must wait, is refused, or how it starts. It then starts exactly once.
/// Only one command waits at a time, and `mode` says for what. Consecutive `subscription_changes` are in flight together.
///
/// Bounds: `resp::parser` and `transaction` limit the input, and `reply_queue` the commands in flight. No further command starts
/// while `waiting_limit_bytes` of replies wait here, or while the connection is paused.
///
/// A client without the right to write can put at most `logged_read_limit_bytes` into a slot with one command or transaction. The
/// connection closes after `max_commands_before_login` commands without a login.
class connection {
public:
  using time_point = client_state::time_point;

  static constexpr size_t waiting_limit_bytes = 1u << 20;
  static constexpr auto& logged_read_limit_bytes =
    shrinkable<"gateway: bytes of a logged read", 256u << 10, 32, affects::results>();
  static constexpr size_t max_commands_before_login = 32;

  struct address {
    std::string remote;
    std::string local;
  };

  /// `services` and `shared` must outlive the connection.
  connection(uint64_t id, address where, resp::limits limits, time_point now, gateway_services& services,
             const shared_parts& shared);

  /// Parses bytes from the client and starts the commands that need not wait.
  void receive(std::string_view bytes, time_point now);
  /// Notes that the client has closed its sending side. The connection answers all complete commands before it is `finished`,
  /// but a blocking command makes no further attempt, and ends the connection.
  void end_input() { input_ = is_dismissed() ? input::dismissed : input::ended; }
  /// Like `end_input`, but the node has ended the input. A blocking command then gets an error.
  void dismiss() { input_ = input::dismissed; }
  /// Refuses all further commands that need a slot, because the client may have given them up. It may also just have closed its
  /// sending side, so each command still gets a reply.
  void abandon() { is_abandoned_ = true; }
  bool is_abandoned() const { return is_abandoned_; }
  bool has_ended_input() const { return input_ == input::ended; }
  bool is_dismissed() const { return input_ == input::dismissed; }
  /// Continues with buffered commands. Returns false if there are none, or if they still have to wait.
  bool resume();
  /// Drops the command that `waits_for_session`, if any, and replies with `error`.
  void give_up(const char* error);
  /// Accepts the reply to a submitted command. Does nothing if the command was answered already.
  void deliver(uint64_t ticket, schema::Reply::Reader reply);
  void deliver_error(uint64_t ticket, std::string_view text);
  /// Lets each SUBSCRIBE and UNSUBSCRIBE take effect that need not wait for its barrier or for earlier messages.
  /// Returns whether there was any.
  bool apply_subscription_changes();
  /// Sends the confirmations of a SUBSCRIBE or UNSUBSCRIBE, and the messages that wait for them.
  void confirm(uint64_t ticket) { replies_.confirm(ticket); }
  /// Sends a message of a subscription. `pattern` is set if the subscription is one of PSUBSCRIBE.
  void push(const redis::published_message& message, std::optional<std::string_view> pattern);

  /// Returns whether the cluster has users and this client has not logged in.
  bool awaits_login() const { return !client_.login && shared_.access.users(); }
  /// Returns whether the client has been without a login for longer than `limit`.
  bool is_late_to_log_in(time_point now, std::chrono::seconds limit) const {
    return awaits_login() && now - client_.without_login_since > limit;
  }
  /// Applies changed users to this client's login. Returns false if its user or password was deleted, or if a subscriber may
  /// no longer read.
  bool renew_login(const user_table& users);

  /// Returns the bytes to send to the client.
  const std::string& output() const { return replies_.output(); }
  /// See `reply_queue::drain`.
  void drain_output(auto send) { replies_.drain(send); }
  /// Notes that the client has read some bytes, and so is not idle.
  void note_use(time_point now) { client_.used = now; }
  /// While paused, no further command is started. Replies to those in flight are still written.
  void pause(bool on) { paused_ = on; }
  bool paused() const { return paused_; }
  /// Allows so many bytes of replies that the gateway writes itself. Further commands then wait for the next call.
  void allow_local_replies(size_t bytes) { local_bytes_left_ = bytes; }
  bool has_used_local_replies() const { return local_bytes_left_ == 0; }
  /// Returns whether no further command can start before a `resume`.
  bool must_pause_input() const { return has_waiting_command() || is_congested(); }
  /// Returns whether the caller should read from the socket.
  bool wants_input() const;
  bool is_changing_subscriptions() const { return !changes_.empty(); }
  /// Returns the size of the replies that the connection holds, including `output`.
  size_t waiting_bytes() const { return replies_.bytes() + changes_.bytes(); }
  /// Returns the memory for input that is not submitted: incomplete and waiting commands, and the transaction.
  size_t input_bytes() const { return parser_.used_bytes() + backlog_.size() + transaction_.held_bytes(); }
  /// Returns whether the next command waits because the gateway's session has too much in flight.
  bool waits_for_session() const;
  /// See `blocking_command::has_waited`. Returns false for any other command.
  bool has_waited_for_data() const;
  /// Returns whether the connection ignores further input, for example after QUIT or a protocol error.
  bool closing() const { return is<closed>(); }
  /// Returns whether the last reply is in `output`. The caller closes the socket after sending it.
  bool finished() const {
    auto has_read_all = input_ != input::open && is<awaiting_input>() && !is_congested();
    return (closing() || has_read_all) && replies_.empty() && changes_.empty();
  }
  const client_state& client() const { return client_; }
  const reply_queue& replies() const { return replies_; }
  client_view view() const { return {client_, transaction_, parser_.buffered_bytes() + backlog_.size(), waiting_bytes()}; }

private:
  struct awaiting_input {};   // At most an incomplete command is buffered.
  struct parsing {};          // The buffer may contain further commands.
  struct deferred {};         // The parsed command waits, usually for the replies to earlier commands.
  struct awaiting_session {}; // The parsed command has found the session full, and may have to `give_up`.
  struct closed {};           // No further command starts.
  using mode = std::variant<awaiting_input, parsing, deferred, awaiting_session, blocking_command, closed>;

  enum class input : uint8_t { open, ended, dismissed };
  enum class action : uint8_t { defer, refuse, queue, answer_locally, answer_settings, unsubscribe, submit };
  using kind = reply_queue::kind;

  struct plan {
    action what;
    route way = route::logged;    // for `submit`
    const char* reason = nullptr; // for `refuse`: the text for the debug log
    std::string error{};          // for `refuse`: the text for the client

    static plan refusal(const char* why, std::string text) {
      return {.what = action::refuse, .reason = why, .error = std::move(text)};
    }
    static plan without_majority();
    static plan too_large_to_log(size_t bytes);
  };

  template <class Mode>
  bool is() const {
    return std::holds_alternative<Mode>(mode_);
  }
  bool has_waiting_command() const { return is<deferred>() || is<awaiting_session>() || is<blocking_command>(); }
  bool is_congested() const;

  // These return whether the connection has made progress.
  bool process();
  bool advance();
  bool dispatch(arguments args);
  bool dispatch_watch(const gateway_command& command, arguments args);
  bool dispatch_replicated(const gateway_command& replicated, arguments args);
  bool dispatch_typed(const gateway_command& command, arguments args);
  bool follow_plan(const gateway_command& command, arguments args);
  bool continue_blocking(blocking_command& blocked);
  bool defer();
  bool end_command();

  std::optional<std::string> denial_of(const gateway_command& command) const;
  plan plan_command(const gateway_command& command, arguments args);
  size_t kind_of_read(const gateway_command& command, arguments args) const;
  plan plan_submission(const gateway_command& command, arguments args);
  plan plan_watch(arguments keys);
  plan plan_exec();
  plan plan_subscription(arguments args) const;
  bool may_log(size_t bytes);

  void reject(const gateway_command* command, std::string_view error);
  void refuse(const gateway_command& command, arguments args, const plan& refusal);
  void queue(const gateway_command& command, arguments args);
  void submit(const gateway_command& command, arguments args, route way);
  void submit_attempt(const blocking_command& blocked);
  void answer_locally(const gateway_command& command, arguments args);
  void perform_locally(const gateway_command& command, arguments args, resp::writer out);
  std::span<std::string_view> with_prefix(const char* prefix, size_t database, arguments args);
  arguments for_replicas(const gateway_command& command, arguments args, size_t database);

  std::string format_reply(uint64_t ticket, reply_queue::entry& awaited, schema::Reply::Reader reply);
  std::string exec_reply(schema::Reply::Reader reply, const reply_queue::entry& awaited);
  void complete(reply_queue::entry& awaited, std::string&& bytes);
  void reply_with(auto write);
  void reply_error(std::string_view text);
  void reply_when_counted(std::string confirmations);
  void report_refused(const char* reason) { shared_.events.refused("command", reason, {{"client", client_.id}}); }

  client_state client_;
  gateway_services& services_;
  const shared_parts& shared_;
  mode mode_;
  input input_ = input::open;
  bool is_abandoned_ = false;
  bool paused_ = false;
  bool alternates_ = false;                  // a write of the present pipeline has waited for a read
  quick_reads::duration logged_read_time_{}; // expected, since the last read that bypassed the log
  size_t local_bytes_left_ = SIZE_MAX;

  resp::parser parser_;
  std::string backlog_; // input that arrived while a parsed command was waiting
  transaction transaction_;
  subscription_changes changes_;
  reply_queue replies_;

  std::map<uint64_t, std::vector<std::string>> setting_patterns_; // of each unanswered CONFIG GET, by ticket
  std::map<uint64_t, info_sections> gateway_infos_;               // of each unanswered INFO, by ticket
  size_t commands_without_login_ = 0;                             // since the last login
  unsigned turns_to_await_ = 0; // how often the next read may still yield to waiters that this client's writes have woken
  std::vector<std::string_view> prefixed_; // the result of `with_prefix`
  std::string database_text_;              // a word of `prefixed_`
  std::string caller_text_;                // likewise
  std::vector<std::string> translated_;    // the present command, if it has JSON arguments
};

} // namespace synod
