// The actor that competes for a singleton role.
#pragma once

#include "synod/actors/role/definition.hpp"
#include "synod/apps/library/roles/blocking_jobs.hpp"
#include "synod/apps/library/roles/stored_role_context.hpp"
#include "synod/apps/library/singleton_election.hpp"
#include "synod/messages/roles.hpp"

#include <map>

namespace synod {

/// Runs the election on one node, and the role's own actor during each tenure. The election has its own session, so that the
/// role's calls do not delay a renewal.
///
/// Bound: one entry for each reachable role.
class singleton_host : public caf::event_based_actor {
public:
  using spawn_function = decltype(role_definition::spawn);

  singleton_host(caf::actor_config& config, const role_context& context, spawn_function spawn_active);

  caf::behavior make_behavior() override;
  void on_exit() override;

  /// Returns the tenure of the role's actor, or null. For the simulator's checks.
  std::shared_ptr<const tenure> current() const { return election_.current(); }
  /// Returns the role's actor, or null. Likewise.
  const caf::actor& active() const { return active_; }

private:
  void on_peer(const peer& change);
  void on_stop_request(const caf::error& reason);
  void on_down(const caf::down_msg& down);
  void advance();
  void start_active(std::shared_ptr<const tenure> held);
  caf::result<caf::message> forward(caf::message content);
  caf::response_promise on_status();

  stored_role_context context_;
  spawn_function spawn_active_;
  singleton_election election_;
  role_lifecycle_ptr lifecycle_ = std::make_shared<role_lifecycle>(*this);
  role_backend backend_;
  std::shared_ptr<job_thread> jobs_ = std::make_shared<job_thread>();
  std::map<std::pair<node_id, std::string>, peer> peers_;
  caf::actor active_;
  bool is_active_stopping_ = false;
  std::optional<caf::actor_clock::time_point> stop_by_;
  uint64_t tenures_ = 0;
};

} // namespace synod
