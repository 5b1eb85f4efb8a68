#include "synod/actors/redis/gateway/connection.hpp"

#include "synod/actors/redis/protocol/redis_text.hpp"
#include "synod/actors/role/simulator_hooks.hpp"

#include <strings.h>

#include <algorithm>
#include <utility>

namespace synod {

namespace {

/// A web page can make a browser send an HTTP request to a local port. The lines of its body must not be performed as commands.
bool is_http(std::string_view name) {
  return (name.size() == 4 && ::strncasecmp(name.data(), "post", 4) == 0)
         || (name.size() == 5 && ::strncasecmp(name.data(), "host:", 5) == 0);
}

constexpr const char* no_majority = "TRYAGAIN no majority answers: the command was not performed";

/// Returns whether the gateway can produce all of these INFO sections by itself.
bool needs_no_state_machine(arguments sections) {
  constexpr std::string_view own[] = {"server", "clients", "persistence", "stats", "replication", "cpu", "commandstats", "synod"};
  return !sections.empty() && std::all_of(sections.begin(), sections.end(), [&](auto section) {
    return std::any_of(std::begin(own), std::end(own), [&](auto name) { return redis::equals_ignoring_case(section, name); });
  });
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

} // namespace

connection::connection(uint64_t id, address where, resp::limits limits, time_point now, gateway_services& services)
  : client_{id, std::move(where.remote), std::move(where.local), now, now},
    services_{services},
    parser_{limits},
    transaction_{limits.command_bytes} {}

void connection::receive(std::string_view bytes, time_point now) {
  client_.used = now;
  all_parsed_ = false;
  if (closing_)
    return report_refused("the connection is closing");
  // The arguments of a waiting command point into the parser's buffer, which `feed` may move.
  if (have_command_)
    backlog_.append(bytes);
  else
    parser_.feed(bytes);
  process();
}

bool connection::resume() {
  blocked_ = false;
  auto waiting_changes = changes_.size();
  apply_subscription_changes();
  auto has_changed = changes_.size() < waiting_changes;
  return process() || has_changed;
}

/// Dispatches commands until one has to wait. Returns whether there was any progress.
bool connection::process() {
  if (processing_)
    return false;
  processing_ = true;
  auto progress = false;
  // A waiter continues even while it is paused, because others may wait for its turn to end.
  while (!closing_ && !(wait_ ? blocked_ : blocked()) && (have_command_ || parse_command())) {
    if (have_command_) {
      have_command_ = !dispatch(parser_.arguments());
      blocked_ = have_command_;
    }
    progress |= !blocked_;
    commands_without_login_ = awaits_login() ? commands_without_login_ + !blocked_ : 0;
    closing_ |= commands_without_login_ >= max_commands_before_login;
  }
  processing_ = false;
  return progress;
}

/// Parses the next command, and replies to invalid input with an error. Returns false if more bytes are needed.
bool connection::parse_command() {
  using outcome = resp::parser::outcome;
  parser_.awaits_login(awaits_login());
  switch (parser_.next()) {
    case outcome::command:
      have_command_ = true;
      return true;
    case outcome::incomplete:
      all_parsed_ = backlog_.empty();
      if (all_parsed_)
        return false;
      parser_.feed(std::exchange(backlog_, {}));
      return true;
    case outcome::too_large:
      report_refused("the command exceeds command-limit");
      reply_error_after_changes(parser_.error());
      transaction_.fail();
      return true;
    case outcome::broken:
      report_refused("protocol error, so the connection closes");
      reply_error_after_changes("ERR " + parser_.error());
      closing_ = true;
      return true;
  }
  return false;
}

void connection::give_up(const char* error) {
  if (!have_command_ || !waits_for_session_)
    return;
  mark_rare<"gateway: a command gives up waiting for the session">();
  report_refused("the session was full for longer than request-timeout");
  have_command_ = false;
  arguments args{parser_.arguments()};
  if (transaction_.open())
    transaction_.discard(); // The command was EXEC, which ends the transaction even if it fails.
  else if (services_.commands().find(args[0])->how == gateway_command::kind::watch)
    transaction_.watch_failed(args.subspan(1));
  reply_error(error);
  end_command();
  resume();
}

// -- dispatching --------------------------------------------------------------

bool connection::dispatch(arguments args) {
  if (is_http(args[0])) {
    services_.warn("disconnected a client that sent an HTTP request to the Redis port", client_.remote_address);
    closing_ = true;
    return true;
  }
  if (transaction_.waits() || (wait_ && wait_->now == blocking_wait::phase::attempting))
    return false;
  if (wait_ && wait_->now == blocking_wait::phase::answered) {
    end_command();
    return true;
  }
  auto found = services_.commands().look_up(args);
  if (!changes_.empty()
      && (found.error || found.command->how != gateway_command::kind::subscribe
          || (services_.users() && denial_of(*found.command))))
    return false; // Its reply must follow the confirmations.
  if (!found.error && services_.users() && (found.error = denial_of(*found.command)))
    services_.report_denied(client_.login ? denial::no_permission : denial::no_login, client_.login ? client_.user() : "",
                            client_.remote_address);
  auto done = true;
  if (!found.error)
    done = perform(*found.command, args);
  else
    refuse(found.command, *found.error);
  if (done)
    end_command();
  return done;
}

void connection::end_command() {
  waits_for_session_ = false;
  client_.muted_commands -= client_.muted_commands > 0;
  if (prefixed_.capacity() > max_pending)
    resp::clear_and_free(prefixed_);
  if (!wait_)
    return;
  wait_.reset();
  client_.is_blocked = false;
  client_.used = services_.now();
  services_.waiting().remove(client_.id);
}

arguments connection::in_database(arguments args, size_t database, const char* prefix) {
  if (database == 0 && prefix == std::string_view{key_value::for_gateways::select})
    return args;
  database_text_ = std::to_string(database);
  prefixed_.assign({prefix, database_text_});
  prefixed_.insert(prefixed_.end(), args.begin(), args.end());
  return prefixed_;
}

/// Returns the RIGHTS for `for_gateways::restrict`, or null if the command needs no restriction. Replicas cannot look them up,
/// because users files differ between hosts.
const char* connection::restriction_of(const gateway_command& command) const {
  if (command.needs != gateway_command::requirement::script || !client_.login)
    return nullptr;
  auto& rights = client_.login->rights;
  return !rights.write ? (rights.read ? "r" : "") : rights.read ? nullptr : "w";
}

arguments connection::for_replicas(arguments args, const gateway_command& command, size_t database) {
  auto* rights = restriction_of(command);
  if (!rights)
    return database != 0 && uses_database(command) ? in_database(args, database) : args;
  in_database(args, database, key_value::for_gateways::restrict);
  prefixed_.insert(prefixed_.begin() + 2, rights);
  return prefixed_;
}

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
      if (auto* rights = restriction_of(*waiting.command);
          rights && (waiting.args[0] != key_value::for_gateways::restrict || waiting.args[2] != rights))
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

void connection::refuse(const gateway_command* command, std::string_view error) {
  // `error` may repeat the client's arguments, so it must not be logged.
  report_refused(!command                    ? "unknown command"
                 : error.starts_with("ERR ") ? "wrong number of arguments"
                                             : "the client lacks a login or a permission");
  if (command && command->how == gateway_command::kind::exec) {
    transaction_.discard(); // EXEC ends the transaction even if it fails.
    return reply_error("EXECABORT Transaction discarded because of: "
                       + std::string{error.substr(error.starts_with("ERR ") ? 4 : 0)});
  }
  transaction_.fail();
  reply_error(error);
}

void connection::refuse_without_majority() {
  report_refused("no majority answers");
  reply_error(no_majority);
}

void connection::refuse_large_read(size_t bytes) {
  report_refused("a user without the right to write would put too much into the log");
  reply_error("ERR this read takes " + std::to_string(bytes) + " bytes in the log, and the limit is "
              + std::to_string(logged_read_limit_bytes) + " bytes for a user without the right to write");
}

bool connection::perform(const gateway_command& command, arguments args) {
  client_.last_command = command.spec.name;
  if (client_.is_subscribed() && client_.version < 3 && !is_allowed_for_subscribers(command)) {
    reply_error(std::string{"ERR Can't execute '"} + command.spec.name
                + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context");
    return true;
  }
  if (unconfirmed_ > 0 && (command.how == gateway_command::kind::machine || command.how == gateway_command::kind::exec))
    return false; // PUBLISH and PUBSUB must count the earlier changes.
  if (command.waits && !transaction_.open() && (wait_ || begin_wait(command, args)))
    return block(command, args);
  if (command.replicated_form)
    if (auto* replicated = command.replicated_form(args))
      return perform_replicated(*replicated, args);
  if (command.answer == info_command && !services_.await_status(client_.id))
    return false;
  switch (command.how) {
    case gateway_command::kind::info:
      if (!transaction_.open()
          && (!services_.has_majority() || services_.status_lacks_majority() || needs_no_state_machine(args.subspan(1)))) {
        answer_locally(command, args);
        return true;
      }
      [[fallthrough]];
    case gateway_command::kind::settings:
    case gateway_command::kind::machine:
      if (transaction_.open())
        queue(args, command);
      else if (services_.has_majority())
        return submit(args, command);
      else
        refuse_without_majority();
      return true;
    case gateway_command::kind::local:
      if (command.needs == gateway_command::requirement::admin && !pending_.empty())
        return false; // SLOWLOG and CONFIG must see the earlier commands as complete.
      if (services_.is_starting() && std::string_view{command.spec.name}.starts_with("sentinel|"))
        return false;
      transaction_.open() ? queue(args, command) : answer_locally(command, args);
      return true;
    case gateway_command::kind::immediate:
      answer_locally(command, args);
      return true;
    case gateway_command::kind::watch:
      return watch(command, args.subspan(1));
    case gateway_command::kind::exec:
      return exec(command);
    case gateway_command::kind::subscribe:
      return change_subscriptions(command, args);
  }
  return true;
}

bool connection::perform_replicated(const gateway_command& command, arguments args) {
  std::vector<std::string_view> joined{args.begin() + 1, args.end()};
  joined.front() = command.spec.name;
  if (command.how == gateway_command::kind::settings && !transaction_.open() && !services_.has_majority()) {
    enqueue_reply(settings_reply(arguments{joined}.subspan(1), client_.version, *error_reply(no_majority)));
    return true;
  }
  auto is_started = perform(command, joined);
  if (is_started && command.spec.access == command_spec::write && redis::equals_ignoring_case(args[2], "maxmemory"))
    services_.warn("a client has sent CONFIG SET maxmemory", client_.remote_address);
  return is_started;
}

bool connection::submit(arguments args, const gateway_command& command) {
  auto as_read = command.spec.access == command_spec::read && logged_in_flight_ == 0;
  // The script of a user without the right to write is a read too.
  auto is_logged_read = !as_read && (command.spec.access != command_spec::write || !may_write());
  auto read_bytes = is_logged_read ? counted_bytes(args) : 0;
  if (read_bytes > logged_read_limit_bytes && command.spec.access == command_spec::read)
    return false; // The read bypasses the log when the earlier commands are answered.
  if (read_bytes > logged_read_limit_bytes && !may_write()) {
    refuse_large_read(read_bytes);
    return true;
  }
  if (!as_read && reads_in_flight_ > 0)
    return false; // Earlier reads must not see the effect of this command.
  if (is_logged_read && !may_log(read_bytes))
    return false;
  if (as_read && turns_to_await_ > 0 && waits_for_waiters())
    return false;
  auto sent = for_replicas(args, command, client_.database);
  if (as_read ? !services_.submit_read(next_ticket(), sent) : !services_.submit(next_ticket(), sent))
    return wait_for_session();
  if (command.spec.access == command_spec::write)
    note_write(args);
  auto is_info = command.how == gateway_command::kind::info, is_settings = command.how == gateway_command::kind::settings;
  begin_pending(is_info ? kind::info : is_settings ? kind::settings : kind::simple, as_read, command);
  if (is_info)
    pending_.back().bytes = services_.info(args.subspan(1));
  if (is_settings)
    setting_patterns_.try_emplace(pending_.back().ticket, args.begin() + 1, args.end());
  return true;
}

bool connection::wait_for_session() {
  if (!std::exchange(waits_for_session_, true))
    services_.report_delayed(client_.id, "the session has too much in flight (outstanding-limit)");
  return false;
}

void connection::queue(arguments args, const gateway_command& command) {
  ++statistics_.by_command[&command].calls;
  if (command.spec.name == std::string_view{"select"} && !redis::check_database_index(args[1], services_.commands().databases()))
    transaction_.select(static_cast<size_t>(*redis::parse_integer(args[1])));
  if (transaction_.queue(for_replicas(args, command, transaction_.database().value_or(client_.database)), command))
    return reply_status("QUEUED");
  report_refused("the transaction exceeds a limit");
  if (transaction_.has_too_many_infos())
    return reply_error("ERR a transaction may contain INFO at most " + std::to_string(transaction::max_infos) + " times");
  reply_error("ERR the transaction is larger than the limit of " + std::to_string(transaction_.limit_bytes())
              + " bytes (command-limit)");
}

bool connection::watch(const gateway_command& command, arguments given) {
  std::vector<std::string> names;
  for (auto key : given)
    names.push_back(services_.commands().has_data_types() ? key_value::for_gateways::versioned_name(client_.database, key)
                                                          : std::string{key});
  const std::vector<std::string_view> keys{names.begin(), names.end()};
  if (transaction_.open()) {
    reply_error("ERR WATCH inside MULTI is not allowed");
    return true;
  }
  if (!services_.can_watch() || !services_.has_majority()) {
    report_refused(services_.can_watch() ? "no majority answers" : "the state machine does not support WATCH");
    transaction_.watch_failed(keys);
    reply_error(services_.can_watch() ? no_majority : "ERR WATCH is not supported: the state machine has no key versions");
    return true;
  }
  if (!transaction_.watch_fits_limit(keys)) {
    report_refused("the watched keys exceed command-limit");
    transaction_.watch_failed(keys);
    reply_error("ERR the watched keys are larger than the limit of " + std::to_string(transaction_.limit_bytes())
                + " bytes (command-limit)");
    return true;
  }
  if (reads_in_flight_ > 0)
    return false;
  if (auto bytes = counted_bytes(keys); logged_in_flight_ > 0 && (bytes > logged_read_limit_bytes || !may_log(bytes)))
    return false; // The request bypasses the log when the earlier commands are answered.
  if (!services_.submit_versions(next_ticket(), keys, logged_in_flight_ > 0))
    return wait_for_session();
  transaction_.begin_watch(keys);
  begin_pending(kind::versions, false, command);
  return true;
}

bool connection::exec(const gateway_command& command) {
  if (!transaction_.open()) {
    reply_error("ERR EXEC without MULTI");
    return true;
  }
  if (!services_.has_majority()) {
    transaction_.discard();
    refuse_without_majority();
    return true;
  }
  if (transaction_.failed()) {
    transaction_.discard();
    reply_error("EXECABORT Transaction discarded because of previous errors.");
    return true;
  }
  auto bytes = transaction_.queued_bytes() + transaction_.watched_bytes();
  if (!may_write() && bytes > logged_read_limit_bytes) {
    transaction_.discard();
    refuse_large_read(bytes);
    return true;
  }
  if (reads_in_flight_ > 0 || !may_log(bytes))
    return false;
  if (!services_.submit_transaction(next_ticket(), transaction_))
    return wait_for_session();
  note_write({});
  transaction_.begin_execution();
  begin_pending(kind::transaction, false, command);
  return true;
}

// -- local replies --------------------------------------------------------------

void connection::answer_locally(const gateway_command& command, arguments args) {
  ++statistics_.by_command[&command].calls;
  std::string bytes;
  auto out = writer_to(bytes);
  perform_locally(command, args, out);
  if (out.full()) {
    resp::clear_and_free(bytes);
    out.error("ERR the reply is larger than the limit of 60 MiB");
  }
  enqueue_reply(std::move(bytes));
}

void connection::perform_locally(const gateway_command& command, arguments args, resp::writer out) {
  local_context context{client_, transaction_, services_};
  command.answer(context, args, out);
  closing_ |= context.closes;
}

void connection::enqueue_reply(std::string bytes) {
  if (!client_.is_muted())
    enqueue_output(std::move(bytes));
}

/// Appends bytes to the output, or queues them if earlier replies are pending.
void connection::enqueue_output(std::string bytes) {
  if (bytes.empty())
    return;
  if (pending_.empty()) {
    output_ += bytes;
  } else if (pending_.back().what == kind::local && client_.is_subscribed()) { // Many messages may wait for one reply.
    held_bytes_ += bytes.size();
    pending_.back().bytes += bytes;
  } else {
    held_bytes_ += bytes.size();
    pending_.push_back(
      {next_ticket_++, kind::local, client_.version, false, true, std::move(bytes), nullptr, {}, arguments_.end()});
  }
}

void connection::reply_error(std::string_view text) {
  ++statistics_.error_replies;
  std::string bytes;
  writer_to(bytes).error(text);
  enqueue_reply(std::move(bytes));
}

void connection::reply_status(std::string_view text) {
  std::string bytes;
  writer_to(bytes).status(text);
  enqueue_reply(std::move(bytes));
}

} // namespace synod
