// The parameters that a seed determines: cluster, faults and clients.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/apps/simulation/plan/failing_operation.hpp"
#include "synod/apps/simulation/plan/intervention.hpp"
#include "synod/apps/simulation/plan/orders.hpp"
#include "synod/apps/simulation/plan/random_stream.hpp"
#include "synod/apps/simulation/plan/small_limits.hpp"

#include <algorithm>
#include <array>
#include <bitset>
#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace caf {
class message;
}

namespace synod {
class registry;
struct waiting_options;
} // namespace synod

namespace synod::simulation {

/// Kinds of faults. Each can be switched off. `fault_descriptions` has their names, in the same order.
enum class fault : uint8_t {
  drop,             ///< messages between roles are lost
  delay,            ///< some links are temporarily slow
  duplicate,        ///< messages arrive twice
  reorder,          ///< messages overtake each other
  cut,              ///< a link is temporarily blocked in one or both directions; connections break
  partition,        ///< nodes split into two groups, isolated or connected through a single node
  flap,             ///< a link fails and recovers many times in a row
  kill,             ///< processes are killed and started again
  power,            ///< one host or all hosts lose power; unsynced data may be lost
  torn,             ///< any subset of the unsynced writes survives a power cut
  stall,            ///< a disk is temporarily slow, or a replica needs seconds to load its state
  disk_error,       ///< a write or a sync fails
  lost_disk,        ///< a host restarts with an empty disk, and must become a member again
  clock,            ///< one wall clock at a time jumps and drifts
  slow_node,        ///< every step of a node is slow
  pause,            ///< processes are paused and resumed
  slow_client,      ///< clients and their connections are slow
  duel,             ///< leaders have short timeouts and preempt each other
  members,          ///< nodes are added, removed and replaced
  full,             ///< one disk or all disks are temporarily full or nearly full
  drift,            ///< lease clocks run fast or slow, within lease-clock-drift
  rollback,         ///< a host temporarily starts with an older copy of its data directory
  clone,            ///< copies of data directories run on other hosts
  reused_name,      ///< with `members`: a new node gets the name of a lost or removed one
  releases,         ///< nodes change between two releases of the state machine, and an operator raises the version
  lost_majority,    ///< a majority of the disks is lost, and the cluster is restored from the others
  volume_snapshots, ///< all disks are rolled back to different moments, and the cluster is restored from all
  damage,           ///< a bit of any file flips, or a block becomes zero or unreadable
  narrow,           ///< all hosts temporarily have little bandwidth, but enough for `timing::allowance`
  slow_disk,        ///< some or all disks temporarily write few bytes per second
  trickle,          ///< the links of one host temporarily have too little bandwidth
  lossy,            ///< the links of one host stall again and again, as TCP does after lost packets
  interrupt,        ///< commands crash all replicas, some of them, or all attempts but one
  disk_outage,      ///< one disk or all disks refuse reads, writes or syncs for a while, also across five starts
  eviction,         ///< the page cache drops the data of failed syncs
};

constexpr size_t fault_count = 35;
using fault_set = std::bitset<fault_count>;

struct fault_description {
  const char* name;
  const char* help;
};
const std::array<fault_description, fault_count>& fault_descriptions();

/// Parses "all", "none", or comma-separated names into `chosen`. A leading minus excludes a fault. Returns an error message, or
/// `nullopt` on success.
std::optional<std::string> parse_faults(const std::string& text, fault_set& chosen);
std::string to_string(const fault_set& faults);

struct scenario;
struct workload;

/// The parameters that a user can set. All others are drawn from the seed.
struct run_options {
  static constexpr unsigned max_clients = 60;

