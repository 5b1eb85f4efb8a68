#include "synod/actors/replica/request_table.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"

#include <algorithm>

namespace synod {

request_table::series_key request_table::series_key_of(schema::Request::Reader request) {
  return {request.which(), request.isCommands() ? request.getCommands().getSession()
                           : request.isOpen()   ? request.getOpen().getNumber()
                           : request.isClose()  ? request.getClose()
                                                : 0};
}

uint64_t request_table::end_cid(schema::Request::Reader request) {
  return first_cid(request) + (request.isCommands() ? request.getCommands().getOperations().getCount() : 1);
}

request_table::entry* request_table::find(const request_key& key) {
  auto group = all_.find(key.first);
  if (group == all_.end())
    return nullptr;
  auto found = group->second.entries.find(key.second);
  return found == group->second.entries.end() ? nullptr : &found->second;
}

// -- adding -------------------------------------------------------------------

request_table::outcome request_table::add(const request& request, const client& from, bool may_take, bool next_cids_known) {
  auto key = series_key_of(*request);
  auto first = first_cid(*request);
  auto size = request.size_bytes();
  may_take &= request->isClose() || (from ? client_bytes_ : queued_bytes_) + size <= limit_bytes_;
  if ((!from && !may_take) || (all_.size() >= max_series && !all_.contains(key)))
    return refuse(may_take ? "too many sessions have waiting requests" : "too many bytes of requests are waiting");
  auto& group = all_[key];
  if (from)
    group.from = from;
  if (auto known = group.entries.find(first); known != group.entries.end()) {
    auto becomes_own = from && !known->second.is_own;
    if (becomes_own && may_take) {
      known->second.is_own = true;
      client_bytes_ += known->second.content.size_bytes();
    }
    if (!becomes_own || may_take)
      return outcome::repeated;
  }
  if (!may_take || (group.refused != 0 && first > group.refused)) {
    group.refused = group.refused == 0 ? first : std::min(group.refused, first);
    return refuse(may_take ? "an earlier request of its session was refused" : "too many bytes of requests are waiting");
  }
  group.refused = 0;
  bytes_ += size;
  client_bytes_ += from ? size : 0;
  auto added = group.entries.emplace(first, entry{request, from != nullptr}).first;
  queue_from(key, group, added, next_cids_known);
  if (from || added->second.stage != state::early) {
    arrived_commands_ += request->isCommands() ? request->getCommands().getOperations().getCount() : 0;
    return outcome::taken;
  }
  erase(group, added); // The forwarding replica will send the request again.
  if (group.entries.empty() && !group.from)
    all_.erase(key);
  return refuse("an earlier request of its session is missing");
}

request_table::outcome request_table::refuse(const char* reason) {
  refusal_reason_ = reason;
  return outcome::refused;
}

/// Returns whether a request may be queued: its predecessor is queued or sent, or it may be the session's next request.
bool request_table::is_next(const series_key& key, const series& group, entry_iterator position, bool next_cids_known) const {
  if (position != group.entries.begin()) {
    auto& before = std::prev(position)->second;
    return before.stage != state::early && end_cid(*before.content) >= position->first;
  }
  return key.first != schema::Request::COMMANDS || !next_cids_known
         || performed_.sessions().order_of(key.second, position->first) != session_table::order::too_early;
}

void request_table::queue_from(const series_key& key, series& group, entry_iterator first, bool next_cids_known) {
  for (; first != group.entries.end() && first->second.stage == state::early && is_next(key, group, first, next_cids_known);
       ++first) {
    // Full disks may block all requests of clients. A closing must precede the late commands of its session.
    auto is_urgent = key.first == schema::Request::CONFIGURATION || key.first == schema::Request::CLOSE;
    queue({key, first->first}, first->second,
          queue_.empty() ? 0
          : is_urgent    ? queue_.begin()->first - 1
                         : queue_.rbegin()->first + 1);
  }
}

void request_table::queue(const request_key& key, entry& stored, int64_t position) {
  stored.stage = holds_writes_ && must_hold(key) ? state::held : state::queued;
  stored.slot = 0;
  stored.position = position;
  if (stored.stage == state::queued)
    queue_.emplace(position, key);
  queued_bytes_ += stored.content.size_bytes();
}

/// Returns whether a request needs the state machine, or follows a held request of its session.
bool request_table::must_hold(const request_key& key) const {
  if (key.first.first != schema::Request::COMMANDS)
    return false;
  auto& entries = all_.at(key.first).entries;
  auto position = entries.find(key.second);
  operation next;
  for (operation_reader all{position->second.content->getCommands().getOperations()}; all.next(next);)
    if (next.what() == operation::kind::transaction
        || (next.what() == operation::kind::command
            && (!reserved::includes(next.texts()) || next.texts()[0] == reserved::fenced)))
      return true;
  return position != entries.begin() && std::prev(position)->second.stage == state::held;
}

/// Decides again which requests are held. Only the order within each session is kept.
void request_table::requeue_waiting() {
  for (auto& [key, group] : all_)
    for (auto& [first, waiting] : group.entries)
      if (key.first == schema::Request::COMMANDS && (waiting.stage == state::queued || waiting.stage == state::held)) {
        set_early(waiting);
        queue({key, first}, waiting, queue_.empty() ? 0 : queue_.rbegin()->first + 1);
      }
}

/// Removes a request from the queue, or from its proposal.
void request_table::set_early(entry& stored) {
  if (stored.stage == state::queued)
    queue_.erase(stored.position);
  if (stored.stage == state::queued || stored.stage == state::held)
    queued_bytes_ -= stored.content.size_bytes();
  stored.stage = state::early;
  stored.slot = 0;
}

// -- the queue ----------------------------------------------------------------

const request_table::request* request_table::next() {
  return queue_.empty() ? nullptr : &find(queue_.begin()->second)->content;
}

request_table::request request_table::take(slot_number slot, time_point now) {
  auto& [key, first] = queue_.begin()->second;
  auto& group = all_.at(key);
  if (first == group.entries.begin()->first) // The retry timer runs for the oldest request.
    group.retry.tried(now);
  auto& waiting = group.entries.at(first);
  set_early(waiting);
  waiting.stage = state::sent;
  waiting.slot = slot;
  ++waiting.copy;
  return waiting.content;
}

std::vector<std::pair<request_table::request, request_table::client>> request_table::queue_all(bool next_cids_known) {
  std::vector<std::pair<request, client>> performed;
  auto& sessions = performed_.sessions();
  for (auto& [key, group] : all_) {
    auto is_session = key.first == schema::Request::COMMANDS;
    auto ended = is_session && has_ended(key.second);
    for (auto item = group.entries.begin(); item != group.entries.end();) {
      auto position = item++;
      auto done = ended || performed_.is_performed(*position->second.content);
      if (done && position->second.is_own)
        performed.emplace_back(position->second.content, group.from);
      if (done || !position->second.is_own)
        erase(group, position);
      else
        set_early(position->second);
    }
    if (is_session && sessions.next_cid(key.second) > group.refused)
      group.refused = 0;
    group.retry.reset();
    queue_from(key, group, group.entries.begin(), next_cids_known);
  }
  return performed;
}

// -- reminders ----------------------------------------------------------------

std::vector<message<schema::Reminder>> request_table::take_reminders(bool proposes, bool next_cids_known, time_point now) {
  std::vector<message<schema::Reminder>> due;
  if (bytes_ == 0)
    return due;
  for (auto& [key, group] : all_) {
    if (group.entries.empty() || !group.from || !group.retry.due(now))
      continue;
    queue_from(key, group, group.entries.begin(), next_cids_known);
    if (auto& oldest = group.entries.begin()->second; oldest.stage == state::sent && !proposes) {
      group.retry.tried(now);
      due.push_back(reminder_of(oldest.content, oldest.copy));
    }
  }
  return due;
}

std::optional<std::string_view> request_table::needs_no_copy(schema::RequestName::Reader name, bool next_cids_known) const {
  using order = session_table::order;
  auto& sessions = performed_.sessions();
  auto number = name.getNumber(), first = name.getFirstCid();
  auto is_open = name.getCount() == 0;
  auto group = all_.find(series_key_of(name));
  if (group != all_.end() && group->second.entries.contains(first))
    return "the request is in progress";
  if (is_open ? sessions.opened_by(number).has_value()
              : sessions.order_of(number, first + name.getCount() - 1) == order::performed)
    return "the request was already performed";
  if (!is_open && next_cids_known && sessions.order_of(number, first) == order::too_early)
    return "an earlier request of its session is missing";
  if (queued_bytes_ + name.getBytes() > limit_bytes_ || (group == all_.end() && all_.size() >= max_series))
    return "too many requests are waiting";
  return std::nullopt;
}

bool request_table::on_resend(schema::Reminder::Reader reminder, bool next_cids_known) {
  if (!reminder.isRequest())
    return false;
  auto key = series_key_of(reminder.getRequest());
  auto* named = find({key, reminder.getRequest().getFirstCid()});
  if (!named || named->stage != state::sent || named->copy != reminder.getCopy())
    return false;
  auto& group = all_.at(key);
  for (auto& [first, waiting] : group.entries)
    set_early(waiting);
  group.retry.reset();
  queue_from(key, group, group.entries.begin(), next_cids_known);
  return true;
}

// -- outcomes of requests -----------------------------------------------------

void request_table::on_lost(const message<schema::Pvalue>& proposal) {
  auto requests = proposal->getValue().getRequests();
  for (auto i = requests.size(); i-- > 0;) {
    request_key which{series_key_of(requests[i]), first_cid(requests[i])};
    if (auto* waiting = find(which); waiting && waiting->slot == proposal->getSlot())
      queue(which, *waiting, queue_.empty() ? 0 : queue_.begin()->first - 1);
  }
}

void request_table::on_performed(uint64_t session, uint64_t next_cid, time_point now) {
  auto mine = all_.find({schema::Request::COMMANDS, session});
  if (mine == all_.end())
    return;
  auto& [key, group] = *mine;
  if (next_cid > group.refused) // The refused request was performed through another replica.
    group.refused = 0;
  auto before = group.entries.size();
  while (!group.entries.empty() && end_cid(*group.entries.begin()->second.content) <= next_cid)
    erase(group, group.entries.begin());
  if (group.entries.size() < before) {
    group.retry.reset();
    if (!group.entries.empty() && group.entries.begin()->second.stage == state::sent)
      group.retry.tried(now);
  }
  queue_from(key, group, group.entries.begin(), true);
  if (group.entries.empty() && !group.from)
    all_.erase(mine);
}

void request_table::on_too_early(uint64_t session, uint64_t cid, slot_number slot) {
  auto mine = all_.find({schema::Request::COMMANDS, session});
  if (mine == all_.end())
    return;
  auto& [key, group] = *mine;
  auto position = group.entries.find(cid);
  if (position == group.entries.end() || position->second.slot != slot)
    return;
  set_early(position->second);
  queue_from(key, group, position, true);
  if (position->second.stage == state::early && !position->second.is_own)
    erase(group, position);
}

void request_table::erase(series& group, entry_iterator position) {
  set_early(position->second);
  auto size = position->second.content.size_bytes();
  check_invariant(bytes_ >= size, "bytes of requests", "byte count underflow: counted={} removed={}", bytes_, size);
  bytes_ -= size;
  client_bytes_ -= position->second.is_own ? size : 0;
  group.entries.erase(position);
}

request_table::client request_table::remove(const series_key& key) {
  auto found = all_.find(key);
  if (found == all_.end())
    return {};
  auto& group = found->second;
  auto waits = group.entries.empty() ? nullptr : std::move(group.from);
  while (!group.entries.empty())
    erase(group, group.entries.begin());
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
    std::erase_if(all_, [&](auto& entry) {
      return entry.second.entries.empty()
             && (!entry.second.from || entry.first.first != schema::Request::COMMANDS || !sessions.known(entry.first.second));
    });
}

void request_table::clear() {
  all_.clear();
  queue_.clear();
  bytes_ = client_bytes_ = queued_bytes_ = 0;
}

} // namespace synod
