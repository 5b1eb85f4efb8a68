// The fault `interrupt`: commands that crash replicas.
#pragma once

#include "synod/apps/simulation/hosts/simulated_host.hpp"
#include "synod/apps/simulation/world/client_endpoint.hpp"

#include <map>

namespace synod::simulation {

/// A client that sends up to three risky commands at a time (`interruption_check`), and decides which attempts they interrupt:
/// all, those on some hosts, or all but one. A replica that finishes such a command is often killed at once, so that only its
/// frontier shows that the command must not fail. Some hosts lose their pages, or start without one.
///
/// After some seconds, an operator *corrects the program*: the commands then succeed, and stuck nodes restart. Otherwise a
/// replica without a frontier would block the rest of the run.
class interruptions : public participant {
public:
  /// `restart` stops a node cleanly, and starts it again.
  interruptions(run_context& context, std::function<void(uint32_t node)> restart);

  const std::string& name() const override { return name_; }
  bool alive() const override { return true; }
  const std::vector<role>& roles() const override { return roles_; }
  void on_peer(uint32_t other, const std::string& name, const caf::strong_actor_ptr& handle) override;

  void start();
  /// Corrects the program for good, and sends no further command.
  void stop();

private:
  enum class pattern { all_attempts, some_hosts, all_but_one };
  struct risky_command {
    pattern interrupts;
    uint64_t hosts;                         // one bit for each host, with `some_hosts`
    int64_t until_success;                  // attempts, with `all_but_one`
    bool is_sudden;                         // the process cannot write its note
    std::optional<duration> corrected_at{}; // set at the first attempt
  };

  void on_timer();
  void send_request();
  void on_message(const caf::message& content);
  void on_replies(schema::CommandReplies::Reader replies);
  bool interrupts(uint32_t node, const std::string& key);
  void restart_stuck_nodes();
  std::string key_of(uint64_t cid) const;

  run_context& context_;
  std::function<void(uint32_t)> restart_;
  std::string name_ = "risky client";
  strand strand_;
  std::vector<role> roles_;
  random_stream random_;
  std::vector<caf::strong_actor_ptr> replicas_; // by node; null: unreachable
  uint64_t opening_ = random_.next();
  uint64_t session_ = 0;
  uint64_t first_cid_ = 1; // of the request in flight
  uint64_t end_cid_ = 1;
  uint64_t answered_below_ = 1;
  duration next_request_{0};
  std::map<std::string, risky_command> commands_;
  duration harmless_from_{0}; // the latest `corrected_at`
  bool is_stopped_ = false;
};

} // namespace synod::simulation
