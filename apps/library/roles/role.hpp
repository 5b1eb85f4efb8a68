// The base class of users' roles.
#pragma once

#include "synod/actors/role/hosting/error_handlers.hpp"
#include "synod/actors/role/leader_info.hpp"
#include "synod/apps/library/roles/client_connection.hpp"
#include "synod/apps/library/roles/handler_errors.hpp"
#include "synod/apps/library/roles/standard_types.hpp"
#include "synod/apps/library/typed_client.hpp"
#include "synod/messages/roles.hpp"
#include "synod/messages/status.hpp"

#include <spdlog/logger.h>

namespace synod {

class role_runtime;

/// Identifies a timer for `basic_role::cancel`. The default value identifies none.
enum class timer_id : uint64_t {};

/// Lets a position travel in the messages of roles.
template <class Inspector>
auto inspect(Inspector& visit, position& at) {
  return visit(at.slot, at.index, at.checksum);
}

/// \cond
namespace internal {

template <class... Signatures>
std::vector<std::type_index> ids_of(caf::detail::type_list<Signatures...>) {
  return {typeid(Signatures)...};
}

} // namespace internal
/// \endcond

/// The functions that a `role` has in addition to those of a CAF actor. Call them only in the role's constructor, handlers and
/// callbacks. Each callback runs as a handler of the role, and never after the role has stopped, so it may capture `this`.
class basic_role {
public:
  static constexpr size_t max_timers = 64u << 10;         ///< a further timer throws `std::length_error`
  static constexpr size_t max_blocking_jobs = 1024;       ///< unfinished; a further job fails with `not_performed`
  static constexpr size_t max_waiting_events = 16u << 10; ///< for `observe`; further events are dropped

  /// Returns the role's table of the cluster file, with the defaults from `role_spec::option`.
  const option_values& options() const;
  /// Returns the name of the role's node in the cluster file.
  const std::string& node_name() const;
  /// Returns the id of the role's node. A node with a replica, leader or acceptor gets a new id if it loses its data.
  node_id own_id() const;
  /// Returns the group in which this instance of the role runs. `group().owns(key)` is false for the keys of other groups.
  key_group group() const;
  /// Returns the name of a node that is or was connected, or else its id as text.
  std::string node_name(node_id node) const;
  /// Returns a ballot as the log and the web UI print it, such as "2c" for round 2 of node c.
  std::string ballot_name(ballot value) const;
  /// Returns the node's log. Any thread may use the logger.
  spdlog::logger& log() const;
  /// Returns the host's date and time, which may jump. For durations, use CAF's `clock().now()`. The simulator replaces both.
  std::chrono::system_clock::time_point wall_clock() const;
  /// Returns a random number, which the simulator draws from its seed. The number is not suitable for secrets.
  uint64_t random() const;

  /// Calls `callback` once, after `delay`.
  timer_id after(std::chrono::nanoseconds delay, std::function<void()> callback);
  /// Calls `callback` at the end of each `interval`, which must be positive. Skips the calls that a paused process has missed.
  timer_id every(std::chrono::nanoseconds interval, std::function<void()> callback);
  /// Does nothing if the timer has expired or was cancelled.
  void cancel(timer_id timer);

  /// Returns a client of the cluster's state machine. Use `future::then`, because a role must not wait. All clients of a role
  /// share one session. In a singleton, each call carries the fencing token.
  template <class State>
  typed_client<State> client(const machine<State>& described) const {
    return {client_backend(), std::make_shared<const basic_machine>(described)};
  }
  /// Returns such a client for `call_words` and `query_words`.
  typed_client<> client() const { return {client_backend(), nullptr}; }