  std::string program = "synod-sim";       ///< for the command line that repeats a run
  const workload* user_workload = nullptr; ///< null: the built-in key-value workload
  const scenario* story = nullptr;         ///< replaces the random cluster, clients and faults; may be null
  uint64_t seed = 1;
  std::optional<unsigned> nodes{}; ///< number of acceptors; by default 3, 5 or 7
  std::optional<unsigned> clients{};
  bool always_has_data_types = false; ///< otherwise half of the runs have `data_type_clients`
  fault_set faults = fault_set{}.set();
  bool draws_faults = true; ///< true: a run has about half of `faults`; false: all of them
  /// For tests only: makes `fault::drift` exceed the configured bound. The active leader's lease clock is slower by this factor,
  /// and all others are faster by it. With 0, clocks stay within the bound.
  unsigned drift_beyond = 0;
  std::function<void(caf::message&)> tamper{};             ///< for tests only: changes the messages between node actors
  void (*tamper_with_waiting)(waiting_options&) = nullptr; ///< for tests only
  std::vector<intervention> interventions{};               ///< for a recorded scenario, in order; the first one ends its script
  std::chrono::seconds virtual_time{60};                   ///< length of the phase with faults and load
  /// Whether the run belongs to a sweep. No node is spared, and each must serve in the end.
  bool is_swept = false;
  std::optional<failing_operation> failing{};
  /// If set, gets the number of operations that could have failed, for each host and kind.
  std::function<void(uint32_t host, disk_operation kind, uint64_t count)> on_counted{};
};

/// Both functions use the form of the option --faults. `set_faults` returns why the text is wrong, or `nullopt`.
std::optional<std::string> set_faults(run_options& options, const std::string& text);
std::string faults_text(const run_options& options);

/// All parameters of one run. Nodes are identified by their index in `config`.
struct plan {
  run_options options;
  fault_set faults; ///< enabled in this run
  std::string cluster_file;
  std::shared_ptr<const cluster> config;         ///< with all nodes
  std::vector<uint32_t> joiners;                 ///< nodes that are not initial members
  unsigned idle_hosts = 0;                       ///< the last joiners, which start only when a fault or a script needs them
  unsigned clones = 0;                           ///< further hosts for copies of data directories
  std::shared_ptr<const cluster> initial_config; ///< without the joiners
  /// Nodes that are exempt from faults, as are the links between them. They include a majority of the acceptors, a leader and a
  /// replica. May be empty.
  std::vector<uint32_t> spared;
  /// If set, all hosts start with this release. The releases are those of the user's workload, or else those of orders.hpp.
  std::optional<orders_release> first_release;
  unsigned clients = 0;
  bool knows_gateway = true; ///< whether the program has that role
  bool has_data_types = false;
  limit_values small_limits;
  duration bulk_job_time = std::chrono::milliseconds{2}; ///< mean duration of a disk job for a snapshot
  duration latency{0};
  duration jitter{0};
  uint64_t bytes_per_second = 0; ///< per direction between two nodes; 0: unlimited
  /// Whether the run has the faults of bandwidth. Chunks and allowances are then scaled down, so that small values take seconds.
  bool is_scaled = false;
  // clients
  duration think{0};          ///< mean pause between operations
  duration client_timeout{0}; ///< until a client switches to another replica
  unsigned groups = 1;        ///< number of independent groups of keys
  unsigned pipeline = 1;      ///< limit of requests in flight per client
  unsigned reads_percent = 50;
  unsigned large_value_bytes = 0; ///< maximum padding added to some values
  size_t socket_buffer_bytes = 0; ///< bytes that can be sent to a client that does not read

  /// Returns an empty state machine of that release, with the options of `file`.
  std::unique_ptr<state_machine> make_machine(const registry& known, const cluster& file, std::optional<orders_release> release,
                                              uint64_t seed) const;
  bool has(fault kind) const { return faults.test(static_cast<size_t>(kind)); }
  /// Returns whether all faults only make the cluster slow, so that they should cause neither elections nor copies.
  bool is_only_slow() const;
  bool joins(uint32_t node) const { return std::find(joiners.begin(), joiners.end(), node) != joiners.end(); }
  bool spares(uint32_t node) const { return std::find(spared.begin(), spared.end(), node) != spared.end(); }
};

/// Returns the names of the roles that are not built in.
std::vector<std::string> users_roles(const registry& known);

/// Draws the plan for `options.seed`. `known` provides the roles and state machines.
plan draw(const run_options& options, const registry& known);

} // namespace synod::simulation
