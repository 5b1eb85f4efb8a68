// Separates the causes among a cluster's problems from their consequences.
#pragma once

#include <string>
#include <vector>

namespace synod {

/// A condition that needs an operator's attention.
struct cluster_problem {
  std::string code;            ///< for alerts: it stays the same from version to version
  std::string node;            ///< empty: the whole cluster
  std::string text;            ///< states the problem and what to do
  std::string peer{};          ///< the other end, if the problem concerns a link
  bool is_consequence = false; ///< the remedy for another problem ends this one too
};

/// A fault shows at several nodes and under several codes. Sets `is_consequence` for each problem that another one explains or
/// repeats. At least one problem remains a cause. The codes of users' roles are causes.
void mark_consequences(std::vector<cluster_problem>& all);

} // namespace synod
