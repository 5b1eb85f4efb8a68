// A simulated host with its disk, its clocks and a restartable node process.
#pragma once

#include "synod/actors/node/health/node_report.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/registry.hpp"
#include "synod/apps/library/process/startup.hpp"
#include "synod/apps/simulation/checks/invariants.hpp"
#include "synod/apps/simulation/hosts/disk_queue.hpp"
#include "synod/apps/simulation/hosts/host_clocks.hpp"
#include "synod/apps/simulation/hosts/role_inspector.hpp"
#include "synod/apps/simulation/hosts/simulated_pages.hpp"
#include "synod/apps/simulation/plan/plan.hpp"
#include "synod/apps/simulation/world/network.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"
#include "synod/apps/simulation/world/tcp.hpp"

#include <spdlog/logger.h>

#include <optional>

namespace synod::simulation {

class simulated_host;

/// The objects shared by all parts of a run.
struct run_context {
  timeline& time;
  trace& tracer;
  const plan& drawn;
  const registry& known;
  network* net = nullptr;
  tcp* connections = nullptr;
  invariants* checks = nullptr;
  uint64_t processes = 0;               ///< number of node and client processes started so far
  std::vector<simulated_host*> hosts{}; ///< including those for clones
  uint64_t cluster_id = 0;              ///< of the first node whose roles have started
  /// If set, waiting hosts add a function here, and all enter the cluster together with its bootstrap node.
  std::optional<std::vector<std::function<void(const initial_cluster&)>>> enter_together{};
  /// An interceptor has held, dropped, repeated or relayed a message. The checks of traffic, elections and latency then stop.
  bool is_disturbed = false;
  /// If set, each process with a replica gets this actor as its embedded client.
  std::function<caf::actor(simulated_host&, const environment_ptr&)> spawn_client{};
};

/// A host that runs the real roles and the real node actor. Its process can be killed and restarted; its disk and clocks persist.
class simulated_host : public participant, startup::launcher {
public:
  static constexpr const char* directory = "/data";

  /// `index` is the host's position among the participants. The host is idle until `assign` is called.
  simulated_host(run_context& context, uint32_t index, std::string name);
  ~simulated_host() override;

  /// Returns the host's name in traces, which is normally that of its node.
  const std::string& name() const override { return name_; }
  bool alive() const override { return alive_; }

  /// Returns the roles of the running process. The node actor is last.
  const std::vector<role>& roles() const override { return roles_; }
  bool is_paused() const override { return main_.held; }
  bool is_impostor() const override { return runs_copy; }
  uint32_t index() const { return index_; }

  /// Sets the cluster file and the name for the following starts.
  void assign(std::shared_ptr<const cluster> file, std::string node_name);

  /// Lets the host join under the name of another node, and at its address if `takes_address` is set.
  void assign_successor_of(const simulated_host& old, bool takes_address);

  bool has_roles() const { return alive_ && node_; }
  /// Returns whether the process runs without roles, because its directory is empty or unusable.
  bool is_waiting() const { return alive_ && waits_; }
  bool is_idle() const { return !file_; }
  const std::shared_ptr<const cluster>& file() const { return file_; }
  const std::string& node_name() const { return node_name_; }
  const node_description& description() const { return *file_->find(node_name_); }

  /// Returns whether a connection to this address reaches the running process.
  bool listens_at(const endpoint& where) const;

  /// Whether the disk holds a copy that must not take part. The checks then ignore the roles. Change it only while no process
  /// runs.
  bool runs_copy = false;

  /// Whether the node sets a copy or a removed directory aside. Both flags then end. Otherwise such a node only exits.
  bool heals_copy = false;

  /// Whether the process announces the address of its cluster file although that address leads to another host.
  bool is_hidden = false;

  /// The installed release, if the plan has releases. Change it only while no process runs.
  std::optional<orders_release> installed;

  /// Replaces the version of a database's engine, unless it is 0. Change it only while no process runs.
  engine_version engine = 0;

  /// Observes the state machine of a copy. May be null.
  std::shared_ptr<observed_machine::observer> observer;
  /// The simulated file for the latest crash within a commit (`simulated_database::note_torn_files`), or empty.
  std::string torn_database;

  enum class stop_mode {
    clean, ///< the roles close their files, and all disk jobs complete
    kill,  ///< only the process dies; written data and shared memory survive
    power, ///< the host loses power; unsynced data may be lost
    quiet, ///< the run is over
  };

  /// Starts the process. If startup needs more than `operations` modifying disk operations, the power fails at that point.
  /// A node that must wait counts again when it stores its cluster, and when it starts its roles.
  void start(std::optional<uint64_t> operations = std::nullopt);
  void stop(stop_mode how);
  /// Ends the process from within one of its steps, without a note. Calls `on_end` afterwards.
  void exit(const std::string& why);
  /// Like `exit`, but the page shows this very moment, and the death may count against the running command.
  void exit_during_command();
  /// Loses the shared memory, but no unsynced data. A running process keeps its page, which no later one finds.
  void lose_pages() { pages_.clear(); }
  /// Whether the following processes get no shared memory.
  bool lacks_pages = false;
  /// Makes the node unready, as a process does after SIGTERM.
  void announce_stop();
  /// Lets the gateway answer the commands that it has read, and exit.
  void stop_gateway();
  /// Announces the stop, and asks the local leader and the user's singletons to let other nodes take over, as a process does
  /// before a clean stop. The result becomes true when it has replied.
  std::shared_ptr<const bool> retire();
  /// Pauses or resumes the process.
  void pause(bool on);
  /// Pauses the whole host, like a virtual machine, until `pause(false)`. Its kernel drops all packets.
  void suspend();
  /// Makes every step of the process take `cost`.
  void slow_down(duration cost);

