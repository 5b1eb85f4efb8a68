// The proposals of an active leader that are not known to be decided.
#pragma once

#include "synod/actors/role/flow/backoff.hpp"
#include "synod/messages/roles.hpp"

#include <map>

namespace synod {

/// First pause before the reminder of a p1a or p2a; pauses double up to `last_retry_pause`.
constexpr std::chrono::milliseconds first_retry_pause{200};
constexpr std::chrono::milliseconds last_retry_pause{2000};

/// The `proposals` of figure 7, with one commander for each slot (C1). Unlike in the paper, decided proposals are removed. The
/// class also tracks when each commander must send reminders, so that one timer serves all commanders.
template <class Commander>
class in_flight_proposals {
public:
  using time_point = backoff::time_point;

  struct proposal {
    message<schema::Pvalue> pvalue;
    Commander commander;
    time_point since;
    backoff retry;
  };

  size_t size() const { return proposals_.size(); }
  bool empty() const { return proposals_.empty(); }
  bool contains(slot_number slot) const { return proposals_.contains(slot); }
  /// Returns the proposal for `slot`, or null if there is none.
  const proposal* find(slot_number slot) const {
    auto found = proposals_.find(slot);
    return found == proposals_.end() ? nullptr : &found->second;
  }
  /// Returns the slot after the highest proposal, or 0 if there is no proposal.
  slot_number end_slot() const { return proposals_.empty() ? 0 : proposals_.rbegin()->first + 1; }

  // In the order of slots.
  auto begin() const { return proposals_.begin(); }
  auto end() const { return proposals_.end(); }

  /// Adds a proposal whose p2a's were just sent. Returns false, and changes nothing, if the slot already has a proposal.
  bool insert(slot_number slot, message<schema::Pvalue> pvalue, Commander commander, time_point now) {
    backoff retry{first_retry_pause, last_retry_pause};
    auto [entry, fresh] = proposals_.try_emplace(slot, proposal{std::move(pvalue), std::move(commander), now, retry});
    if (!fresh)
      return false;
    entry->second.retry.tried(now);
    first_due_ = std::min(first_due_, entry->second.retry.next());
    return true;
  }

  /// Returns false if the slot had no proposal.
  bool erase(slot_number slot) { return proposals_.erase(slot) > 0; }

  /// Calls `notify` for each proposal whose reminder is due, the lowest slot first. Costs one comparison if none is due.
  template <class Notify>
  void remind(time_point now, Notify notify) {
    if (now < first_due_)
      return;
    first_due_ = time_point::max();
    for (auto& [slot, proposal] : proposals_) {
      if (proposal.retry.due(now)) {
        notify(proposal);
        proposal.retry.tried(now);
      }
      first_due_ = std::min(first_due_, proposal.retry.next());
    }
  }

private:
  std::map<slot_number, proposal> proposals_;
  time_point first_due_ = time_point::max(); // no reminder is due earlier
};

} // namespace synod
