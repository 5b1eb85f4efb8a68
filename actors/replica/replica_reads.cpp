// Part of class replica: linearizable reads.
#include "synod/actors/replica/replica.hpp"

namespace synod {

/// Sends the answers to a query to its client.
class replica::query_sink : public reply_sink<query_format> {
public:
  query_sink(replica& self, const pending_read& query)
    : self_{self}, client_{query.from}, offset_{query.offset}, is_held_{query.stream.has_value()} {}
  bool can_send() override { return !is_turn_over_ && self_.clients_.can_send_query_replies(client_, self_.clock().now()); }
  void send(builder<schema::QueryReplies>& part) override {
    part->setFirst(offset_ + part->getFirst());
    self_.send_to_client(client_, part);
    is_turn_over_ = is_held_;
  }

private:
  replica& self_;
  const caf::strong_actor_ptr& client_;
  unsigned offset_;
  bool is_held_;
  bool is_turn_over_ = false; // of the query's stream (held_reads.hpp)
};

// Query: a read, which takes no slot (section 4.5).
void replica::on_query(const message<schema::Query>& query) {
  auto client = current_sender();
  if (!client)
    return events_.ignored("Query", "it has no sender", {{"number", query->getNumber()}});
  if (query->getIsProbe() && !execution_->members().empty())
    send(caf::actor_cast<node_actor>(client), progress_report());
  if (is_quarantined()) // After a refusal, the client would not try another replica.
    return events_.ignored("Query", "this replica is quarantined", {{"number", query->getNumber()}});
  if (query->getOperations().getCount() > max_operations)
    return refuse_query(query->getNumber(), client, "it has too many operations");
  if (!reads_.add(query, client))
    return refuse_query(query->getNumber(), client, "too many bytes of reads are waiting");
  serve_reads();
}

void replica::refuse_query(uint64_t number, const caf::strong_actor_ptr& client, std::string_view reason) {
  if (!clients_.can_send_refusals(client))
    return events_.ignored("Query", "flow control allows no reply to this client", {{"number", number}});
  events_.refused("Query", reason, {{"number", number}, {"waiting_bytes", reads_.bytes()}});
  builder<schema::QueryReplies> reply;
  reply->setNumber(number);
  reply->setRefused(true);
  send_to_client(client, reply);
}

void replica::on_highest(const message<schema::Highest>& highest) {
  if (!reads_.on_highest(highest->getAcceptor(), highest->getRound(), highest->getSlot(), slot_out(), clock().now()))
    events_.ignored("Highest", "its round is not in flight",
                    {{"acceptor", node_ref{highest->getAcceptor()}}, {"round", highest->getRound()}});
  serve_reads();
}

// Leased: the local leader reports until when it holds a lease, by this host's boot clock, and which slots may be decided.
void replica::on_leased(const message<schema::Leased>& lease) {
  auto* local = leaders_.find(options_.node);
  if (!local || caf::actor_cast<caf::strong_actor_ptr>(local->handle) != current_sender())
    return events_.ignored("Leased", "the sender is not the local leader");
  reads_.on_leased(lease);
  if (!events_.enabled())
    return;
  report_lease_expiry();
  std::chrono::nanoseconds until{lease->getUntil()};
  if (until.count() > 0 && until <= environment_->boot_clock())
    return events_.ignored("Leased", "it arrived after the end of the lease");
  auto had_lease = std::exchange(lease_until_, until).count() > 0;
  if (had_lease && until.count() == 0)
    events_.changed("reading without a lease", "the leader withdrew the lease");
  else if (!had_lease && until.count() > 0)
    events_.changed("reading with a lease", "the local leader holds one");
}

void replica::report_lease_expiry() {
  if (lease_until_.count() == 0 || environment_->boot_clock() < lease_until_)
    return;
  lease_until_ = {};
  events_.changed("reading without a lease", "the lease expired");
}

/// Starts or retries a read round if one is due, and answers the queries that are ready.
void replica::serve_reads() {
  report_lease_expiry();
  auto now = clock().now();
  auto ask = [this, now] {
    if (reads_.may_be_leased())
      reads_.use_lease(environment_->boot_clock());
    auto request = reads_.to_ask(connected_acceptors_, slot_out(), now);
    if (request.empty())
      return;
    builder<schema::AskHighest> ask_highest;
    ask_highest->setRound(reads_.round());
    auto built = ask_highest.finish();
    for (auto node : request)
      if (auto* to = acceptors_.find(node))
        send(to->handle, built);
  };
  ask();
  for (std::optional<read_rounds::read> next; execution_->can_read() && (next = reads_.take(slot_out()));)
    reads_.holds(next->from) ? hold(std::move(*next)) : answer(std::move(*next));
  ask(); // After a reconfiguration, `take` may have sent queries back for another round.
  for (auto next : {reads_.next_round_time(), reads_.retry_time()})
    if (next)
      wake_at(*next);
}

void replica::answer(read_rounds::read query) {
  if (is_quarantined()) {
    events_.ignored("Query", "this replica is quarantined", {{"number", query.content->getNumber()}});
    return reads_.done(query);
  }
  query_sink sink{*this, query};
  query.first = execution_->answer(*query.content, query.first, sink);
  query.first < query.content->getOperations().getCount() ? hold(std::move(query)) : reads_.done(query);
  if (!execution_->can_read())
    yield();
}

void replica::hold(read_rounds::read query) {
  events_.delayed("Query",
                  execution_->can_read() ? "the client must acknowledge earlier replies first" : "other actors run first",
                  {{"number", query.content->getNumber()}, {"answered", query.first}});
  auto client = query.from;
  reads_.hold(std::move(query));
  reads_.end_turn(client);
}

/// Answers a client's held queries while flow control allows.
void replica::serve_held(const caf::strong_actor_ptr& client) {
  while (execution_->can_read() && clients_.can_send_query_replies(client, clock().now())) {
    auto next = reads_.take_held(client);
    if (!next)
      return;
    answer(std::move(*next));
  }
  reads_.end_turn(client);
}

void replica::serve_all_held() {
  for (auto& client : reads_.holding())
    serve_held(client);
}

} // namespace synod
