// Rules that depend on a replica's condition and lag. replica_condition.hpp measures both.
#pragma once

#include "synod/actors/role/timing.hpp"
#include "synod/messages/replica.capnp.h"

#include <spdlog/fmt/fmt.h>

#include <optional>
#include <string>

namespace synod {

/// The lag of a replica that has not seen when the others passed it, as after a restart, or that needs a snapshot.
constexpr uint32_t unknown_lag_ms = UINT32_MAX;

constexpr bool is_serving(schema::ReplicaCondition condition) {
  return condition == schema::ReplicaCondition::CURRENT || condition == schema::ReplicaCondition::WORKING;
}

/// Returns whether the other replicas should forward their requests to this one. It proposes only within `window` slots of its
/// slot_out (R5). A full window without lag is no fault, unless another replica `is_far_ahead`.
/// A replica that lags within the window also stays, because an election would send the missing values again.
inline bool can_propose(schema::Performed::Reader report, uint64_t window) {
  auto only_lags = report.getCondition() == schema::ReplicaCondition::BEHIND && report.getLagMs() != unknown_lag_ms;
  return (is_serving(report.getCondition()) || only_lags) && (report.getLagMs() == 0 || report.getMissing() < window);
}

/// Returns whether a replica at `other` should propose instead of one with a full window at `own`. Under overload, all windows
/// are full, and each replica is sometimes a few slots ahead. A change would then gain nothing.
constexpr bool is_far_ahead(uint64_t other, uint64_t own, uint64_t window) {
  return other > own + window / 2;
}

/// Returns why an operator's command must not rely on a replica, as in "is stalled", or `nullopt` if it may.
/// `report` is a Performed or a Health.
std::optional<std::string> why_not_caught_up(const auto& report) {
  switch (report.getCondition()) {
    case schema::ReplicaCondition::QUARANTINED:
      return "is quarantined";
    case schema::ReplicaCondition::LOADING:
      return "is loading a snapshot";
    case schema::ReplicaCondition::STALLED:
      return "is stalled";
    default:
      break;
  }
  auto lags = timing::milliseconds{report.getLagMs()} >= timing::small_lag;
  if (lags && report.getLagMs() != unknown_lag_ms)
    return fmt::format("lags by {} s", report.getLagMs() / 1000);
  if (lags || !is_serving(report.getCondition()))
    return "is catching up";
  return std::nullopt;
}

} // namespace synod
