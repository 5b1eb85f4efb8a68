// Linearizable reads, which take no slot.
#pragma once

#include "synod/actors/replica/reads/held_reads.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/flow/backoff.hpp"
#include "synod/actors/role/timing.hpp"
#include "synod/messages/roles.hpp"
#include "synod/messages/status.hpp"

#include <deque>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

namespace synod {

/// Holds queries until the replica's state is recent enough to answer them (PMMC section 4.5). A query passes these stages:
///
/// 1. Waiting. One round serves all waiting queries. It starts when none is in flight, or `max_wait` after the last one.
/// 2. In a round. A quorum of acceptors reports its highest accepted slot. One round in each `timing::probe_interval` asks all
///    acceptors, as does a retry after four times the usual duration. The other rounds ask the quorum that answered first then.
/// 3. Indexed. No earlier decision is above that slot (the read index), so the query is answered once that slot is performed.
/// 4. Held, only if flow control or the end of a turn delays the reply. See held_reads.hpp for the order.
///
/// While the local leader holds a lease, it provides the read index and no round is needed. A local read (`local_reads`) starts
/// at the end of stage 3.
///
/// Bounds: `max_rounds` in flight, and `limit_bytes` of queries. A client with held queries is refused from half of that limit.
class read_rounds {
public:
  using client = caf::strong_actor_ptr; ///< stored and returned; this class sends nothing
  using time_point = backoff::time_point;

  static constexpr std::chrono::microseconds max_wait{1000}; ///< the longest batching delay before a round starts

  using read = pending_read;

  read_rounds(configurations members, size_t limit_bytes);

  /// Call when a new configuration was decided. Indexed queries repeat their round to include its acceptors (section 4.5).
  void reconfigure(const configurations& members) { members_ = members; }

  /// Adds a query. Returns false if it would exceed the byte limit.
  bool add(const message<schema::Query>& query, const client& from, std::optional<std::chrono::nanoseconds> probed_at = {});
  /// Adds a query that needs no round. Only its client limits its bytes, because the other queries may lack a majority. The
  /// caller must `take` all such queries in each turn, or they would starve the others. `read_service` does so for timed
  /// machines.
  void add_local(const message<schema::Query>& query, const client& from);

  /// Starts or retries a round if one is due. Returns the acceptors that should receive AskHighest with the number `round()`.
  /// Call after `add` and `on_highest`, at `next_round_time`, and at `retry_time`.
  node_set to_ask(const node_set& connected, slot_number slot_out, time_point now);
  uint64_t round() const { return round_; }
  /// Returns when the next round starts, or `nullopt` if no query waits for the batching delay.
  std::optional<time_point> next_round_time() const;
  /// Returns when the oldest round in flight is retried, or `nullopt` if there is none.
  std::optional<time_point> retry_time() const { return rounds_.empty() ? std::nullopt : std::optional{retry_.next()}; }
  /// Makes a retry due at once, because a newly connected acceptor may complete the quorum.
  void on_acceptor() { retry_ = backoff{first_pause(), last_pause}; }
  /// Records an acceptor's reply. Returns false if it counts for no round in flight.
  bool on_highest(node_id acceptor, uint64_t round, slot_number highest, slot_number slot_out, time_point now);

  /// Stores the local leader's latest lease report.
  void on_leased(message<schema::Leased> lease) { leased_ = std::move(lease); }
  /// Returns whether `use_lease` could have an effect. Saves reading the boot clock otherwise.
  bool may_be_leased() const { return leased_ && leased_->getUntil() > 0 && (!waiting_.empty() || !rounds_.empty()); }
  /// Indexes all pending queries without a round, if the lease is valid for the latest configuration.
  void use_lease(std::chrono::nanoseconds boot_clock, time_point now);
  uint64_t leased_rounds() const { return leased_rounds_; }
  const latency_histogram& round_times() const { return round_times_; }

