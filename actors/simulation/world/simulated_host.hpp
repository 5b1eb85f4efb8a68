// A simulated host with its disk, its clocks and a restartable node process.
#pragma once

#include "synod/actors/node/members/hello.hpp"
#include "synod/actors/node/members/membership.hpp"
#include "synod/actors/node/members/peer_identities.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/role/registry.hpp"
#include "synod/actors/simulation/checks/invariants.hpp"
#include "synod/actors/simulation/plan.hpp"
#include "synod/actors/simulation/world/network.hpp"
#include "synod/actors/simulation/world/simulated_disk.hpp"
#include "synod/actors/simulation/world/tcp.hpp"

#include <spdlog/logger.h>

#include <array>
#include <deque>
#include <optional>

namespace synod::simulation {

/// The objects shared by all parts of a run.
struct run_context {
  timeline& time;
  trace& tracer;
  const plan& drawn;
  const registry& known;
  network* net = nullptr;
  tcp* connections = nullptr;
  invariants* checks = nullptr;
  uint64_t processes = 0; ///< number of node and client processes started so far
  /// Returns the configurations known to a random node other than the joining `asker`, or `nullopt` if none is running.
  std::function<std::optional<configurations>(uint32_t asker)> ask_member{};
};

/// A node of the cluster, running the real roles. Its process can be killed and restarted; its disk and clocks persist.
class simulated_host : public participant {
public:
  simulated_host(run_context& context, uint32_t index);
  ~simulated_host() override;

  const std::string& name() const override { return description_.name; }
  bool alive() const override { return alive_; }
  const std::vector<role>& roles() const override { return roles_; }
  void on_peer(uint32_t other, const std::string& name, const caf::strong_actor_ptr& handle) override;
  bool admits(participant& other) override;

  enum class stop_mode {
    kill,  ///< only the process dies; written data survives
    power, ///< the host loses power; unsynced data may be lost
    quiet, ///< the run is over
  };

  /// Starts the process. If startup needs more than `operations` modifying disk operations, the power fails at that point.
  void start(std::optional<uint64_t> operations = std::nullopt);
  void stop(stop_mode how);
  /// Asks the local leader to hand over, as a process does before a clean stop. The result becomes true when it has replied.
  std::shared_ptr<const bool> retire();
  /// Pauses or resumes the process.
  void pause(bool on);
  /// Makes every step of the process take `cost`.
  void slow_down(duration cost);

  /// Erases the disk. The process must be stopped.
  void lose_disk();
  bool has_lost_its_disk() const { return lost_its_disk_; }
  /// Returns whether the node was removed and has stopped permanently.
  bool has_left() const { return members_.has_left(); }
  const membership& members() const { return members_; }
  node_id id() const { return description_.id; }
  /// Returns whether the latest start has loaded the node's identity and membership.
  bool has_started() const { return hello_.has_value() && !members_.empty(); }
  /// Asks the local replica to propose a configuration.
  void propose(const configuration& next);
  /// Returns whether this node has recorded the identity of `other`, and would detect a replaced data directory.
  bool knows(const simulated_host& other) const { return known_->has({{other.description_.name, other.directory_.token()}}); }

  simulated_disk& disk() { return disk_; }
  /// The approximate duration of a stalled disk job; 0: no stalls.
  duration stall{0};
  /// Sets the offset and the drift of the wall clock from now on.
  void set_clock(int64_t ahead_us, int64_t drift_per_million);
  int64_t wall_clock_us() const;
  /// Sets the speed of the lease clock (`boot_clock`). 1,000,000 is the correct speed.
  void set_rate(int64_t per_million);
  duration boot_clock() const;
  /// Returns the correct wall-clock time at the start of a run, in milliseconds since 1970.
  static int64_t start_time_ms();
  bool has(const std::string& role) const { return description_.has(role); }

  /// Called once, during the next durable write.
  std::function<void()> on_next_write;
  /// Called when the process has stopped by itself, for example after a disk error.
  std::function<void()> on_end;
  uint32_t starts() const { return starts_; }
  /// Returns the number of starts that cut an incomplete write off the log.
  uint32_t cuts() const { return cuts_; }
  /// Returns the number of read rounds answered under a lease, over all starts.
  uint64_t leased_rounds() const { return leased_rounds_ + leased_since_start(); }
  /// Returns whether a process exists, even one that is about to stop.
  bool runs() const { return main_.process != 0; }
  bool runs_on(const strand& owner) const { return &owner == &main_; }
  /// Returns whether the local leader is active.
  bool leads() const;
  /// Returns the local replica's slot_out, or `nullopt` if no replica is running.
  std::optional<slot_number> slot_out() const;
  /// Returns the slot below which the local replica's state is durable, or 0 if no replica is running.
  slot_number durable_below() const;

private:
  class simulated_environment;
  class node_stub;

  template <class Role>
  const Role* find() const;
  uint64_t leased_since_start() const;
  /// The queue of unfinished jobs in one lane of the disk.
  struct lane {
    struct job {
      std::function<caf::error()> work;
      disk::completion done{};
    };
    std::deque<job> jobs;
    duration free_at{0};
  };

  void start_roles();
  caf::error load_members();
  void spawn_node_stub();
  void spawn_directory();
  void learn(const configurations& received);
  void on_durable(const message<schema::Durable>& report, const std::map<node_id, caf::strong_actor_ptr>& others);
  void leave();
  bool stops_on(const caf::error& problem);
  caf::expected<caf::actor> spawn(const std::string& role);
  void die(const std::string& why);
  void submit(disk::lane where, lane::job job);
  void finish_one(lane& from);
  void interrupt_disk_jobs();

  run_context& context_;
  uint32_t index_;
  const node_description& description_;
  simulated_disk disk_;
  environment_ptr environment_; // of the current process
  remote_actors actors_;
  std::string spawning_; // name of the role being spawned
  random_stream random_;
  std::shared_ptr<spdlog::logger> log_;
  data_directory directory_; // of the current process
  std::shared_ptr<peer_identities> known_;
  std::optional<hello_exchange> hello_;
  membership members_;
  std::shared_ptr<const cluster> config_; // the process's current view of the cluster
  bool lost_its_disk_ = false;
  bool has_started_ = false; // a start with this disk has succeeded, so a full disk must not stop the node
  uint32_t starts_ = 0;
  uint32_t cuts_ = 0;
  uint64_t leased_rounds_ = 0; // total of the earlier starts
  random_stream disk_times_;
  std::array<lane, disk::lane_count> lanes_;
  bool alive_ = false;
  strand main_; // runs all roles
  std::vector<role> roles_;
  // the wall clock
  int64_t ahead_us_ = 0;
  int64_t drift_per_million_ = 0;
  duration drift_since_{0};
  // the lease clock
  int64_t rate_per_million_ = 1'000'000;
  duration boot_clock_{0}; // value at `rate_since_`
  duration rate_since_{0};
};

} // namespace synod::simulation
