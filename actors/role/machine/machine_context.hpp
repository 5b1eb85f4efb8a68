// The context that a state machine gets with each call.
#pragma once

#include "synod/actors/role/machine/key_groups.hpp"
#include "synod/messages/hash_key.hpp"
#include "synod/messages/position.hpp"

#include <cstdint>
#include <functional>
#include <string_view>

namespace synod {

class machine_attempt;

/// Receives the notifications of a state machine, while a batch is performed.
class notification_sink {
public:
  /// Copies `content`, and returns the notification's position.
  virtual position emit(std::string_view content) = 0;

protected:
  ~notification_sink() = default;
};

/// The circumstances of a call to a state machine. Within a batch, they are equal on all replicas. A query gets those of the
/// latest batch. Valid only during the call.
struct machine_context {
  int64_t now = 0;                   ///< the log time in milliseconds since 1970, which never decreases
  uint64_t slot = 0;                 ///< of the batch
  uint64_t session = 0;              ///< of the command that `apply` performs, or else 0; ids are never reused
  uint16_t version = 1;              ///< the version of the state machine that the cluster uses; rises only between batches
  notification_sink* sink = nullptr; ///< the destination of `emit`; null drops the notifications
  const std::function<void(std::string_view)>* on_warning = nullptr; ///< the destination of `warn`; null drops the warnings
  /// For the queries of a state on disk, and otherwise 0. Unlike the other fields, these two differ between replicas.
  int64_t idle_ms = 0;     ///< the time that has passed since `now`, by this replica's clock
  uint64_t query_seed = 0; ///< differs from that of the previous query
  uint16_t rules = 1;      ///< the version of Synod's rules that the cluster uses; equal on all replicas, like `version`
  machine_attempt* attempt = nullptr; ///< only for a state on disk; null if the call cannot be stopped
  /// `apply` sets this if its database has undone the write because of an error. Replicas compare how often that happens.
  bool has_failed_write = false;
  key_group group{}; ///< of this cluster; changes only with a restore from a backup
  /// The memory of this replica, to which a query may adapt its limits. 0 in a write, and if it is unknown.
  uint64_t memory_bytes = 0;
  hash_key secret{};      ///< the cluster's key, or none; see `machine_traits::needs_secret`
  int64_t elapsed_ms = 0; ///< only for `begin_batch`: the log time since the previous batch
  /// \cond
  bool takes_packed = false; // see `Operations` in client.capnp
  /// \endcond

  /// Sends a notification to the subscribers of every replica, and returns its position. The content must be deterministic.
  /// Throws `std::length_error` above `max_notification_bytes`.
  position emit(std::string_view content);

  /// Writes a warning into the log of each replica, and again in a replay. End `text` with a semicolon or with a field such as
  /// `user=anna`, because the replica appends `slot=N`. After 64 lines in five seconds, the replica only counts them.
  void warn(std::string_view text) const;

  /// Lets the node's other actors run, and then returns. A long `apply`, `end_transaction` or `query` should call this every few
  /// milliseconds, or it causes an election. Never call it in a destructor. Elsewhere it does nothing, and so
  /// in a state machine that may block.
  ///
  /// All other commands and queries wait. Meanwhile, the replica calls only `describe`, `work`, `next_deadline`, and the
  /// functions of `machine_limits` and of an existing `snapshot_source`. If the replica discards this state instead, `pause`
  /// throws an exception that is no `std::exception`.
  ///
  /// `activity` names the work for the problem `replica-busy`, as in "script 5f2b". It must not contain the data of clients.
  static void pause(std::string_view activity = {});
};

} // namespace synod
