// The gateway: lets Redis clients use the state machine.
#pragma once

#include "synod/actors/client/replica_selector.hpp"
#include "synod/actors/role/environment.hpp"
#include "synod/actors/role/hosting/step_observer.hpp"
#include "synod/apps/store/gateway/client_table.hpp"
#include "synod/apps/store/gateway/outage_watch.hpp"
#include "synod/apps/store/gateway/sentinel_port.hpp"

#include <memory>
#include <optional>

namespace synod {

/// A gateway that also follows the notifications and sessions of its replica, and the status of the other gateways.
using redis_gateway_actor =
  gateway_actor::extend<caf::reacts_to<message<schema::Notifications>>, caf::reacts_to<message<schema::SessionOwners>>,
                        caf::reacts_to<message<schema::RoleStatus>>, caf::reacts_to<wake_atom>, caf::reacts_to<health_atom>>;
template <>
inline constexpr std::string_view role_name_of<redis_gateway_actor> = "gateway";

/// Serves Redis clients. Each client has a `connection` in the `client_table`, and all connections share one `client_session`
/// with one replica. Socket events arrive between messages, in the actor's thread. Commands from one turn of the event loop go to
/// the replica together.
///
/// The gateway is the paper's client. A write passes `on_bytes`, `connection::dispatch`, `submit` and `flush`, which sends the
/// request to `replica::on_request`. The response passes `on_command_replies`, `connection::deliver` and `on_turn_end`.
///
/// A switch of the replica costs the session, and with it the outcome of the commands in flight. The gateway therefore waits for
/// their replies before it follows the advice of the `replica_selector`. It switches at once if the replica is unusable or
/// lagging. Clients whose writes are lost in this way are disconnected, because libraries handle that better than an error.
/// If the node is cut off, the gateway gives up its session, disconnects all clients, and refuses commands until the majority is
/// back.
///
/// No connection outlives a session that the replicas have closed (replica/silent_sessions.hpp). The gateway resets all
/// connections before it uses another session. Until then its commands carry the closed session, so replicas skip them.
/// The gateway also resets them if clients have waited `timing::node_silence` for its first session after a start or a reset.
/// After a shorter outage, the replicas only fence the session. The next session gets the skipped commands, except those of
/// clients that have closed meanwhile (`outage_watch`).
///
/// Shutdown: after an exit message with the reason `normal`, the gateway stops reading, answers every command that it has read,
/// and exits. Commands without a reply after `shutdown_timeout` get an error. Clients that have received everything have
/// `linger_time` to close their side (`sockets::finish`). Any other reason stops the gateway immediately.
/// Before it stops reading, the gateway serves for up to `max_drain_time` without new pops, so that receipts are confirmed.
/// Sentinel's master appoints its successor when the last command has its reply.
///
/// Bounds: while the session is full (`outstanding_limit_bytes`), commands wait. Each part states its own bounds.
class gateway : public observed<redis_gateway_actor::base>, private gateway_services, private socket_handler, private recipient {
public:
  /// gateway_role.cpp describes the limits and timeouts, and has their defaults.
  struct options {
    node_id node;
    std::string node_name;
    size_t command_limit_bytes;
    size_t max_clients;
    size_t outstanding_limit_bytes;
    size_t unread_limit_bytes;
    std::chrono::milliseconds unread_timeout;
    std::chrono::milliseconds idle_timeout; ///< 0: none
    std::chrono::milliseconds request_timeout;
    std::chrono::milliseconds session_lifetime;
    std::shared_ptr<state_machine> machine;  ///< only describes its commands; holds no data
    std::vector<setting> settings;           ///< for CONFIG
    std::shared_ptr<const cluster> config{}; ///< for node names in the log; may be null
    std::chrono::milliseconds slowlog_threshold{10};
    endpoint address{};                      ///< at which clients reach this gateway
    bool spans_hosts = false;                ///< the loopback addresses of other nodes may be on other hosts
    std::vector<std::string> master_names{}; ///< for SENTINEL MASTERS and +switch-master
    bool has_replica = false;                ///< on the same node
    timing times{};
    std::shared_ptr<sockets> sentinel_sockets{}; ///< null if the node has no `sentinel` address
    endpoint sentinel_address{};
  };

  static constexpr std::chrono::seconds shutdown_timeout{3};
  static constexpr std::chrono::milliseconds linger_time{300};
  static constexpr std::chrono::milliseconds max_drain_time{1500};

  gateway(caf::actor_config& config, environment_ptr environment, std::shared_ptr<sockets> clients, options opts);

  behavior_type make_behavior() override;
  void on_exit() override;
  const char* name() const override { return "gateway"; }

  caf::resumable::resume_result resume(caf::execution_unit* unit, size_t max_messages) override;

  // For the simulator's checks of bounds.
  const options& limits() const { return options_; }
  client_session::time_point first_deadline() const { return session_.first_deadline(); }
  size_t outstanding_bytes() const { return session_.outstanding_bytes(); }
  size_t read_bytes() const { return session_.read_bytes(); }
  size_t unread_bytes() const { return clients_.unread_bytes(); }
  uint64_t dropped_connections() const { return dropped_connections_; }
  message<schema::RoleStatus> status() const;

private:
  using time_point = connection::time_point;

  /// The state of an orderly shutdown.
  struct shutdown {
    time_point deadline;
    std::optional<time_point> drains_until; // `nullopt` when the clients are dismissed
    bool is_out_of_time = false;            // the deadline has passed, so all further commands are refused
    std::optional<time_point> lingers_until{};
  };

