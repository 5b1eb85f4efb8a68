// An acceptor's side of the pre-vote.
#pragma once

#include "synod/actors/role/timing.hpp"
#include "synod/messages/roles.hpp"

#include <caf/actor_clock.hpp>

#include <optional>

namespace synod {

/// An acceptor *supports* a leader or candidate for `timing::support` after each fit heartbeat, and meanwhile agrees to no
/// election. One leader with a bad link therefore cannot replace a leader that works. An unfit heartbeat or a closed connection
/// ends the support at once.
///
/// Support only saves elections, and safety never depends on it. It is not stored, and p1a's ignore it.
///
/// After a crash of the leader, a question can arrive before its connection closes here. The question then waits, because a
/// repetition would come a ping interval later. Bound: only the question of the lowest node waits, which also prevents a duel.
class leader_support {
public:
  using time_point = caf::actor_clock::time_point;

  struct question {
    message<schema::AskPreVote> content;
    caf::strong_actor_ptr from;
  };

  explicit leader_support(timing times) : duration_{times.support()} {}

  void on_heartbeat(ballot under, bool is_fit, time_point now) {
    if (under < supported_ && now < until_)
      return;
    supported_ = under;
    until_ = is_fit ? now + duration_ : slow_until_;
  }
  /// An unfit leader keeps the support while the disk is slow, also between two slow writes.
  void on_slow_disk(time_point now) { slow_until_ = now + duration_; }
  void on_disconnected(node_id leader) {
    if (leader == supported_.leader)
      until_ = {};
  }

  /// `promised` is the acceptor's ballot. A leader with a lower one has no support.
  bool agrees(schema::AskPreVote::Reader asked, ballot promised, time_point now) const {
    return now >= until_ || supported_ < promised || supported_.leader == asked.getNode()
           || supported_ == ballot_of(asked.getReplaces());
  }

  /// Lets a question wait for the end of the support. A question expires unless its sender repeats it.
  void hold(question asked, time_point now) {
    if (held_ && now < held_until_ && held_->content->getNode() < asked.content->getNode())
      return;
    held_ = std::move(asked);
    held_until_ = now + duration_;
  }
  /// Removes and returns the waiting question if the acceptor agrees now, or returns `nullopt`.
  std::optional<question> release(ballot promised, time_point now) {
    if (now >= held_until_)
      held_.reset();
    return held_ && agrees(*held_->content, promised, now) ? std::exchange(held_, std::nullopt) : std::nullopt;
  }
  void clear() { held_.reset(); }

  ballot supported() const { return supported_; }

private:
  timing::milliseconds duration_;
  ballot supported_;
  time_point until_{};
  time_point slow_until_{};
  std::optional<question> held_;
  time_point held_until_{};
};

} // namespace synod
