// The gateway: lets Redis clients use the state machine.
#pragma once

#include "synod/actors/client/client_session.hpp"
#include "synod/actors/client/replica_latencies.hpp"
#include "synod/actors/client/replica_selector.hpp"
#include "synod/actors/redis/gateway/connection.hpp"
#include "synod/actors/redis/waiting/notification_feed.hpp"
#include "synod/actors/role/backoff.hpp"
#include "synod/actors/role/environment.hpp"
#include "synod/actors/role/events.hpp"
#include "synod/actors/role/log_throttle.hpp"
#include "synod/actors/role/step_observer.hpp"
#include "synod/messages/status.hpp"

#include <array>
#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

namespace synod {

/// A gateway that also follows the notifications of its replica, and the status of the other gateways.
using redis_gateway_actor = gateway_actor::extend<caf::reacts_to<message<schema::Notifications>>,
                                                  caf::reacts_to<message<schema::RoleStatus>>, caf::reacts_to<wake_atom>>;

/// Serves Redis clients. Each client has a `connection`, and all connections share one `client_session` with one replica. Socket
/// events arrive between messages, in the actor's thread. Commands from one turn of the event loop go to the replica together.
///
/// Choice of replica: the gateway prefers the local replica, and switches to it when nothing is in flight. It switches to the
/// next replica if the current one reports that it is lagging, or answers nothing for `request_timeout` while commands time out.
/// After leaving the local replica it avoids that replica for twice `request_timeout`. Repeated failures double this backoff, up
/// to ten times `request_timeout`.
/// The gateway also leaves a replica that its node reports as unusable. It leaves the replica of another node that is about to
/// stop when the commands in flight are answered, so that none has an unknown outcome. Without a local replica, it switches
/// in the same way to a replica that is clearly faster (`replica_latencies`).
///
/// Readiness: SENTINEL names a ready node (`master_choice`). If the gateway's own node was ready and then stays unready, the
/// gateway disconnects its clients once, about `request_timeout` after the fault. It continues to accept connections.
///
/// Shutdown: after an exit message with the reason `normal`, the gateway stops reading, answers every command that it has read,
/// and exits. Commands without a reply after `shutdown_timeout` get an error. Clients that have received everything have
/// `linger_time` to close their side (`sockets::finish`). Any other reason stops the gateway immediately.
///
/// Bounds:
/// - Connections above `max_clients` are refused. Each `connection` has bounds of its own.
/// - While the session is full (`outstanding_limit_bytes`), commands wait. They fail after `request_timeout`.
/// - Unread replies have a budget of three quarters of `unread_limit_bytes`. A client that has more than the free part of the
///   budget is paused: the gateway stops reading from it. So a single client may have three eighths of the limit, and two clients
///   a quarter each. A client without unread replies is paused only after a large reply, and for a second at most. A paused
///   client that reads nothing for `unread_timeout` is disconnected. Above the full limit, the client with the most unread bytes
///   is disconnected.
/// - Users without the right to write together put about `logged_read_bytes_per_tick` into the log. Further commands wait.
/// - A subscriber is disconnected when it has `max_unread_message_bytes` unread, or when the gateway has missed notifications.
/// - INFO waits for a status of the node, which the gateway requests at most once per `min_status_interval`.
/// - In a cluster with users, a client must log in within `login_timeout`. Until then it is paused while it has an unread reply.
///   Only clients with a login count against `max_clients`, so that strangers cannot lock others out. The sockets limit them.
class gateway : public observed<redis_gateway_actor::base>, private gateway_services, private socket_events, private recipient {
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
    std::shared_ptr<const state_machine> machine; ///< only describes its commands; holds no data
    std::vector<setting> settings;                ///< for CONFIG
    std::shared_ptr<const cluster> config{};      ///< for node names in the log; may be null
    std::chrono::milliseconds slowlog_threshold{10};
    endpoint address{};                      ///< at which clients reach this gateway
    bool spans_hosts = false;                ///< the loopback addresses of other nodes may be on other hosts
    std::vector<std::string> master_names{}; ///< for SENTINEL MASTERS and +switch-master
  };

  static constexpr std::chrono::seconds shutdown_timeout{3};
  static constexpr std::chrono::milliseconds linger_time{300};
  static constexpr std::chrono::milliseconds min_status_interval{5};
  static constexpr std::chrono::seconds login_timeout{30};
  static constexpr size_t logged_read_bytes_per_tick = 128u << 10; ///< there are ten ticks in a second
  static constexpr size_t max_unread_message_bytes = 32u << 20;
  static constexpr std::chrono::milliseconds max_confirmation_delay{500}; ///< while SUBSCRIBE waits for its count

  gateway(caf::actor_config& config, environment_ptr environment, std::shared_ptr<sockets> clients, options opts);

  behavior_type make_behavior() override;
  void on_exit() override;
  const char* name() const override { return "gateway"; }

  caf::resumable::resume_result resume(caf::execution_unit* unit, size_t max_messages) override;

