// A node in the user's process.
#pragma once

#include "synod/actors/role/leader_info.hpp"
#include "synod/apps/library/admin/comparison_report.hpp"
#include "synod/apps/library/embedding/cluster_options.hpp"
#include "synod/apps/library/local_result.hpp"
#include "synod/messages/versions.hpp"

#include <filesystem>

namespace spdlog {
class logger;
}

namespace synod {

class process;
class registry;

/// The options that `node` and `local_cluster` have in common.
struct embedding_options {
  /// Receives the log, also from the loop's thread, so its sinks should not block. A change of its level applies within a second.
  /// Null: no log.
  std::shared_ptr<spdlog::logger> logger{};
  /// Called after an error that the node cannot survive, such as a failed disk or an exception in a role. All roles have then
  /// stopped. The function runs in the loop's thread, and must not wait. Afterwards, calls fail and `node::wait` throws.
  ///
  /// If this is empty, the process writes the reason to standard error and exits at once, with status 1 or 2. It also exits if a
  /// command has exceeded its limit of time or memory and still does not return, because nothing else can stop that thread.
  std::function<void(const std::string& why)> on_fatal{};
  client_options client{}; ///< for `client()`
};

/// The options of a `node`.
struct node_options : embedding_options {
  /// The cluster file. If it names no state machine, the node's own applies. Empty, and without `cluster`: a cluster of one node,
  /// without ports.
  std::filesystem::path config_file{};
  std::string name{};                     ///< of this node in the cluster file, or in `cluster`
  std::filesystem::path data_directory{}; ///< required; created if necessary
  std::filesystem::path secret_file{};    ///< overrides `secret-file` of the cluster file
  /// The node's constructor only writes a snapshot of its database for a restore, and then exits the process.
  bool exports_state = false;
  /// Called with the leader when it is known or its ballot changes, and with `nullopt` when this node has lost its
  /// leader. The report may be outdated, and short terms may be skipped, so use a singleton for exclusive work. The function runs
  /// in the loop's thread, possibly before the node's constructor returns, and must not wait. An exception is logged.
  std::function<void(const std::optional<leader_info>& leader)> on_leader{};
  /// Installs handlers for the fatal signals that have none, such as SIGSEGV and SIGABRT. They name the command that has crashed.
  /// Without them, the cluster fails such a command only after its second crash.
  bool handles_crashes = false;
  /// The group to run, if the cluster file has groups. Its data is in the subdirectory of `data_directory` with that number.
  /// A `node` needs this option for such a file, and `node_groups` runs all groups of the node without it.
  std::optional<unsigned> group{};
  /// Replaces `config_file`.
  std::optional<cluster_options> cluster{};

  /// Reads --config-file, --node, --data-dir, --group, --secret-file, --export-state, --log-level and --log-json, as synod-node
  /// does. Without the last two, there is no log. After --help or a wrong option, prints a text and exits the process with status
  /// 0 or 2. Sets `handles_crashes`.
  static node_options parse(int argc, char** argv);
};

/// A node's view of itself and its cluster. It may be outdated by a second, so use a singleton for exclusive work.
struct node_status {
  /// A node of the latest configuration.
  struct member {
    std::string name;
    std::string address; ///< HOST:PORT, for other nodes
    std::vector<std::string> roles;
    bool is_connected; ///< with this node; true for this node itself
  };
  /// A node that is connected with this one, and waits for `add_node`, or to replace the member of its name.
  struct joiner {
    std::string name;
    bool has_caught_up; ///< `add_node` waits for that
  };
  /// A condition that needs an operator's attention.
  struct problem {
    std::string code;   ///< as in the runbook; stays the same in later releases
    std::string text;   ///< says what is wrong and what to do
    std::string node{}; ///< that the problem concerns; empty: the whole cluster
  };

  bool is_ready = false; ///< reads succeed, as /readyz reports
  bool is_ready_for_writes = false;
  std::string why_not_ready;         ///< empty if both are true
  std::optional<std::string> leader; ///< the node of the active leader, or `nullopt` if no heartbeat arrives
  unsigned failures_tolerated = 0;   ///< how many more nodes may fail before writes stop
  std::vector<member> members;       ///< sorted by name; empty until the node has found its cluster
  std::vector<problem> problems;     ///< of this node, its roles and its links
  /// The replica of this node has performed all slots below `slot`, which is 0 without a state.
  uint64_t slot = 0;
  /// For how long most other replicas have been ahead, in steps of 200 ms. `nullopt` without a replica or a majority.
  std::optional<std::chrono::milliseconds> lag{};
  std::vector<joiner> joiners{};    ///< sorted by name
  std::string release{};            ///< of Synod, such as "1.2.0"
  cluster_version version{};        ///< that the cluster uses, as far as this node's replica knows; zero without a state
  cluster_version newest_version{}; ///< that this node supports; `raise_version` needs it on all replicas
};

/// Returns one line, such as "ready, leader b, slot 7, members a b c, problems: none".
std::string to_string(const node_status& status);

/// The functions that a `node` and the members of a `local_cluster` have in common. Any thread may call them. Those that wait
/// throw `std::logic_error` in the loop's thread, and `stopped` if the node has stopped.
class basic_member {
public:
  const std::string& name() const { return name_; }