  /// Returns the other connected roles, on this node too, whose interfaces include all messages of `Interface`. The result is
  /// sorted by node id. Peers connect only after `on_start`.
  template <class Interface>
  std::vector<typed_peer<Interface>> peers() const {
    std::vector<typed_peer<Interface>> all;
    for (auto& other : peers_with(signatures_for_peers<Interface>()))
      all.push_back(other.template cast<Interface>());
    return all;
  }
  /// Calls `callback` for each of the present `peers`, and whenever such a role connects or is lost. A lost peer has a null
  /// handle. Messages to and from a lost peer may be lost too.
  template <class Interface>
  void watch_peers(std::function<void(const typed_peer<Interface>&)> callback) {
    watch_peers_with(signatures_for_peers<Interface>(), [callback](const peer& other) { callback(other.cast<Interface>()); });
  }
  /// Returns the object that looks up and spawns further actors on any node.
  const remote_actors& actors() const;

  /// Calls `callback` for each event of these kinds at the leader and the acceptor of this node, in order. Paxos never waits for
  /// the callback. For the events of other nodes, let a role on each of them forward its own.
  void observe(std::vector<paxos_event::kind> kinds, std::function<void(const paxos_event&)> callback);
  /// Calls `callback` with the leader when it is known or its ballot changes, and with `nullopt` when the node has lost
  /// its leader. The report may be outdated, and short terms may be skipped, so use a singleton for exclusive work.
  void watch_leader(std::function<void(const std::optional<leader_info>& leader)> callback);

  /// Makes the node unready, so that load balancers and Sentinel send clients elsewhere. /readyz shows the first 200 bytes of
  /// `reason`. The node still serves commands, and votes.
  void set_unready(std::string reason);
  /// Undoes `set_unready`. A role starts as ready.
  void set_ready();
  /// Returns whether the node has reached no majority for some seconds, so that calls would only time out.
  bool is_cut_off() const;

  /// Returns the tenure of a singleton. Throws `std::logic_error` in another role.
  const synod::tenure& tenure() const;

  /// Runs `job` in another thread, where it may block. A role's jobs run one at a time, in order. A job must not use the role or
  /// its client, so capture copies. The future has the job's result, or a `synod::error` with the text of its exception.
  ///
  /// A role that stops drops its waiting jobs, and its node waits 3 s for the running one. The simulator really calls `job`.
  template <class Job, class Result = std::decay_t<std::invoke_result_t<Job&>>>
  future<Result> run_blocking(Job job) {
    if constexpr (std::is_void_v<Result>) {
      return {submit_blocking(std::move(job)), [](const reply_value&) {}};
    } else {
      static_assert(std::is_copy_constructible_v<Result>, "The result of a blocking job must be copyable.");
      auto result = std::make_shared<std::optional<Result>>();
      return {submit_blocking([result, held = std::move(job)]() mutable { result->emplace(held()); }),
              [result](const reply_value&) { return **result; }};
    }
  }

  /// Starts to accept clients at a port from `role_spec::port`, and calls `on_connect` for each one. Throws `std::logic_error`
  /// for another key, or for a second call with the same key.
  void listen(const std::string& key, std::function<void(client_connection)> on_connect);

protected:
  /// Runs once, after the constructor and before the first message.
  virtual void on_start() {}
  /// Adds the role's metrics and problems.
  virtual void describe(status_entries& /*to*/) const {}

  /// \cond
  explicit basic_role(caf::scheduled_actor& self);
  virtual ~basic_role();
  /// \endcond

private:
  friend class role_runtime;
  template <class>
  friend class served_role;

  template <class Interface>
  static std::vector<std::type_index> signatures_for_peers() {
    static_assert(caf::is_typed_actor<Interface>::value,
                  "Name the peer's interface, a caf::typed_actor<...>, and not its class.");
    static_assert(role_name_of<Interface>.empty(),
                  "The built-in roles are no peers. Use observe() to watch them, or a synod::interceptor for their messages.");
    return internal::ids_of(typename Interface::signatures{});
  }

