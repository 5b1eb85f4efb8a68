#include "synod/actors/replica/request_table.hpp"

#include "synod/actors/role/check_invariant.hpp"

#include <algorithm>

namespace synod {

request_table::owner request_table::owner_of(schema::Request::Reader x) {
  return {x.which(), x.isCommands() ? x.getCommands().getSession() : x.isOpen() ? x.getOpen().getNumber() : 0};
}

uint64_t request_table::end_cid(schema::Request::Reader x) {
  return first_cid(x) + (x.isCommands() ? x.getCommands().getOperations().getCount() : 1);
}

request_table::entry* request_table::find(const name& which) {
  auto of = all_.find(which.first);
  if (of == all_.end())
    return nullptr;
  auto found = of->second.entries.find(which.second);
  return found == of->second.entries.end() ? nullptr : &found->second;
}

// -- adding -------------------------------------------------------------------

request_table::outcome request_table::add(const request& x, const client& from, bool may_take, bool turns_known) {
  auto whose = owner_of(*x);
  auto first = first_cid(*x);
  auto size = x.size_bytes();
  may_take &= (from ? client_bytes_ : queued_bytes_) + size <= limit_bytes_;
  if ((!from && !may_take) || (all_.size() >= max_series && !all_.contains(whose)))
    return refuse(may_take ? "too many sessions have waiting requests" : "too many bytes of requests are waiting");
  auto& of = all_[whose];
  if (from)
    of.from = from;
  if (auto known = of.entries.find(first); known != of.entries.end()) {
    auto becomes_own = from && !known->second.is_own;
    if (becomes_own && may_take) {
      known->second.is_own = true;
      client_bytes_ += known->second.asked.size_bytes();
    }
    if (!becomes_own || may_take)
      return outcome::repeated;
  }
  if (!may_take || (of.refused != 0 && first > of.refused)) {
    of.refused = of.refused == 0 ? first : std::min(of.refused, first);
    return refuse(may_take ? "an earlier request of its session was refused" : "too many bytes of requests are waiting");
  }
  of.refused = 0;
  bytes_ += size;
  client_bytes_ += from ? size : 0;
  auto added = of.entries.emplace(first, entry{x, from != nullptr}).first;
  queue_from(whose, of, added, turns_known);
  if (from || added->second.is != state::early)
    return outcome::taken;
  erase(of, added); // The forwarding replica will send the request again.
  if (of.entries.empty() && !of.from)
    all_.erase(whose);
  return refuse("an earlier request of its session is missing");
}

request_table::outcome request_table::refuse(const char* reason) {
  refusal_reason_ = reason;
  return outcome::refused;
}

/// Returns whether a request may be queued: its predecessor is queued or sent, or it may be the session's next request.
bool request_table::is_next(const owner& whose, const series& of, place x, bool turns_known) const {
  if (x != of.entries.begin()) {
    auto& before = std::prev(x)->second;
    return before.is != state::early && end_cid(*before.asked) >= x->first;
  }
  return whose.first != schema::Request::COMMANDS || !turns_known
         || performed_.sessions().turn_of(whose.second, x->first) != session_table::turn::too_early;
}

void request_table::queue_from(const owner& whose, series& of, place first, bool turns_known) {
  for (; first != of.entries.end() && first->second.is == state::early && is_next(whose, of, first, turns_known); ++first)
    queue({whose, first->first}, first->second, queue_.empty() ? 0 : queue_.rbegin()->first + 1);
}

void request_table::queue(const name& which, entry& x, int64_t position) {
  x.is = state::queued;
  x.slot = 0;
  x.position = position;
  queue_.emplace(position, which);
  queued_bytes_ += x.asked.size_bytes();
}

/// Removes a request from the queue, or from its proposal.
void request_table::set_early(entry& x) {
  if (x.is == state::queued) {
    queue_.erase(x.position);
    queued_bytes_ -= x.asked.size_bytes();
  }
  x.is = state::early;
  x.slot = 0;
}

// -- the queue ----------------------------------------------------------------

const request_table::request* request_table::next() {
  return queue_.empty() ? nullptr : &find(queue_.begin()->second)->asked;
}

request_table::request request_table::take(slot_number slot, time_point now) {
  auto& [whose, first] = queue_.begin()->second;
  auto& of = all_.at(whose);
  if (first == of.entries.begin()->first) // The retry timer runs for the oldest request.
    of.again.tried(now);
  auto& x = of.entries.at(first);
  set_early(x);
  x.is = state::sent;
  x.slot = slot;
  return x.asked;
}

void request_table::send_again(bool proposes, bool turns_known, time_point now) {
  if (bytes_ == 0)
    return;
  for (auto& [whose, of] : all_) {
    if (of.entries.empty() || !of.from || !of.again.due(now))
      continue;
    for (auto& [first, x] : of.entries)
      if (x.is == state::sent && !proposes)
        set_early(x);
    queue_from(whose, of, of.entries.begin(), turns_known);
  }
}

std::vector<std::pair<request_table::request, request_table::client>> request_table::queue_all(bool turns_known) {
  std::vector<std::pair<request, client>> performed;
  auto& sessions = performed_.sessions();
  for (auto& [whose, of] : all_) {
    auto is_session = whose.first == schema::Request::COMMANDS;
    // A session that is opened in a later slot does not exist yet.
    auto ended = is_session && !sessions.known(whose.second) && whose.second / max_requests < performed_.slot_out();
    for (auto x = of.entries.begin(); x != of.entries.end();) {
      auto each = x++;
      auto done = ended || performed_.is_performed(*each->second.asked);
      if (done && each->second.is_own)
        performed.emplace_back(each->second.asked, of.from);
      if (done || !each->second.is_own)
        erase(of, each);
      else
        set_early(each->second);
    }
    if (is_session && sessions.next_cid(whose.second) > of.refused)
      of.refused = 0;
    of.again.reset();
    queue_from(whose, of, of.entries.begin(), turns_known);
  }
  return performed;
}

// -- outcomes of requests -----------------------------------------------------

void request_table::on_lost(const message<schema::Pvalue>& proposal) {
  auto requests = proposal->getValue().getRequests();
  for (auto i = requests.size(); i-- > 0;) {
    name which{owner_of(requests[i]), first_cid(requests[i])};
    if (auto* x = find(which); x && x->slot == proposal->getSlot())
      queue(which, *x, queue_.empty() ? 0 : queue_.begin()->first - 1);
  }
}

void request_table::on_performed(uint64_t session, uint64_t next_cid, time_point now) {
  auto mine = all_.find({schema::Request::COMMANDS, session});
  if (mine == all_.end())
    return;
  auto& [whose, of] = *mine;
  if (next_cid > of.refused) // The refused request was performed through another replica.
    of.refused = 0;
  auto before = of.entries.size();
  while (!of.entries.empty() && end_cid(*of.entries.begin()->second.asked) <= next_cid)
    erase(of, of.entries.begin());
  if (of.entries.size() < before) {
    of.again.reset();
    if (!of.entries.empty() && of.entries.begin()->second.is == state::sent)
      of.again.tried(now);
  }
  queue_from(whose, of, of.entries.begin(), true);
  if (of.entries.empty() && !of.from)
    all_.erase(mine);
}

void request_table::on_too_early(uint64_t session, uint64_t cid, slot_number slot) {
  auto mine = all_.find({schema::Request::COMMANDS, session});
  if (mine == all_.end())
    return;
  auto& [whose, of] = *mine;
  auto x = of.entries.find(cid);
  if (x == of.entries.end() || x->second.slot != slot)
    return;
  set_early(x->second);
  queue_from(whose, of, x, true);
  if (x->second.is == state::early && !x->second.is_own)
    erase(of, x);
}

void request_table::erase(series& of, place x) {
  set_early(x->second);
  auto size = x->second.asked.size_bytes();
  check_invariant(bytes_ >= size, "bytes of requests", "byte count underflow: counted={} removed={}", bytes_, size);
  bytes_ -= size;
  client_bytes_ -= x->second.is_own ? size : 0;
  of.entries.erase(x);
}

request_table::client request_table::remove(const owner& whose) {
  auto found = all_.find(whose);
  if (found == all_.end())
    return {};
  auto& of = found->second;
  auto waits = of.entries.empty() ? nullptr : std::move(of.from);
  while (!of.entries.empty())
    erase(of, of.entries.begin());
  all_.erase(found);
  return waits;
}

request_table::client request_table::client_of(uint64_t session) const {
  auto found = all_.find({schema::Request::COMMANDS, session});
  return found == all_.end() ? nullptr : found->second.from;
}

void request_table::forget_unknown() {
  auto& sessions = performed_.sessions();
  if (all_.size() > sessions.size())
    std::erase_if(all_, [&](auto& x) {
      return x.second.entries.empty()
             && (!x.second.from || x.first.first != schema::Request::COMMANDS || !sessions.known(x.first.second));
    });
}

void request_table::clear() {
  all_.clear();
  queue_.clear();
  bytes_ = client_bytes_ = queued_bytes_ = 0;
}

} // namespace synod
