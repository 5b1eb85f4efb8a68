#include "synod/actors/replica/request_service.hpp"

namespace synod {

namespace {

/// `session` is 0 if the session table is full.
message<schema::Opened> opened_reply(uint64_t number, uint64_t session, bool continues) {
  builder<schema::Opened> reply;
  reply->setContinues(continues);
  reply->setNumber(number);
  if (session != 0)
    reply->setSession(session);
  else
    reply->setTooMany();
  return reply.finish();
}

message<schema::Request> closing_of(uint64_t session, bool only_fences) {
  builder<schema::Request> closing;
  closing->setClose(session);
  closing->setOnlyFences(only_fences);
  return closing.finish();
}

} // namespace

request_service::admission request_service::add(const request& request, const caf::strong_actor_ptr& client, conditions replica,
                                                time_point now) {
  if (!client)
    report(event_kind::ignored, request, "it has no sender");
  else if (request->isClose())
    report(event_kind::ignored, request, "only a replica may close a silent session");
  else if (request->isCommands()
           && (request->getCommands().getOperations().getCount() == 0 || request->getCommands().getSession() == 0))
    report(event_kind::ignored, request, "it has no commands or no session");
  else if (comparison_.is_quarantined() && request->isOpen())
    redirect(request, client, "this replica is quarantined");
  else if (comparison_.is_quarantined())
    refuse(request, client, "this replica is quarantined", now);
  else if (answer_if_performed(request, client))
    return admission::finished;
  else if (request->isCommands() && execution_.sessions().is_fenced(request->getCommands().getSession()))
    send_fenced(request->getCommands().getSession(), client);
  else if (replica.is_lagging && request->isOpen())
    redirect(request, client, "this replica is lagging, so new sessions should use another one");
  else
    return admit(request, client, replica.next_cids_known, now);
  return admission::finished;
}

/// The table also sees a request that cannot be accepted: it recognizes repetitions, and remembers refusals.
request_service::admission request_service::admit(const request& request, const caf::strong_actor_ptr& client,
                                                  bool next_cids_known, time_point now) {
  auto why_not = cannot_accept_now(request, client, now);
  auto queued_before = table_.queued();
  auto added = table_.add(request, client, !why_not, next_cids_known);
  if (added == request_table::outcome::taken)
    return table_.queued() == queued_before ? admission::early : admission::queued;
  if (added == request_table::outcome::refused)
    refuse(request, client, why_not.value_or(table_.refusal_reason()), now);
  else if (request->isOpen() && (leader_.refuses_writes(now) || awaits_acceptor()))
    refuse(request, client, "the cluster has stopped accepting writes since the first attempt", now);
  else
    report(event_kind::ignored, request, "it is already in progress");
  return admission::finished;
}

std::optional<std::string_view> request_service::cannot_accept_now(const request& request, const caf::strong_actor_ptr& client,
                                                                   time_point now) {
  if (leader_.refuses_writes(now))
    return "the disks of too many acceptors are full";
  if (awaits_acceptor())
    return "the restored cluster has only one acceptor";
  if (is_too_large(request))
    return "it is too large";
  if (!outbox_.can_answer_commands(client))
    return "the client has too many unacknowledged bytes";
  return std::nullopt;
}

bool request_service::awaits_acceptor() const {
  auto& members = execution_.members();
  return leader_.awaits_acceptor() && execution_.has_state() && members.for_slot(execution_.slot_out()).acceptors().size() == 1
         && members.latest().removed().empty(); // An operator may have shrunk the cluster since.
}

/// Returns the error for clients, or an empty text if a quick retry may succeed.
std::string request_service::lasting_refusal(time_point now) const {
  if (awaits_acceptor())
    return "NOREPLICAS the command was not performed: this cluster was restored, and has only one acceptor; start the other "
           "nodes and add them; to run alone, restart the node with settings that name no other acceptor and no seed";
  if (!leader_.refuses_writes(now))
    return {};
  std::string names;
  for (auto node : leader_.full_disks())
    names += (names.empty() ? "" : ", ") + execution_.name_of(node);
  return "DISKFULL the command was not performed: the disks of too many nodes are full (" + names
         + "): writes are refused until space is freed; reads still work";
}

bool request_service::is_too_large(const request& request) {
  return request.size_bytes() > request_limit_bytes
         || (request->isCommands() && request->getCommands().getOperations().getCount() > max_operations);
}

void request_service::perform(const message<schema::Pvalue>& decided, const caf::actor_clock& clock) {
  using kind = execution::outcome::kind;
  auto outcomes = execution_.perform(decided, sink_);
  if (!execution_.is_paused())
    sink_.client = nullptr;
  auto slot = decided->getSlot();
  auto now = clock.now();
  for (auto& [what, session, number, continues] : outcomes)
    switch (what) {
      case kind::opened:
        if (continues)
          note_continued(session);
        if (auto client = table_.on_opened(number))
          outbox_.add(client, opened_reply(number, session, continued_.contains(session)));
        break;
      case kind::configured:
        table_.on_configured();
        break;
      case kind::performed:
        table_.on_performed(session, number, now);
        break;
      case kind::too_early:
        mark_rare<"replica: a request is decided before its predecessor">();
        events_.delayed("request", "it was decided before an earlier request of its session",
                        {{"session", session}, {"cid", number}, {"slot", slot}});
        table_.on_too_early(session, number, slot);
        break;
      case kind::fenced:
        if (auto client = table_.on_ended(session))
          send_fenced(session, client);
        break;
      case kind::ended:
        if (auto client = table_.on_ended(session))
          send_session_ended(session, client);
    }
  if (std::ranges::any_of(outcomes, [](auto& outcome) { return outcome.what == kind::opened || outcome.what == kind::ended; }))
    send_owners(silent_.watchers());
}

void request_service::requeue(bool next_cids_known) {
  for (auto& [request, client] : table_.queue_all(next_cids_known))
    if (!answer_if_performed(request, client))
      send_session_ended(request->getCommands().getSession(), client);
}

void request_service::on_alive(schema::Alive::Reader alive, const caf::strong_actor_ptr& gateway, node_id relay) {
  if (!silent_.on_alive(alive, gateway, relay))
    events_.ignored("Alive", "too many gateways have sent one", {{"gateway", node_ref{alive.getNode()}}});
  auto session = alive.getSession();
  if (gateway && session != 0 && table_.has_ended(session) && outbox_.can_refuse(gateway))
    send_session_ended(session, gateway);
  if (gateway)
    send_fenced(session, gateway);
  if (gateway && alive.getWantsOwners())
    send_owners({gateway});
}

void request_service::evict(node_id gateway, uint64_t latest, time_point now) {
  auto sessions = silent_.owned_by(gateway, execution_.sessions());
  std::erase_if(sessions, [latest](auto id) { return latest != 0 && id > latest; });
  end_sessions(sessions, ending::close, "its gateway must stop being Sentinel's master", now);
}

std::vector<request_service::request> request_service::end_round(schema::ProbeRound::Reader round, bool proposes,
                                                                 time_point now) {
  auto silent = silent_.end_round(round, execution_.sessions());
  auto to_fence = has_fences() ? silent_.to_fence(execution_.sessions(), !proposes) : std::vector<uint64_t>{};
  mark_rare<"replica: closes a silent session">(proposes && !silent.empty());
  std::vector<request> to_forward;
  if (proposes) {
    end_sessions(silent, ending::close, "its gateway is silent", now);
    end_sessions(to_fence, ending::fence, "its commands do not arrive", now);
  } else {
    for (auto session : to_fence)
      to_forward.push_back(closing_of(session, true));
  }
  return to_forward;
}

void request_service::fence_all(time_point now) {
  std::vector<uint64_t> of_gateways;
  for (auto& [id, session] : execution_.sessions().all())
    if (has_fences() && !session.keep_results && !session.is_fenced)
      of_gateways.push_back(id);
  end_sessions(of_gateways, ending::fence, "its commands may have waited for a leader", now);
}

void request_service::end_sessions(const std::vector<uint64_t>& sessions, ending how, const char* reason, time_point now) {
  if (leader_.refuses_writes(now))
    return;
  for (auto session : sessions)
    if (table_.add(closing_of(session, how == ending::fence), nullptr, true, true) == request_table::outcome::taken)
      events_.changed(how == ending::fence ? "fencing a session" : "closing a session", reason, {{"session", session}});
}

void request_service::send_owners(const std::vector<caf::strong_actor_ptr>& watchers) {
  if (watchers.empty() || !execution_.has_state() || comparison_.is_quarantined())
    return; // Each watcher asks again in its next round.
  auto nodes = silent_.owners(execution_.sessions());
  builder<schema::SessionOwners> built;
  auto listed = built->initNodes(static_cast<unsigned>(nodes.size()));
  for (unsigned i = 0; auto node : nodes)
    listed.set(i++, node);
  built->setSlotOut(execution_.slot_out());
  built->setLeader(leader_.node().value_or(0));
  auto owners = built.finish();
  for (auto& watcher : watchers)
    outbox_.add(watcher, owners);
}

/// The gateway may repeat its Open at this replica. Without this knowledge, it would have to disconnect all its clients.
void request_service::note_continued(uint64_t session) {
  if (continued_.size() > 2 * execution_.sessions().size())
    std::erase_if(continued_, [this](auto id) { return !execution_.sessions().known(id); });
  continued_.insert(session);
}

/// Returns true if the request was already performed, and then replies with the kept results.
/// During a long batch, the first part of a request may be performed, and is then answered in the same way.
bool request_service::answer_if_performed(const request& request, const caf::strong_actor_ptr& client) {
  auto& sessions = execution_.sessions();
  auto commands = request->isCommands() ? request->getCommands() : schema::Commands::Reader{};
  auto session = commands.getSession(), first = commands.getFirstCid();
  auto is_whole = execution_.is_performed(*request);
  if (!is_whole && !(execution_.is_in_batch() && sessions.next_cid(session) > first && sessions.keeps_results(session)))
    return false;
  if (request->isOpen()) {
    auto number = request->getOpen().getNumber();
    auto opened = *sessions.opened_by(number);
    outbox_.add(client, opened_reply(number, opened, continued_.contains(opened)));
    return true;
  }
  if (!outbox_.can_refuse(client)) {
    report(event_kind::ignored, request, "it was already performed, and flow control allows no reply to this client");
    return is_whole;
  }
  mark_rare<"replica: answers a repeated request that is performed in part">(!is_whole);
  auto count = is_whole ? commands.getOperations().getCount() : static_cast<unsigned>(sessions.next_cid(session) - first);
  command_sink to{*this};
  to.client = client;
  reply_packer<commands_format> replies{{session, first}, 0, count, to};
  for (unsigned i = 0; i < count; ++i) {
    auto reply = replies.next();
    auto kept = sessions.result(session, first + i);
    mark_rare<"replica: has dropped the result of a repeated request">(!kept);
    if (kept)
      reply.copy(*kept);
    else
      reply.error(result_not_kept_error);
  }
  replies.finish();
  return is_whole;
}

/// Makes the client open its session at another replica.
void request_service::redirect(const request& request, const caf::strong_actor_ptr& client, std::string_view reason) {
  report(event_kind::refused, request, reason);
  builder<schema::Opened> reply;
  reply->setNumber(request->getOpen().getNumber());
  reply->setLagging();
  outbox_.add(client, reply.finish());
}

void request_service::refuse(const request& request, const caf::strong_actor_ptr& client, std::string_view reason,
                             time_point now) {
  if (!outbox_.can_refuse(client))
    return report(event_kind::ignored, request, "flow control allows no reply to this client");
  report(event_kind::refused, request, reason);
  auto why = lasting_refusal(now);
  if (request->isOpen()) {
    builder<schema::Opened> reply;
    reply->setNumber(request->getOpen().getNumber());
    reply->setRefused();
    reply->setReason(why);
    return outbox_.add(client, reply.finish());
  }
  builder<schema::CommandReplies> reply;
  reply->setSession(request->getCommands().getSession());
  reply->setFirstCid(request->getCommands().getFirstCid());
  reply->setRefused(true);
  reply->setReason(why);
  outbox_.add(client, reply);
}

void request_service::send_session_ended(uint64_t session, const caf::strong_actor_ptr& client) {
  events_.refused("request", "its session has ended", {{"session", session}});
  builder<schema::CommandReplies> reply;
  reply->setSession(session);
  reply->setSessionEnded(true);
  outbox_.add(client, reply);
}

/// Does nothing unless the session is fenced. The gateway's next Alive repeats a notice that flow control prevents.
void request_service::send_fenced(uint64_t session, const caf::strong_actor_ptr& client) {
  if (!execution_.sessions().is_fenced(session) || comparison_.is_quarantined() || !outbox_.can_refuse(client))
    return;
  events_.refused("request", "its session is fenced", {{"session", session}});
  builder<schema::CommandReplies> reply;
  reply->setSession(session);
  reply->setFirstCid(execution_.sessions().next_cid(session));
  reply->setRefused(true);
  reply->setFenced(true);
  outbox_.add(client, reply);
}

void request_service::report(event_kind kind, const request& request, std::string_view reason, const char* subject) const {
  if (!events_.enabled())
    return;
  auto report_with = [&](event_reporter::fields fields) { events_.report(kind, subject, reason, fields); };
  if (request->isCommands())
    report_with({{"session", request->getCommands().getSession()},
                 {"cid", request->getCommands().getFirstCid()},
                 {"bytes", request.size_bytes()}});
  else if (request->isOpen())
    report_with({{"session_request", request->getOpen().getNumber()}});
  else if (request->isClose())
    report_with({{"session", request->getClose()}});
  else if (request->isConfiguration())
    report_with({{"configuration", request->getConfiguration().getNumber()}});
}

} // namespace synod