  /// See `basic_client::singleton`. A clean stop of the node also stops the singleton, and another node takes over at once.
  template <class Function>
  running_singleton singleton(std::string name, singleton_options options, Function run) const {
    return typed_client<>{backend(), nullptr}.singleton(std::move(name), options, std::move(run));
  }

  /// Waits only for this node, for at most 5 s. A node that does not answer in that time is not ready.
  node_status status() const;
  /// Returns the text that an HTTP port serves at /metrics, for Prometheus. Needs no port, and waits like `status`. Throws
  /// `not_performed` if the node does not answer.
  std::string metrics() const;
  /// Makes this node the leader, like `synod-ctl move-leader`. Waits, and returns a description. Throws `not_performed` if the
  /// node has no leader role or lags, and `outcome_unknown` after the client's timeout.
  std::string lead() const;

  /// Writes a new file with every write that was acknowledged before the call, like `synod-ctl backup`. Waits until the file is
  /// verified and synced. Needs a replica on this node, and a majority. Otherwise throws `not_performed`, and leaves no file.
  void backup(const std::filesystem::path& file) const;

  /// Starts to use the newest version that all replicas support, like `synod-ctl raise-version`. No node can go back to an
  /// earlier release afterwards. Waits, and returns a description. Throws `not_performed` if a replica is missing or outdated,
  /// and `outcome_unknown` after the client's timeout.
  std::string raise_version() const;
  /// Refuses writes until `raise_version`, like `synod-ctl release-engine`, so that the nodes can restart with another version of
  /// SQLite. Waits, returns and throws like `raise_version`.
  std::string release_engine() const;

protected:
  /// \cond
  friend class basic_node_groups;
  basic_member(std::shared_ptr<process> host, std::string name) : process_{std::move(host)}, name_{std::move(name)} {}
  std::shared_ptr<call_backend> backend() const;
  std::shared_ptr<call_backend> local_backend() const;
  std::shared_ptr<const basic_machine> described() const;

  std::shared_ptr<process> process_;
  std::string name_;
  /// \endcond
};

/// The part of a `node` that does not depend on its state machine.
class basic_node : public basic_member {
public:
  /// `known` and `described` may be null.
  basic_node(const registry* known, const basic_machine* described, node_options options);
  /// \cond
  /// Starts the node of `host`.
  basic_node(const std::shared_ptr<process>& host, const node_options& options);
  /// \endcond
  basic_node(const basic_node&) = delete;
  basic_node& operator=(const basic_node&) = delete;
  ~basic_node();

  /// Waits until another thread has called `stop`, or until an operator has removed the node. Throws `error` after a fatal error.
  void wait() const;
  /// Transfers singletons and the leadership, waits up to a second for running writes, and releases ports and the data
  /// directory. Returns after the functions of singletons have returned. Later calls do nothing. Throws `std::logic_error` in the
  /// loop's thread.
  void stop();

  /// Reads the cluster file again, and adds, moves or replaces members to match it, like `synod-ctl apply`. The new nodes must
  /// run. Waits, and returns a description. Throws `not_performed` if the file or the next change is refused; earlier changes
  /// remain. Throws `outcome_unknown` after the client's timeout; another call continues.
  std::string apply() const;
  /// Creates a new cluster from all listed nodes, which must run with empty directories and equal lists, like `synod-ctl init`.
  /// Waits until each has run for 7 s, because members of an existing cluster may still dial it, and then until they serve
  /// writes. Returns a description.
  ///
  /// **Call it only on an operator's order, and never at each start.** A node that has lost its directory would otherwise create
  /// a second, empty cluster, and acknowledge writes there.
  ///
  /// Throws `not_performed` if it has permitted nothing: a listed node belongs or has belonged to a cluster, as after an earlier
  /// call, or does not answer within the client's timeout, or the lists differ, or the cluster has groups. Throws
  /// `outcome_unknown` for a timeout after the permission.
  std::string bootstrap() const;
  /// Adds a running node, or moves or replaces the member of that name. This node must be a member with a replica. The new node
  /// must have started with an empty directory, and must list a member. Waits, returns and throws like `apply`. With groups,
  /// `added.address` is that of group 0.
  std::string add_node(const cluster_node& added) const;
  /// Removes a member, like `synod-ctl remove-node`. Waits, returns and throws like `apply`.
  std::string remove_node(const std::string& name) const;

  // The next four functions connect with all nodes, so a frozen one delays them by several seconds.

