#include "synod/actors/replica/state/session_table.hpp"

#include <algorithm>

namespace synod {

std::optional<uint64_t> session_table::open(uint64_t number, uint64_t id, bool keep_results, int64_t now) {
  if (auto known = opened_by(number))
    return known;
  if (sessions_.size() >= limit)
    return std::nullopt;
  auto& opened = sessions_[id];
  opened.number = number;
  opened.keep_results = keep_results;
  opened.used = now;
  by_number_[number] = id;
  return id;
}

std::optional<uint64_t> session_table::opened_by(uint64_t number) const {
  auto found = by_number_.find(number);
  return found == by_number_.end() ? std::nullopt : std::optional{found->second};
}

void session_table::close(uint64_t id) {
  auto found = sessions_.find(id);
  if (found == sessions_.end())
    return;
  before_change(id, found->second);
  forget(found->second);
  sessions_.erase(found);
}

void session_table::fence(uint64_t id) {
  if (auto found = sessions_.find(id); found != sessions_.end()) {
    before_change(id, found->second);
    found->second.is_fenced = true;
  }
}

bool session_table::is_fenced(uint64_t id) const {
  auto found = sessions_.find(id);
  return found != sessions_.end() && found->second.is_fenced;
}

void session_table::resume_after_loss(uint64_t id, uint64_t cid, bool opens, int64_t now) {
  if (opens)
    open(id, id, false, now); // The client is gone, so the number only has to be unique.
  auto found = sessions_.find(id);
  if (found == sessions_.end())
    return;
  before_change(id, found->second);
  mark_rare<"sessions: one continues after a gap in a restored log">();
  found->second.next_cid = std::max(found->second.next_cid, cid);
}

void session_table::forget(const session& state) {
  by_number_.erase(state.number);
  all_results_bytes_ -= state.results_bytes;
}

void session_table::forget_first_result(session& state) {
  auto bytes = held_bytes(state.results.front().second);
  state.results_bytes -= bytes;
  all_results_bytes_ -= bytes;
  state.results.pop_front();
}

session_table::order session_table::order_of(uint64_t id, uint64_t cid) const {
  auto found = sessions_.find(id);
  if (found == sessions_.end())
    return order::unknown;
  auto next = found->second.next_cid;
  return cid == next ? order::now : cid < next ? order::performed : order::too_early;
}

bool session_table::advance(uint64_t id, int64_t now) {
  auto found = sessions_.find(id);
  if (found == sessions_.end())
    return false;
  before_change(id, found->second);
  ++found->second.next_cid;
  found->second.used = now;
  return true;
}

bool session_table::keeps_results(uint64_t id) const {
  auto found = sessions_.find(id);
  return found != sessions_.end() && found->second.keep_results;
}

void session_table::keep(uint64_t id, uint64_t cid, schema::Reply::Reader result) {
  auto found = sessions_.find(id);
  if (found == sessions_.end())
    return;
  auto& session = found->second;
  before_change(id, session);
  auto bytes = held_bytes(session.results.emplace_back(cid, result).second);
  session.results_bytes += bytes;
  all_results_bytes_ += bytes;
  while ((session.results_bytes > results_limit_bytes && session.results.size() > 1)
         || (all_results_bytes_ > all_results_limit_ && !session.results.empty()))
    forget_first_result(session);
}

message<schema::Reply> session_table::result(uint64_t id, uint64_t cid) const {
  auto found = sessions_.find(id);
  if (found == sessions_.end())
    return {};
  auto& results = found->second.results;
  auto kept =
    std::lower_bound(results.begin(), results.end(), cid, [](auto& result, uint64_t wanted) { return result.first < wanted; });
  return kept != results.end() && kept->first == cid ? kept->second.to_message() : message<schema::Reply>{};
}

uint64_t session_table::next_cid(uint64_t id) const {
  auto found = sessions_.find(id);
  return found == sessions_.end() ? 0 : found->second.next_cid;
}

std::vector<uint64_t> session_table::expire(int64_t now) {
  // Scan only once per hundredth of the lifetime. The schedule depends on log time alone, so all replicas agree.
  if (now - expired_at_ < lifetime_ms_ / 100)
    return {};
  expired_at_ = now;
  std::vector<uint64_t> expired;
  std::erase_if(sessions_, [&](auto& entry) {
    auto ends = now - entry.second.used > lifetime_ms_;
    if (ends) {
      mark_rare<"sessions: one expires">();
      before_change(entry.first, entry.second);
      forget(entry.second);
      expired.push_back(entry.first);
    }
    return ends;
  });
  return expired;
}

// -- snapshots ----------------------------------------------------------------

session_table::snapshot_view::snapshot_view(session_table& source)
  : table_{source}, end_{source.sessions_.empty() ? 0 : source.sessions_.rbegin()->first + 1} {
  source.view_ = this;
}

/// Ids increase, so sessions that were opened after the view have ids from `end_` on.
void session_table::snapshot_view::before_change(uint64_t id, const session& state) {
  if (id > cursor_ && id < end_ && changed_ids_.insert(id).second) {
    mark_rare<"sessions: one changes before a snapshot has written it">();
    changed_.emplace_back(id, state);
  }
}

std::optional<std::pair<uint64_t, session_table::session>> session_table::snapshot_view::next() {
  auto& all = table_.sessions_;
  for (auto found = all.upper_bound(cursor_); found != all.end() && found->first < end_; ++found) {
    cursor_ = found->first;
    if (!changed_ids_.contains(cursor_))
      return *found;
  }
  cursor_ = end_;
  if (changed_.empty())
    return std::nullopt;
  auto kept = std::move(changed_.back());
  changed_.pop_back();
  return kept;
}

bool session_table::restore(uint64_t id, session state) {
  if (sessions_.size() >= limit || by_number_.contains(state.number) || sessions_.contains(id))
    return false;
  state.results_bytes = 0;
  for (auto& [cid, result] : state.results)
    state.results_bytes += held_bytes(result);
  all_results_bytes_ += state.results_bytes;
  by_number_[state.number] = id;
  sessions_.emplace(id, std::move(state));
  return true;
}

} // namespace synod
