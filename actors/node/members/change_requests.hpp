// The requests of synod-ctl at one node.
#pragma once

#include "synod/actors/node/members/pending_change.hpp"

namespace synod {

/// Assigns each poll of synod-ctl to its change. synod-ctl polls by repeating its request with the same token.
///
/// Bound: one change at a time. Others are refused until it is decided, or has not been polled for `poll_timeout`.
class change_requests {
public:
  static constexpr std::chrono::seconds poll_timeout{10};

  struct step {
    message<schema::ChangeState> reply;
    caf::message to_send{}; ///< may be empty
    const char* role = "";  ///< the local role that receives `to_send`
  };

  step on_poll(const message<schema::Change>& requested, const change_context& node);
  /// Returns whether synod-ctl waits for the result of a change from this node.
  bool is_awaited(pending_change::time_point now) const;

private:
  std::optional<pending_change> current_;
  pending_change::time_point polled_at_{};
};

} // namespace synod
