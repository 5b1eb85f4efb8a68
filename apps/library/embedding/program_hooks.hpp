// The additions with which synod-node and synod-dev use the library.
#pragma once

#include "synod/apps/library/process/process.hpp"

namespace synod {

/// All functions but `process_options.make_log` may be empty.
struct program_hooks {
  process::options process_options;
  std::function<void(cluster&)> adjust{};                       ///< changes the cluster file's content for a node
  std::optional<cluster> config{};                              ///< the nodes of a local cluster
  std::function<void(process&, const cluster&)> before_start{}; ///< the process stays valid until the node is destroyed
  std::function<void(const std::exception_ptr&)> on_failure{};  ///< exits instead of cleaning up after a failed start
  bool has_client = false;                                      ///< the program calls the state machine
};

} // namespace synod
