// The gateway's side of receipts.
#pragma once

#include "synod/apps/store/protocol/store_contract.hpp"

#include <map>
#include <vector>

namespace synod {

/// Knows which client holds which receipt, and collects the *settlements* for `for_gateways::settle`. A job is confirmed only
/// with evidence that the client has it. Any other element must never be delivered twice, so it is confirmed when it is written
/// to the socket. An element that is not confirmed returns to its key. Each attempt of a blocking pop gets a number, and each
/// attempt without a reply is settled.
///
/// Bounds: above `max_per_client`, which only a pipeline reaches, the client's oldest job is confirmed. The unwritten output of a
/// connection limits its other elements. No attempt starts while `max_unsent` settlements wait. The session limits those in
/// flight.
class receipt_tracker {
public:
  using time_point = std::chrono::steady_clock::time_point;

  static constexpr size_t max_per_client = 4096;
  static constexpr size_t max_unsent = 65536;
  static constexpr size_t max_per_command = 1024;
  static constexpr std::chrono::milliseconds max_confirmation_delay{100};
  static constexpr std::chrono::milliseconds retry_pause{500};
  /// Celery stores each task through another connection, and drops the task if that fails. It gets this time for that write.
  static constexpr std::chrono::seconds time_to_store{1};
  /// After a refusal by an earlier version of the store, pops that it knows no receipts for ask again after this time.
  static constexpr std::chrono::seconds version_check_interval{1};

  /// A log that is restored from survivors has only one session, so the numbers should differ between all runs of all gateways.
  /// `time_to_fail` must exceed the longest wait of a command.
  receipt_tracker(uint64_t random, std::chrono::milliseconds time_to_fail)
    : time_to_fail_{time_to_fail}, next_number_{random / 4} {}

  bool allows_attempt() const { return !is_draining_ && unsent_.size() < max_unsent; }
  /// Returns whether an attempt of this command asks for a receipt.
  bool asks_for_receipt(std::string_view command, time_point now) const;
  /// Returns the number for the client's next attempt. It stays the same until an attempt has a result.
  uint64_t begin_attempt(uint64_t client) { return attempts_.try_emplace(client, next_number_++).first->second; }
  /// Accepts the reply to any attempt. Returns the part that is meant for the client.
  schema::Reply::Reader on_reply(uint64_t client, schema::Reply::Reader reply, time_point now);
  /// Call when a blocking command ends.
  void end_command(uint64_t client);

  /// Returns whether the client's output has an element that is no job.
  bool has_unwritten(uint64_t client) const { return !unwritten_.empty() && unwritten_.contains(client); }
  /// Call when the socket has accepted all output of the client.
  void on_written(uint64_t client, time_point now);

  /// Returns whether the client has an unconfirmed job.
  bool is_held_by(uint64_t client) const { return !held_.empty() && held_.contains(client); }
  /// Confirms all jobs of the client.
  void confirm(uint64_t client, time_point now);
  /// Call when a client has read everything and closed. Confirms its receipts, unless a fault followed within `time_to_fail`.
  void on_orderly_close(uint64_t client, time_point now);
  /// Call when commands of clients may have failed, on any node.
  void on_fault(time_point now);
  /// Returns the elements of a disconnected client to their keys.
  void remove(uint64_t client);

  /// Allows no further attempt, because the gateway will stop.
  void drain() { is_draining_ = true; }
  /// Returns whether no attempt is in flight, and all receipts are older than `time_to_store`.
  bool is_drained(time_point now) const;

  struct command {
    uint64_t id;
    std::vector<std::string> words;
  };
  /// Returns the next command to submit, or `nullopt`. Confirmations wait a moment for another write, whose slot they share.
  std::optional<command> next_command(bool has_other_writes, time_point now);
  /// A command that has failed is repeated, also in the next session.
  void on_outcome(uint64_t id, bool is_performed, time_point now);
  bool has_unsent() const { return !unsent_.empty(); }
  bool is_settled() const { return unsent_.empty() && in_flight_.empty(); }

private:
  struct settlement {
    uint64_t number;
    int64_t checksum = redis::for_gateways::no_checksum;
  };
  struct holder {
    std::vector<settlement> confirmations;
    time_point popped_at; // the latest time
    bool saw_fault = false;
  };

  void settle(settlement added, time_point due);

  std::chrono::milliseconds time_to_fail_;
  uint64_t next_number_;
  std::map<uint64_t, uint64_t> attempts_;                 // the numbers without a result, by client
  std::map<uint64_t, holder> held_;                       // jobs, by client
  std::map<uint64_t, std::vector<settlement>> unwritten_; // other elements, by client
  time_point next_version_check_{};
  bool has_popped_since_fault_ = false;
  bool is_draining_ = false;

  std::vector<settlement> unsent_;
  time_point due_{}; // of `unsent_`
  time_point paused_until_{};
  std::map<uint64_t, std::vector<settlement>> in_flight_; // by the id of their command
  uint64_t next_id_ = 0;
};

} // namespace synod
