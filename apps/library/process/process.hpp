// Hosts one node, or all nodes of a cluster, on one loop.
#pragma once

#include "synod/actors/transport/system_config.hpp"
#include "synod/actors/transport/watchdog.hpp"
#include "synod/apps/library/call_queue.hpp"
#include "synod/apps/library/logging/named_loggers.hpp"
#include "synod/apps/library/process/hosted_node.hpp"
#include "synod/apps/library/process/http_port.hpp"
#include "synod/apps/library/process/program_registry.hpp"

#include <condition_variable>
#include <future>
#include <shared_mutex>
#include <thread>

namespace synod {

struct process_options {
  std::string node{}; ///< the only node, which reaches the others over the network; empty: all nodes of the cluster
  std::shared_ptr<spdlog::logger> logger{}; ///< null: no log
  /// If set, a fatal error stops all roles and calls this function once, in the loop. Otherwise the program exits.
  std::function<void(const std::string& why)> on_fatal{};
  /// Called before a fatal exit, possibly from several threads at once. Empty: the reason is written to standard error.
  std::function<void()> before_exit{};
  /// Called before the cleanup after a failed start, which may take long. May be empty, and may exit.
  std::function<void(const std::exception_ptr& why)> on_failed_start{};
  std::optional<client_options> client{}; ///< `nullopt`: the program never calls the state machine
  service_hooks service{};
  bool ends_at_removal = true; ///< `wait` returns after an operator has removed the node
  /// `stop` leaves the actor system to the program's exit. CAF's shutdown would wait until each detached actor is freed, and
  /// other threads may still use the loop.
  bool keeps_actor_system = false;
  std::filesystem::path temporary_directory{}; ///< deleted by `stop`, and before a fatal exit; may be empty
};

/// The state behind a `node` or a `local_cluster`. Owns the actor system, the nodes with their real environments, and the queues
/// of their clients. Instances share nothing. After `start`, any thread but the loop's may call the functions.
///
/// The constructor and the functions that start something throw `start_error`.
class process : public std::enable_shared_from_this<process> {
public:
  /// Starts the loop.
  process(program_registry program, cluster config, process_options options);

  /// Opens a port on loopback for all nodes, with `web_ui_factory::for_all_nodes`. Call it before `start`, and set
  /// `keeps_actor_system`. With `in_container`, the port listens on every address, and needs no login.
  endpoint open_dev_http(uint16_t port, bool in_container);
  /// Starts the nodes, opens their ports, and waits until their replicas have loaded their states. Calls `stop` after an error.
  /// A single node may have to wait for its cluster. A thread then starts the roles later, and treats an error as fatal.
  void start(const std::function<std::filesystem::path(const std::string& node)>& directory_of);
  /// Returns whether `start` has left the start of the roles to a thread. Not thread-safe.
  bool has_waited() const { return starter_.joinable(); }
  /// Waits without a limit until the roles run. Not thread-safe.
  void await_roles();

  const program_registry& program() const { return program_; }
  const cluster& config() const { return *config_; }
  const process_options& options() const { return options_; }
  /// Returns false if all nodes are in this process.
  bool connects() const { return !options_.node.empty(); }
  std::shared_ptr<call_queue> queue_of(const std::string& node);
  /// Returns the address of the node's port `key` with the number actually bound, or `nullopt` if that port is not open.
  std::optional<endpoint> clients_at(const std::string& node, const std::string& key) const;
  /// Returns the actor that answers the requests of operators, or null if the node does not run.
  caf::strong_actor_ptr actor_of(const std::string& node) const;
  /// Calls `use` in a thread of its own, and delays `stop` meanwhile. Throws `stopped` if the process has stopped.
  void with_system(const char* caller, const std::function<void(caf::actor_system&)>& use);
  /// Calls `work` in a new thread, for which `stop` waits. Logs its exception. Throws `not_performed` if the process has stopped,
  /// or has `max_background_threads`. Also safe in a loop.
  void run_in_background(std::function<void()> work);
  static constexpr size_t max_background_threads = 16;
  /// Returns whether `stop` waits for the callers of `with_system`.
  bool is_stopping() const { return is_stopping_; }
  /// Stops a node as a crash would, or starts it again. Requires that all nodes are in this process.
  void set_running(const std::string& node, bool runs);
  /// Reloads the secret, the users and the certificates in the background.
  void reload_credentials();
  /// See `basic_node::set_secrets`.
  void set_secrets(const std::vector<std::string>& secrets);
  /// Returns the secrets of the start, or of the latest `set_secrets`. Also safe in a loop.
  std::vector<std::string> secrets();

