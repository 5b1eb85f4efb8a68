#include "synod/actors/library/role_client.hpp"

#include "synod/actors/client/client.hpp"
#include "synod/actors/library/replies.hpp"
#include "synod/messages/reserved_commands.hpp"

namespace synod {

namespace {

/// A callback holds its own call. If the role stops before the reply, this class breaks that cycle.
struct open_call {
  explicit open_call(std::shared_ptr<call_state> state) : call{std::move(state)} {}
  ~open_call() { call->drop_callback(); }

  std::shared_ptr<call_state> call;
};

class role_backend : public call_backend {
public:
  role_backend(caf::scheduled_actor& self, const role_context& context, std::optional<std::chrono::milliseconds> replica_timeout)
    : self_{self}, fence_{context.tenure} {
    auto options = client_options_of(context);
    if (replica_timeout) {
      options.session.replica_timeout = *replica_timeout;
      options.session.max_busy_time = {};
    }
    auto spawned = self.spawn<client, caf::linked>(context.environment, options);
    client_ = caf::actor_cast<caf::actor_addr>(spawned); // Its timer keeps the client alive. A handle would form a cycle.
  }

  void on_peer(const peer& change) const {
    if (auto to = caf::actor_cast<caf::actor>(client_); to && (change.role == "replica" || change.role == "node"))
      caf::anon_send(to, change);
  }

  std::shared_ptr<call_state> submit(call_request request) override {
    auto call = std::make_shared<call_state>();
    auto to = caf::actor_cast<caf::strong_actor_ptr>(client_);
    if (!to) {
      call->fail(std::make_exception_ptr(stopped{"the role has stopped"}));
      return call;
    }
    auto id = self_.new_request_id(caf::message_priority::normal);
    to->enqueue(self_.ctrl(), id, message_of(request), self_.context());
    auto open = std::make_shared<open_call>(call);
    self_.add_multiplexed_response_handler(
      id.response_id(),
      {[open](const message<schema::Replies>& replies) { open->call->succeed(value_of(replies->getReplies()[0])); },
       [open](const message<schema::Notifications>& reply) { complete_subscribe(*open->call, *reply); },
       [open](const caf::error& why) { open->call->fail(exception_of(why)); }});
    return call;
  }

  running_singleton start_singleton(std::shared_ptr<call_backend>, std::string, singleton_options, singleton_function) override {
    throw std::logic_error{"a role cannot start a singleton function; register the role with synod::singleton"};
  }

private:
  caf::message message_of(const call_request& request) const {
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

  caf::scheduled_actor& self_;
  std::shared_ptr<const tenure> fence_;
  caf::actor_addr client_;
};

} // namespace

std::shared_ptr<call_backend> make_role_backend(caf::scheduled_actor& self, const role_context& context,
                                                std::optional<std::chrono::milliseconds> replica_timeout) {
  return std::make_shared<role_backend>(self, context, replica_timeout);
}

void forward_peer(call_backend& backend, const peer& change) {
  static_cast<role_backend&>(backend).on_peer(change);
}

} // namespace synod
