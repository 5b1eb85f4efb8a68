// Checks that a healthy majority stays available during faults.
#pragma once

#include "synod/apps/simulation/hosts/simulated_host.hpp"
#include "synod/apps/simulation/world/client_endpoint.hpp"

#include <map>

namespace synod::simulation {

/// In some runs, a connected majority is exempt from faults (`plan::spared`). This client repeatedly sends a read and a write to
/// each replica of that majority. If a replica does not answer within `max_wait`, the client reports a liveness violation. At the
/// end of every run, it also checks that restarted replicas answer a read while no client writes.
///
/// The probes change no key: the read fetches a key's version, and the write opens a session.
class steady_client : public participant {
public:
  /// Generous, because faulty leaders may have to be replaced several times, with growing timeouts.
  static constexpr std::chrono::seconds max_wait{20};

  explicit steady_client(run_context& context);

  const std::string& name() const override { return name_; }
  bool alive() const override { return true; }
  const std::vector<role>& roles() const override { return roles_; }
  void on_peer(uint32_t other, const std::string& name, const caf::strong_actor_ptr& handle) override;

  void start();
  /// Stops the periodic probes.
  void finish() { finished_ = true; }
  /// Sends a write and a read to each replica, and retries until `is_served`.
  void probe_service();
  /// Returns whether some replica has answered both.
  bool is_served() const { return is_served_; }
  /// Sends a read to the replica of each of `nodes`, and retries until it answers.
  void start_final_reads(const std::vector<uint32_t>& nodes);
  /// Returns the names of the nodes that have not answered the final read.
  std::string describe_pending() const;
  /// Returns the longest response time of a periodic probe.
  duration longest() const { return longest_; }

private:
  struct probe {
    caf::strong_actor_ptr replica; // null: unreachable
    uint64_t number = 0;           // of the probe in flight; 0: none
    duration since{0};
    bool opened = false;
    bool read = false;
  };

  void on_message(const caf::message& content);
  void probe_replicas();
  void start_probe(probe& fresh);
  void retry_service();
  void retry_final_reads();
  void send_probe(probe& probe);
  void on_reply(uint64_t number, bool probe::* which);

  run_context& context_;
  std::string name_ = "steady client";
  strand strand_;
  std::vector<role> roles_;
  random_stream random_;
  std::map<uint32_t, probe> probes_;  // by node
  std::vector<uint32_t> final_nodes_; // nodes that get a final read
  bool finished_ = false;
  bool is_served_ = false;
  duration longest_{0};
};

} // namespace synod::simulation
