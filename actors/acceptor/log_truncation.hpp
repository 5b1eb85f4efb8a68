// Decides which slots an acceptor may drop.
#pragma once

#include "synod/messages/configuration.hpp"

#include <caf/actor_clock.hpp>

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <vector>

namespace synod {

/// Computes the first slot to keep from the replicas' snapshot reports (PMMC section 4.2). A slot may be dropped once f+1
/// replicas hold it in a durable snapshot, because one of them survives f failures.
///
/// A replica that fetches a snapshot will need the slots after it, and can reserve them for a limited time. So can a joining
/// replica, which is not a member.
///
/// Bounds: one report for each replica of the latest configuration, and `max_reservations`.
class log_truncation {
public:
  using time_point = caf::actor_clock::time_point;

  /// A reservation expires this long after its report.
  static constexpr std::chrono::seconds reservation_time{10};
  static constexpr size_t max_reservations = 128; ///< for all members and joiners; further ones are ignored

  /// A replica reports every second. After this time without a usable report, it counts as unable to take snapshots.
  static constexpr std::chrono::seconds max_silence{10};

  explicit log_truncation(configuration members) : members_{std::move(members)} {}

  /// Records that `replica` durably holds all slots below `below`, and reserves the slots from `keep_from` on (0 for none). The
  /// latest report replaces earlier ones even if it is lower: the replica may have lost a snapshot. Returns false and ignores
  /// `below` if the replica is not a member.
  bool on_report(node_id replica, slot_number below, slot_number keep_from, time_point now) {
    std::erase_if(reservations_, [&](auto& entry) { return entry.first == replica || entry.second.until <= now; });
    if (keep_from != 0 && reservations_.size() < max_reservations)
      reservations_[replica] = {keep_from, now + reservation_time};
    if (!members_.replicas().contains(replica))
      return false;
    reports_[replica] = below;
    return true;
  }

  void note_database_bytes(node_id replica, uint64_t bytes) {
    if (members_.replicas().contains(replica))
      database_bytes_[replica] = bytes;
  }
  /// Returns the size of the largest database, or 0 if the replicas have none.
  uint64_t database_bytes() const {
    uint64_t largest = 0;
    for (auto& [replica, bytes] : database_bytes_)
      largest = std::max(largest, bytes);
    return largest;
  }

  /// Records that `replica` is running and that its latest snapshot has not failed.
  void note_working(node_id replica, time_point now) {
    if (members_.replicas().contains(replica))
      worked_at_[replica] = now;
  }
  /// Starts the time in which replicas must report, for those that have no such time. Call it periodically.
  void expect_reports(time_point now) {
    for (auto replica : members_.replicas())
      worked_at_.try_emplace(replica, now);
  }
  /// Returns the replicas that are silent or cannot write snapshots, or an empty set if the others suffice for truncation.
  node_set awaited_replicas(time_point now) const {
    node_set failed;
    for (auto& [replica, when] : worked_at_)
      if (now - when >= max_silence)
        failed.insert(replica);
    return members_.replicas().size() - failed.size() < members_.durable_needed() ? failed : node_set{};
  }

  const configuration& members() const { return members_; }
  /// Counts only the replicas of `latest` from now on, because the snapshots of removed replicas will disappear.
  void reconfigure(configuration latest) {
    members_ = std::move(latest);
    auto was_removed = [this](auto& entry) { return !members_.replicas().contains(entry.first); };
    std::erase_if(reports_, was_removed);
    std::erase_if(worked_at_, was_removed);
    std::erase_if(database_bytes_, was_removed);
  }

  enum class reservations { honour, ignore };
  /// Returns the first slot to keep.
  slot_number first_kept(reservations reserved, time_point now) const {
    std::vector<slot_number> held;
    auto limit = UINT64_MAX;
    held.reserve(reports_.size());
    for (auto& [node, below] : reports_)
      held.push_back(below);
    for (auto& [node, wanted] : reservations_)
      if (reserved == reservations::honour && now < wanted.until)
        limit = std::min(limit, wanted.keep_from);
    auto needed = members_.durable_needed();
    if (needed == 0 || held.size() < needed)
      return 1;
    std::sort(held.begin(), held.end(), std::greater<>{});
    return std::max<slot_number>(1, std::min(held[needed - 1], limit));
  }

private:
  struct reservation {
    slot_number keep_from;
    time_point until;
  };

  configuration members_; // the latest known configuration
  std::map<node_id, slot_number> reports_;
  std::map<node_id, reservation> reservations_;
  std::map<node_id, time_point> worked_at_;
  std::map<node_id, uint64_t> database_bytes_;
};

} // namespace synod
