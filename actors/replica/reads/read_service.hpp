// Answers the queries of a replica's clients.
#pragma once

#include "synod/actors/replica/clients/client_outbox.hpp"
#include "synod/actors/replica/comparison/state_comparison.hpp"
#include "synod/actors/replica/reads/local_reads.hpp"
#include "synod/actors/replica/reads/parallel_queries.hpp"
#include "synod/actors/replica/reads/read_rounds.hpp"
#include "synod/actors/replica/state/execution.hpp"
#include "synod/actors/role/environment.hpp"

namespace synod {

/// Handles Query, Highest and Leased. `read_rounds` decides when the state is recent enough for a query. This class then reads
/// the state, and puts the answers into the outbox.
///
/// Log time advances only with batches, so a state can contain data whose deadline has passed, for example without a leader.
/// Queries then wait for the empty batch that the proposing replica sends for a deadline. Hiding such data by the local clock
/// would let it reappear at another replica.
///
/// Bounds: those of `read_rounds`. Answering stops when flow control blocks the client, or the turn's work is used up.
class read_service {
public:
  using time_point = read_rounds::time_point;

  /// A query may miss a deadline that is this recent. Otherwise each deadline would delay reads for the time of a write.
  static constexpr std::chrono::milliseconds deadline_tolerance{100};

  /// The environment and the parts must outlive this object.
  read_service(environment& host, read_rounds& rounds, execution& state, runner& running, const state_comparison& comparison,
               client_outbox& outbox)
    : host_{host}, execution_{state}, runner_{running}, comparison_{comparison}, outbox_{outbox}, rounds_{rounds} {}

  /// `probed_at` is set for a node's probe; see `pending_read`.
  void on_query(const message<schema::Query>& query, const caf::strong_actor_ptr& client,
                std::optional<std::chrono::nanoseconds> probed_at = {});
  /// Drops the reads that the client no longer awaits, and replies if the replica is busy. `is_performing` means that decided
  /// commands wait for their turn, or that large values are in transit. If `is_machine_stalled`, all clients
  /// except that of the running query should leave.
  void on_awaiting(schema::Awaiting::Reader awaiting, const caf::strong_actor_ptr& client, bool is_performing,
                   bool is_machine_stalled = false);
  void on_highest(const message<schema::Highest>& highest, time_point now);
  void on_leased(const message<schema::Leased>& lease);

  /// Starts or retries a round if one is due. Returns its request and the acceptors that should get it, which may be none.
  std::pair<message<schema::AskHighest>, node_set> next_round(const node_set& connected, time_point now);
  /// Answers the queries whose read index is performed, unless they would miss a deadline. `present` is the log time that a new
  /// batch would have, or `nullopt` if that is unknown.
  void answer_ready(std::optional<int64_t> present, time_point now);
  /// Continues with the queries that flow control or the end of a turn has stopped.
  void answer_held();

  parallel_queries& parallel() { return parallel_; }
  local_reads& local() { return local_; }
  const local_reads& local() const { return local_; }
  void describe(status_entries& to) const;

private:
  time_point fresh_until(std::optional<int64_t> present, time_point now) const;
  void refuse(uint64_t number, const caf::strong_actor_ptr& client, std::string_view reason);
  bool may_take() const;
  void take_ready(time_point until);
  void take_held(const caf::strong_actor_ptr& client);
  void answer(pending_read query);
  void hold(pending_read query);
  void report_lease_expiry();

  environment& host_;
  event_reporter events_{host_, "replica"};
  execution& execution_;
  runner& runner_;
  const state_comparison& comparison_;
  client_outbox& outbox_;
  read_rounds& rounds_;
  parallel_queries parallel_{{execution_, runner_, rounds_, outbox_, comparison_}};
  local_reads local_;
  const caf::actor_control_block* answering_ = nullptr; // the client whose query runs or is paused
  std::optional<uint64_t> delayed_round_;               // for events only: the latest round when queries waited for log time
  std::chrono::nanoseconds lease_until_{0};             // for events only; 0 without a lease
};

} // namespace synod