  // For the simulator's checks of bounds.
  const options& limits() const { return options_; }
  size_t outstanding_bytes() const { return session_.outstanding_bytes(); }
  size_t read_bytes() const { return session_.read_bytes(); }
  size_t unread_bytes() const { return unread_bytes_; }
  message<schema::RoleStatus> status() const { return role_status("gateway", entries()); }

private:
  using time_point = connection::time_point;

  struct client_entry {
    explicit client_entry(connection accepted) : state{std::move(accepted)} {}
    connection state;
    bool is_admitted = false;                // counted in admitted_
    bool dirty = false;                      // is in dirty_
    bool ended = false;                      // to be closed at the end of the turn
    bool is_finishing = false;               // has all its replies, and waits for its end
    uint64_t awaited_status = 0;             // the value of statuses_received_ for which its INFO waits, or 0
    size_t unsent_bytes = 0;                 // at the socket, as of the last `count_unread`
    size_t unread_bytes = 0;                 // counted in unread_bytes_
    std::optional<time_point> waits_since{}; // the first tick that saw a command wait for a full session
    std::optional<time_point> closes_at{};   // set if the client is dismissed; the latest time for its replies
  };

  // socket_events
  bool on_connect(uint64_t id, std::string remote, std::string local, std::string& refusal) override;
  void on_bytes(uint64_t id, std::string_view bytes) override;
  void on_end(uint64_t id) override;
  void on_sent(uint64_t id) override;
  void on_close(uint64_t id) override;
  void on_turn_end() override;

  // gateway_services
  bool submit(ticket origin, arguments command) override;
  bool submit_transaction(ticket origin, const transaction& whole) override;
  bool submit_read(ticket origin, arguments command) override;
  bool submit_versions(ticket origin, arguments keys, bool decided) override;
  waiters& waiting() override { return waiters_; }
  subscriptions& subscribed() override { return subscriptions_; }
  void follow_notifications(const position& present) override;
  bool await_messages(uint64_t client_id, const position& up_to) override;
  void confirm_when_counted(ticket origin) override;
  bool sends_at_once() const override { return session_.session() != 0 && replicas_.current() && !waits_to_leave_; }
  bool has_majority() const override;
  bool can_watch() const override { return options_.machine->version({}) != state_machine::no_versions; }
  const user_table* users() const override { return users_.get(); }
  bool admit(uint64_t client_id) override;
  bool may_log_read(size_t bytes) override;
  void report_denied(denial why, std::string_view user, const std::string& client) override;
  const gateway_commands& commands() const override { return commands_; }
  command_statistics& statistics() override { return statistics_; }
  time_point now() const override { return event_time_; }
  int64_t wall_clock_us() const override { return environment_->wall_clock_us(); }
  void warn(std::string_view warning, const std::string& client) override;
  void report_refused(uint64_t client_id, const char* reason) override;
  void report_delayed(uint64_t client_id, const char* reason) override;
  bool await_status(uint64_t client_id) override;
  bool status_lacks_majority() const override;
  std::string info(arguments sections) const override;
  const std::vector<setting>& settings() const override { return options_.settings; }
  const master_choice& masters() const override { return masters_; }
  const std::vector<std::string>& master_names() const override { return options_.master_names; }
  bool is_starting() const override;
  bool stays_unready() const override { return stays_unready_; }
  std::vector<client_view> clients() const override;
  void disconnect_client(uint64_t id) override;

  // recipient
  void deliver(ticket origin, schema::Reply::Reader reply) override;
  void fail(ticket origin, session_failure failure, std::string_view why) override;

  void on_exit_message(const caf::exit_msg& exit_message);
  void exit_if_drained();
  void on_peer(const peer& change);
  void on_opened(const message<schema::Opened>& opened);
  void on_command_replies(const message<schema::CommandReplies>& replies);
  void on_query_replies(const message<schema::QueryReplies>& replies);
  void on_tick();

  // gateway_notifications.cpp
  static constexpr uint64_t own_connection = UINT64_MAX; // in the tickets of the gateway's own operations
  enum own_operation : uint64_t { position_read, subscriber_report };
  void on_own_reply(uint64_t operation, std::optional<schema::Reply::Reader> reply);
  void on_notifications(const message<schema::Notifications>& page);
  void deliver_messages();
  void resume_feed_watchers();
  void push_to(const subscriptions::recipient& to, const key_value::published_message& message);
  void request_notifications();
  void report_subscribers();
  bool resume_listeners();

  // gateway_readiness.cpp
  void on_health(const message<schema::Health>& health);
  bool is_health_outdated() const;
  void on_other_gateway(const peer& change);
  void on_gateway_status(const message<schema::RoleStatus>& status);
  void announce_master();
  void dismiss_clients();

