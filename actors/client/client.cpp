#include "synod/actors/client/client.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/error_handlers.hpp"
#include "synod/messages/batch.hpp"
#include "synod/messages/status.hpp"

#include <algorithm>

namespace synod {

namespace {

constexpr std::chrono::milliseconds client_tick_interval{50};
constexpr std::chrono::milliseconds health_request_interval{400};
constexpr std::chrono::milliseconds max_replica_timeout{5000};
constexpr std::chrono::milliseconds timeout_resolution{2}; // Each expiry scans all operations.
constexpr int64_t max_timeout_ms = std::chrono::milliseconds{std::chrono::years{100}}.count();
constexpr size_t max_operations_bytes = request_limit_bytes - 1024; // Leaves space for the request's other fields.
constexpr auto category = caf::atom("synod");

client_fault fault_of(session_failure failure) {
  switch (failure) {
    case session_failure::timed_out:
    case session_failure::session_lost:
      return client_fault::outcome_unknown;
    case session_failure::not_read:
    case session_failure::read_refused:
      return client_fault::not_read;
    default:
      return client_fault::not_performed;
  }
}

std::string failure_text(session_failure failure, std::string_view why) {
  switch (failure) {
    case session_failure::too_many_sessions:
      return "cannot open a session: the replicas have reached the maximum number of sessions";
    case session_failure::session_lost:
      return "the session was lost: the operations may have been performed, but will not be performed later";
    default:
      return why.empty() ? "the client has stopped" : std::string{why};
  }
}

/// Returns whether the operations are well-formed and contain no `close` or `keep_alive`, which only the session may send.
bool is_allowed(schema::Operations::Reader operations) {
  if (!is_sound(operations))
    return false;
  for (operation_reader op{operations}; op.next();)
    if (op->what() == operation::kind::close || op->what() == operation::kind::keep_alive)
      return false;
  return true;
}

} // namespace

client::client(caf::actor_config& config, environment_ptr environment, options opts)
  : observed{config},
    environment_{std::move(environment)},
    options_{opts},
    session_{{.keep_results = true,
              .lifetime = opts.session.lifetime,
              .outstanding_limit_bytes = opts.session.outstanding_limit_bytes,
              .max_in_flight = opts.session.max_in_flight,
              .seed = environment_->random(),
              .has_independent_reads = true,
              .has_write_window = true,
              .takes_packed = opts.session.takes_packed},
             events_},
    replicas_{opts.local_node},
    replica_timeout_{opts.session.replica_timeout} {}

client::behavior_type client::make_behavior() {
  install_child_error_handlers(*this, environment_);
  set_error_handler([](caf::error&) {}); // A replica could not handle a message. The timeout then selects another one.
  set_exit_handler(
    [this](caf::exit_msg& exit_message) { quit(exit_message.reason); }); // Also if the linked actor exits normally.
  schedule_tick();
  return {
    [this](const peer& change) { on_peer(change); },
    [this](status_atom) { return status(); },
    [this](perform_atom, const operations& batch) { return on_request(batch, false); },
    [this](query_atom, const operations& batch) { return on_request(batch, true); },
    [this](perform_atom, const operations& batch, int64_t timeout_ms) { return on_request(batch, false, timeout_ms); },
    [this](query_atom, const operations& batch, int64_t timeout_ms) { return on_request(batch, true, timeout_ms); },
    [this](subscribe_atom, const message<schema::Subscribe>& wanted) { return on_subscribe(*wanted); },
    [this](const message<schema::Notifications>& reply) { on_notifications(reply); },
    [this](const message<schema::Opened>& opened) { on_opened(opened); },
    [this](const message<schema::CommandReplies>& replies) { on_command_replies(replies); },
    [this](const message<schema::QueryReplies>& replies) { on_query_replies(replies); },
    [this](const message<schema::Busy>& report) { on_busy(*report); },
    [this](const local_proof& proof) { on_local_proof(proof); },
    [this](wake_atom) { on_wake(); },
    [this](tick_atom) { on_tick(); },
  };
}

void client::on_exit() {
  is_exiting_ = true;
  leave_replica();
  session_.end(*this);
  for (auto& [number, pending] : std::exchange(subscriptions_, {}))
    pending.to.deliver(client_error(client_fault::not_read, "the client has stopped"));
  if (replicas_.current())
    if (auto closing = session_.closing_request())
      send(replicas_.current(), *closing);
  replicas_.clear();
  nodes_.clear();
}

// -- operations -------------------------------------------------------------------

client::reply_promise client::on_request(const operations& requested, bool is_query, std::optional<int64_t> timeout_ms) {
  auto promise = make_response_promise<message<schema::Replies>>();
  if (auto reason = check_operations(requested, is_query ? session_.read_bytes() : session_.outstanding_bytes())) {
    refuse(promise, client_fault::not_performed, *reason);
    return promise;
  }
  if (requested->getCount() == 0) {
    builder<schema::Replies> none;
    promise.deliver(none.finish());
    return promise;
  }
  auto now = clock().now();
  auto pack = [&](auto& to) { to.append(*requested); };
  const ticket origin{++last_request_, 0};
  start_timeout(is_query, now);
  auto deadline =
    timeout_ms ? now + std::chrono::milliseconds{std::clamp<int64_t>(*timeout_ms, 0, max_timeout_ms)} : time_point::max();
  expire_at(deadline);
  auto is_independent = timeout_ms && requested->getCount() == 1;
  if (!is_query        ? session_.submit(origin, now, pack)
      : is_independent ? session_.read(origin, now, pack)
                       : session_.read_alone(origin, now, pack))
    pending_.emplace(origin.connection, pending_request{promise, requested->getCount(), is_query, deadline});
  else
    refuse(promise, client_fault::not_performed, "too many operations are in flight");
  flush();
  return promise;
}

std::optional<uint64_t> client::submit(std::span<const std::string> words, bool is_query, time_point now) {
  auto pack = [&](operation_writer& to) { to.command(words); };
  const ticket origin{++last_request_, 0};
  start_timeout(is_query, now);
  auto is_queued = is_query ? session_.read(origin, now, pack) : session_.submit(origin, now, pack);
  return is_queued ? std::optional{origin.connection} : std::nullopt;
}

void client::start_timeout(bool is_query, caf::actor_clock::time_point now) {
  if (is_query && !session_.has_pending_reads())
    query_wait_.resume(now - environment_->frozen_time(now));
  if (!is_query && session_.waiting() == 0)
    request_wait_.resume(now - environment_->frozen_time(now));
}

std::vector<uint64_t> client::withdraw(const std::vector<uint64_t>& numbers) {
  if (numbers.empty())
    return {};
  if (session_.has_pending_reads())
    query_wait_.pause(running_time());
  if (session_.waiting() > 0)
    request_wait_.pause(running_time());
  return session_.withdraw(numbers);
}

void client::expire_at(time_point deadline) {
  if (deadline >= expires_at_ - timeout_resolution)
    return;
  auto now = clock().now();
  if (auto due = std::max(deadline, now) + timeout_resolution; due < expires_at_) {
    expires_at_ = due;
    delayed_send(this, std::chrono::ceil<std::chrono::microseconds>(due - now), wake_atom_v);
  }
}

void client::expire(time_point now) {
  std::vector<uint64_t> expired;
  auto earliest = time_point::max();
  for (auto& [number, pending] : pending_)
    if (pending.deadline <= now)
      expired.push_back(number);
    else
      earliest = std::min(earliest, pending.deadline);
  auto withdrawn = withdraw(expired);
  for (auto number : expired) {
    auto pending = std::move(pending_.extract(number).mapped());
    if (!pending.is_query && std::ranges::binary_search(withdrawn, number))
      refuse(pending.to, client_fault::not_performed, unsent_timeout_text);
    else
      pending.to.deliver(caf::make_error(caf::sec::request_timeout));
  }
  expire_at(earliest);
}

caf::error client::error_of(session_failure failure, std::string_view why) const {
  if (is_exiting_ && failure == session_failure::session_lost)
    return client_error(client_fault::outcome_unknown,
                        "the client has stopped: the command may have been performed, or may be later");
  return client_error(fault_of(failure), failure_text(failure, why));
}

void client::refuse(reply_promise& promise, client_fault fault, const std::string& reason) {
  events_.refused("request", reason);
  promise.deliver(client_error(fault, reason));
}

/// Returns the reason to refuse the operations, or `nullopt` if they may be submitted.
std::optional<std::string> client::check_operations(const operations& requested, size_t outstanding_bytes) const {
  auto limit = options_.session.outstanding_limit_bytes;
  if (requested->getCount() > max_operations || requested.size_bytes() > std::min(max_operations_bytes, limit))
    return "the request exceeds the maximum size or number of operations";
  if (outstanding_bytes + requested.size_bytes() > limit)
    return "too many operations are in flight";
  if (!is_allowed(*requested))
    return "the operations are malformed or contain a close or a keep-alive";
  return std::nullopt;
}

void client::deliver(ticket origin, schema::Reply::Reader reply) {
  auto found = pending_.find(origin.connection);
  if (found == pending_.end())
    return events_.ignored("reply", "no request waits for it (already failed, or a keep-alive)",
                           {{"request", origin.connection}});
  auto& pending = found->second;
  if (!pending.replies) {
    pending.replies = std::make_unique<builder<schema::Replies>>();
    (*pending.replies)->initReplies(pending.operations);
  }
  (*pending.replies)->getReplies().setWithCaveats(static_cast<unsigned>(origin.number), reply);
  if (origin.number + 1 < pending.operations)
    return;
  auto done = std::move(pending);
  pending_.erase(found);
  done.to.deliver(done.replies->finish());
}

void client::fail(ticket origin, session_failure failure, std::string_view why) {
  if (auto failed = pending_.extract(origin.connection))
    refuse(failed.mapped().to, fault_of(failure), text_of(error_of(failure, why)));
  else
    events_.ignored("failure of an operation", "no request waits for it", {{"request", origin.connection}});
}

void client::on_opened(const message<schema::Opened>& opened) {
  auto now = clock().now();
  if (opened->isLagging()) // The replica is lagging, so shorten the time until the next one is tried.
    request_wait_.advance_to(options_.session.replica_timeout, running_time());
  else
    request_wait_.restart(running_time());
  session_.on_opened(opened, now, *this);
  flush();
}

void client::on_command_replies(const message<schema::CommandReplies>& replies) {
  replicas_.note_ack_offset(*this, replies->getAckOffset());
  if (replies->getReplyCount() > 0 || replies->getSessionEnded())
    note_reply(request_wait_);
  if (!session_.on_command_replies(replies, clock().now(), *this))
    events_.changed("without a session", "the replicas ended it", {{"session", replies->getSession()}});
  flush();
}

void client::on_query_replies(const message<schema::QueryReplies>& replies) {
  replicas_.note_ack_offset(*this, replies->getAckOffset());
  if (replies->getReplyCount() > 0)
    note_reply(query_wait_);
  session_.on_query_replies(replies, clock().now(), *this);
  if (session_.needs_check())
    flush();
}

void client::on_busy(schema::Busy::Reader report) {
  busy_at_ = running_time();
  if (report.getDelaysWrites())
    performing_at_ = busy_at_;
  events_.delayed("operations", "the replica is busy");
}

void client::note_reply(reply_stopwatch& wait) {
  wait.restart(running_time());
  replica_timeout_ = options_.session.replica_timeout;
}

// -- notifications --------------------------------------------------------------

caf::typed_response_promise<message<schema::Notifications>> client::on_subscribe(schema::Subscribe::Reader wanted) {
  auto promise = make_response_promise<message<schema::Notifications>>();
  if (subscriptions_.size() >= max_subscriptions) {
    promise.deliver(client_error(client_fault::not_performed, "the client has too many subscriptions"));
    return promise;
  }
  builder<schema::Subscribe> numbered;
  numbered->setNumber(++last_request_);
  numbered->setAfter(wanted.getAfter());
  numbered->setContinues(wanted.getContinues());
  send_subscription(subscriptions_.emplace(last_request_, pending_subscription{promise, numbered.finish()}).first->second);
  return promise;
}

void client::send_subscription(pending_subscription& pending) {
  pending.sent_at = running_time();
  if (replicas_.current())
    send(replicas_.current(), pending.request);
}

void client::on_notifications(const message<schema::Notifications>& reply) {
  auto pending = subscriptions_.extract(reply->getNumber());
  if (!pending)
    return events_.ignored("notifications", "their request was already answered", {{"request", reply->getNumber()}});
  if (session_.idle())
    replica_timeout_ = options_.session.replica_timeout;
  pending.mapped().to.deliver(reply);
}

// -- replicas -------------------------------------------------------------------

void client::on_peer(const peer& change) {
  if (auto other = change.as<node_actor>(); other && other->handle)
    nodes_[other->node] = other->handle;
  else if (other)
    nodes_.erase(other->node);
  auto replica = change.as<replica_actor>();
  if (!replica)
    return; // The node announces every role.
  replicas_.renew(*replica);
  auto is_local = change.node == options_.local_node && change.handle;
  if (!is_local && replicas_.current())
    return;
  leave_replica();
  if (is_local)
    replicas_.choose();
  else
    replicas_.choose_next();
  use_chosen_replica(change.handle ? "a replica has connected" : "the connection to a replica was lost");
}

/// Lets the current replica drop this client's reads. Answers that are in flight may still be used.
void client::leave_replica() {
  if (replicas_.current() && (session_.has_pending_reads() || session_.needs_check()))
    send(replicas_.current(), session_.make_check(true));
}

/// Sends all unanswered operations to the replica that was just chosen.
void client::use_chosen_replica(const char* reason) {
  waits_to_leave_ = false;
  session_.lose_replica(*this);
  if (!replicas_.current())
    return events_.delayed("operations", "no replica is connected");
  events_.changed("using a replica", reason, {{"replica", node_ref{replicas_.node()}}});
  request_wait_.restart(running_time());
  query_wait_.restart(running_time());
  session_.begin();
  for (auto& [number, pending] : subscriptions_)
    send_subscription(pending);
  flush();
}

void client::request_health() {
  auto asked = nodes_.find(options_.local_node != 0 ? options_.local_node : replicas_.node());
  if (asked == nodes_.end() || clock().now() < next_health_request_)
    return;
  next_health_request_ = clock().now() + health_request_interval;
  request(asked->second, health_request_interval, health_atom_v)
    .then([this, from = asked->first](const message<schema::Health>& health) { on_health(from, health); },
          [this](const caf::error& why) { events_.ignored("failed request for health", text_of(why)); });
}

void client::on_health(node_id from, const message<schema::Health>& health) {
  // A client outside the cluster has its own node ids, so it cannot use the lists in `health`.
  if (from == options_.local_node)
    replicas_.on_health(health);
  else if (health->getIsStopping())
    replicas_.note_stopping(from);
  else
    replicas_.note_lag(from, health->getCondition() == schema::ReplicaCondition::BEHIND);
  if (replicas_.can_return_to_local() && health->getNoWrites().size() == 0 && session_.idle())
    use_chosen_replica(replicas_.choose());
  waits_to_leave_ = replicas_.reason_to_leave() != nullptr;
  flush();
}

void client::flush() {
  if (auto now = clock().now(); now >= expires_at_) {
    expires_at_ = time_point::max();
    expire(now);
  }
  if (replicas_.current() && session_.needs_check())
    send(replicas_.current(), session_.make_check());
  if (auto* why = waits_to_leave_ ? replicas_.reason_to_leave() : nullptr) {
    if (session_.in_flight() > 0 && !replicas_.must_leave())
      return; // The next replica may not have kept large results.
    if (session_.has_pending_reads() && running_time() - busy_at_ < options_.session.replica_timeout)
      return; // A slow query would block the next replica too.
    leave_replica();
    replicas_.choose();
    return use_chosen_replica(why);
  }
  replicas_.flush(*this, session_);
}

/// Returns whether some operation or subscription has had neither a reply nor a report of a busy replica for `length`.
bool client::has_waited(time_point::duration length) const {
  auto is_late = [&, now = running_time()](time_point since, time_point busy) {
    return now - std::clamp(busy, since, since + options_.session.max_busy_time) >= length;
  };
  return (session_.waiting() > 0 && is_late(request_wait_.started(), performing_at_))
         || (session_.has_pending_reads() && is_late(query_wait_.started(), busy_at_))
         || std::ranges::any_of(subscriptions_, [&](auto& entry) {
              return is_late(entry.second.sent_at + timing::subscription_interval, performing_at_);
            });
}

/// Asks a silent replica whether it is busy. After the timeout, tries the next replica with twice that time.
void client::check_replica() {
  auto now = clock().now();
  auto check_interval = options_.session.replica_timeout / 4;
  if (has_waited(replica_timeout_)) {
    replica_timeout_ = std::min(2 * replica_timeout_, std::max(max_replica_timeout, options_.session.replica_timeout));
    leave_replica();
    replicas_.choose_after_timeout();
    use_chosen_replica("the previous replica did not answer in time");
  } else if (replicas_.current() && now - checked_at_ >= check_interval && has_waited(check_interval)) {
    checked_at_ = now;
    send(replicas_.current(), session_.make_check());
  }
}

void client::schedule_tick() {
  delayed_send(this, client_tick_interval, tick_atom_v);
}

void client::on_tick() {
  schedule_tick();
  replicas_.send_acks(*this);
  request_health();
  check_replica();
  session_.on_tick(clock().now(), *this);
  flush();
}

message<schema::RoleStatus> client::status() const {
  status_entries all;
  all.text("session", std::to_string(session_.session()), "Id of the open session, or 0")
    .gauge("operations in flight", session_.in_flight(), "Operations that were sent and have no reply")
    .gauge("outstanding bytes", in_bytes(session_.outstanding_bytes()), "Size of the operations without a reply");
  return role_status("client", all);
}

// -- requests and errors ----------------------------------------------------------

client::options client_options_of(const role_context& context) {
  return {context.self.node,
          {.replica_timeout = context.self.config->times().client_patience(),
           .lifetime = context.self.config->options_of("replica").duration("session-lifetime")}};
}

message<schema::Operations> packed(const operation_writer& operations) {
  builder<schema::Operations> built{operations.size_bytes()};
  operations.write(*built);
  return built.finish();
}

message<schema::Operations> command(arguments words) {
  operation_writer one;
  one.command(words);
  return packed(one);
}

caf::error client_error(client_fault fault, const std::string& why) {
  return {static_cast<uint8_t>(fault), category, caf::make_message(why)};
}

std::optional<client_fault> fault_of(const caf::error& failure) {
  return failure && failure.category() == category ? std::optional{static_cast<client_fault>(failure.code())} : std::nullopt;
}

} // namespace synod