  // socket_events
  bool on_connect(uint64_t id, std::string remote, std::string local, std::string& refusal) override;
  void on_bytes(uint64_t id, std::string_view bytes) override;
  void on_end(uint64_t id) override;
  void on_sent(uint64_t id) override;
  void on_close(uint64_t id) override { clients_.remove(id); }
  void on_turn_end() override;

  // gateway_services
  bool accepts_commands() const override;
  bool can_submit(route way) const override { return way == route::read ? session_.can_read() : session_.can_submit(); }
  bool sends_at_once() const override { return session_.session() != 0 && replicas_.current() && !waits_to_leave_; }
  void submit(ticket origin, arguments command, route way) override;
  void submit_versions(ticket origin, arguments keys, route way) override;
  void submit_transaction(ticket origin, const transaction& whole) override;
  bool await_status(uint64_t client_id, status_scope needed) override;
  info_sections info(arguments sections) const override;
  int64_t wall_clock_us() const override { return environment_->wall_clock_us(); }
  bool admit(uint64_t client_id) override { return clients_.admit(client_id); }
  std::vector<client_view> clients() const override { return clients_.views(); }
  void disconnect_client(uint64_t id) override { clients_.disconnect(id); }

  // recipient
  void deliver(ticket origin, schema::Reply::Reader reply) override;
  void fail(ticket origin, session_failure failure, std::string_view why) override;

  void on_tick();
  void flush();
  void note_idle_without_session();
  void on_opened(const message<schema::Opened>& opened);
  bool may_have_late_commands(schema::Opened::Reader opened) const;
  void reset_connections();
  void watch_for_outage();
  void drop_abandoned_commands();
  void on_command_replies(const message<schema::CommandReplies>& replies);
  void on_query_replies(const message<schema::QueryReplies>& replies);

  void request_notifications();
  void on_notifications(const message<schema::Notifications>& page);
  void deliver_messages();
  void wake_soon();
  void on_wake();
  void report_subscribers();
  void settle_receipts();
  void on_own_reply(uint64_t operation, std::optional<schema::Reply::Reader> reply);

  void on_peer(const peer& change);
  void choose_replica(bool skips_local = false);
  const char* reason_to_leave() const;
  void lose_replica(const char* why);
  void leave_replica(const char* why);
  void on_replica_lagging();
  void abandon_session(client_table::selection closed);

  void on_health(const message<schema::Health>& health);
  std::chrono::milliseconds timeout_grace() const;
  void on_other_gateway(const typed_peer<redis_gateway_actor>& change);
  /// Returns the node of the gateway that sent the current message, or `nullopt` if no connected gateway did.
  std::optional<node_id> sending_gateway();
  /// Returns only the facts for SENTINEL. Gateways ask in each probe round, so the full status would double the idle traffic.
  message<schema::RoleStatus> status_for_gateways() const;
  void write_sentinel_facts(schema::GatewayFacts::Builder facts) const;
  void on_gateway_status(const message<schema::RoleStatus>& status);
  void on_session_owners(const message<schema::SessionOwners>& owners);
  void follow_master();
  void on_replaced();
  void announce(const master_choice::change& moved);
  std::vector<uint32_t> closed_streams() const;
  void send_alive();
  void follow_readiness(readiness::action next);
  void on_exit_message(const caf::exit_msg& exit_message);
  void hand_over_if_idle();
  void exit_if_drained();

  // gateway_status.cpp
  void request_status();
  void request_brief_status();
  void on_node_status(const message<schema::NodeStatus>& status);

  environment_ptr environment_;
  event_reporter events_{*environment_, "gateway"};
  std::shared_ptr<sockets> sockets_;
  options options_;
  client_session session_;

  time_point now_{}; // see `shared_parts::now`
  const gateway_profile profile_;
  log_throttle warnings_;
  access_control access_{environment_->users(), warnings_};
  receipt_tracker receipts_;
  waiters waiting_;
  subscriptions subscribed_;
  notification_feed feed_;
  listeners listening_{feed_, waiting_, subscribed_};
  readiness readiness_;
  master_choice masters_{options_.node, options_.address};
  status_requests node_status_;
  replica_actor local_replica_; // may be null
  command_statistics statistics_;
  slow_log slow_;
  const shared_parts shared_{.profile = profile_,
                             .node = readiness_,
                             .masters = masters_,
                             .now = now_,
                             .waiting = waiting_,
                             .subscribed = subscribed_,
                             .listening = listening_,
                             .receipts = receipts_,
                             .node_status = node_status_,
                             .access = access_,
                             .statistics = statistics_,
                             .slow = slow_,
                             .warnings = warnings_,
                             .events = events_};
  client_table clients_;
  std::optional<sentinel_port> sentinel_;
  /// Set from the start or a reset until a session is open, because the cluster has no session to close meanwhile. No client has
  /// waited since an earlier time of the boot clock.
  std::optional<std::chrono::nanoseconds> sessionless_since_;
  std::chrono::nanoseconds previous_tick_{}; // likewise by the boot clock
  outage_watch outages_{environment_->boot_clock()};

  replica_selector replicas_{options_.node};
  time_point chosen_{};         // when the current replica was chosen
  time_point writable_at_{};    // when the node was last ready for writes, with a replica that was not slow
  bool waits_to_leave_ = false; // another one is better, so it gets no further commands
  backoff lagging_backoff_;     // limits how often the gateway leaves a lagging replica

  node_actor node_;
  std::map<node_id, redis_gateway_actor> gateways_; // the connected ones of other nodes
  bool is_delivering_ = false;                      // a `wake_atom` will continue to deliver messages
  bool is_waking_ = false;                          // a `wake_atom` is in flight
  bool was_master_ = false;
  uint64_t dropped_connections_ = 0;
  command_rate rate_;
  std::optional<shutdown> shutdown_;
};

} // namespace synod
