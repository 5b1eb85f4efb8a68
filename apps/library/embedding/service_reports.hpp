// Combines what the groups of one process report to the service manager.
#pragma once

#include "synod/actors/node/actor/node_part.hpp"

#include <map>
#include <mutex>

namespace synod {

/// Gives each group its `service_hooks`, and calls those of the whole process. Thread-safe. Must outlive the groups.
class service_reports {
public:
  explicit service_reports(service_hooks of_process) : of_process_{std::move(of_process)} {}

  /// Adds a group. Call it for all groups before any of them starts.
  ///
  /// The process is alive when each group has reported so, because one loop may freeze alone. It leaves with its last group.
  service_hooks add(unsigned group);
  bool empty() const { return groups_.empty(); }

private:
  struct group_state {
    std::string status;
    bool is_alive = false; // since the latest report of the process
  };

  void note_status(unsigned group, const std::string& text);
  void note_alive(unsigned group);
  void note_left(unsigned group);

  service_hooks of_process_;
  std::mutex mutex_;
  std::map<unsigned, group_state> groups_; // without those that have left
};

} // namespace synod
