// Part of class replica: repeated, refused and forwarded requests. `on_request` is in replica.cpp.
#include "synod/actors/replica/replica.hpp"
#include "synod/actors/role/simulator_hooks.hpp"

namespace synod {

namespace {

/// Repeats the transport's size checks, because requests from the same process bypass the transport.
bool is_too_large(const message<schema::Request>& request) {
  return request.size_bytes() > request_limit_bytes
         || (request->isCommands() && request->getCommands().getOperations().getCount() > max_operations);
}

} // namespace

// -- repeated and refused requests --------------------------------------------

std::optional<std::string_view> replica::cannot_accept_now(const request& request, const caf::strong_actor_ptr& client) {
  if (full_.refuses_writes(clock().now()))
    return "the disks of too many acceptors are full";
  if (is_too_large(request))
    return "it is too large";
  if (!clients_.can_send_command_replies(client))
    return "the client has too many unacknowledged bytes";
  return std::nullopt;
}

/// A request that is already in the table is answered once, to the client that sent it last.
void replica::on_repeated(const request& request, const caf::strong_actor_ptr& client) {
  if (request->isOpen() && full_.refuses_writes(clock().now()))
    return refuse(request, client, "disks have become full since the first attempt");
  report_request(event_kind::ignored, request, "it is already in progress");
}

/// Returns true if the request was already performed, and then replies with the kept results. Clients repeat requests when they
/// switch replicas. During a long batch, the first part of a request may be performed, and is then answered in the same way.
bool replica::answer_if_performed(const request& request, const caf::strong_actor_ptr& client) {
  auto& sessions = execution_->sessions();
  auto commands = request->isCommands() ? request->getCommands() : schema::Commands::Reader{};
  auto session = commands.getSession(), first = commands.getFirstCid();
  auto is_whole = execution_->is_performed(*request);
  if (!is_whole && !(execution_->is_in_batch() && sessions.next_cid(session) > first && sessions.keeps_results(session)))
    return false;
  if (request->isOpen()) {
    auto number = request->getOpen().getNumber();
    send(caf::actor_cast<client_actor>(client), opened_reply(number, *sessions.opened_by(number)));
    return true;
  }
  if (!clients_.can_send_refusals(client)) {
    report_request(event_kind::ignored, request, "it was already performed, and flow control allows no reply to this client");
    return is_whole;
  }
  mark_rare<"replica: answers a repeated request that is performed in part">(!is_whole);
  auto count = is_whole ? commands.getOperations().getCount() : static_cast<unsigned>(sessions.next_cid(session) - first);
  command_sink to{*this, client};
  reply_packer<commands_format> replies{{session, first}, 0, count, to};
  for (unsigned i = 0; i < count; ++i) {
    auto reply = replies.next();
    auto kept = sessions.result(session, first + i);
    mark_rare<"replica: has dropped the result of a repeated request">(!kept);
    if (kept)
      reply.copy(*kept);
    else
      reply.error("ERR the command was performed, its result is no longer kept");
  }
  replies.finish();
  return is_whole;
}

/// Redirects a new session to another replica while this one is lagging, because its replies would be late. Returns true if it
/// did.
bool replica::redirect_if_lagging(const request& request, const caf::strong_actor_ptr& client) {
  auto lags = copy_.wanted() || copy_.catching_up() || catch_up_.is_lagging(clock().now());
  if (!request->isOpen() || replicas_.empty() || !lags)
    return false;
  redirect(request, client);
  return true;
}

void replica::redirect(const request& request, const caf::strong_actor_ptr& client) {
  builder<schema::Opened> reply;
  reply->setNumber(request->getOpen().getNumber());
  reply->setLagging();
  send(caf::actor_cast<client_actor>(client), reply.finish());
}

/// Makes the client of a quarantined replica use another one.
void replica::turn_away(const request& request, const caf::strong_actor_ptr& client) {
  if (!request->isOpen())
    return refuse(request, client, "this replica is quarantined");
  report_request(event_kind::refused, request, "this replica is quarantined");
  redirect(request, client);
}

message<schema::Opened> replica::opened_reply(uint64_t number, uint64_t session) {
  builder<schema::Opened> reply;
  reply->setNumber(number);
  session != 0 ? reply->setSession(session) : reply->setTooMany();
  return reply.finish();
}

void replica::send_session_ended(uint64_t session, const caf::strong_actor_ptr& client) {
  events_.refused("request", "its session has ended", {{"session", session}});
  builder<schema::CommandReplies> reply;
  reply->setSession(session);
  reply->setSessionEnded(true);
  send_to_client(client, reply);
}

void replica::refuse(const request& request, const caf::strong_actor_ptr& client, std::string_view reason) {
  if (!clients_.can_send_refusals(client))
    return report_request(event_kind::ignored, request, "flow control allows no reply to this client");
  report_request(event_kind::refused, request, reason);
  std::string why;
  if (full_.refuses_writes(clock().now()))
    why = full_.explanation([this](node_id node) { return name_of(node); });
  if (request->isOpen()) {
    builder<schema::Opened> reply;
    reply->setNumber(request->getOpen().getNumber());
    reply->setRefused();
    reply->setReason(why);
    return send(caf::actor_cast<client_actor>(client), reply.finish());
  }
  builder<schema::CommandReplies> reply;
  reply->setSession(request->getCommands().getSession());
  reply->setFirstCid(request->getCommands().getFirstCid());
  reply->setRefused(true);
  reply->setReason(why);
  send_to_client(client, reply);
}

/// Reports that a request was ignored, refused or delayed, with the fields that identify it.
void replica::report_request(event_kind kind, const request& request, std::string_view reason, const char* subject) const {
  if (!events_.enabled())
    return;
  auto report = [&](event_reporter::fields fields) { events_.report(kind, subject, reason, fields); };
  if (request->isCommands())
    report({{"session", request->getCommands().getSession()},
            {"cid", request->getCommands().getFirstCid()},
            {"bytes", request.size_bytes()}});
  else if (request->isOpen())
    report({{"session_request", request->getOpen().getNumber()}});
  else if (request->isConfiguration())
    report({{"configuration", request->getConfiguration().getNumber()}});
}

// -- forwarding ---------------------------------------------------------------

// The local node actor requests a reconfiguration. It repeats the request until it is decided, so it may be dropped here.
void replica::on_configuration(const request& request) {
  if (execution_->members().empty())
    return report_request(event_kind::ignored, request, "a joining replica needs a snapshot first");
  if (execution_->is_performed(*request))
    return report_request(event_kind::ignored, request, "the configuration was already decided");
  if (proposes())
    on_forward(request);
  else if (!forward(request))
    report_request(event_kind::ignored, request, "the proposing replica is unknown, disconnected or blocked by flow control");
}

// A request that another replica has forwarded. That replica sends it again until it is performed, so it may be dropped here.
void replica::on_forward(const request& request) {
  auto ignore = [&](std::string_view reason) { report_request(event_kind::ignored, request, reason, "forwarded request"); };
  if (!proposes())
    return ignore("this replica does not propose");
  if (is_too_large(request))
    return ignore("it is too large");
  if (execution_->is_performed(*request))
    return ignore("it was already performed");
  if (request->isConfiguration() && full_.refuses_writes(clock().now())) { // Blocked proposals may occupy the whole window.
    proposer_.restart(slot_out());
    requeue_requests();
  }
  if (auto added = requests_.add(request, nullptr, true, next_cids_known()); added != request_table::outcome::taken)
    ignore(added == request_table::outcome::repeated ? "it is already in progress" : requests_.refusal_reason());
  propose();
}

// Raise: the sender's node has checked that all replicas of the configuration support the version.
void replica::on_raise(const message<schema::Raise>& raise) {
  if (!proposes())
    return send_to_proposer("Raise", raise);
  auto version = cluster_version::of(*raise);
  if (execution_->state().version.includes(version))
    return events_.ignored("Raise", "the version is already in use");
  if (raise->getConfiguration() != execution_->members().latest().number())
    return events_.ignored("Raise", "it was checked for another configuration");
  if (!versions_.raise(version))
    return events_.ignored("Raise", "this release does not support the version");
  propose();
}

/// Returns false while slots are missing here or other replicas have proposals in flight. Those slots may contain a session's
/// next commands.
bool replica::next_cids_known() const {
  return slot_out() >= target() && proposer_.slot_in() <= slot_out() + proposer_.in_flight();
}

/// Proposes the queued requests, or forwards them to the replica on the active leader's node (section 4.2).
void replica::send_requests() {
  if (proposes())
    return propose();
  for (auto* next = requests_.next(); next && forward(*next); next = requests_.next())
    requests_.take(0, clock().now());
}

/// Returns why `send_requests` has left requests in the queue, or `nullopt` if there are none or they only wait for the next
/// batch.
std::optional<std::string_view> replica::cannot_send_requests_now() const {
  if (requests_.queued() == 0)
    return std::nullopt;
  if (!active_)
    return "no active leader is known";
  if (!proposes())
    return replicas_.find(active_->leader) ? "the proposing replica has too many unacknowledged bytes"
                                           : "no proposing replica is connected";
  if (!leader_to_ask())
    return "no leader is connected";
  if (!log_clock_.has_cluster_time())
    return "the leader has not reported cluster time";
  if (proposer_.slot_in() >= slot_out() + options_.window)
    return "the window is full";
  if (!execution_->state().version.is_set())
    return "the version in use is not known";
  return std::nullopt;
}

/// Returns false if the proposing replica is not connected or has too many unacknowledged bytes.
bool replica::forward(const request& request) {
  auto* to = active_ ? replicas_.find(active_->leader) : nullptr;
  uint64_t ack_offset = 0;
  if (!to || !to->flow->admit(request.size_bytes(), clock().now(), ack_offset))
    return false;
  send(to->handle, forward_atom_v, request, ack_offset);
  return true;
}

/// Queues all requests of this replica's clients again, and answers those that a snapshot has shown to be performed.
void replica::requeue_requests() {
  for (auto& [request, client] : requests_.queue_all(next_cids_known()))
    if (!answer_if_performed(request, client))
      send_session_ended(request->getCommands().getSession(), client);
}

void replica::resend_requests() {
  requeue_requests();
  send_requests();
}

} // namespace synod
