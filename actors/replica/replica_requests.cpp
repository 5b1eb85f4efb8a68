// Requests: of clients here, and of other replicas' clients.
#include "synod/actors/replica/replica.hpp"

namespace synod {

namespace {

/// One within the process was not looked at when it arrived.
bool is_too_large(const message<schema::Request>& x) {
  return x.size_bytes() > request_limit_bytes
         || (x->isCommands() && x->getCommands().getOperations().getCount() > max_operations);
}

} // namespace

// -- requests -----------------------------------------------------------------

// request: remember whose it is, and get it proposed. What a client asks for again is on its way already: it is answered
// once, at the handle that asked last.
void replica::on_request(const request& x) {
  if (x->isConfiguration())
    return on_configuration(x);
  auto client = current_sender();
  if (!client || (x->isCommands() && (x->getCommands().getOperations().getCount() == 0 || x->getCommands().getSession() == 0)))
    return;
  if (answer_again(x, client) || send_elsewhere(x, client))
    return;
  auto may_take = !full_.refuse(clock().now()) && !is_too_large(x) && clients_.has_room_for_responses(client);
  switch (requests_.add(x, client, may_take, turns_known())) {
    case request_table::outcome::repeated: // An opening is told that disks have become full since.
      return x->isOpen() && full_.refuse(clock().now()) ? refuse(x, client) : void();
    case request_table::outcome::refused:
      return refuse(x, client);
    case request_table::outcome::taken:
      return send_requests();
  }
}

// A request of this replica's node, which looks whether it was decided, and asks again.
void replica::on_configuration(const request& x) {
  if (execution_->members().empty() || execution_->is_performed(*x))
    return;
  if (proposes())
    on_forward(x);
  else
    forward(x);
}

/// A client that turned here from another replica asks for what was performed already: its kept results.
bool replica::answer_again(const request& x, const caf::strong_actor_ptr& client) {
  if (!execution_->is_performed(*x))
    return false;
  auto& sessions = execution_->sessions();
  if (x->isOpen()) {
    auto number = x->getOpen().getNumber();
    send(caf::actor_cast<client_actor>(client), opened_as(number, *sessions.opened_by(number)));
    return true;
  }
  if (!clients_.has_room_for_refusals(client))
    return true;
  auto commands = x->getCommands();
  auto session = commands.getSession(), first = commands.getFirstCid();
  auto count = commands.getOperations().getCount();
  replying to{*this, client};
  response_writer<commands_format> answers{{session, first}, 0, count, to};
  for (unsigned i = 0; i < count; ++i) {
    auto answer = answers.next();
    if (auto kept = sessions.result(session, first + i))
      answer.copy(*kept);
    else
      answer.error("ERR the command was performed, its result is no longer kept");
  }
  answers.finish();
  return true;
}

/// What a client waits for here it gets when this replica has performed it, too: one that begins while that takes long had better
/// turn to another replica.
bool replica::send_elsewhere(const request& x, const caf::strong_actor_ptr& client) {
  auto is_behind = copy_.wanted() || copy_.catching_up() || catch_up_.is_long_behind(clock().now());
  if (!x->isOpen() || replicas_.empty() || !is_behind)
    return false;
  builder<schema::Opened> answer;
  answer->setNumber(x->getOpen().getNumber());
  answer->setBehind();
  send(caf::actor_cast<client_actor>(client), answer.finish());
  return true;
}

message<schema::Opened> replica::opened_as(uint64_t number, uint64_t session) {
  builder<schema::Opened> answer;
  answer->setNumber(number);
  session != 0 ? answer->setSession(session) : answer->setTooMany();
  return answer.finish();
}

void replica::send_session_ended(uint64_t session, const caf::strong_actor_ptr& client) {
  builder<schema::Responses> answer;
  answer->setSession(session);
  answer->setSessionEnded(true);
  send_marked(client, answer);
}

void replica::refuse(const request& x, const caf::strong_actor_ptr& client) {
  if (!clients_.has_room_for_refusals(client))
    return;
  std::string why;
  if (full_.refuse(clock().now()))
    why = full_.why([this](node_id node) { return name_of(node); });
  if (x->isOpen()) {
    builder<schema::Opened> answer;
    answer->setNumber(x->getOpen().getNumber());
    answer->setRefused();
    answer->setWhy(why);
    return send(caf::actor_cast<client_actor>(client), answer.finish());
  }
  builder<schema::Responses> answer;
  answer->setSession(x->getCommands().getSession());
  answer->setFirstCid(x->getCommands().getFirstCid());
  answer->setRefused(true);
  answer->setWhy(why);
  send_marked(client, answer);
}

// A request that another replica has forwarded. That replica sends it again until it is performed, so it may be dropped here.
void replica::on_forward(const request& x) {
  if (!proposes() || is_too_large(x) || execution_->is_performed(*x))
    return;
  requests_.add(x, nullptr, true, turns_known());
  propose();
}

/// False while slots are missing here or other replicas have proposals in flight: these may contain a session's next commands.
bool replica::turns_known() const {
  return slot_out() >= target() && proposer_.slot_in() <= slot_out() + proposer_.in_flight();
}

/// Proposes the queued requests, or forwards them to the replica on the active leader's node (section 4.2).
void replica::send_requests() {
  if (proposes())
    return propose();
  for (auto* next = requests_.next(); next && forward(*next); next = requests_.next())
    requests_.take(0, clock().now());
}

/// Returns false if that replica is not known, or if too many bytes are on the way to it.
bool replica::forward(const request& x) {
  auto* to = active_ ? replicas_.find(active_->leader) : nullptr;
  uint64_t ack_offset = 0;
  if (!to || !to->flow->admit(x.size_bytes(), clock().now(), ack_offset))
    return false;
  send(to->handle, forward_atom_v, x, ack_offset);
  return true;
}

/// Sends all requests of this replica's clients again, and answers those that a snapshot has shown to be performed.
void replica::resend_requests() {
  for (auto& [asked, client] : requests_.queue_all(turns_known()))
    if (!answer_again(asked, client))
      send_session_ended(asked->getCommands().getSession(), client);
  send_requests();
}

} // namespace synod
