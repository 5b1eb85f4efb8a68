// Gets a damaged log truncated.
#pragma once

#include "synod/actors/role/flow/backoff.hpp"
#include "synod/messages/configuration.hpp"

#include <map>
#include <optional>

namespace synod {

/// Decides when an acceptor in doubt asks for a comparison of states. A comparison makes all replicas take a snapshot, even in an
/// idle cluster. Two snapshots after the doubted slots truncate these slots, so the lost votes need not be fetched.
///
/// Bounds: one entry for each replica. A request is repeated with backoff, because it may abort a snapshot in progress.
class log_repair {
public:
  /// Returns `RepairLog.above` for a replica that sent `Durable` with `below` and `latest`, or `nullopt` if no request is due.
  std::optional<slot_number> on_report(const doubt& lost, node_id replica, slot_number below, slot_number latest,
                                       backoff::time_point now) {
    if (!lost || below > lost.max_slot)
      return std::nullopt;
    if (requests_.size() > configuration::max_nodes)
      requests_.clear();
    auto& last = requests_[replica];
    if (auto above = std::max(lost.max_slot, latest); above != last.above)
      last = {above};
    if (!last.retry.due(now))
      return std::nullopt;
    last.retry.tried(now);
    return last.above;
  }

private:
  struct request {
    slot_number above = 0;
    backoff retry{std::chrono::milliseconds{500}, std::chrono::seconds{60}};
  };

  std::map<node_id, request> requests_;
};

} // namespace synod
