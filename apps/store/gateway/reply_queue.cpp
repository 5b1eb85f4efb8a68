#include "synod/apps/store/gateway/reply_queue.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"

#include <algorithm>

namespace synod {

reply_queue::entry& reply_queue::expect(kind what, route way, const gateway_command& command, arguments args,
                                        const client_state& client, client_state::time_point now) {
  ++next_number_;
  ++in_flight_[static_cast<size_t>(way)];
  return entries_.emplace_back(entry{.what = what,
                                     .arguments_at = arguments_.end(),
                                     .way = way,
                                     .is_muted = client.is_muted(),
                                     .version = client.version,
                                     .command = &command,
                                     .since = now,
                                     .arguments_bytes = arguments_.push(args)});
}

reply_queue::entry* reply_queue::find_incomplete(uint64_t number) {
  if (number < first_number_ || number >= next_number_)
    return nullptr;
  auto& found = entries_[number - first_number_];
  return found.is_complete ? nullptr : &found;
}

void reply_queue::complete(entry& awaited, std::string&& bytes) {
  check_invariant(has_in_flight(awaited.way), "commands in flight",
                  "a connection has no command in flight but received a reply to {}", awaited.command->spec.name);
  --in_flight_[static_cast<size_t>(awaited.way)];
  awaited.is_complete = true;
  if (!awaited.is_muted && !bytes.empty())
    awaited.bytes = std::move(bytes);
  held_bytes_ += awaited.bytes.size();
  flush();
}

void reply_queue::add(std::string bytes) {
  if (empty()) {
    output_ += bytes;
  } else if (entries_.back().what == kind::local) {
    held_bytes_ += bytes.size();
    entries_.back().bytes += bytes;
  } else if (!bytes.empty()) {
    push(kind::local, std::move(bytes)).is_complete = true;
  }
}

void reply_queue::add_confirmation(std::string bytes) {
  ++unconfirmed_;
  push(kind::confirmation, std::move(bytes));
}

void reply_queue::confirm(uint64_t number) {
  entries_.at(number - first_number_).is_complete = true;
  --unconfirmed_;
  flush();
}

void reply_queue::note_reply_size(size_t bytes) {
  last_reply_bytes_ = bytes;
  average_reply_bytes_ = (7 * average_reply_bytes_ + bytes) / 8;
  limit_ = std::clamp<size_t>(pending_limit_bytes / (average_reply_bytes_ + 1), 2, max_pending);
}

reply_queue::entry& reply_queue::push(kind what, std::string bytes) {
  ++next_number_;
  held_bytes_ += bytes.size();
  return entries_.emplace_back(entry{what, std::move(bytes), arguments_.end()});
}

/// Moves all complete replies at the front of the queue to the output.
void reply_queue::flush() {
  for (; !empty() && entries_.front().is_complete; entries_.pop_front(), ++first_number_) {
    held_bytes_ -= entries_.front().bytes.size();
    if (!entries_.front().bytes.empty()) // Most replies are written directly to the output.
      output_ += entries_.front().bytes;
  }
  arguments_.release_before(empty() ? arguments_.end() : entries_.front().arguments_at);
}

} // namespace synod
