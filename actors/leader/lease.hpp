// The active leader's lease, which allows reads without a round trip to the acceptors.
#pragma once

#include "synod/messages/configuration.hpp"

#include <chrono>
#include <map>
#include <optional>

namespace synod {

/// Tracks the lease grants of the acceptors (PMMC section 4.5). During a grant, an acceptor promises no other leader's ballot.
/// While every promise quorum contains such an acceptor, no other leader can be elected. The active leader then knows every
/// slot that may be decided.
///
/// An acceptor measures `length` from receiving the request. The leader measures `held_for` from sending it, which is earlier.
/// Each clock's rate may be wrong by `drift`. In real time, the grant lasts at least length / (1 + drift), and the leader relies
/// on it for at most held_for / (1 - drift). `held_for` is chosen to make both equal.
class lease {
public:
  using time = std::chrono::nanoseconds; ///< of environment::boot_clock

  struct terms {
    std::chrono::milliseconds length{0}; ///< of a grant; 0 disables leases
    int64_t drift_per_million = 0;
  };

  explicit lease(terms leasing)
    : length_{leasing.length},
      held_for_{length_ * (million - leasing.drift_per_million) / (million + leasing.drift_per_million)} {}

  bool enabled() const { return length_.count() > 0; }

  /// Returns whether a renewal is due. The leader renews four times per `held_for`.
  bool due(time now) const { return enabled() && (!requested_at_ || now - *requested_at_ >= held_for_ / 4); }
  void on_requested(time now) { requested_at_ = now; }

  /// Records a grant for the request that was sent at `requested_at`. Returns false if that time is in the future.
  bool granted(node_id acceptor, time requested_at, time now) {
    if (requested_at > now)
      return false; // This leader cannot have sent the request.
    auto& known = granted_.try_emplace(acceptor, requested_at).first->second;
    known = std::max(known, requested_at);
    return true;
  }

  /// Returns how long the leader relies on a grant.
  time held_for() const { return held_for_; }

  /// Returns the acceptors whose grants are still valid, even with the maximum drift.
  node_set granting(time now) const {
    node_set result;
    for (auto& [acceptor, request] : granted_)
      if (now - request < held_for_)
        result.insert(acceptor);
    return result;
  }

  /// Returns when the lease expires without renewal, or 0 if the granting acceptors never satisfied `enough`.
  template <class Enough>
  time held_until(const Enough& enough) const {
    time latest{0};
    for (auto& [acceptor, request] : granted_)
      if (auto end = request + held_for_; end > latest && enough(granting(end - time{1})))
        latest = end;
    return latest;
  }

private:
  static constexpr int64_t million = 1'000'000;

  time length_;
  time held_for_;
  std::optional<time> requested_at_;
  std::map<node_id, time> granted_; // time of the latest request that each acceptor granted
};

} // namespace synod
