// The Redis client of a scenario.
#pragma once

#include "synod/apps/simulation/hosts/simulated_cluster.hpp"

#include <map>

namespace synod::simulation {

/// Sends commands to gateways, and keeps all that each connection has received since its latest command.
class scripted_client : public participant, private tcp::client_end {
public:
  struct exchange {
    std::string command;
    uint32_t host = 0;
    duration sent_at{};
    std::string received{};
    bool is_written = false;
    bool is_closed = false;
    std::optional<uint64_t> frame{}; ///< of the command, until the recording has its reply
  };

  explicit scripted_client(simulated_cluster& world) : world_{world} {}

  /// Opens a connection to a host, and returns its number.
  uint64_t send(uint32_t host, const std::string& command);
  void send_next(uint64_t connection, const std::string& command);
  const exchange& at(uint64_t connection) const { return exchanges_.at(connection); }

  const std::string& name() const override { return name_; }
  bool alive() const override { return true; }
  const std::vector<role>& roles() const override { return no_roles_; }

private:
  void on_connected(uint64_t connection) override;
  void on_bytes(uint64_t connection, std::string_view bytes) override;
  void on_closed(uint64_t connection) override;
  void start(uint64_t connection, uint32_t host, const std::string& command);
  void note_reply(exchange& pending);

  simulated_cluster& world_;
  std::string name_ = "client";
  std::vector<role> no_roles_;
  std::map<uint64_t, exchange> exchanges_;
};

} // namespace synod::simulation