  void mark_dirty(client_entry& entry, uint64_t id);
  void end_input_of(uint64_t id, client_entry& entry);
  void count_unread(uint64_t id, client_entry& entry);
  void serve(uint64_t id);
  bool send_output(uint64_t id, connection& state);
  bool flush_when_full(bool accepted);
  void flush();
  /// Returns the backoff for the local replica. The first pause is long enough to try two other replicas.
  backoff make_local_backoff() const { return {2 * options_.request_timeout, 10 * options_.request_timeout}; }
  std::string name_of_node(node_id id) const { return name_or_id(id, options_.config.get()); }
  void choose_replica(time_point now);
  void lose_replica(const char* why);
  void leave_replica(const char* why, time_point now);
  void on_replica_lagging();
  void check_replica(time_point now, bool timed_out);
  static constexpr uint64_t probe_number = UINT64_MAX; // The session uses no such number for a query.
  void probe_majority(time_point now, bool timed_out);
  /// Returns the time without any reply after which a majority counts as lost. It is longer than an election.
  std::chrono::milliseconds max_silence() const { return std::max(options_.request_timeout, std::chrono::milliseconds{5000}); }
  static constexpr uint64_t latency_probe_number = probe_number - 1;
  void send_probe(const replica_actor& to, uint64_t number);
  void on_latency_probe(schema::QueryReplies::Reader replies);
  void review_replica();
  std::optional<node_id> faster_replica() const;
  bool avoids(node_id replica) const;
  bool has_better_replica() const;
  void on_node_status(const message<schema::NodeStatus>& status);
  void request_status();
  void measure_rate(time_point now);
  void note_reply(bool to_probe = false);
  void give_up_waiting(time_point now);
  void close_inactive(time_point now);
  void limit_unread();
  void renew_users();
  bool has_space_for(const std::string& client);
  status_entries entries() const;

  environment_ptr environment_;
  event_reporter events_{*environment_, "gateway"};
  std::shared_ptr<sockets> sockets_;
  options options_;
  gateway_commands commands_;
  std::shared_ptr<const user_table> users_ = environment_->users();

  std::unordered_map<uint64_t, client_entry> clients_;
  size_t admitted_ = 0;          // clients that count against max_clients
  size_t logged_read_bytes_ = 0; // falls with each tick
  std::vector<uint64_t> dirty_;  // clients to serve at the end of the turn
  size_t unread_bytes_ = 0;      // sum over all clients

  replica_selector replicas_;
  time_point chosen_{};
  time_point answered_{};                      // last reply of the current replica except to probes; at least `chosen_`
  time_point last_reply_{};                    // from any replica, also to a probe
  std::optional<time_point> unanswered_since_; // start of the silence in which a command timed out; reset by any reply
  time_point probed_{};                        // when the last probe was sent
  message<schema::Health> health_;             // the node's latest report; null before the first one
  bool waits_to_leave_ = false;                // the current replica is stopping or slow, so it gets no further commands
  backoff local_backoff_;                      // until the local replica may be used again
  backoff lagging_backoff_;                    // limits how often the gateway leaves a lagging replica
  client_session session_;
  std::map<node_id, replica_actor> other_replicas_; // the connected ones of other nodes
  replica_latencies latencies_;

  std::map<node_id, role_actor> gateways_; // the connected ones of other nodes
  master_choice masters_{options_.node, options_.address};
  time_point health_at_{};             // when `health_` arrived
  std::optional<time_point> ready_at_; // when the node last reported that it is ready
  bool stays_unready_ = false;

  struct confirmation {
    ticket origin;
    uint64_t change; // of `subscriptions_`
    time_point deadline;
  };
  waiters waiters_;
  subscriptions subscriptions_;
  std::deque<confirmation> confirmations_;
  notification_feed feed_;
  std::set<std::pair<position, uint64_t>> feed_watchers_; // clients that wait in `await_messages`
  bool is_delivering_ = false;                            // a wake_atom will continue
  subscriptions::cursor next_recipient_;                  // of the feed's first notification
  time_point next_position_read_{};                       // the maximum while one is in flight

  log_throttle warnings_;

  node_actor node_;
  message<schema::NodeStatus> node_status_; // for INFO; null before the first one
  uint64_t statuses_requested_ = 0;
  uint64_t statuses_received_ = 0;
  time_point next_status_{};
  std::vector<uint64_t> status_waiters_; // clients

  time_point event_time_{}; // saves reading the clock for each command
  time_point started_{};
  std::optional<time_point> shutdown_deadline_; // set during an orderly shutdown
  bool is_out_of_time_ = false;                 // that deadline has passed, so all further commands are refused
  std::optional<time_point> lingers_until_;
  command_statistics statistics_;
  uint64_t input_bytes_ = 0;
  uint64_t output_bytes_ = 0;
  uint64_t commands_per_second_ = 0;
  std::pair<time_point, uint64_t> rate_sample_; // when the rate was last measured, and the commands until then
  uint64_t connections_ = 0;
  uint64_t refused_ = 0;
  std::array<uint64_t, 3> denials_{}; // by `denial`
};

} // namespace synod