  /// Returns the causes of all problems, like `synod-ctl status`. Some show only in a comparison of the nodes, such as different
  /// secrets, and so never appear in `status`.
  std::vector<node_status::problem> cluster_problems() const;
  /// Returns why the cluster cannot spare this node now, or `nullopt` if it can, like `synod-ctl ok-to-stop`. The answer
  /// describes one moment, so ask for one node at a time.
  std::optional<std::string> why_not_stop() const;
  /// Makes all replicas take a snapshot at the same slot, and compares their states, like `synod-ctl compare-states`. Waits for
  /// as long as a replica writes its snapshot.
  comparison_report compare_states() const;
  /// Makes another ready node the leader, if this one leads. A preferred node leads again after 10 minutes. Waits, returns and
  /// throws like `lead`.
  std::string step_down() const;
  /// Replaces `cluster_options::secrets` while the node runs. It connects with the first secret, accepts all, and closes the
  /// links that use another one. To change the secret, give all nodes `{older, newer}`, then `{newer, older}`, and then
  /// `{newer}`. Synod does not store secrets, so the next start needs them too. Throws `not_performed`, and changes nothing, if
  /// the list is empty or malformed, or if the node has started without that option.
  void set_secrets(const std::vector<std::string>& secrets) const;

  /// Returns at once, and calls `operation(node, arguments...)` in a thread of the node. The future has its result or its
  /// exception, and its callback runs in that thread. `stop` ends the operations of this class, and waits for the thread. With 16
  /// operations in flight, a further one fails with `not_performed`.
  ///
  ///     co_await node.async(&synod::basic_node::backup, "today.backup").on(post);
  template <class Operation, class... Arguments>
  auto async(Operation operation, Arguments... arguments) const {
    using result = std::invoke_result_t<Operation&, const basic_node&, Arguments&...>;
    auto outcome = std::make_shared<std::optional<std::conditional_t<std::is_void_v<result>, bool, result>>>();
    auto state = start_operation([=](const basic_node& own) mutable {
      if constexpr (std::is_void_v<result>)
        std::invoke(operation, own, arguments...);
      else
        outcome->emplace(std::invoke(operation, own, arguments...));
    });
    return future<result>{std::move(state), [outcome](const reply_value&) -> result {
                            if constexpr (!std::is_void_v<result>)
                              return outcome->value();
                          }};
  }

private:
  /// Makes a handle that does not stop the node.
  basic_node(const basic_member& shared, std::filesystem::path secret_file)
    : basic_member{shared}, secret_file_{std::move(secret_file)}, is_owner_{false} {}
  std::shared_ptr<call_state> start_operation(std::function<void(const basic_node&)> operation) const;

  std::filesystem::path secret_file_;
  bool is_owner_ = true;
};

/// A node of a cluster, in the caller's process. The constructor needs no other node, so one thread can start several. Calls wait
/// for a majority, and in a new cluster for its bootstrap. The destructor calls `stop`.
///
/// With an empty or unusable data directory, the roles start after the constructor has returned. Their errors go to `on_fatal`.
///
/// Without `handles_crashes`, a node installs no signal handler and prints nothing. Each node has its own threads and its own
/// actor system, so a process can have several nodes, and an actor system of its own. A crash of the process loses no
/// acknowledged write.
///
/// The constructors throw `start_error`, for example if a port is in use or the data directory belongs to another node.
template <class State = void>
class node : public basic_node {
public:
  node(const machine<State>& described, node_options options) : basic_node{nullptr, &described, std::move(options)} {}
  /// With further roles. `known` is copied, and usually starts as `built_in()`.
  node(const registry& known, const machine<State>& described, node_options options)
    : basic_node{&known, &described, std::move(options)} {}
  /// With any state machine of `known`. The client then offers `call_words` and `query_words`.
  node(const registry& known, node_options options)
    requires std::is_void_v<State>
    : basic_node{&known, nullptr, std::move(options)} {}
  /// \cond
  node(const std::shared_ptr<process>& host, const node_options& options) : basic_node{host, options} {}
  /// \endcond

  /// Returns a client that prefers this node's replica. All clients of a node share one session and its limits.
  typed_client<State> client() const { return {backend(), described()}; }

  /// Runs a `query` on this node's replica, and asks no other node. **The result may be outdated**, and may lack the caller's own
  /// latest write. Its `age` says by how much at most: about 200 ms, and growing while the node lags or has no majority.
  /// A later local read of this node never has an earlier state, also after a restart.
  ///
  /// The future has `not_performed` if the age exceeds `max_age`, or if the node has no replica. Likewise if that replica is
  /// quarantined, loads its state, or has not reached a majority since its start. The other errors and the timeout are those of
  /// `typed_client::call`.
  template <class Query>
  future<local_result<result_of<State, Query>>> read_local(const Query& query,
                                                           std::chrono::milliseconds max_age = no_timeout) const {
    return local_reader<State>{local_backend(), described()}.read(query, max_age);
  }
  /// The same, but first waits until the replica has reached `after`, which may come from `write_with_position` at any node. The
  /// future has `not_performed` if the timeout ends that wait. A position from before a restore has no meaning after it.
  template <class Query>
  future<local_result<result_of<State, Query>>> read_local(const Query& query, const position& after,
                                                           const call_options& options = {}) const {
    return local_reader<State>{local_backend(), described()}.read(query, no_timeout, after, options);
  }
};

} // namespace synod
