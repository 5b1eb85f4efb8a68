// The node actor: the roles of one node, and the links to other nodes.
#pragma once

#include "synod/actors/node/actor/node_health.hpp"
#include "synod/actors/role/hosting/pinned.hpp"

namespace synod {

/// Maintains the links to other nodes, and sends each local role a `peer` message when a role becomes reachable or unreachable.
/// Roles therefore never deal with addresses or connections.
///
/// The actor passes most messages on to three parts: `node_members`, `node_links` and `node_health`. Each part reads only the
/// earlier ones. The actor itself handles the events that concern several parts, and collects the status.
class node_manager : public pinned<node_actor::base> {
public:
  struct role_replies {
    std::vector<message<schema::RoleStatus>> received;
    std::vector<std::string> silent_roles{};
  };

  using options = node_actor_options;

  static constexpr const char* last_backup_file = "last-backup";

  node_manager(caf::actor_config& config, options opts);

  behavior_type make_behavior() override;
  void on_exit() override;
  const char* name() const override { return "node"; }

  const membership& members() const { return members_.known(); }

  /// Returns the reply to `status_atom`, given those of the roles. The simulator uses it, because messages would change a run.
  message<schema::NodeStatus> status(const role_replies& replies) const;

private:
  using status_promise = caf::typed_response_promise<message<schema::NodeStatus>>;

  void on_down(const caf::down_msg& down);
  void on_tick();

  // local roles
  caf::actor role(std::string_view role_name) const { return find_role(options_.roles, role_name); }
  void forward_to_replica(caf::message content);
  void on_peer_in_process(const peer& change);
  void notify_roles(const peer& change);

  // members
  bool learn(const configurations& reported);
  void heal();
  change_context knowledge() const;
  void on_performed(const message<schema::Performed>& reported);
  void on_durable(const message<schema::Durable>& reported);

  // status
  void on_backup_request(const message<schema::AskSnapshot>& request);
  caf::ok_atom on_backup();
  status_promise ask_roles(std::optional<slot_number> explained);

  options options_;
  event_reporter events_;
  node_members members_;
  node_links links_;
  node_health health_;
  int64_t last_backup_ms_ = options_.last_backup_ms;
  std::deque<caf::actor_addr> backup_clients_; // the latest ones
};

} // namespace synod
