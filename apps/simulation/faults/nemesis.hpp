// Fault injection.
#pragma once

#include "synod/apps/simulation/faults/change_command.hpp"
#include "synod/apps/simulation/faults/upgrades.hpp"
#include "synod/apps/simulation/hosts/simulated_host.hpp"

namespace synod::simulation {

/// Injects the faults of a plan between `start` and `stop`. Each kind of fault has its own random stream.
class nemesis {
public:
  nemesis(run_context& context, std::vector<simulated_host*> hosts, size_t participants);

  void start();
  /// Stops all faults: repairs links, disks and clocks, and starts the nodes that are down.
  void stop();
  /// Cuts all links between hosts until `stop`. Returns for how long the outage should last: 0 in most runs.
  duration start_outage();
  /// Makes a host unreachable for good, in a random way. Call after `stop`.
  void lose(uint32_t node);
  /// Kills all processes at once and restarts `nodes` after random delays. Call after `stop`.
  void restart(const std::vector<uint32_t>& nodes);
  /// Starts all nodes that are down.
  void start_all();
  /// Starts a node unless it runs. The power may fail during its start.
  void start_node(uint32_t node);

  /// Stops a running node as SIGTERM does, and starts it again at once.
  void restart_cleanly(uint32_t node) { terminate(node, {}); }

  /// Stops all nodes, and cancels their scheduled starts.
  void shut_down();

  /// Returns the progress report of an operator's command that has not ended, or `nullopt` if there is none.
  std::optional<std::string> waiting_command() const;

  uint64_t faults() const { return faults_; }

private:
  using action = std::function<void(random_stream&)>;

  random_stream& stream(fault kind) { return streams_[static_cast<size_t>(kind)]; }
  bool has(fault kind) const { return context_.drawn.has(kind); }
  void every(fault kind, duration mean, action callback);
  void schedule_next(fault kind, duration mean, const std::shared_ptr<action>& callback);
  void later(duration pause, std::function<void()> callback);
  uint32_t random_node(random_stream& random) const { return static_cast<uint32_t>(random.below(hosts_.size())); }
  /// Returns a random node that is not spared.
  uint32_t random_victim(random_stream& random) const { return victims_[random.below(victims_.size())]; }

  void start_message_faults();
  void start_link_faults();
  void start_process_faults();
  void start_upgrades();
  void start_disk_faults();
  void fill_disks(random_stream& random);
  bool is_only_acceptor(uint32_t node) const;
  bool can_lose_disk(uint32_t node) const;
  void start_host_faults();
  void drift(uint32_t node, random_stream& random);

  void cut(const std::vector<std::pair<uint32_t, uint32_t>>& links, duration length, bool holds, const char* why);
  void partition(random_stream& random);
  void flap(random_stream& random);
  uint32_t worst_victim(random_stream& random) const;
  static duration downtime(random_stream& random);
  void power_cut(random_stream& random, uint32_t node);
  void stop_node(uint32_t node, simulated_host::stop_mode how, duration length);
  void terminate(uint32_t node, duration length);
  void await_transfer(uint32_t node, uint32_t start, const std::shared_ptr<const bool>& is_done, duration deadline,
                      duration length);

  // nemesis_bandwidth.cpp
  void start_bandwidth_faults();
  void switch_narrow_links(random_stream& random);
  void switch_slow_disks(random_stream& random);
  void trickle(random_stream& random);
  void lose_packets(random_stream& random);

  // nemesis_outages.cpp
  void start_disk_outages();
  void start_disk_outage(random_stream& random);
  void evict(uint32_t node, uint32_t per_million);

  // nemesis_members.cpp
  void start_membership_changes();
  void change_members(random_stream& random);
  void reuse_name(random_stream& random);
  void run_command(random_stream& random, const std::string& words, simulated_host* leaving);
  bool can_do_without(const simulated_host& leaving) const;
  bool is_settled() const;
  simulated_host* host_of(const member& node) const;

  // nemesis_copies.cpp
  void start_copies();
  void roll_back(random_stream& random, uint32_t node, const simulated_disk::image& copy, uint64_t copied_start);
  void end_rollback();
  void start_clones(random_stream& random);
  void stop_clones();

  run_context& context_;
  std::vector<simulated_host*> hosts_;
  std::vector<uint32_t> victims_; // the nodes that are not spared
  size_t participants_;
  std::vector<random_stream> streams_;
  bool stopped_ = false;
  bool has_shut_down_ = false;
  uint64_t faults_ = 0;
  uint64_t clock_turns_ = 0;
  bool has_narrow_links_ = false;
  bool has_slow_disks_ = false;
  bool has_disk_outage_ = false;
  std::vector<std::pair<uint32_t, uint32_t>> cuts_;
  std::vector<std::shared_ptr<change_command>> commands_;
  std::optional<upgrades> upgrades_;
  std::optional<std::pair<uint32_t, simulated_disk::image>> latest_directory_; // of the node that runs an older copy
};

} // namespace synod::simulation
