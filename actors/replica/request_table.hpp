// The requests that a replica has accepted and not performed.
#pragma once

#include "synod/actors/replica/state/execution.hpp"
#include "synod/actors/role/flow/backoff.hpp"
#include "synod/messages/reminder.hpp"

#include <map>
#include <utility>
#include <vector>

namespace synod {

/// `requests` of the paper's figure 1, with the state of each: requests of this replica's clients, and those that other replicas
/// have forwarded to be proposed here. A session's requests are ordered by cid, without repetitions. Each request is
///
/// - early: an earlier request of its session is missing;
/// - queued: it will be proposed here, or forwarded to the replica that proposes, in the order of the queue;
/// - held: it will be queued after a snapshot (`write_hold`), and counts in `queued_bytes`;
/// - sent: it is in a proposal of this replica, or was forwarded.
///
/// Performed requests leave the table. The oldest forwarded request causes reminders, with exponential backoff. Each
/// session and each open request has its own backoff, which is reset when one of its requests is performed.
///
/// Bounds: `limit_bytes` of clients' requests; further ones are refused. Later requests of the same session are refused too,
/// until the refused one is repeated, because they could not be performed before it. A request from another replica is dropped
/// while `limit_bytes` are queued; that replica sends reminders. At most `max_series` sessions have requests here.
class request_table {
public:
  using request = message<schema::Request>;
  using client = caf::strong_actor_ptr; ///< stored and returned; the table never sends to it
  using time_point = backoff::time_point;

  enum class outcome {
    taken,
    repeated, ///< already in the table; the results go to the client that sent it last
    refused,
  };

  /// `performed` provides each session's next cid, and must outlive the table.
  request_table(const execution& performed, size_t limit_bytes) : performed_{performed}, limit_bytes_{limit_bytes} {}

  // `next_cids_known` is false while slots from an earlier proposer are not performed. These slots may contain a session's
  // missing requests, so a request that seems to be early may be the next one, and is queued.

  /// Adds a request of a client, or a forwarded one (`from` is null), which is dropped if it is early. `may_take` is false if
  /// there is another reason to refuse new requests.
  outcome add(const request& request, const client& from, bool may_take, bool next_cids_known);
  /// Returns why `add` last refused a request. Valid only if that call had `may_take` set.
  const char* refusal_reason() const { return refusal_reason_; }

  // -- the queue

  /// Returns the first queued request, or null if there is none.
  const request* next();
  /// Dequeues the first request and marks it as sent. `slot` is the slot of its proposal, or 0 if it is forwarded.
  request take(slot_number slot, time_point now);
  /// While `on`, the queue has no request with commands for the state machine.
  void hold_writes(bool on) {
    if (std::exchange(holds_writes_, on) != on)
      requeue_waiting();
  }
  size_t queued() const { return queue_.size(); }
  size_t queued_bytes() const { return queued_bytes_; }
  /// Returns how many commands `add` has ever taken.
  uint64_t arrived_commands() const { return arrived_commands_; }

  // -- outcomes of requests

  /// Another value was decided for the proposal's slot. The proposal's requests are put at the front of the queue.
  void on_lost(const message<schema::Pvalue>& proposal);
  /// The session's commands below `next_cid` were performed.
  void on_performed(uint64_t session, uint64_t next_cid, time_point now);
  /// A request of a session was decided in this slot before its turn, and was skipped.
  void on_too_early(uint64_t session, uint64_t cid, slot_number slot);
  /// A session has ended, or is fenced. Returns the client that still waits for it here, or null.
  client on_ended(uint64_t session) {
    remove({schema::Request::CLOSE, session});
    return remove({schema::Request::COMMANDS, session});
  }
  /// An open request was performed. Returns the client that waits for it here, or null.
  client on_opened(uint64_t number) { return remove({schema::Request::OPEN, number}); }
  void on_configured() { remove({schema::Request::CONFIGURATION, 0}); }

