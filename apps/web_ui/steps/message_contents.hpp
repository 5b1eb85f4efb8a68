// The commands and replies in a message, so that no viewer has to read them from a text.
#pragma once

#include "synod/actors/role/hosting/step_observer.hpp"

#include <caf/message.hpp>

#include <vector>

namespace synod::steps {

struct message_contents {
  static constexpr size_t max_ranges = 16;

  /// Operations with consecutive numbers.
  struct range {
    command_id first;
    uint64_t count = 0;
  };

  std::vector<range> commands{}; ///< the first `max_ranges`, or their replies; without the operations that only keep a session
  bool changes_members = false;
  const char* reply_type = nullptr; ///< of the first reply: "error", "text" or "other"; null without a reply
};

/// Works for any message. Only requests, reads, pvalues and replies have contents.
message_contents contents_of(const caf::message& content);

} // namespace synod::steps
