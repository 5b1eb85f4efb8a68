// Explains to operators why a replica waits at an operation, and what they can do.
#pragma once

#include "synod/actors/replica/failures/failure_agreement.hpp"

#include <string>

namespace synod::failure_advice {

/// A replica that is stuck.
struct stuck_replica {
  const failure_agreement::standstill& found;
  std::string command;           ///< the name of the operation's command
  const configurations& members; ///< for the names of nodes
  bool is_running;               ///< the operation is only overdue
  failure_agreement::time_point now;
};

/// These functions return the text of a problem.
std::string for_standstill(const stuck_replica& replica);
std::string for_following(slot_number slot, const configurations& members);
std::string for_other_group();
std::string for_missing_page(const std::string& why);

} // namespace synod::failure_advice
