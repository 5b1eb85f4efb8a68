#include "synod/actors/replica/reads/read_rounds.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"

#include <algorithm>
#include <iterator>

namespace synod {

namespace {

void append(std::vector<read_rounds::read>& all, std::vector<read_rounds::read> more) {
  std::move(more.begin(), more.end(), std::back_inserter(all));
}

unsigned first_awaited(schema::Query::Reader query) {
  return std::min(query.getFirst(), query.getOperations().getCount());
}

} // namespace

read_rounds::read_rounds(configurations members, size_t limit_bytes) : members_{std::move(members)}, limit_bytes_{limit_bytes} {}

bool read_rounds::add(const message<schema::Query>& query, const client& from,
                      std::optional<std::chrono::nanoseconds> probed_at) {
  auto query_bytes = held_reads::bytes_of(query);
  if (bytes_ + query_bytes > (holds(from) ? limit_bytes_ / 2 : limit_bytes_))
    return false;
  bytes_ += query_bytes;
  waiting_.push_back(
    {.content = query, .from = from, .counted_bytes = query_bytes, .first = first_awaited(*query), .probed_at = probed_at});
  return true;
}

void read_rounds::add_local(const message<schema::Query>& query, const client& from) {
  answerable_.insert(answerable_.begin(), {.content = query, .from = from, .first = first_awaited(*query)});
}

bool read_rounds::complete(const asked_round& in_flight, slot_number slot_out) const {
  return members_.promised(slot_out, configurations::no_end, in_flight.replied);
}

// -- asking -----------------------------------------------------------------------

bool read_rounds::may_start_round(time_point now) const {
  return rounds_.empty() || (now - last_start_ >= max_wait && rounds_.size() < max_rounds);
}

std::optional<read_rounds::time_point> read_rounds::next_round_time() const {
  return waiting_.empty() || rounds_.empty() || rounds_.size() >= max_rounds ? std::nullopt
                                                                             : std::optional{last_start_ + max_wait};
}

std::chrono::milliseconds read_rounds::first_pause() const {
  return std::clamp(std::chrono::ceil<std::chrono::milliseconds>(4 * round_time_.value_or(max_first_pause)), min_first_pause,
                    max_first_pause);
}

void read_rounds::restart_retry(time_point now) {
  retry_ = backoff{first_pause(), last_pause};
  retry_.tried(now);
}

node_set read_rounds::to_ask(const node_set& connected, slot_number slot_out, time_point now) {
  if (!waiting_.empty() && may_start_round(now)) {
    if (rounds_.empty())
      restart_retry(now);
    auto asks_all = should_ask_all(connected, slot_out, now);
    if (asks_all)
      asked_all_at_ = now;
    rounds_.push_back({++round_, std::exchange(waiting_, {}), now, asks_all});
    last_start_ = now;
    if (!complete(rounds_.back(), slot_out))
      return asks_all ? connected : nearest_;
    while (!rounds_.empty()) // The round is complete without any reply.
      index_first(now);
    return {};
  }
  if (rounds_.empty() || !retry_.due(now))
    return {};
  retry_.tried(now);
  rounds_.back().asks_all = true;
  return connected;
}

bool read_rounds::should_ask_all(const node_set& connected, slot_number slot_out, time_point now) const {
  return now - asked_all_at_ >= timing::probe_interval || !members_.promised(slot_out, configurations::no_end, nearest_)
         || !std::all_of(nearest_.begin(), nearest_.end(), [&](node_id node) { return connected.contains(node); });
}

// -- answers ----------------------------------------------------------------------

/// A reply to round N also counts for all earlier rounds, because it was sent after they started. Rounds therefore complete in
/// order.
bool read_rounds::on_highest(node_id acceptor, uint64_t round, slot_number highest, slot_number slot_out, time_point now) {
  auto in_time = !rounds_.empty() && rounds_.front().number <= round;
  for (auto& waiting_round : rounds_)
    if (waiting_round.number <= round && round <= round_) {
      waiting_round.replied.insert(acceptor);
      waiting_round.highest = std::max(waiting_round.highest, highest);
    }
  while (!rounds_.empty() && complete(rounds_.front(), slot_out))
    index_first(now);
  return in_time && round <= round_;
}

/// Includes the queries of rounds in flight, so that later queries do not overtake them.
void read_rounds::use_lease(std::chrono::nanoseconds boot_clock, time_point now) {
  if (boot_clock.count() >= leased_->getUntil() || members_.empty() || leased_->getConfiguration() != members_.latest().number())
    return;
  auto all = take_asked();
  if (all.empty())
    return;
  ++leased_rounds_;
  index(leased_->getFreeSlot() - 1, now, std::move(all));
}

/// Completes the oldest round, and restarts the retry timer for the next one.
void read_rounds::index_first(time_point now) {
  auto first = std::move(rounds_.front());
  rounds_.pop_front();
  if (first.asks_all) // Other rounds in flight may still ask the previous quorum, and must not bring it back.
    nearest_ = std::move(first.replied);
  round_times_.add(now - first.started);
  auto took = std::min<time_point::duration>(now - first.started, max_first_pause);
  round_time_ = (7 * round_time_.value_or(took) + took) / 8;
  restart_retry(now);
  index(first.highest, first.started, std::move(first.reads));
}

void read_rounds::index(slot_number highest, time_point started, std::vector<read> reads) {
  if (reads.empty())
    return;
  waits_for_ = std::max(waits_for_, highest + 1);
  indexed_.push_back({highest, members_.latest().number(), started, std::move(reads)});
}

/// Removes and returns the queries of all rounds in flight, then the waiting ones. The rounds continue, to detect slow acceptors.
std::vector<read_rounds::read> read_rounds::take_asked() {
  if (std::all_of(rounds_.begin(), rounds_.end(), [](auto& round) { return round.reads.empty(); }))
    return std::exchange(waiting_, {});
  std::vector<read> all;
  for (auto& round : rounds_)
    append(all, std::exchange(round.reads, {}));
  append(all, std::exchange(waiting_, {}));
  return all;
}

/// Repeats the rounds after a reconfiguration, because the new acceptors may have accepted an acknowledged write. Later reads are
/// repeated too, or a client could see older data than before.
void read_rounds::ask_again() {
  std::vector<read> all;
  for (auto& entry : indexed_)
    append(all, std::move(entry.reads));
  append(all, take_asked());
  indexed_.clear();
  rounds_.clear();
  waiting_ = std::move(all);
}

std::optional<read_rounds::read> read_rounds::take(slot_number slot_out, time_point fresh_until) {
  if (answerable_.empty()) {
    if (!has_ready(slot_out) || indexed_.front().started > fresh_until)
      return std::nullopt;
    if (indexed_.front().configuration != members_.latest().number()) {
      ask_again();
      return std::nullopt;
    }
    answerable_ = std::move(indexed_.front().reads);
    indexed_.pop_front();
    std::reverse(answerable_.begin(), answerable_.end());
  }
  auto next = std::move(answerable_.back());
  answerable_.pop_back();
  return next;
}

void read_rounds::done(const read& query) {
  check_invariant(bytes_ >= query.counted_bytes, "bytes of reads", "byte count underflow: counted={} removed={}", bytes_,
                  query.counted_bytes);
  bytes_ -= query.counted_bytes;
}

void read_rounds::hold(read query) {
  auto& held = held_[query.from];
  if (held.reads.empty())
    held.turn = ++last_turn_;
  held.reads.add(std::move(query));
}

void read_rounds::end_turn(const client& from) {
  if (auto found = held_.find(from); found != held_.end())
    found->second.reads.end_turn();
}

void read_rounds::park(read query) {
  auto& held = held_[query.from];
  held.reads.park(std::move(query));
}

void read_rounds::unpark(const client& from, uint32_t stream) {
  if (auto found = held_.find(from); found != held_.end())
    found->second.reads.unpark(stream);
}

read_rounds::read* read_rounds::parked(const client& from, uint32_t stream) {
  auto found = held_.find(from);
  return found == held_.end() ? nullptr : found->second.reads.parked(stream);
}

std::vector<read_rounds::client> read_rounds::holding() const {
  std::vector<client> all;
  for (auto& [from, queue] : held_)
    if (queue.reads.can_take())
      all.push_back(from);
  std::ranges::sort(all, {}, [this](auto& from) { return held_.at(from).turn; });
  return all;
}

std::optional<read_rounds::read> read_rounds::take_held(const client& from) {
  auto found = held_.find(from);
  if (found == held_.end() || !found->second.reads.can_take())
    return std::nullopt;
  found->second.turn = ++last_turn_;
  auto next = found->second.reads.take();
  if (found->second.reads.empty())
    held_.erase(found);
  return next;
}

void read_rounds::drop_before(const client& from, uint64_t number, unsigned first) {
  auto drops = [&](read& query) {
    if (query.from != from || query.content->getNumber() > number)
      return false;
    query.first = std::max(query.first, first - std::min(first, query.offset));
    if (query.content->getNumber() == number && query.first < query.content->getOperations().getCount())
      return false;
    done(query);
    return true;
  };
  std::erase_if(waiting_, drops);
  for (auto& round : rounds_)
    std::erase_if(round.reads, drops);
  for (auto& round : indexed_)
    std::erase_if(round.reads, drops);
  std::erase_if(indexed_, [](auto& round) { return round.reads.empty(); });
  std::erase_if(answerable_, drops);
  if (auto found = held_.find(from); found != held_.end()) {
    found->second.reads.remove_if(drops);
    if (found->second.reads.empty())
      held_.erase(found);
  }
}

void read_rounds::forget(const caf::actor_addr& ended) {
  std::erase_if(held_, [&](auto& entry) {
    auto ends = entry.first->address() == ended;
    if (ends)
      bytes_ -= entry.second.reads.counted_bytes();
    return ends;
  });
}

void read_rounds::clear() {
  waiting_.clear();
  rounds_.clear();
  indexed_.clear();
  answerable_.clear();
  held_.clear();
  bytes_ = 0;
}

} // namespace synod