  /// Returns the next query that the state at `slot_out` can answer, or `nullopt` if there is none. Pass the query to `done` or
  /// `hold`; its bytes count until `done`. A query stays if its round has started after `fresh_until`.
  std::optional<read> take(slot_number slot_out, time_point fresh_until = time_point::max());
  /// Returns whether the read index of some query is below `slot_out`.
  bool has_ready(slot_number slot_out) const {
    return !answerable_.empty() || (!indexed_.empty() && indexed_.front().highest < slot_out);
  }
  /// Returns whether such a query has also started by `fresh_until`.
  bool can_take(slot_number slot_out, time_point fresh_until) const {
    return !answerable_.empty() || (has_ready(slot_out) && indexed_.front().started <= fresh_until);
  }
  /// Returns whether `to_ask` would start or retry a round.
  bool must_ask(time_point now) const {
    return (!waiting_.empty() && may_start_round(now)) || (!rounds_.empty() && retry_.due(now));
  }
  /// Returns true if there is neither a query nor a round.
  bool is_idle() const { return bytes_ == 0 && rounds_.empty() && answerable_.empty() && held_.empty(); }
  void done(const read& query);
  /// Keeps a query whose remaining answers are blocked by flow control.
  void hold(read query);
  bool holds(const client& from) const { return held_.contains(from); }
  /// Returns whether `test` is true for any client that `holding` would return.
  bool holds_any(auto test) const {
    return std::ranges::any_of(held_, [&](auto& entry) { return entry.second.reads.can_take() && test(entry.first); });
  }
  /// Returns the clients with held queries that are not parked, starting with the one that has waited longest for a `take_held`.
  std::vector<client> holding() const;
  /// Removes and returns the client's next held query, or `nullopt` if there is none.
  std::optional<read> take_held(const client& from);
  /// Lets the client's next stream continue.
  void end_turn(const client& from);
  /// See `held_reads` for these three functions.
  void park(read query);
  void unpark(const client& from, uint32_t stream);
  read* parked(const client& from, uint32_t stream);
  /// Drops a client's queries with a lower `number`, and the operations before `first` in the query with that number.
  void drop_before(const client& from, uint64_t number, unsigned first);
  /// Drops the held queries of a terminated client.
  void forget(const caf::actor_addr& ended);

  /// Returns the highest slot_out that any query has needed, or 0 if there was none.
  slot_number waits_for() const { return waits_for_; }
  size_t bytes() const { return bytes_; }
  void clear();

private:
  static constexpr std::chrono::milliseconds min_first_pause{5}, max_first_pause{100}; // until a round is retried
  static constexpr std::chrono::milliseconds last_pause{1000};
  static constexpr auto& max_rounds = shrinkable<"replica: read rounds in flight", 128, 2>();

  /// A round in flight.
  struct asked_round {
    uint64_t number;
    std::vector<read> reads;
    time_point started;
    bool asks_all;
    node_set replied{};
    slot_number highest = 0; // among the replies
  };

  /// Queries with a known read index.
  struct answered_round {
    slot_number highest;
    uint64_t configuration; // number of the latest configuration when the round completed
    time_point started;
    std::vector<read> reads;
  };

  struct held_client {
    held_reads reads;
    uint64_t turn = 0; // the lowest is next
  };

  bool complete(const asked_round& in_flight, slot_number slot_out) const;
  bool may_start_round(time_point now) const;
  bool should_ask_all(const node_set& connected, slot_number slot_out, time_point now) const;
  std::chrono::milliseconds first_pause() const;
  void restart_retry(time_point now);
  void ask_again();
  void index_first(time_point now);
  void index(slot_number highest, time_point started, std::vector<read> reads);
  std::vector<read> take_asked();

  configurations members_;
  size_t limit_bytes_;
  size_t bytes_ = 0;
  std::vector<read> waiting_;          // for the next round
  std::deque<asked_round> rounds_;     // in flight, oldest first
  std::deque<answered_round> indexed_; // until slot_out has passed the slot
  std::vector<read> answerable_;       // in reverse order
  std::unordered_map<client, held_client> held_;
  uint64_t last_turn_ = 0;
  message<schema::Leased> leased_; // null before the first report
  uint64_t round_ = 0;
  uint64_t leased_rounds_ = 0;
  time_point last_start_{}; // start of the last round
  time_point asked_all_at_{};
  node_set nearest_;                               // completed the latest round that asked all acceptors
  std::optional<time_point::duration> round_time_; // moving average
  latency_histogram round_times_;
  backoff retry_{max_first_pause, last_pause};
  slot_number waits_for_ = 0;
};

} // namespace synod
