#include "synod/actors/client/client_session.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/hosting/step_observer.hpp"

#include <algorithm>
#include <ranges>

namespace synod {

namespace {

/// Removes the submissions that `removes` selects from `unsent`, and from `all`, which ends with the submissions of `unsent`.
void remove_unsent(auto& all, operation_buffer& unsent, const auto& removes) {
  std::vector<size_t> indexes;
  auto first = all.size() - unsent.size();
  for (auto i = first; i < all.size(); ++i)
    if (removes(all[i]))
      indexes.push_back(i - first);
    else
      all[i - indexes.size()] = all[i];
  all.erase(all.end() - std::ssize(indexes), all.end());
  unsent.remove(indexes);
}

} // namespace

client_session::submission client_session::submission_of(ticket origin, const operation_buffer& in, time_point now) {
  if (origin.connection != 0) // Keep-alives do not count.
    ++submitted_;
  return {origin, options_.timeout ? now + *options_.timeout : time_point::max(), in.back().count,
          static_cast<uint32_t>(in.back().bytes)};
}

// -- operations to be decided -----------------------------------------------------

std::optional<message<schema::Request>> client_session::next_request(time_point now) {
  if (!has_replica_)
    return std::nullopt;
  if (session_ == 0) {
    auto is_wanted = !options_.keep_results || !submissions_.empty(); // Kept results cost memory, so open on demand.
    return is_wanted && opening_pauses_.due(now) ? std::optional{open_request(now)} : std::nullopt;
  }
  if (refused_ && !request_pauses_.due(now))
    return std::nullopt;
  if (std::exchange(refused_, false))
    next_sent_ = 0;
  if (next_sent_ < sent_.size())
    return sent_[next_sent_++].request;
  auto limit = std::min(options_.max_in_flight, options_.has_write_window ? window_.size(in_flight(), now) : SIZE_MAX);
  auto capacity = limit - std::min(limit, in_flight());
  if (unsent_.empty() || (in_flight() > 0 && unsent_.front().count > capacity))
    return std::nullopt;
  auto request = unsent_.take_request(session_, next_cid_, capacity, options_.takes_packed);
  next_cid_ += request->getCommands().getOperations().getCount();
  sent_.push_back({next_cid_, request});
  next_sent_ = sent_.size();
  sent_bytes_ += request.size_bytes();
  last_used_ = now;
  return request;
}

message<schema::Request> client_session::open_request(time_point now) {
  if (open_number_ == 0)
    open_number_ = random_() | 1; // Never 0.
  opening_pauses_.tried(now);
  builder<schema::Request> open;
  auto request = open->initOpen();
  request.setNumber(open_number_);
  request.setKeepResults(options_.keep_results);
  request.setReplaces(replaces_);
  request.setSkippedFrom(skipped_from_);
  return open.finish();
}

void client_session::on_opened(const message<schema::Opened>& opened, time_point now, recipient& to) {
  if (open_number_ == 0 || opened->getNumber() != open_number_)
    return events_.ignored("opened", "it answers an earlier request", {{"session_request", opened->getNumber()}});
  if (!opened->isSession())
    events_.delayed("opening a session", opened->isTooMany()   ? "there are too many sessions"
                                         : opened->isLagging() ? "the replica is lagging"
                                                               : "the replica refused it");
  refusal_ = opened->isRefused() ? opened->getReason().cStr() : "";
  if (opened->isTooMany())
    return fail_unsent(session_failure::too_many_sessions, {}, to);
  if (!refusal_.empty()) // Without a reason, the refusal is temporary.
    return fail_unsent(session_failure::refused, refusal_, to);
  if (!opened->isSession())
    return;
  if (opened->getSession() == 0)
    return events_.ignored("opened", "0 is not a valid session");
  check_invariant(session_ == 0, "one session", "session {} is opened while {} is in use", opened->getSession(), session_);
  session_ = opened->getSession();
  events_.changed("in a session", "a replica opened it", {{"session", session_}});
  opened_by_ = std::exchange(open_number_, 0);
  last_used_ = now;
}

void client_session::write(schema::Alive::Builder alive) const {
  alive.setNumber(session_ != 0 ? opened_by_ : open_number_);
  alive.setSession(session_);
  alive.setRepeatedBytes(static_cast<uint32_t>(std::min<size_t>(repeated_bytes_, outstanding_bytes())));
}

void client_session::fail_unsent(session_failure failure, std::string_view why, recipient& to) {
  unsent_.clear();
  for (auto& submitted : std::exchange(submissions_, {}))
    if (submitted.origin.connection != 0)
      to.fail(submitted.origin, failure, why);
}

bool client_session::on_command_replies(const message<schema::CommandReplies>& incoming, time_point now, recipient& to) {
  if (session_ == 0 || incoming->getSession() != session_) {
    events_.ignored("responses", "they belong to an earlier session", {{"session", incoming->getSession()}});
    return true;
  }
  auto replies = incoming->getReplies();
  auto first = incoming->getFirstCid();
  auto answered = std::min<uint64_t>(incoming->getReplyCount(), replies.size());
  if (incoming->getRefused() && options_.keep_results) {
    events_.delayed("request", "the replica refused it, so it will be sent again", {{"cid", first}});
    if (!std::exchange(refused_, true))
      request_pauses_.tried(now);
    return true;
  }
  if (incoming->getFenced() && first == first_waiting_cid_) { // Otherwise replies are missing.
    take_back_sent(to);
    return true;
  }
  auto in_order = first <= first_waiting_cid_ && answered <= next_cid_ - std::min(first, next_cid_);
  if (!in_order && options_.keep_results && !incoming->getSessionEnded()) {
    events_.ignored("responses", "they are out of order", {{"cid", first}, {"expected_cid", first_waiting_cid_}});
    return true; // From the previous replica. The current one will send all replies.
  }
  if (incoming->getSessionEnded() || incoming->getRefused() || !in_order) {
    auto refused_from = incoming->getRefused() && first >= first_waiting_cid_ ? first : UINT64_MAX;
    lose_session(to, refused_from, incoming->getReason().cStr());
    return false;
  }
  request_pauses_.reset();
  window_.on_replies(in_flight(), std::chrono::microseconds{incoming->getCommandTime()}, now);
  if (answered > 0 && first + answered <= first_waiting_cid_)
    events_.ignored("responses", "their operations were already answered", {{"cid", first}});
  for (auto end = first + answered; first_waiting_cid_ < end;) {
    auto& front = submissions_.front();
    auto origin = front.next();
    if (++front.answered == front.operations) {
      submissions_.pop_front();
      if (expired_ > 0)
        --expired_;
    }
    to.deliver(origin, replies[static_cast<unsigned>(first_waiting_cid_++ - first)]);
  }
  forget_answered();
  return true;
}

void client_session::forget_answered() {
  for (; !sent_.empty() && sent_.front().end_cid <= first_waiting_cid_; sent_.pop_front()) {
    auto bytes = sent_.front().request.size_bytes();
    check_invariant(sent_bytes_ >= bytes, "sent bytes", "a request of {} bytes completed, but only {} are in flight", bytes,
                    sent_bytes_);
    sent_bytes_ -= bytes;
    repeated_bytes_ -= static_cast<uint32_t>(std::min<size_t>(repeated_bytes_, bytes));
    if (next_sent_ > 0)
      --next_sent_;
  }
}

// -- reads ------------------------------------------------------------------------

uint64_t client_session::add_query(message<schema::Query> request, std::vector<submission> submissions) {
  query_bytes_ += request.size_bytes();
  for (size_t i = 1; i < submissions.size(); ++i)
    submissions[i].index = submissions[i - 1].index + submissions[i - 1].operations;
  queries_.emplace_hint(queries_.end(), next_query_, query{std::move(submissions), std::move(request)});
  return next_query_++;
}

std::optional<message<schema::Query>> client_session::next_query(time_point now) {
  if (!has_replica_)
    return std::nullopt;
  if (!refused_reads_.empty() && read_pauses_.due(now)) {
    queries_to_send_.insert(queries_to_send_.end(), refused_reads_.begin(), refused_reads_.end());
    refused_reads_.clear();
  }
  while (!queries_to_send_.empty()) {
    auto next = queries_.find(queries_to_send_.front());
    queries_to_send_.pop_front();
    if (next != queries_.end()) // Otherwise it has timed out.
      return next->second.request;
  }
  if (unsent_reads_.empty())
    return std::nullopt;
  auto before = unsent_reads_.size();
  auto stream_of = [this](size_t i) { return static_cast<uint32_t>(read_submissions_[i].origin.connection); };
  auto request = unsent_reads_.take_query(next_query_, stream_of, options_.takes_packed);
  auto count = static_cast<ptrdiff_t>(before - unsent_reads_.size());
  std::vector<submission> submissions;
  if (unsent_reads_.empty()) {
    submissions.swap(read_submissions_);
  } else {
    mark_rare<"client: reads need several queries">();
    submissions.assign(read_submissions_.begin(), read_submissions_.begin() + count);
    read_submissions_.erase(read_submissions_.begin(), read_submissions_.begin() + count);
  }
  add_query(request, std::move(submissions));
  if (options_.has_independent_reads)
    queries_.rbegin()->second.is_independent = true;
  return request;
}

uint32_t client_session::query::first_awaited() const {
  auto found = std::ranges::find_if(submissions, [](auto& submitted) { return submitted.answered < submitted.operations; });
  return found == submissions.end() ? 0 : found->index;
}

void client_session::for_each_in_flight(const std::function<void(uint64_t, const command_id&)>& use) const {
  for (auto cid = first_waiting_cid_; auto& sent : submissions_ | std::views::take(sent_submissions())) {
    use(sent.origin.connection, {.sequence = session_, .number = cid});
    cid += sent.operations - sent.answered;
  }
  for (auto& [number, query] : queries_)
    for (auto& sent : query.submissions)
      if (sent.answered < sent.operations)
        use(sent.origin.connection, {.is_read = true, .sequence = number, .number = sent.index + sent.answered});
}

std::vector<uint64_t> client_session::readers() const {
  std::vector<uint64_t> connections;
  for (auto& [number, query] : queries_)
    for (auto& submitted : query.submissions)
      if (submitted.answered < submitted.operations)
        connections.push_back(submitted.origin.connection);
  return connections;
}

client_session::read_position client_session::first_awaited() const {
  if (queries_.empty())
    return {next_query_, 0};
  return {queries_.begin()->first, queries_.begin()->second.first_awaited()};
}

message<schema::Awaiting> client_session::make_check(bool leaves) {
  checked_ = leaves ? read_position{next_query_, 0} : first_awaited();
  builder<schema::Awaiting> check;
  check->setNumber(checked_.first);
  check->setFirst(checked_.second);
  check->setBytes(leaves ? 0 : sent_bytes_ + query_bytes_);
  return check.finish();
}

/// Replies may arrive in several messages. Those of one connection arrive in order.
void client_session::on_query_replies(const message<schema::QueryReplies>& incoming, time_point now, recipient& to) {
  auto found = queries_.find(incoming->getNumber());
  if (found == queries_.end())
    return events_.ignored("answers", "their query was answered, has failed, or was sent again",
                           {{"query", incoming->getNumber()}});
  auto& query = found->second;
  if (incoming->getRefused()) {
    if (!options_.keep_results)
      return fail_query(found, session_failure::read_refused, to);
    events_.delayed("query", "the replica refused it, so it will be sent again", {{"query", found->first}});
    if (refused_reads_.empty())
      read_pauses_.tried(now);
    refused_reads_.push_back(found->first);
    return;
  }
  read_pauses_.reset();
  auto replies = incoming->getReplies();
  auto first = incoming->getFirst();
  auto end = uint64_t{first} + std::min(incoming->getReplyCount(), replies.size());
  auto next = std::partition_point(query.submissions.begin(), query.submissions.end(),
                                   [first](auto& earlier) { return earlier.index + earlier.operations <= first; });
  auto is_useful = false;
  for (; next != query.submissions.end() && next->index < end; ++next)
    for (auto i = next->index + next->answered; i >= first && i < end && next->answered < next->operations; ++i) {
      auto origin = next->next();
      ++next->answered;
      if (next->answered == next->operations)
        ++query.complete;
      is_useful = true;
      to.deliver(origin, replies[i - first]);
    }
  if (!is_useful && end > first)
    events_.ignored("answers", "their operations were already answered, or follow lost answers", {{"query", found->first}});
  if (query.complete == query.submissions.size())
    remove_query(found);
}

void client_session::fail_query(query_map::iterator position, session_failure failure, recipient& to) {
  for (auto& submitted : position->second.submissions)
    if (submitted.answered < submitted.operations)
      to.fail(submitted.origin, failure, {});
  remove_query(position);
}

void client_session::remove_query(query_map::iterator position) {
  auto bytes = position->second.request.size_bytes();
  check_invariant(query_bytes_ >= bytes, "read bytes", "a query of {} bytes completed, but only {} are in flight", bytes,
                  query_bytes_);
  query_bytes_ -= bytes;
  queries_.erase(position);
}

// -- losses -----------------------------------------------------------------------

void client_session::lose_replica(recipient& to) {
  has_replica_ = false;
  repeat_queries();
  opening_pauses_ = {first_pause, last_pause}; // The next replica is asked at once.
  if (!options_.keep_results)
    return lose_session(to);
  refused_ = false;
  next_sent_ = 0;
}

/// Gives ordered queries new numbers, because a late reply of the lost replica may be older than answers of the next one. An
/// incomplete submission starts over, because all its replies must come from the same state.
void client_session::repeat_queries() {
  queries_to_send_.clear();
  refused_reads_.clear();
  query_bytes_ = 0;
  for (auto& [number, query] : std::exchange(queries_, {})) {
    mark_rare<"client: repeats a query at another replica">();
    builder<schema::Query> again{query.request.size_bytes()};
    auto new_number = query.is_independent ? number : next_query_++;
    again->setNumber(new_number);
    again->setFirst(query.first_awaited());
    again->setOperations(query.request->getOperations());
    if (query.request->hasStreams())
      again->setStreams(query.request->getStreams());
    for (auto& submitted : query.submissions)
      if (submitted.answered < submitted.operations)
        submitted.answered = 0;
    query.request = again.finish();
    query_bytes_ += query.request.size_bytes();
    if (query.is_independent)
      doubtful_below_ = next_query_;
    queries_to_send_.push_back(new_number);
    queries_.emplace(new_number, std::move(query));
  }
  checked_ = first_awaited();
}

/// Fails all sent operations. Those from `refused_from_cid` on were not performed; the outcome of the others is unknown. Unsent
/// operations wait for the next session.
void client_session::lose_session(recipient& to, uint64_t refused_from_cid, std::string_view why) {
  auto cid = first_waiting_cid_;
  for (auto left = sent_submissions(); left > 0; --left) {
    auto lost = submissions_.front();
    submissions_.pop_front();
    if (expired_ > 0)
      --expired_;
    to.fail(lost.origin, cid < refused_from_cid ? session_failure::session_lost : session_failure::refused, why);
    cid += lost.operations - lost.answered;
  }
  if (session_ != 0)
    skipped_from_ = 0;
  leave_session();
}

/// The replicas perform or skip a request as a whole, so no sent submission has a reply.
void client_session::take_back_sent(recipient& to) {
  mark_rare<"client: sends commands again after a fence">(!sent_.empty());
  events_.changed("without a session", "the replicas have fenced it", {{"session", session_}, {"operations", in_flight()}});
  check_invariant(sent_.empty() || sent_.front().request->getCommands().getFirstCid() == first_waiting_cid_, "fence",
                  "a fence splits a request at cid {}", first_waiting_cid_);
  auto requests = sent_ | std::views::transform(&sent_request::request) | std::ranges::to<std::vector>();
  std::vector<operation_buffer::extent> sizes;
  for (auto& sent : submissions_ | std::views::take(sent_submissions()))
    sizes.push_back({sent.operations, sent.bytes});
  unsent_.put_back(requests, std::move(sizes));
  repeated_bytes_ = static_cast<uint32_t>(std::min<size_t>(sent_bytes_, UINT32_MAX));
  skipped_from_ = first_waiting_cid_;
  expired_ = 0;
  leave_session();
  drop_unsent([](uint64_t connection) { return connection == 0; }, to); // Keep-alives, and operations that have timed out.
}

void client_session::drop_unsent(const std::function<bool(uint64_t connection)>& is_gone, recipient& to) {
  std::vector<ticket> dropped;
  remove_unsent(submissions_, unsent_, [&](const submission& waiting) {
    if (!is_gone(waiting.origin.connection))
      return false;
    dropped.push_back(waiting.origin);
    return true;
  });
  for (auto origin : dropped)
    if (origin.connection != 0)
      to.fail(origin, session_failure::not_sent, {});
}

void client_session::leave_session() {
  sent_.clear();
  next_sent_ = sent_bytes_ = 0;
  refused_ = false;
  if (session_ != 0)
    replaces_ = std::exchange(session_, 0); // If no session was open, `replaces_` must keep the one lost earlier.
  first_waiting_cid_ = next_cid_ = 1;
  opening_pauses_ = {first_pause, last_pause};
}

void client_session::abandon(recipient& to) {
  lose_session(to);
  fail_unsent(session_failure::not_sent, {}, to);
}

void client_session::end(recipient& to) {
  for (; sent_submissions() > 0; submissions_.pop_front())
    to.fail(submissions_.front().origin, session_failure::session_lost, {});
  while (!queries_.empty())
    fail_query(queries_.begin(), session_failure::not_read, to);
  for (auto& submitted : std::exchange(read_submissions_, {}))
    to.fail(submitted.origin, session_failure::not_read, {});
  fail_unsent(session_failure::not_sent, {}, to);
  unsent_reads_.clear();
  sent_.clear();
  next_sent_ = sent_bytes_ = expired_ = 0;
  first_waiting_cid_ = next_cid_; // Late replies then count as duplicates.
}

std::optional<message<schema::Request>> client_session::closing_request() {
  if (session_ == 0)
    return std::nullopt;
  operation_buffer closes;
  closes.add([](auto& to) { to.close(); });
  return closes.take_request(std::exchange(session_, 0), next_cid_);
}

// -- time -------------------------------------------------------------------------

void client_session::on_tick(time_point now, recipient& to, std::chrono::milliseconds grace) {
  expire_operations(now - grace, to);
  expire_reads(now - grace, to);
  if (session_ == 0 || now - last_used_ <= options_.lifetime / 4)
    return;
  unsent_.add([](auto& packed) { packed.keep_alive(); });
  submissions_.push_back(submission_of({}, unsent_, now));
  last_used_ = now;
}

std::optional<client_session::time_point> client_session::waits_since() const {
  auto deadline = submissions_.empty() ? time_point::max() : submissions_.front().deadline;
  if (!queries_.empty())
    deadline = std::min(deadline, queries_.begin()->second.submissions.front().deadline);
  if (!read_submissions_.empty())
    deadline = std::min(deadline, read_submissions_.front().deadline);
  return deadline == time_point::max() ? std::nullopt : std::optional{deadline - *options_.timeout};
}

std::vector<uint64_t> client_session::withdraw(const std::vector<uint64_t>& connections) {
  std::vector<uint64_t> removed;
  auto removes = [&](const submission& submitted) {
    auto is_listed =
      submitted.answered < submitted.operations && std::ranges::binary_search(connections, submitted.origin.connection);
    if (is_listed)
      removed.push_back(submitted.origin.connection);
    return is_listed;
  };
  remove_unsent(submissions_, unsent_, removes);
  remove_unsent(read_submissions_, unsent_reads_, removes);
  for (auto i = queries_.begin(); i != queries_.end();) {
    auto position = i++;
    auto& [number, query] = *position;
    for (auto& submitted : query.submissions)
      if (removes(submitted)) {
        submitted.answered = submitted.operations;
        ++query.complete;
        doubtful_below_ = std::max(doubtful_below_, number + 1);
      }
    if (query.complete == query.submissions.size())
      remove_query(position);
  }
  std::ranges::sort(removed);
  return removed;
}

/// Deadlines increase in the order of submission. A sent operation keeps its cid, because it may still be performed. An unsent
/// operation is removed, because its client is notified that it was not performed.
void client_session::expire_operations(time_point now, recipient& to) {
  while (expired_ < submissions_.size() && submissions_[expired_].deadline <= now) {
    auto origin = std::exchange(submissions_[expired_].origin, {});
    auto sent = expired_ < sent_submissions();
    if (sent) {
      ++expired_;
    } else {
      submissions_.erase(submissions_.begin() + static_cast<ptrdiff_t>(expired_));
      mark_rare<"client: an unsent operation times out">();
      unsent_.drop();
    }
    if (origin.connection == 0)
      continue; // A keep-alive.
    ++timed_out_;
    to.fail(origin, sent ? session_failure::timed_out : session_failure::not_sent, {});
  }
}

/// The reads of a query time out together, at the last deadline. Unsent reads time out together, at the first deadline.
void client_session::expire_reads(time_point now, recipient& to) {
  for (auto i = queries_.begin(); i != queries_.end();) {
    auto position = i++;
    if (position->second.submissions.back().deadline > now)
      continue;
    timed_out_ += position->second.submissions.size() - position->second.complete;
    fail_query(position, session_failure::not_read, to);
  }
  if (read_submissions_.empty() || read_submissions_.front().deadline > now)
    return;
  timed_out_ += read_submissions_.size();
  for (auto& submitted : std::exchange(read_submissions_, {}))
    to.fail(submitted.origin, session_failure::not_read, {});
  unsent_reads_.clear();
}

} // namespace synod
