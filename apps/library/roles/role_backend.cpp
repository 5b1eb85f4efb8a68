#include "synod/apps/library/roles/role_backend.hpp"

#include "synod/apps/library/replies.hpp"
#include "synod/messages/reserved_commands.hpp"

namespace synod {

std::shared_ptr<call_state> failed_call(std::exception_ptr why) {
  auto call = std::make_shared<call_state>();
  call->fail(std::move(why));
  return call;
}

role_backend::role_backend(role_lifecycle_ptr role, const role_context& context,
                           std::optional<std::chrono::milliseconds> replica_timeout)
  : role_{std::move(role)}, environment_{context.environment}, options_{client_options_of(context)}, fence_{context.tenure} {
  options_.session.takes_packed = true;
  if (replica_timeout) {
    options_.session.replica_timeout = *replica_timeout;
    options_.session.max_busy_time = {};
  }
}

void role_backend::on_peer(const peer& change) {
  if (!change.as<replica_actor>() && !change.as<node_actor>())
    return;
  if (client_)
    caf::anon_send(client_, change);
  else if (change.handle)
    early_peers_[{change.node, change.role}] = change;
  else
    early_peers_.erase({change.node, change.role});
}

void role_backend::stop() {
  client_ = nullptr;
  early_peers_.clear();
}

std::shared_ptr<call_state> role_backend::submit(call_request request) {
  role_->check_thread("a role's client");
  if (role_->has_stopped())
    return failed_call(std::make_exception_ptr(stopped{"the role has stopped"}));
  auto call = std::make_shared<open_call>();
  role_->when_started([this, call, content = message_of(request)] { send(content, call); });
  return call->state;
}

void role_backend::send(caf::message request, const std::shared_ptr<open_call>& call) {
  auto& self = role_->self();
  if (!client_) {
    client_ = self.spawn<client, caf::linked>(environment_, options_);
    for (auto& [key, change] : std::exchange(early_peers_, {}))
      caf::anon_send(client_, change);
  }
  auto id = self.new_request_id(caf::message_priority::normal);
  client_->enqueue(self.ctrl(), id, std::move(request), self.context());
  self.add_multiplexed_response_handler(
    id.response_id(),
    {[call](const message<schema::Replies>& replies) { call->state->succeed(value_of(replies->getReplies()[0])); },
     [call](const message<schema::Notifications>& reply) { complete_subscribe(*call->state, *reply); },
     [call](const caf::error& why) { call->state->fail(exception_of(why)); }});
}

running_singleton role_backend::start_singleton(std::shared_ptr<call_backend>, std::string, singleton_options,
                                                singleton_function) {
  throw std::logic_error{"a role cannot start a singleton function; register a role with role_of(...).singleton()"};
}

caf::message role_backend::message_of(const call_request& request) const {
  if (request.what == call_request::kind::subscribe)
    return caf::make_message(subscribe_atom_v, subscribe_of(request));
  std::vector<std::string_view> words{request.words.begin(), request.words.end()};
  auto token = fence_ ? std::to_string(fence_->fencing_token()) : "";
  auto first = words.begin() + (words.front() == reserved::at);
  if (fence_ && first != words.end() && !first->starts_with(reserved::prefix))
    words.insert(first, {reserved::fenced, fence_->name(), token});
  int64_t timeout_ms = request.timeout.value_or(client_options{}.timeout).count();
  return request.what == call_request::kind::read ? caf::make_message(query_atom_v, command(words), timeout_ms)
                                                  : caf::make_message(perform_atom_v, command(words), timeout_ms);
}

} // namespace synod
