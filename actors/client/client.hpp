// The client actor: lets other actors of its process use the state machine.
#pragma once

#include "synod/actors/client/client_session.hpp"
#include "synod/actors/client/replica_selector.hpp"
#include "synod/actors/client/reply_stopwatch.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/environment.hpp"
#include "synod/actors/role/events.hpp"
#include "synod/actors/role/hosting/step_observer.hpp"
#include "synod/messages/roles.hpp"

#include <map>
#include <memory>
#include <optional>
#include <string>

namespace synod {

/// The reason why a request to a client got no reply from the state machine.
enum class client_fault : uint8_t {
  not_performed = 1, ///< never sent: the request is invalid, a limit is reached, or no session could be opened
  outcome_unknown,   ///< the session was lost, or the client has stopped: the operations may have been performed
  not_read,          ///< the client stopped before the query was answered
};

/// An actor that submits operations to the replicas in its own session (client_session.hpp). Send it `perform` with
/// any operations, or `query` with read-only ones. The client tries one replica after another until it has the replies, and each
/// operation is still performed only once. See `fault_of` for errors.
///
/// An optional third element is a timeout in milliseconds. After it, unsent operations fail with `not_performed`, and other
/// requests with `caf::sec::request_timeout`. The replica then drops the reads. A single read with a timeout keeps no order.
///
///     auto mine = spawn<client, caf::linked>(environment, client::options{});
///     send(mine, peer_from_node);   // each `peer` that the role receives from its node
///     request(mine, caf::infinite, perform_atom_v, command({"INCR", "visits"}))
///       .then([](const message<schema::Replies>& replies) { use(replies->getReplies()[0]); });
///
/// `subscribe` returns the notifications that follow a position, or an empty reply after about a second (messages/client.capnp).
/// `typed_client` in library/ is an easier way to use all three.
///
/// A client that waits asks its replica whether it is busy. If so, the client stays, because its work would slow the next one
/// too. The client asks its node for its health, and leaves a stopping or unusable replica as a gateway does
/// (`replica_selector`). A client outside the cluster asks the node of its replica instead.
///
/// Replicas keep a bounded amount of results for retries (replica/state/session_table.hpp). If a retry needs a result that was
/// not kept, the reply is "ERR the command was performed, its result is no longer kept". With the default `max_in_flight`, that
/// can happen to results of more than about 7.5 KiB.
///
/// Bounds: `session.outstanding_limit_bytes` of operations, and as many bytes of queries, and `max_subscriptions`. Further
/// requests fail with `not_performed`.
///
/// The client exits when a linked actor exits, even normally.
class client : public observed<session_actor::base>, protected recipient {
public:
  static constexpr size_t max_subscriptions = 256;

  struct session_options {
    /// How long to wait for a replica before trying the next one. Doubles after each timeout, up to 5 s.
    std::chrono::milliseconds replica_timeout = timing{}.client_patience();
    std::chrono::milliseconds lifetime = std::chrono::hours{1}; ///< `session-lifetime` of [replica]
    size_t outstanding_limit_bytes = 16u << 20;                 ///< at most `waiting-limit` of [replica]
    size_t max_in_flight = 128;                                 ///< operations; a single request may exceed this
    std::chrono::seconds max_busy_time{60};                     ///< how long to wait for a replica that reports that it is busy
    bool takes_packed = false;                                  ///< typed results may have the shape `packed`
  };
  struct options {
    node_id local_node = 0; ///< the replica on this node is preferred; 0 means no preference
    session_options session{};
  };

  client(caf::actor_config& config, environment_ptr environment, options opts);

  behavior_type make_behavior() override;
  void on_exit() override;
  const char* name() const override { return "client"; }

  // For checks of bounds.
  const client_session& session() const { return session_; }

protected:
  using time_point = caf::actor_clock::time_point;

  static constexpr const char* unsent_timeout_text =
    "the command timed out before it was sent: no majority answers, or earlier commands are slow";

  // For a derived class, which submits its own operations and overrides the functions of `recipient` to get their outcomes.

