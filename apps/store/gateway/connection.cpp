#include "synod/apps/store/gateway/connection.hpp"

#include "synod/apps/library/errors.hpp"
#include "synod/apps/store/gateway/json_arguments.hpp"
#include "synod/apps/store/gateway/wait_commands.hpp"
#include "synod/apps/store/protocol/redis_text.hpp"
#include "synod/messages/reserved_commands.hpp"

#include <algorithm>
#include <strings.h>
#include <utility>

namespace synod {

namespace {

/// A web page can make a browser send an HTTP request to a local port. The lines of its body must not be performed as commands.
bool is_http(std::string_view name) {
  return (name.size() == 4 && ::strncasecmp(name.data(), "post", 4) == 0)
         || (name.size() == 5 && ::strncasecmp(name.data(), "host:", 5) == 0);
}

constexpr const char* no_majority = "TRYAGAIN no majority answers: the command was not performed";
constexpr const char* closed_in_outage = "TRYAGAIN the client has closed during an outage: the command was not performed";
constexpr const char* session_is_full = "the session has too much in flight (outstanding-limit)";

/// In Redis, waiters are served in the same step as the push, so the pusher never reads the element. Its next read therefore
/// waits for up to this many turns of the waiters of this node. Its writes do not, so that producers keep their speed.
constexpr unsigned max_awaited_turns = 8;

/// Returns whether the gateway can produce all of these INFO sections by itself.
bool needs_no_state_machine(arguments sections) {
  constexpr std::string_view own[] = {"server", "clients", "persistence",  "stats", "replication",
                                      "cpu",    "cluster", "commandstats", "synod"};
  return !sections.empty() && std::all_of(sections.begin(), sections.end(), [&](auto section) {
    return std::any_of(std::begin(own), std::end(own), [&](auto name) { return redis::equals_ignoring_case(section, name); });
  });
}

/// Returns the status that these INFO sections need, or `nullopt` if they need none.
std::optional<status_scope> status_for(arguments sections) {
  if (redis::wants_extra_section(sections, "synod"))
    return status_scope::whole;
  if (redis::wants_section(sections, "stats"))
    return status_scope::machine;
  return redis::wants_section(sections, "replication") ? std::optional{status_scope::health} : std::nullopt;
}

/// In RESP2, a subscriber could not distinguish the reply to another command from a message.
bool is_allowed_for_subscribers(const gateway_command& command) {
  std::string_view name = command.spec.name;
  return command.how == gateway_command::kind::subscribe || name == "ping" || name == "quit" || name == "reset";
}

/// Returns whether the command works on the selected database.
bool uses_database(const gateway_command& command) {
  return command.how == gateway_command::kind::machine && command.needs != gateway_command::requirement::admin;
}

/// Returns the text for INFO. An error of the state machine adds nothing to the gateway's sections.
std::string whole_info(info_sections of_gateway, schema::Reply::Reader machine_reply) {
  auto of_machine = parse_info(machine_reply.isBulk() ? view(machine_reply.getBulk()) : "");
  return format_info(merge_info(std::move(of_gateway), std::move(of_machine)));
}

message<schema::Reply> failure_reply(std::string_view text) {
  builder<schema::Reply> failure;
  failure->setError(std::string{text});
  return failure.finish();
}

} // namespace

connection::connection(uint64_t id, address where, resp::limits limits, time_point now, gateway_services& services,
                       const shared_parts& shared)
  : client_{id, std::move(where.remote), std::move(where.local), now, now},
    services_{services},
    shared_{shared},
    parser_{limits},
    transaction_{limits.command_bytes} {}

/// Adds the reply that `write` writes, unless CLIENT REPLY has muted the command.
void connection::reply_with(auto write) {
  std::string bytes;
  resp::writer out{bytes, client_.version, reply_limit_bytes};
  write(out);
  if (out.full()) {
    resp::clear_and_free(bytes);
    out.error("ERR the reply is larger than the limit of 60 MiB");
  }
  local_bytes_left_ -= std::min(local_bytes_left_, bytes.size());
  if (!client_.is_muted())
    replies_.add(std::move(bytes));
}

// -- modes --------------------------------------------------------------------

void connection::receive(std::string_view bytes, time_point now) {
  client_.used = now;
  if (closing())
    return report_refused("the connection is closing");
  // The arguments of a waiting command point into the parser's buffer, which `feed` may move. The backlog may outlast the wait.
  if (has_waiting_command() || !backlog_.empty())
    backlog_.append(bytes);
  else
    parser_.feed(bytes);
  if (has_waiting_command())
    return;
  alternates_ &= !replies_.empty();
  mode_ = parsing{};
  process();
}

bool connection::resume() {
  auto has_changed = !changes_.empty() && apply_subscription_changes();
  return process() || has_changed;
}

bool connection::process() {
  auto has_advanced = false;
  while (advance()) {
    has_advanced = true;
    commands_without_login_ = awaits_login() ? commands_without_login_ + 1 : 0;
    if (commands_without_login_ >= max_commands_before_login)
      mode_ = closed{};
  }
  return has_advanced;
}

/// Continues the waiting command, or else parses the next one.
bool connection::advance() {
  using outcome = resp::parser::outcome;
  if (auto* blocked = std::get_if<blocking_command>(&mode_))
    return continue_blocking(*blocked); // Even during congestion, because other clients may wait for its turn to end.
  if (closing() || is_congested())
    return false;
  if (has_waiting_command())
    return dispatch(parser_.arguments());
  parser_.awaits_login(awaits_login());
  switch (parser_.next()) {
    case outcome::command:
      return dispatch(parser_.arguments());
    case outcome::incomplete:
      if (backlog_.empty()) {
        mode_ = awaiting_input{};
        return false;
      }
      parser_.feed(std::exchange(backlog_, {}));
      return true;
    case outcome::too_large:
      report_refused("the command exceeds command-limit");
      changes_.add_error(parser_.error());
      transaction_.fail();
      break;
    case outcome::broken:
      report_refused("protocol error, so the connection closes");
      changes_.add_error("ERR " + parser_.error());
      mode_ = closed{};
      break;
  }
  apply_subscription_changes(); // Sends the error, unless a confirmation must precede it.
  return true;
}

bool connection::defer() {
  if (!is<awaiting_session>()) // The time until `give_up` keeps running.
    mode_ = deferred{};
  return false;
}

bool connection::end_command() {
  if (client_.muted_commands > 0)
    --client_.muted_commands;
  if (prefixed_.capacity() > reply_queue::max_pending)
    resp::clear_and_free(prefixed_);
  translated_.clear();
  if (is<blocking_command>()) {
    client_.is_blocked = false;
    client_.used = shared_.now;
    shared_.waiting.remove(client_.id);
    shared_.receipts.end_command(client_.id);
  }
  if (has_waiting_command())
    mode_ = parsing{};
  return true;
}

void connection::give_up(const char* error) {
  if (!waits_for_session())
    return;
  mark_rare<"gateway: a command gives up waiting for the session">();
  report_refused("the session was full for longer than request-timeout");
  arguments args{parser_.arguments()};
  if (transaction_.open())
    transaction_.discard(); // The command was EXEC, which ends the transaction even if it fails.
  else if (shared_.profile.commands.find(args[0])->how == gateway_command::kind::watch)
    transaction_.watch_failed(args.subspan(1));
  reply_error(error);
  end_command();
  resume();
}

/// Returns whether too many replies are in flight or unread.
bool connection::is_congested() const {
  auto has_small_replies = !changes_.empty() || replies_.has_unconfirmed();
  auto has_too_many = has_small_replies ? replies_.size() >= reply_queue::max_pending : replies_.is_full();
  return paused_ || has_used_local_replies() || has_too_many || waiting_bytes() >= waiting_limit_bytes;
}

bool connection::wants_input() const {
  if (is<blocking_command>()) // A waiter must keep reading, or it would not notice the end of the input.
    return backlog_.size() < parser_.bounds().command_bytes + waiting_limit_bytes;
  return !closing() && !must_pause_input();
}

bool connection::waits_for_session() const {
  auto* blocked = std::get_if<blocking_command>(&mode_);
  return blocked ? blocked->is(blocking_command::phase::awaiting_session) : is<awaiting_session>();
}

bool connection::has_waited_for_data() const {
  auto* blocked = std::get_if<blocking_command>(&mode_);
  return blocked && blocked->has_waited(shared_.now);
}

// -- the way of a command -------------------------------------------------------

/// Finds the command, checks that the client may use it, and translates its arguments.
bool connection::dispatch(arguments args) {
  if (is_http(args[0])) {
    shared_.warn("disconnected a client that sent an HTTP request to the Redis port", client_.remote_address);
    mode_ = closed{};
    return true;
  }
  if (transaction_.waits())
    return defer();
  auto found = shared_.profile.commands.look_up(args);
  if (!found.error && shared_.access.users())
    found.error = denial_of(*found.command);
  if (!changes_.empty() && (found.error || found.command->how != gateway_command::kind::subscribe))
    return defer(); // The reply must follow the confirmations.
  if (found.error) {
    reject(found.command, *found.error);
    return end_command();
  }
  auto& command = *found.command;
  client_.last_command = command.spec.name;
  if (client_.is_subscribed() && client_.version < 3 && !is_allowed_for_subscribers(command)) {
    reply_error(std::string{"ERR Can't execute '"} + command.spec.name
                + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context");
    return end_command();
  }
  // In a transaction, BRPOP never waits. During unconfirmed changes of subscriptions, `plan_command` defers it.
  if (command.waits && !transaction_.open() && !replies_.has_unconfirmed())
    if (auto blocked = blocking_command::parse(command, args, client_, shared_.now)) {
      client_.is_blocked = true;
      return continue_blocking(mode_.emplace<blocking_command>(std::move(*blocked)));
    }
  if (command.how == gateway_command::kind::watch)
    return dispatch_watch(command, args);
  if (auto* replicated = command.replicated_form ? command.replicated_form(args) : nullptr)
    return dispatch_replicated(*replicated, args);
  return command.type ? dispatch_typed(command, args) : follow_plan(command, args);
}

/// Translates the JSON arguments of a typed state machine's command.
bool connection::dispatch_typed(const gateway_command& command, arguments args) {
  auto limit = parser_.bounds().command_bytes;
  try {
    if (translated_.empty()) // A command that waits is dispatched many times.
      translated_ = translate_json_arguments(*command.type, args, limit - std::min(limit, counted_bytes(args)));
  } catch (const decode_error& why) {
    report_refused("a JSON argument cannot be translated");
    transaction_.fail();
    reply_error(std::string{"ERR cannot decode the command: "} + why.what());
    return end_command();
  }
  if (translated_.empty())
    return follow_plan(command, args);
  return follow_plan(command, std::vector<std::string_view>{translated_.begin(), translated_.end()});
}

/// From here on, the arguments of WATCH are the names of its keys.
bool connection::dispatch_watch(const gateway_command& command, arguments args) {
  std::vector<std::string> names;
  for (auto key : args.subspan(1))
    names.push_back(shared_.profile.commands.has_data_types() ? redis::for_gateways::versioned_name(client_.database, key)
                                                              : std::string{key});
  return follow_plan(command, std::vector<std::string_view>{names.begin(), names.end()});
}

/// Translates a subcommand such as CONFIG SET into the state machine's command.
bool connection::dispatch_replicated(const gateway_command& replicated, arguments args) {
  if (replicated.spec.access == command_spec::write && redis::equals_ignoring_case(args[2], "synod-receipt-keys")
      && redis::has_unescaped_comma(args[3])) {
    report_refused("the patterns have a comma");
    transaction_.fail();
    reply_error(redis::errors::invalid_setting(args[2], "separate the patterns by spaces; write \\, for a comma in a key"));
    return end_command();
  }
  // A command that waits for the session has already passed this check.
  if (replicated.spec.access == command_spec::write && is_memory_setting(args[2]) && !is<awaiting_session>()) {
    if (!replies_.empty()
        || !services_.await_status(client_.id, status_scope::whole)) // An earlier command may change the same setting.
      return defer();
    if (auto error = check_memory_setting(shared_.node_status.latest(), shared_.profile.has_replica, args[2], args[3])) {
      report_refused("the memory of a replica may not suffice for the setting");
      transaction_.fail();
      reply_error(*error);
      return end_command();
    }
  }
  std::vector<std::string_view> joined{args.begin() + 1, args.end()};
  joined.front() = replicated.spec.name;
  auto is_started = follow_plan(replicated, joined);
  if (is_started && replicated.spec.access == command_spec::write && redis::equals_ignoring_case(args[2], "maxmemory"))
    shared_.warn("a client has sent CONFIG SET maxmemory", client_.remote_address);
  return is_started;
}

bool connection::follow_plan(const gateway_command& command, arguments args) {
  switch (auto next = plan_command(command, args); next.what) {
    case action::defer:
      return defer();
    case action::refuse:
      refuse(command, args, next);
      break;
    case action::queue:
      queue(command, args);
      break;
    case action::answer_locally:
      answer_locally(command, args);
      break;
    case action::answer_settings:
      reply_with([&](resp::writer out) { write_settings(shared_, args.subspan(1), *failure_reply(no_majority), out); });
      break;
    case action::unsubscribe:
      reply_when_counted(subscription_changes::apply(args, std::nullopt, client_, shared_.subscribed));
      break;
    case action::submit:
      if (is_abandoned_ && next.way == route::logged) {
        refuse(command, args, plan::refusal("its client has closed during an outage", closed_in_outage));
        break;
      }
      if (!services_.can_submit(next.way)) {
        if (!is<awaiting_session>())
          shared_.events.delayed("command", session_is_full, {{"client", client_.id}});
        mode_ = awaiting_session{};
        return false;
      }
      submit(command, args, next.way);
  }
  return end_command();
}

/// Takes the next step of a command such as BRPOP. blocking_command.hpp describes its whole way.
bool connection::continue_blocking(blocking_command& blocked) {
  using step = blocking_command::step;
  auto& command = blocked.command();
  if (blocked.is(blocking_command::phase::attempting))
    return false;
  if (blocked.is(blocking_command::phase::answered))
    return end_command();
  if (auto error = shared_.access.users() ? denial_of(command) : std::nullopt) { // The rights have changed during the wait.
    reject(&command, *error);
    return end_command();
  }
  if (command.answer == report_copies) {
    auto is_due = has_wanted_copies(parser_.arguments(), shared_.node.accept_quorum()) || blocked.is_overdue(shared_.now);
    if (!replies_.empty() || (!is_due && input_ == input::open && wants_input()))
      return false;
    answer_locally(command, parser_.arguments());
    return end_command();
  }
  if ((input_ != input::open || is_abandoned_) && !blocked.has_unfinished_attempt()) {
    if (is_dismissed()) // A client that has ended its own input gets no error: ioredis disconnects in this way.
      reply_error("TRYAGAIN the connection is closing: the command was not performed");
    end_command();
    mode_ = closed{};
    return true;
  }
  // An attempt that waits in the session could pop long after its client has gone.
  auto can_submit = services_.can_submit(blocked.way()) && (blocked.way() == route::read || services_.sends_at_once())
                    && (!redis::for_gateways::is_blocking_pop(command.spec.name) || shared_.receipts.allows_attempt());
  const blocking_command::situation present{.now = shared_.now,
                                            .accepts_commands = services_.accepts_commands(),
                                            .can_submit = can_submit,
                                            .asks_for_receipt = shared_.receipts.asks_for_receipt(command.spec.name, shared_.now),
                                            .has_earlier_replies = !replies_.empty(),
                                            .has_too_much_input = !wants_input()};
  switch (blocked.next_step(present, shared_.waiting)) {
    case step::wait:
      return false;
    case step::wait_for_session:
      shared_.events.delayed("command", session_is_full, {{"client", client_.id}});
      return false;
    case step::attempt:
      submit_attempt(blocked);
      return false;
    case step::time_out:
      shared_.statistics.count_call(command);
      reply_with([](resp::writer out) { out.no_array(); });
      break;
    case step::no_majority:
      refuse(command, parser_.arguments(), plan::without_majority());
      break;
    case step::too_many_keys:
      reply_error("ERR the blocking commands of this node wait for too many keys");
      break;
    case step::result_lost:
      reply_error(result_not_kept_error);
      break;
    case step::too_much_input:
      reply_error("ERR too much input follows this blocking command (command-limit): the command was not performed");
  }
  return end_command();
}

// -- rights ---------------------------------------------------------------------

/// Returns the error for a command that this client may not use, or `nullopt`.
std::optional<std::string> connection::denial_of(const gateway_command& command) const {
  if (command.needs == gateway_command::requirement::nothing)
    return std::nullopt;
  if (!client_.login)
    return "NOAUTH Authentication required.";
  if (!command.is_permitted(client_.login->rights))
    return std::string{"NOPERM this user has no permissions to run the '"} + command.spec.name + "' command";
  if (command.how == gateway_command::kind::exec) // The rights may have changed since the commands were queued.
    for (auto& waiting : transaction_.commands()) {
      if (auto denial = denial_of(*waiting.command))
        return denial;
      if (waiting.command->needs == gateway_command::requirement::script
          && (waiting.args[0] != redis::for_gateways::restrict || waiting.args[2] != redis::caller_view::text_of(*client_.login)))
        return "NOPERM the rights of this user have changed since the script was queued";
    }
  return std::nullopt;
}

bool connection::renew_login(const user_table& users) {
  if (!client_.login)
    return true;
  client_.login = users.authenticate(client_.login->user, client_.login->password_hash);
  return client_.login && (client_.login->rights.read || !client_.is_subscribed());
}

/// Counts the bytes that a user without the right to write puts into the log. Returns false if the command must wait instead.
bool connection::may_log(size_t bytes) {
  return client_.may_write() || shared_.access.admit_logged_read(bytes);
}

// -- plans: these functions write no reply and submit nothing ---------------------

connection::plan connection::plan::without_majority() {
  return refusal("no majority answers", no_majority);
}

connection::plan connection::plan::too_large_to_log(size_t bytes) {
  return refusal("a user without the right to write would put too much into the log",
                 "ERR this read takes " + std::to_string(bytes) + " bytes in the log, and the limit is "
                   + std::to_string(logged_read_limit_bytes) + " bytes for a user without the right to write");
}

connection::plan connection::plan_command(const gateway_command& command, arguments args) {
  using how = gateway_command::kind;
  if (replies_.has_unconfirmed() && (command.how == how::machine || command.how == how::exec || command.waits))
    return {action::defer}; // PUBLISH and PUBSUB must count the earlier changes of subscriptions.
  if (auto needed = command.answer == info_command ? status_for(args.subspan(1)) : std::nullopt)
    if (!services_.await_status(client_.id, *needed))
      return {action::defer};
  switch (command.how) {
    case how::machine:
    case how::info:
    case how::settings:
      return transaction_.open() ? plan{action::queue} : plan_submission(command, args);
    case how::watch:
      return plan_watch(args);
    case how::exec:
      return plan_exec();
    case how::subscribe:
      return plan_subscription(args);
    case how::local:
      if (command.needs == gateway_command::requirement::admin && !replies_.empty())
        return {action::defer}; // SLOWLOG and CONFIG must see the earlier commands as complete.
      if (std::string_view{command.spec.name}.starts_with("sentinel|")
          && (shared_.node.is_starting(shared_.now) || shared_.masters.expects_master()))
        return {action::defer}; // Applications would find no master, or one whose process has ended.
      return {transaction_.open() ? action::queue : action::answer_locally};
    case how::immediate:
      break;
  }
  return {action::answer_locally};
}

/// Returns the read's kind in `quick_reads`, or 0 if it has none. Only a typed state machine is known to skip a logged read on
/// the other replicas. With readers, no query should delay writes, so the arguments count too.
size_t connection::kind_of_read(const gateway_command& command, arguments args) const {
  if (!shared_.profile.may_block || !command.type || command.spec.access != command_spec::read)
    return 0;
  return quick_reads::kind_of(shared_.profile.has_readers ? args : args.first(1));
}

connection::plan connection::plan_submission(const gateway_command& command, arguments args) {
  if (command.how == gateway_command::kind::info
      && (!services_.accepts_commands() || shared_.node.is_cut_off() || needs_no_state_machine(args.subspan(1))))
    return {action::answer_locally};
  if (!services_.accepts_commands())
    return command.how == gateway_command::kind::settings ? plan{action::answer_settings} : plan::without_majority();
  auto is_read = command.spec.access == command_spec::read;
  if (is_read && !replies_.has_in_flight(route::logged)) {
    auto yields = turns_to_await_ > 0 && shared_.waiting.watch_turns(client_.id);
    turns_to_await_ = yields ? turns_to_await_ - 1 : 0;
    return {yields ? action::defer : action::submit, route::read};
  }
  if (is_read && shared_.profile.may_block
      && (!alternates_
          || logged_read_time_ + shared_.statistics.quick.expected_time(kind_of_read(command, args)) > quick_reads::max_time))
    return {action::defer};
  // The script of a user without the right to write is a read too.
  auto read_bytes = is_read || !client_.may_write() ? counted_bytes(args) : 0;
  if (read_bytes > logged_read_limit_bytes) // A plain read bypasses the log when the earlier commands are answered.
    return is_read ? plan{action::defer} : plan::too_large_to_log(read_bytes);
  if (replies_.has_in_flight(route::read)) {
    alternates_ = true;
    return {action::defer}; // Earlier reads must not see the effect of this command.
  }
  return {may_log(read_bytes) ? action::submit : action::defer};
}

connection::plan connection::plan_watch(arguments keys) {
  if (transaction_.open())
    return plan::refusal("a transaction is open", "ERR WATCH inside MULTI is not allowed");
  if (!shared_.profile.can_watch)
    return plan::refusal("the state machine does not support WATCH",
                         "ERR WATCH is not supported: the state machine has no key versions");
  if (!services_.accepts_commands())
    return plan::without_majority();
  if (!transaction_.watch_fits_limit(keys))
    return plan::refusal("the watched keys exceed command-limit", "ERR the watched keys are larger than the limit of "
                                                                    + std::to_string(transaction_.limit_bytes())
                                                                    + " bytes (command-limit)");
  if (replies_.has_in_flight(route::read))
    return {action::defer};
  if (!replies_.has_in_flight(route::logged))
    return {action::submit, route::read};
  auto bytes = counted_bytes(keys); // A large request bypasses the log when the earlier commands are answered.
  return {bytes <= logged_read_limit_bytes && may_log(bytes) ? action::submit : action::defer};
}

connection::plan connection::plan_exec() {
  if (!transaction_.open())
    return plan::refusal("no transaction is open", "ERR EXEC without MULTI");
  if (!services_.accepts_commands())
    return plan::without_majority();
  auto bytes = transaction_.queued_bytes() + transaction_.watched_bytes();
  if (transaction_.failed() && bytes > transaction_.limit_bytes()) // Libraries show only the error of EXEC.
    return plan::refusal("the transaction exceeds a limit",
                         "EXECABORT Transaction discarded because it is larger than gateway.command-limit; nothing was changed");
  if (transaction_.failed())
    return plan::refusal("a command could not be queued", "EXECABORT Transaction discarded because of previous errors.");
  if (!client_.may_write() && bytes > logged_read_limit_bytes)
    return plan::too_large_to_log(bytes);
  return {!replies_.has_in_flight(route::read) && may_log(bytes) ? action::submit : action::defer};
}

connection::plan connection::plan_subscription(arguments args) const {
  constexpr size_t max_names = 16u << 10; // Limits how long this command blocks other clients.
  auto ends = subscription_changes::is_unsubscribe(args[0]);
  auto names = ends ? arguments{} : args.subspan(1);
  auto is_too_long = [](auto name) { return name.size() > redis::max_channel_bytes; };
  auto is_too_large = names.size() > max_names || std::any_of(names.begin(), names.end(), is_too_long);
  if (transaction_.open())
    return plan::refusal("a transaction is open", "ERR Command not allowed inside a transaction");
  if (!changes_.empty()) { // An error, also that of `give_up`, must not overtake the earlier confirmations.
    auto may_fail = is_too_large || !services_.accepts_commands() || !services_.can_submit(route::read);
    return {may_fail ? action::defer : action::submit, route::read};
  }
  if (replies_.has_in_flight(route::read) || replies_.has_in_flight(route::logged))
    return {action::defer}; // The barrier must follow the earlier commands.
  if (ends && (!client_.is_subscribed() || !services_.accepts_commands()))
    return {action::unsubscribe};
  if (is_too_large)
    return plan::refusal("the names exceed a limit",
                         "ERR one command may subscribe to at most 16384 names of at most 64 KiB each");
  return services_.accepts_commands() ? plan{action::submit, route::read} : plan::without_majority();
}

// -- actions: one of these runs for each command, once -----------------------------

/// Replies to a command that is unknown, malformed or not permitted. `error` may repeat arguments, so it must not be logged.
void connection::reject(const gateway_command* command, std::string_view error) {
  auto is_denied = command && !error.starts_with("ERR ");
  if (is_denied)
    shared_.access.report_denied(client_.login ? denial::no_permission : denial::no_login, client_.login ? client_.user() : "",
                                 client_.remote_address, shared_.now);
  report_refused(is_denied ? "the client lacks a login or a permission"
                 : command ? "wrong number of arguments"
                           : "unknown command");
  if (command && command->how == gateway_command::kind::exec) {
    transaction_.discard(); // EXEC ends the transaction even if it fails.
    return reply_error("EXECABORT Transaction discarded because of: " + std::string{error.substr(is_denied ? 0 : 4)});
  }
  transaction_.fail();
  reply_error(error);
}

void connection::refuse(const gateway_command& command, arguments args, const plan& refusal) {
  if (command.how == gateway_command::kind::exec && transaction_.open())
    transaction_.discard();
  if (command.how == gateway_command::kind::watch && !transaction_.open())
    transaction_.watch_failed(args);
  if (command.how == gateway_command::kind::subscribe)
    transaction_.fail();
  if (refusal.error == no_majority)
    client_.refused_since = std::min(client_.refused_since, shared_.now);
  report_refused(refusal.reason);
  reply_error(refusal.error);
}

void connection::queue(const gateway_command& command, arguments args) {
  shared_.statistics.count_call(command);
  if (command.spec.name == std::string_view{"select"}
      && !redis::check_database_index(args[1], shared_.profile.commands.databases()))
    transaction_.select(static_cast<size_t>(*redis::parse_integer(args[1])));
  if (transaction_.queue(for_replicas(command, args, transaction_.database().value_or(client_.database)), command))
    return reply_with([](resp::writer out) { out.status("QUEUED"); });
  report_refused("the transaction exceeds a limit");
  if (transaction_.has_too_many_reports())
    return reply_error("ERR a transaction may contain INFO at most " + std::to_string(transaction::max_reports)
                       + " times; COMMAND, CLIENT LIST and SLOWLOG GET count too");
  reply_error("ERR the transaction is larger than the limit of " + std::to_string(transaction_.limit_bytes())
              + " bytes (command-limit)");
}

void connection::submit(const gateway_command& command, arguments args, route way) {
  using how = gateway_command::kind;
  const ticket origin{client_.id, replies_.next_number()};
  auto read_kind = kind_of_read(command, args);
  auto expect = [&](kind what) {
    replies_.expect(what, way, command, parser_.arguments(), client_, shared_.now).read_kind = read_kind;
  };
  if (way == route::read)
    logged_read_time_ = {};
  else if (read_kind != 0)
    logged_read_time_ += shared_.statistics.quick.expected_time(read_kind);
  if (command.how == how::watch) {
    services_.submit_versions(origin, args, way);
    transaction_.begin_watch(args);
    expect(kind::versions);
  } else if (command.how == how::exec) {
    services_.submit_transaction(origin, transaction_);
    auto is_mixed = transaction_.has_gateway_commands();
    if (is_mixed)
      transaction_.begin_execution();
    else
      transaction_.discard();
    expect(is_mixed ? kind::mixed_transaction : kind::transaction);
  } else if (command.how == how::subscribe) {
    services_.submit(origin, {&reserved::at, 1}, way);
    changes_.add(origin.number, args);
    expect(kind::barrier);
  } else if (command.how == how::info) {
    services_.submit(origin, args, way);
    gateway_infos_.emplace(origin.number, services_.info(args.subspan(1)));
    expect(kind::info);
  } else if (command.how == how::settings) {
    services_.submit(origin, args, way);
    setting_patterns_.try_emplace(origin.number, args.begin() + 1, args.end());
    expect(kind::settings);
  } else {
    services_.submit(origin, for_replicas(command, args, client_.database), way);
    expect(kind::simple);
  }
  auto& waiting = shared_.waiting;
  auto feeds_waiter = [&](size_t i) {
    return command.spec.access == command_spec::write && i < args.size() && waiting.has_key(client_.database, args[i]);
  };
  if (!waiting.empty() && (command.how == how::exec || feeds_waiter(1) || feeds_waiter(2)))
    turns_to_await_ = max_awaited_turns;
}

void connection::submit_attempt(const blocking_command& blocked) {
  blocked.resolve_ids(with_prefix(blocked.attempt_prefix(), client_.database, parser_.arguments()));
  std::string receipt_number;
  if (blocked.may_have_receipt()) {
    receipt_number = std::to_string(shared_.receipts.begin_attempt(client_.id));
    prefixed_.insert(prefixed_.begin() + 2, {std::string_view{blocked.pop_prefix()}, std::string_view{receipt_number}});
  }
  services_.submit({client_.id, replies_.next_number()}, prefixed_, blocked.way());
  replies_.expect(kind::attempt, blocked.way(), blocked.command(), parser_.arguments(), client_, shared_.now);
}

void connection::answer_locally(const gateway_command& command, arguments args) {
  shared_.statistics.count_call(command);
  reply_with([&](resp::writer out) { perform_locally(command, args, out); });
}

void connection::perform_locally(const gateway_command& command, arguments args, resp::writer out) {
  local_context context{client_, transaction_, services_, shared_};
  command.answer(context, args, out);
  if (context.closes)
    mode_ = closed{};
}

/// Returns `PREFIX DATABASE ARGS...`, which is valid until the next call.
std::span<std::string_view> connection::with_prefix(const char* prefix, size_t database, arguments args) {
  database_text_ = std::to_string(database);
  prefixed_.assign({prefix, database_text_});
  prefixed_.insert(prefixed_.end(), args.begin(), args.end());
  return prefixed_;
}

/// Returns the command with the prefix that its database and this client's rights need, if any.
arguments connection::for_replicas(const gateway_command& command, arguments args, size_t database) {
  if (command.needs_caller && client_.login) {
    caller_text_ = redis::caller_view::text_of(*client_.login);
    with_prefix(redis::for_gateways::restrict, database, args);
    prefixed_.insert(prefixed_.begin() + 2, caller_text_);
    return prefixed_;
  }
  return database != 0 && uses_database(command) ? with_prefix(redis::for_gateways::select, database, args) : args;
}

// -- replies ------------------------------------------------------------------

void connection::deliver(uint64_t ticket, schema::Reply::Reader reply) {
  if (reply.isError())
    shared_.statistics.count_error();
  auto* awaited = replies_.find_incomplete(ticket);
  if (!awaited)
    return;
  if (awaited->way == route::logged)
    client_.has_unknown_outcome = false;
  if (awaited->what == kind::attempt) {
    reply = shared_.receipts.on_reply(client_.id, reply, shared_.now);
    if (!std::get<blocking_command>(mode_).on_reply(reply, shared_.waiting))
      return replies_.complete(*awaited, {});
  }
  if ((awaited->what == kind::simple || awaited->what == kind::attempt) && replies_.is_first(*awaited) && !awaited->is_muted) {
    // The common case writes directly to the output, which saves a copy.
    auto before = output().size();
    replies_.direct_writer(awaited->version).reply(reply);
    replies_.note_reply_size(output().size() - before);
    return complete(*awaited, {});
  }
  auto bytes = format_reply(ticket, *awaited, reply);
  if (awaited->what != kind::barrier)
    replies_.note_reply_size(bytes.size());
  complete(*awaited, std::move(bytes));
}

void connection::deliver_error(uint64_t ticket, std::string_view text) {
  auto* awaited = replies_.find_incomplete(ticket);
  if (!awaited)
    return;
  if (awaited->what == kind::attempt && !std::get<blocking_command>(mode_).on_error(text, shared_.now, shared_.waiting))
    return replies_.complete(*awaited, {});
  if (text.starts_with("UNKNOWN"))
    client_.has_unknown_outcome = true;
  if (awaited->what != kind::barrier) // The error of a SUBSCRIBE counts when it is sent.
    shared_.statistics.count_error();
  complete(*awaited, format_reply(ticket, *awaited, *failure_reply(text)));
}

/// Passes a reply to the part that has asked for it, and returns the bytes for the client.
std::string connection::format_reply(uint64_t ticket, reply_queue::entry& awaited, schema::Reply::Reader reply) {
  std::string bytes;
  resp::writer out{bytes, awaited.version};
  if (awaited.what == kind::barrier) {
    changes_.on_barrier(ticket, reply, shared_.now);
  } else if (awaited.command->how == gateway_command::kind::exec) {
    bytes = exec_reply(reply, awaited);
  } else if (awaited.what == kind::info) { // Also after an error, because the gateway's own sections need no majority.
    out.verbatim(whole_info(std::move(gateway_infos_.extract(ticket).mapped()), reply));
  } else if (awaited.what == kind::settings) {
    auto patterns = std::move(setting_patterns_.extract(ticket).mapped());
    write_settings(shared_, std::vector<std::string_view>{patterns.begin(), patterns.end()}, reply, out);
  } else if (awaited.what == kind::versions && reply.isArray()) {
    transaction_.watched(reply);
    out.status("OK");
  } else {
    if (awaited.what == kind::versions)
      transaction_.watch_failed();
    out.reply(reply);
  }
  return bytes;
}

/// Returns the reply to EXEC. A HELLO in the transaction changes the RESP version of the replies after it.
std::string connection::exec_reply(schema::Reply::Reader reply, const reply_queue::entry& awaited) {
  std::string bytes;
  auto version = awaited.version;
  resp::writer all{bytes, version, reply_limit_bytes};
  auto write_local = [&](const transaction::queued& command, schema::Reply::Reader machine_reply) {
    std::vector<std::string_view> args{command.args.begin(), command.args.end()};
    auto out = all.in_version(version);
    if (command.command->how == gateway_command::kind::settings)
      write_settings(shared_, arguments{args}.subspan(1), machine_reply, out);
    else if (!command.local())
      out.verbatim(whole_info(services_.info(arguments{args}.subspan(1)), machine_reply));
    if (!command.local())
      return version;
    auto before = client_.version;
    perform_locally(*command.command, args, out); // Takes effect even if the reply is too large.
    if (client_.version != before)
      version = client_.version;
    return version;
  };
  if (awaited.what == kind::mixed_transaction) {
    transaction_.write_reply(reply, all, write_local);
    transaction_.end_execution();
  } else {
    all.reply(reply);
  }
  if (all.full()) {
    resp::clear_and_free(bytes);
    all.in_version(version).error("ERR the transaction was performed, its reply is larger than the limit of 60 MiB");
  }
  return bytes;
}

/// Counts a submitted command in the statistics, and sends its reply.
void connection::complete(reply_queue::entry& awaited, std::string&& bytes) {
  auto took = shared_.now - awaited.since;
  auto is_write = awaited.command->how == gateway_command::kind::exec || awaited.command->spec.access == command_spec::write;
  shared_.statistics.count_reply(*awaited.command, is_write, took);
  if (awaited.read_kind != 0)
    shared_.statistics.quick.on_reply(awaited.read_kind, took);
  if (shared_.slow.is_slow(took)) {
    shared_.slow.set_time(shared_.now, [this] { return services_.wall_clock_us(); });
    shared_.slow.add(replies_.arguments_of(awaited), took, client_);
  }
  auto is_barrier = awaited.what == kind::barrier;
  replies_.complete(awaited, std::move(bytes));
  if (is_barrier)
    apply_subscription_changes();
}

void connection::reply_error(std::string_view text) {
  shared_.statistics.count_error();
  reply_with([&](resp::writer out) { out.error(text); });
}

// -- subscriptions --------------------------------------------------------------

bool connection::apply_subscription_changes() {
  auto has_applied = false;
  while (auto reply = changes_.apply_first(client_, shared_.subscribed, shared_.listening, shared_.now)) {
    has_applied = true;
    if (auto* error = std::get_if<subscription_changes::error>(&*reply))
      reply_error(error->text);
    else
      reply_when_counted(std::get<std::string>(std::move(*reply)));
  }
  return has_applied;
}

/// The confirmations wait until PUBLISH counts the change, and messages wait for the confirmations.
void connection::reply_when_counted(std::string confirmations) {
  shared_.listening.confirm_when_counted({client_.id, replies_.next_number()}, shared_.now);
  replies_.add_confirmation(std::move(confirmations));
}

void connection::push(const redis::published_message& message, std::optional<std::string_view> pattern) {
  if (closing())
    return;
  std::string held;
  auto out = replies_.empty() ? replies_.direct_writer(client_.version) : resp::writer{held, client_.version};
  out.push(pattern ? 4 : 3);
  out.bulk(pattern ? "pmessage" : message.kind == redis::channel_kind::shard ? "smessage" : "message");
  if (pattern)
    out.bulk(*pattern);
  out.bulk(message.channel);
  out.bulk(message.content);
  replies_.add(std::move(held));
}

} // namespace synod
