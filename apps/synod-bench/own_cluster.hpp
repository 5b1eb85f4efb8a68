// The cluster for --in-process.
#pragma once

#include "synod/actors/client/client.hpp"
#include "synod/actors/node/process/process.hpp"

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

namespace synod::bench {

/// Runs a cluster in this process, with every role on each node, like synod-dev. A process may create only one, and must exit
/// with `std::_Exit`.
class own_cluster {
public:
  struct options {
    size_t nodes = 3;
    std::string data_directory; ///< empty: a temporary one, which is deleted at the end
    size_t clients = 0;         ///< number of client actors on the first node
  };

  explicit own_cluster(options opts) : options_{std::move(opts)} {}

  /// Starts all nodes. Returns when their roles run, or the start has failed.
  caf::error start();
  /// Returns the address of the first node's gateway.
  endpoint gateway_at() const;
  const std::vector<session_actor>& clients() const { return clients_; }
  caf::actor_system& system() const { return *system_; }
  /// Stops all roles and deletes the temporary directory. Requires a successful `start`.
  void end();

private:
  void delete_temporary();
  role_definition clients_role();

  options options_;
  std::string temporary_;
  registry known_;
  std::shared_ptr<const cluster> config_;
  process* running_ = nullptr; // never deleted, because CAF would wait for memory that messages in flight still hold
  caf::actor_system* system_ = nullptr;
  std::vector<session_actor> clients_;
};

} // namespace synod::bench