  /// Queues one command for the next `flush`. Returns the connection number of its ticket, or `nullopt` at a limit.
  std::optional<uint64_t> submit(std::span<const std::string> words, bool is_query, time_point now);
  void flush();
  /// Handles `wake_atom`.
  virtual void on_wake() { flush(); }
  /// Makes `flush` call `expire` soon after `deadline`, before it sends anything. Only the earliest deadline is kept.
  void expire_at(time_point deadline);
  /// Fails the operations whose time has passed, and calls `expire_at` for the others.
  virtual void expire(time_point now);
  /// See `client_session::withdraw`.
  std::vector<uint64_t> withdraw(const std::vector<uint64_t>& numbers);
  virtual void on_peer(const peer& change);
  node_id local_node() const { return options_.local_node; }
  /// Call it before the first `on_peer`.
  void set_local_node(node_id own) { replicas_ = replica_selector{options_.local_node = own}; }
  /// Only a client that has sent `read_locally` gets this message.
  virtual void on_local_proof(const local_proof&) {}
  /// Sets the timer for the next periodic work.
  virtual void schedule_tick();

  // recipient
  void deliver(ticket origin, schema::Reply::Reader reply) override;
  void fail(ticket origin, session_failure failure, std::string_view why) override;
  caf::error error_of(session_failure failure, std::string_view why) const;
  bool is_exiting() const { return is_exiting_; }

private:
  using reply_promise = caf::typed_response_promise<message<schema::Replies>>;
  using operations = message<schema::Operations>;

  struct pending_request {
    reply_promise to;
    uint32_t operations;
    bool is_query;
    time_point deadline;
    std::unique_ptr<builder<schema::Replies>> replies{}; // received so far
  };

  struct pending_subscription {
    caf::typed_response_promise<message<schema::Notifications>> to;
    message<schema::Subscribe> request;
    caf::actor_clock::time_point sent_at{};
  };

  /// Returns the time that measures the silence of a replica.
  time_point running_time() const { return environment_->running_time(clock()); }
  void start_timeout(bool is_query, caf::actor_clock::time_point now);
  reply_promise on_request(const operations& requested, bool is_query, std::optional<int64_t> timeout_ms = {});
  std::optional<std::string> check_operations(const operations& requested, size_t outstanding_bytes) const;
  void refuse(reply_promise& promise, client_fault fault, const std::string& reason);
  void on_opened(const message<schema::Opened>& opened);
  void on_command_replies(const message<schema::CommandReplies>& replies);
  void on_query_replies(const message<schema::QueryReplies>& replies);
  caf::typed_response_promise<message<schema::Notifications>> on_subscribe(schema::Subscribe::Reader wanted);
  void send_subscription(pending_subscription& pending);
  void on_notifications(const message<schema::Notifications>& reply);
  void on_busy(schema::Busy::Reader report);
  void note_reply(reply_stopwatch& wait);
  void on_tick();
  void leave_replica();
  void use_chosen_replica(const char* reason);
  void request_health();
  void on_health(node_id from, const message<schema::Health>& health);
  bool has_waited(time_point::duration length) const;
  void check_replica();
  message<schema::RoleStatus> status() const;

  environment_ptr environment_;
  event_reporter events_{*environment_, "client"};
  options options_;
  client_session session_;
  replica_selector replicas_;
  std::map<node_id, node_actor> nodes_; // that were announced as peers
  caf::actor_clock::time_point next_health_request_{};
  bool waits_to_leave_ = false; // the current replica is stopping, so it gets no further operations
  std::map<uint64_t, pending_request> pending_;
  std::map<uint64_t, pending_subscription> subscriptions_;
  uint64_t last_request_ = 0;
  // There are two stopwatches, because a replica may answer only requests or only queries.
  reply_stopwatch request_wait_;
  reply_stopwatch query_wait_;
  time_point busy_at_{};       // the replica's last report that it is reading or performing
  time_point performing_at_{}; // the same, only for performing
  time_point checked_at_{};
  time_point expires_at_ = time_point::max();
  std::chrono::milliseconds replica_timeout_;
  bool is_exiting_ = false;
};

/// Returns the options for a client of this role's node.
client::options client_options_of(const role_context& context);

/// Build the argument of `perform` or `query`, from several operations or from one command.
message<schema::Operations> packed(const operation_writer& operations);
message<schema::Operations> command(arguments words);
inline message<schema::Operations> command(std::initializer_list<std::string_view> words) {
  return command(arguments{words.begin(), words.size()});
}

/// Returns an error with the category "synod" and the fault as its code.
caf::error client_error(client_fault fault, const std::string& why);
/// Returns the fault of a `client_error`, or `nullopt` for any other error, such as a request timeout.
std::optional<client_fault> fault_of(const caf::error& failure);

} // namespace synod