  /// Queues every request of a client again, because another replica proposes now or a snapshot was installed. Drops the
  /// requests of other replicas. Removes and returns, with their clients, the requests that have been performed and those whose
  /// session has ended.
  std::vector<std::pair<request, client>> queue_all(bool next_cids_known);
  /// Removes sessions that have no requests here and do not exist in the replicated state.
  void forget_unknown();
  void clear();

  // -- reminders

  /// Returns the reminders that are due for forwarded requests. If this replica `proposes`, the proposer has its own.
  std::vector<message<schema::Reminder>> take_reminders(bool proposes, bool next_cids_known, time_point now);
  /// Returns why another replica should not forward the request again, or `nullopt` if `add` would take it.
  std::optional<std::string_view> needs_no_copy(schema::RequestName::Reader name, bool next_cids_known) const;
  /// Queues the request again, and also the later ones of its session, which were dropped as early. Returns false if the request
  /// is performed, or was sent again after that reminder.
  bool on_resend(schema::Reminder::Reader reminder, bool next_cids_known);

  // -- observers

  /// Returns the client that waits here for a session's results, or null if there is none.
  client client_of(uint64_t session) const;
  /// Returns false for a session that is opened in a later slot, although it does not exist either.
  bool has_ended(uint64_t session) const {
    return !performed_.sessions().known(session) && session / max_requests < performed_.slot_out();
  }
  size_t bytes() const { return bytes_; }
  size_t client_bytes() const { return client_bytes_; } ///< the part of `bytes` from this replica's own clients

private:
  /// The key of a series: a session, or a single request that opens or closes a session or changes the configuration.
  using series_key = std::pair<schema::Request::Which, uint64_t>;
  enum class state { early, queued, held, sent };
  struct entry {
    request content;
    bool is_own = false; // sent by a client of this replica
    state stage = state::early;
    slot_number slot = 0; // of its proposal
    int64_t position = 0; // in the queue
    uint32_t copy = 0;    // for `Reminder.copy`
  };
  struct series {
    client from;                       // null if all requests came from other replicas
    std::map<uint64_t, entry> entries; // by first cid
    uint64_t refused = 0;              // the lowest refused cid until it is accepted, otherwise 0
    backoff retry{first_pause, last_pause};
  };
  using entry_iterator = std::map<uint64_t, entry>::iterator;
  using request_key = std::pair<series_key, uint64_t>; // the series and the request's first cid

  static constexpr std::chrono::milliseconds first_pause{300};
  static constexpr std::chrono::milliseconds last_pause{5000};
  static constexpr size_t max_series = 2 * session_table::limit;

  static series_key series_key_of(schema::Request::Reader request);
  static series_key series_key_of(schema::RequestName::Reader name) {
    return {name.getCount() == 0 ? schema::Request::OPEN : schema::Request::COMMANDS, name.getNumber()};
  }
  static uint64_t first_cid(schema::Request::Reader request) {
    return request.isCommands() ? request.getCommands().getFirstCid() : 0;
  }
  static uint64_t end_cid(schema::Request::Reader request);
  outcome refuse(const char* reason);
  entry* find(const request_key& key);
  bool is_next(const series_key& key, const series& group, entry_iterator position, bool next_cids_known) const;
  void queue_from(const series_key& key, series& group, entry_iterator first, bool next_cids_known);
  void queue(const request_key& key, entry& stored, int64_t position);
  bool must_hold(const request_key& key) const;
  void requeue_waiting();
  void set_early(entry& stored);
  void erase(series& group, entry_iterator position);
  client remove(const series_key& key);

  const execution& performed_;
  size_t limit_bytes_;
  size_t bytes_ = 0;
  size_t client_bytes_ = 0;
  size_t queued_bytes_ = 0;
  uint64_t arrived_commands_ = 0;
  std::map<series_key, series> all_;
  std::map<int64_t, request_key> queue_;
  bool holds_writes_ = false;
  const char* refusal_reason_ = "";
};

} // namespace synod
