// The Learn requests whose replies have not arrived.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/flow/backoff.hpp"
#include "synod/messages/roles.hpp"

#include <map>
#include <vector>

namespace synod {

/// A request stays open until its reply arrives, or until the answer to a reminder shows that the reply is lost. Time alone
/// closes no request, so a slow link carries each reply once.
///
/// Bounds: one request for each connected acceptor.
class learn_requests {
public:
  using time_point = backoff::time_point;

  struct request {
    node_id acceptor;
    uint64_t number;
    bool with_values; ///< false: ballots only
    bool is_reminder = false;
  };

  /// Returns a request with a new number. Requires `!is_open(acceptor)`.
  request open(node_id acceptor, bool with_values) {
    return open_.insert_or_assign(acceptor, entry{{acceptor, ++last_number_, with_values}}).first->second.sent;
  }
  bool is_open(node_id acceptor) const { return open_.contains(acceptor); }
  /// Call when the acceptor connects or disconnects.
  void forget(node_id acceptor) { open_.erase(acceptor); }

  void on_reply(schema::Learned::Reader reply) {
    auto found = open_.find(reply.getAcceptor());
    if (found == open_.end() || found->second.sent.number != reply.getNumber())
      return;
    mark_rare<"replica: notices a lost Learned">(reply.getKind() == schema::ReplyKind::NOTHING_PENDING);
    if (reply.getKind() == schema::ReplyKind::WAITS_FOR_DISK)
      ++found->second.disk_waits;
    else
      open_.erase(found);
  }

  /// Returns whether a reply can be expected: its node is not `lost`, and its disk is not stuck.
  bool awaits_reply(const node_set& lost) const {
    return std::ranges::any_of(open_, [&](auto& each) { return each.second.is_awaited(lost); });
  }
  /// The same for a reply with values.
  bool awaits_values(const node_set& lost) const {
    return std::ranges::any_of(open_, [&](auto& each) { return each.second.sent.with_values && each.second.is_awaited(lost); });
  }

  /// Returns the reminders that are due. Call periodically.
  std::vector<request> take_reminders(time_point now) {
    std::vector<request> due;
    for (auto& [acceptor, each] : open_) {
      if (!each.reminders.due(now))
        continue;
      if (each.reminders.next() != time_point{}) // The first call only starts the pause.
        due.push_back({acceptor, each.sent.number, false, true});
      each.reminders.tried(now);
    }
    return due;
  }

private:
  static constexpr std::chrono::milliseconds first_pause{100}, last_pause{400};
  static constexpr uint64_t max_disk_waits = 3; // answers, after which the disk counts as stuck

  struct entry {
    request sent;
    backoff reminders{first_pause, last_pause};
    uint64_t disk_waits = 0;

    bool is_awaited(const node_set& lost) const { return disk_waits < max_disk_waits && !lost.contains(sent.acceptor); }
  };

  std::map<node_id, entry> open_;
  uint64_t last_number_ = 0;
};

} // namespace synod