  /// All that a start depends on.
  struct image {
    simulated_disk::image files;
    std::shared_ptr<const cluster> file;
    std::string node_name;
    std::optional<orders_release> installed;
  };
  image copy() const;
  /// Starts the stopped host as it was, even if it has left. Sets `runs_copy`, and `heals_copy` to `heals`.
  void start_from(const image& earlier, bool heals = false);

  /// Erases the disk. The process must be stopped.
  void lose_disk();
  /// Cuts the power and erases the disk. The host never starts again.
  void destroy();

  /// Returns whether the host has stopped permanently, because it was destroyed or its removed node has left.
  bool has_left() const { return has_left_; }

  /// Returns the members as the node knows them, or knew them when it stopped.
  const membership& members() const { return node_ ? node_->members() : last_members_; }

  /// Returns the id with which the roles have last started, or the one that the plan has for this host.
  node_id id() const { return id_; }

  /// Returns why the latest process has exited by itself, or an empty string.
  const std::string& exit_reason() const { return exit_reason_; }

  /// Sends a request to the node actor as synod-ctl does, but without a network. A process that stops does not reply.
  void ask(caf::message request, std::function<void(const caf::message&)> on_reply);

  /// Sends a request to a role, and runs the process until it is idle.
  void ask_now(const caf::actor& to, caf::message request, std::function<void(const caf::message&)> on_reply);
  /// Requires a running process.
  environment& process_environment() const { return *environment_; }
  /// Returns an empty state machine of the running release, which no check observes.
  std::unique_ptr<state_machine> make_machine(uint64_t seed) const;

  /// Returns what this node durably knows about the data directory of `other`, or null.
  const peer_identities::entry* evidence_of(const simulated_host& other) const;

  /// Returns the number of the latest completed start, as peers know it.
  uint64_t start_number() const { return start_number_; }

  simulated_disk& disk() { return disk_; }
  /// Makes each disk job take `delay` longer.
  void slow_down_disk(duration delay);
  bool has(const std::string& role) const { return !is_idle() && description().has(role); }

  /// Called when the process has stopped by itself, for example after a disk error.
  std::function<void()> on_end;
  uint32_t starts() const { return starts_; }
  /// Returns the number of starts that cut an incomplete write off the log.
  uint32_t cuts() const { return cuts_; }
  /// Returns the number of read rounds answered under a lease, over all starts.
  uint64_t leased_rounds() const { return leased_rounds_ + inspect().leased_rounds(); }
  /// Returns whether a process exists, even one that is about to stop.
  bool runs() const { return main_.process != 0; }
  bool runs_on(const strand& owner) const { return &owner == &main_; }
  /// Returns null if the run is not recorded. Clones never are, because they have the names and ids of real nodes.
  steps::recorder* recorder() const {
    return index_ < context_.drawn.config->nodes.size() && !waits_ ? context_.tracer.recorder : nullptr;
  }
  /// Returns the role that the process is spawning, or an empty string.
  const std::string& spawning() const { return spawning_; }
  /// Returns the status of the built-in roles, without changing the run. A frozen process does not answer.
  node_report report() const;
  role_inspector inspect() const { return role_inspector{roles_}; }

private:
  class simulated_environment;

  caf::error start_roles();
  bool survives(const caf::error& problem);
  void wait_for_cluster(std::optional<uint64_t> operations);
  remote_actors start_actor_directory() override;
  caf::error start_role(const std::string& name, const spawn_function& spawn) override;
  caf::expected<uint64_t> last_record() override;
  void drop_packets(bool on);
  void spawn_node();
  void await_state();
  void leave();
  void die(const std::string& why);
  void fail_to_start(const caf::error& problem, const std::string& prefix = {});
  void check_doubt(const acceptor& started, bool has_failed_to_read);
  void check_repaired_log();
  void check_database();

  run_context& context_;
  uint32_t index_;
  std::string name_;
  std::shared_ptr<const cluster> file_;
  std::string node_name_;
  node_id id_ = index_ < context_.drawn.config->nodes.size() ? context_.drawn.config->nodes[index_].id : 0;
  bool is_id_used_ = false;      // other nodes may know the id of the plan
  bool is_copy_refused_ = false; // roles start again only after the copy was set aside
  bool waits_ = false;           // the latest process has started no roles
  simulated_disk disk_;
  simulated_pages pages_{index_};
  bool has_died_in_command_ = false;
  environment_ptr environment_; // of the current process
  std::string spawning_;        // name of the role being spawned
  random_stream random_;
  random_stream machine_random_;
  std::shared_ptr<spdlog::logger> log_;
  std::optional<startup> start_; // of the latest process
  const node_manager* node_ = nullptr;
  membership last_members_;
  uint64_t start_number_ = 0;
  std::string exit_reason_;
  bool drops_packets_ = false;
  bool has_left_ = false;
  bool has_started_ = false; // a start with this disk has succeeded, so a full disk must not stop the node
  uint32_t starts_ = 0;
  uint32_t cuts_ = 0;
  uint64_t leased_rounds_ = 0; // total of the earlier starts
  bool alive_ = false;
  strand main_; // runs all roles
  std::vector<role> roles_;

public: // These parts come last, because they refer to the members above.
  host_clocks clocks;
  disk_queue disk_jobs;
};

} // namespace synod::simulation
