// The operations of synod-ctl and of programs that are no membership changes, but must be repeated until they are done.
#pragma once

#include "synod/actors/node/health/node_report.hpp"
#include "synod/apps/library/admin/node_connection.hpp"

namespace synod::ctl {

/// How an operation has ended.
struct goal_result {
  enum kind {
    reached,
    unnecessary, ///< nothing was changed
    refused,
    unanswered, ///< the node may have acted on the request
    late,       ///< the time has passed, or the caller has cancelled; the goal may still be reached
  };

  kind what;
  std::string text; ///< for people
};

struct goal_options {
  std::chrono::milliseconds patience;
  std::function<void(const std::string& missing)> on_wait = [](const std::string&) {}; ///< called before each repetition
  std::function<bool()> is_cancelled = [] { return false; };
};

/// Permits the bootstrap of the listed nodes, unless one of them has belonged to a cluster, or their own lists could lead to two
/// clusters. Waits until all of them serve writes. The result is `late` only after a permission. Blocks, and uses an actor system
/// of its own.
goal_result bootstrap(const cluster& file, const goal_options& options);
/// Makes the leader of that node start elections until it leads, and a majority answers it. Blocks.
goal_result take_leadership(node_connection& node, const std::string& name, const goal_options& options);

/// Passes the leadership of the node `name`, or of any node if that is empty, to another ready node: the preferred one, or else
/// the one that has performed most. The result is `unnecessary` if that node does not lead. Blocks, and uses an actor system of
/// its own.
goal_result step_down(const cluster& file, const std::string& name, const goal_options& options);

bool has_roles(const node_report& report);
/// Returns the error for the first unreachable node that a bootstrap needs, or an empty text.
std::string find_unreachable(const std::vector<node_report>& reports);

} // namespace synod::ctl