  std::shared_ptr<call_backend> client_backend() const;
  std::vector<peer> peers_with(const std::vector<std::type_index>& signatures) const;
  void watch_peers_with(std::vector<std::type_index> signatures, std::function<void(const peer&)> callback);
  std::shared_ptr<call_state> submit_blocking(std::move_only_function<void()> job);
  void start_runtime();
  std::optional<caf::invoke_message_result> offer_to_runtime(caf::mailbox_element& element, bool awaits_response);
  caf::error stop_runtime(caf::error reason);

  std::unique_ptr<role_runtime> runtime_;
};

/// \cond
/// Passes CAF's and Synod's arguments to the base of a role while this object lives, so that a user's constructor needs neither.
class role_construction {
public:
  role_construction(caf::actor_config& for_caf, const role_context& for_synod);
  role_construction(const role_construction&) = delete;
  ~role_construction();

  /// Returns the construction in this thread. Throws `std::logic_error` if there is none.
  static const role_construction& current();
  /// Call it after the user's constructor has returned.
  void finish(caf::scheduled_actor& constructed) const;

  caf::actor_config& config;
  const role_context& context;

private:
  step_observer* observer_;
  loop_activity forbids_waits_;
};

/// Takes the messages for the functions of `basic_role` out of the mailbox. They are no part of the behavior, so a role may use
/// `become` and a default handler.
template <class Actor>
class served_role : public Actor, public basic_role {
public:
  explicit served_role(caf::actor_config& config) : Actor{config}, basic_role(static_cast<caf::scheduled_actor&>(*this)) {}

  void initialize() override {
    start_runtime();
    Actor::initialize();
    this->on_start();
  }

  caf::invoke_message_result consume(caf::mailbox_element& element) override {
    auto result = offer_to_runtime(element, !this->awaited_responses_.empty());
    return result ? *result : Actor::consume(element);
  }

  bool cleanup(caf::error&& reason, caf::execution_unit* unit) override {
    return Actor::cleanup(stop_runtime(std::move(reason)), unit);
  }
};

/// CAF allows neither an empty interface nor an empty behavior.
using no_messages = caf::typed_actor<caf::reacts_to<caf::atom_constant<caf::atom("no_message")>>>;

template <class Interface>
using role_base =
  robust_role<served_role<typename std::conditional_t<caf::is_typed_actor<Interface>::value, Interface, no_messages>::base>>;
/// \endcond

/// The base class of a role: a typed actor that runs on the nodes that name it in the cluster file. `Interface` is a
/// `caf::typed_actor<...>` with the role's own messages, and the class derives from `Interface::base`. A role without messages
/// derives from `role<>`. `basic_role` lists the further functions. Register the derived class with `role_of`.
///
/// All roles of a process share one thread with Paxos, so a handler must not block. The constructor may block, except in a
/// singleton. An exception from a role stops its node with the reason, and so does `quit`, except in a singleton.
/// Unexpected messages and the failures of other actors do not stop a role.
template <class Interface = void>
class role : public role_base<Interface> {
  static_assert(caf::is_typed_actor<Interface>::value,
                "The argument of synod::role is an interface, such as caf::typed_actor<caf::reacts_to<your_message>>.");

protected:
  role() : role{role_construction::current()} {}

  /// Returns one handler for each message of the interface.
  typename role_base<Interface>::behavior_type make_behavior() override = 0;

private:
  explicit role(const role_construction& with) : role_base<Interface>{with.config, with.context.environment, with.context.role} {}
};

/// The base class of a role without messages of its own.
template <>
class role<void> : public role<no_messages> {
protected:
  role();
  ~role() override;

private:
  behavior_type make_behavior() final;
};

} // namespace synod

/// \cond
/// Lets `log()` print a ballot with the id of its node. `basic_role::ballot_name` has the node's name instead.
template <>
struct fmt::formatter<synod::ballot> : fmt::formatter<std::string> {
  auto format(const synod::ballot& value, auto& context) const {
    return formatter<std::string>::format(to_string(value), context);
  }
};
/// \endcond