  /// Makes the nodes unready. They keep serving until `stop`, which the caller delays by `drain_time`.
  void announce_stop(std::chrono::milliseconds drain_time);
  /// See `basic_node::wait`.
  void wait();
  /// Stops the singletons, then the draining roles, and then all others. Waits for them and their disk jobs.
  void stop();
  /// Like `stop`, for a destructor. In the loop's thread, another thread does the work.
  void stop_at_end() noexcept;

private:
  /// After that time, `stop` leaves this object to the actors that the roles have spawned.
  static constexpr std::chrono::seconds max_leftover_time{3};

  std::shared_ptr<spdlog::logger> log_of(const std::string& name) const;
  void try_to_start(const std::function<void()>& steps);
  void load_credentials(const std::string& node);
  endpoint open_http(const endpoint& where, const std::vector<std::string>& nodes,
                     std::shared_ptr<http::web_ui_source> web_ui = nullptr, bool waives_login = false);
  uint64_t open_files_of_node() const;
  std::unique_ptr<hosted_node> make_node(const std::string& name);
  void end_wait(std::optional<initial_cluster> found);
  void enter_cluster();
  void announce_to_http(const hosted_node& changed);
  void introduce(const std::function<bool(const hosted_node&)>& is_new);

  void fail(spdlog::logger& log, const std::string& cause, int status);
  void halt(const std::string& why);
  void note_spawned(const caf::actor& spawned);
  void note_end(std::optional<std::string> failure = std::nullopt);

  void stop_alone(hosted_node& stopping);
  void stop_singletons(std::chrono::nanoseconds limit);
  bool stop_nodes();
  void drain_roles();
  bool await_other_actors();
  void remove_temporary_directory() const;

  const program_registry program_;
  const std::shared_ptr<const cluster> config_;
  const process_options options_;
  const std::shared_ptr<named_loggers> loggers_ = std::make_shared<named_loggers>(logger_or_none(options_.logger));
  const pid_t process_id_;
  std::optional<credentials> credentials_;             // loaded when the first node or HTTP port starts
  std::shared_ptr<node_observer> observer_;            // may be null
  std::promise<std::optional<initial_cluster>> found_; // `nullopt` if the process stops first
  std::once_flag wait_end_;
  std::thread starter_; // waits for `found_`
  std::shared_ptr<std::atomic<size_t>> background_threads_ = std::make_shared<std::atomic<size_t>>(0);

  std::mutex state_mutex_;                                    // for the next seven members; its holder never waits
  std::map<std::string, std::shared_ptr<call_queue>> queues_; // by node
  std::vector<caf::weak_actor_ptr> spawned_;                  // roles and node actors
  std::vector<std::string> secrets_ = config_->secrets;
  bool has_failed_ = false;
  bool has_ended_ = false;
  std::optional<std::string> failure_; // set after `on_fatal` has returned
  std::condition_variable ended_;

  std::atomic<bool> is_stopping_ = false;
  std::shared_mutex system_mutex_; // `stop` holds it alone
  bool has_stopped_ = false;
  system_config system_config_{program_.known};
  std::optional<caf::actor_system> system_;
  std::optional<watchdog::check> follows_level_;

  mutable std::timed_mutex nodes_mutex_; // for the members below
  bool is_running_ = false;              // between the start and the stop of all nodes
  std::vector<std::unique_ptr<hosted_node>> nodes_;
  std::map<std::string, std::filesystem::path> directories_;  // by node
  std::vector<std::pair<std::string, http_port>> http_ports_; // with the address that was asked for
};

} // namespace synod
