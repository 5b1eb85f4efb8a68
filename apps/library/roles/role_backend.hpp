// Connects a role's typed clients with the replicas.
#pragma once

#include "synod/actors/client/client.hpp"
#include "synod/apps/library/call_backend.hpp"
#include "synod/apps/library/roles/role_lifecycle.hpp"

namespace synod {

/// A call of a role that has no result so far. A callback holds its own call, and this class breaks that cycle if the role stops.
struct open_call {
  open_call() = default;
  open_call(const open_call&) = delete;
  ~open_call() { state->drop_callback(); }

  const std::shared_ptr<call_state> state = std::make_shared<call_state>();
};

/// Returns a call that has failed with `why`.
std::shared_ptr<call_state> failed_call(std::exception_ptr why);

/// Sends each call as a request of the role to a client actor, so callbacks run as handlers of the role. The first call spawns
/// that actor. If the context has a tenure, each call carries its fencing token.
class role_backend : public call_backend {
public:
  /// With a `replica_timeout`, the client also leaves a busy replica after that time.
  role_backend(role_lifecycle_ptr role, const role_context& context,
               std::optional<std::chrono::milliseconds> replica_timeout = {});

  /// The role must pass on every `peer` message.
  void on_peer(const peer& change);
  /// Drops all handles. The client actor stops by itself, because it is linked to the role.
  void stop();

  std::shared_ptr<call_state> submit(call_request request) override;
  running_singleton start_singleton(std::shared_ptr<call_backend>, std::string, singleton_options, singleton_function) override;

private:
  void send(caf::message request, const std::shared_ptr<open_call>& call);
  caf::message message_of(const call_request& request) const;

  role_lifecycle_ptr role_;
  environment_ptr environment_;
  client::options options_;
  std::shared_ptr<const tenure> fence_;
  session_actor client_;                                        // null before the first call
  std::map<std::pair<node_id, std::string>, peer> early_peers_; // until then
};

} // namespace synod
