#include "synod/actors/replica/reads/read_service.hpp"

#include "synod/actors/replica/reads/query_sink.hpp"

namespace synod {

void read_service::on_query(const message<schema::Query>& query, const caf::strong_actor_ptr& client,
                            std::optional<std::chrono::nanoseconds> probed_at) {
  if (comparison_.is_quarantined()) // After a refusal, the client would not try another replica.
    events_.ignored("Query", "this replica is quarantined", {{"number", query->getNumber()}});
  else if (query->getOperations().getCount() > max_operations)
    refuse(query->getNumber(), client, "it has too many operations");
  else if (client == local_.reader())
    rounds_.add_local(query, client);
  else if (!rounds_.add(query, client, probed_at))
    refuse(query->getNumber(), client, "too many bytes of reads are waiting");
}

void read_service::on_awaiting(schema::Awaiting::Reader awaiting, const caf::strong_actor_ptr& client, bool is_performing,
                               bool is_machine_stalled) {
  rounds_.drop_before(client, awaiting.getNumber(), awaiting.getFirst());
  parallel_.stop_unwanted();
  auto is_answering = client.get() == answering_; // If this client left, its slow query would block the next replica too.
  is_performing = is_answering || (is_performing && !is_machine_stalled);
  auto is_reading = (!execution_.can_read() && rounds_.holds(client) && !is_machine_stalled) || parallel_.has(client);
  if (!(is_performing || is_reading) || comparison_.is_quarantined())
    return;
  builder<schema::Busy> reply;
  reply->setDelaysWrites(is_performing);
  outbox_.add(client, reply.finish());
}

void read_service::refuse(uint64_t number, const caf::strong_actor_ptr& client, std::string_view reason) {
  if (!outbox_.can_refuse(client))
    return events_.ignored("Query", "flow control allows no reply to this client", {{"number", number}});
  events_.refused("Query", reason, {{"number", number}, {"waiting_bytes", rounds_.bytes()}});
  builder<schema::QueryReplies> reply;
  reply->setNumber(number);
  reply->setRefused(true);
  outbox_.add(client, reply);
}

void read_service::on_highest(const message<schema::Highest>& highest, time_point now) {
  if (!rounds_.on_highest(highest->getAcceptor(), highest->getRound(), highest->getSlot(), execution_.slot_out(), now))
    events_.ignored("Highest", "its round is not in flight",
                    {{"acceptor", node_ref{highest->getAcceptor()}}, {"round", highest->getRound()}});
}

// Leased: the local leader reports until when it holds a lease, by this host's boot clock, and which slots may be decided.
void read_service::on_leased(const message<schema::Leased>& lease) {
  rounds_.on_leased(lease);
  if (!events_.enabled())
    return;
  report_lease_expiry();
  std::chrono::nanoseconds until{lease->getUntil()};
  if (until.count() > 0 && until <= host_.boot_clock())
    return events_.ignored("Leased", "it arrived after the end of the lease");
  auto had_lease = std::exchange(lease_until_, until).count() > 0;
  if (had_lease && until.count() == 0)
    events_.changed("reading without a lease", "the leader withdrew the lease");
  else if (!had_lease && until.count() > 0)
    events_.changed("reading with a lease", "the local leader holds one");
}

void read_service::report_lease_expiry() {
  if (lease_until_.count() == 0 || host_.boot_clock() < lease_until_)
    return;
  lease_until_ = {};
  events_.changed("reading without a lease", "the lease expired");
}

std::pair<message<schema::AskHighest>, node_set> read_service::next_round(const node_set& connected, time_point now) {
  report_lease_expiry();
  if (rounds_.may_be_leased())
    rounds_.use_lease(host_.boot_clock(), now);
  auto acceptors = rounds_.to_ask(connected, execution_.slot_out(), now);
  if (acceptors.empty())
    return {};
  builder<schema::AskHighest> request;
  request->setRound(rounds_.round());
  return {request.finish(), std::move(acceptors)};
}

void read_service::answer_ready(std::optional<int64_t> present, time_point now) {
  if (answering_ || !may_take()) // Later reads of the same client must not overtake a paused one.
    return;
  auto until = fresh_until(present, now);
  if (execution_.can_read() && rounds_.can_take(execution_.slot_out(), until))
    runner_.start_queries([this, until] { take_ready(until); });
  else
    take_ready(until);
  auto waits_for_time = until < now && execution_.can_read() && rounds_.has_ready(execution_.slot_out());
  if (waits_for_time && std::exchange(delayed_round_, rounds_.round()) != rounds_.round()) {
    mark_rare<"replica: a read waits for log time">();
    events_.delayed("Query", present ? "log time must pass a deadline first" : "no leader has reported cluster time");
  }
}

/// A user's reads have no limit on their work. Held reads are served in turns, so that no client waits for all of another one.
bool read_service::may_take() const {
  return execution_.can_read() || runner_.is_timed();
}

void read_service::take_ready(time_point until) {
  for (std::optional<pending_read> next; may_take() && (next = rounds_.take(execution_.slot_out(), until));)
    if (rounds_.holds(next->from) || !execution_.can_read())
      hold(std::move(*next));
    else
      answer(std::move(*next));
}

/// Returns the latest start of a query that the state may answer. The result is never stored, because cluster time may be wrong
/// and then corrected.
read_service::time_point read_service::fresh_until(std::optional<int64_t> present, time_point now) const {
  auto& state = execution_.state();
  auto deadline = state.machine.next_deadline();
  if (!deadline)
    return time_point::max();
  if (!present)
    return time_point::min();
  // A deadline before log time has taken effect already. Waiting until all such data is removed would starve the reads.
  std::chrono::milliseconds overdue{*present - std::max(*deadline, state.log_time)};
  return now + deadline_tolerance - std::clamp<std::chrono::milliseconds>(overdue, {}, std::chrono::years{1});
}

void read_service::answer(pending_read query) {
  if (comparison_.is_quarantined()) {
    events_.ignored("Query", "this replica is quarantined", {{"number", query.content->getNumber()}});
    return rounds_.done(query);
  }
  query_sink sink{outbox_, query};
  answering_ = query.from.get();
  query.first = execution_.answer(*query.content, query.first, sink);
  answering_ = nullptr;
  if (query.probed_at) // Its read index is performed, even if flow control delays the answer.
    local_.on_probe_answered(*query.probed_at);
  // A read that was never held may contain several streams. Holding splits it, and its next attempt parks it.
  if (execution_.has_met_slow_query() && query.stream)
    parallel_.add(std::move(query), runner_.now());
  else if (query.first < query.content->getOperations().getCount())
    hold(std::move(query));
  else
    rounds_.done(query);
}

void read_service::hold(pending_read query) {
  events_.delayed("Query", execution_.can_read() ? "the client must acknowledge earlier replies first" : "other actors run first",
                  {{"number", query.content->getNumber()}, {"answered", query.first}});
  auto client = query.from;
  rounds_.hold(std::move(query));
  rounds_.end_turn(client);
}

void read_service::answer_held() {
  if (execution_.can_read() && rounds_.holds_any([this](auto& client) { return outbox_.can_answer_queries(client); }))
    runner_.start_queries([this, all = rounds_.holding()] {
      for (auto& client : all)
        take_held(client);
    });
}

void read_service::take_held(const caf::strong_actor_ptr& client) {
  while (execution_.can_read() && outbox_.can_answer_queries(client)) {
    auto next = rounds_.take_held(client);
    if (!next)
      return;
    answer(std::move(*next));
  }
  rounds_.end_turn(client);
}

void read_service::describe(status_entries& to) const {
  to.counter("reads", execution_.reads(), "Reads that were answered without a slot, including the probes of nodes")
    .counter("read rounds", rounds_.round(), "Rounds in which the acceptors were asked for their highest slot")
    .counter("leased read rounds", rounds_.leased_rounds(), "Rounds that a lease has saved")
    .histogram("read round duration", rounds_.round_times(), "Time until a quorum has answered a read round");
  parallel_.describe(to);
}

} // namespace synod
