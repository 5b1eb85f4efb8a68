// Replies to a connection's commands, in the order of the commands.
#include "synod/actors/redis/gateway/connection.hpp"

#include "synod/actors/role/check_invariant.hpp"

#include <algorithm>
#include <utility>

namespace synod {

using resp::clear_and_free;

namespace {

constexpr const char* transaction_reply_too_large =
  "ERR the transaction was performed, its reply is larger than the limit of 60 MiB";

/// Appends the state machine's INFO sections to the gateway's sections in `text`. If the first has the title of the gateway's
/// last, the gateway's lines go to its end, because `redis-cli --stat` takes the first line that starts with "used_memory".
std::string whole_info(std::string text, schema::Reply::Reader machine_reply) {
  std::string more{machine_reply.isBulk() ? view(machine_reply.getBulk()) : ""};
  auto title = more.substr(0, more.find('\n') + 1);
  if (auto last = text.rfind("# "); last != text.npos && !title.empty() && text.compare(last, title.size(), title) == 0) {
    auto empty_line = more.find("\r\n\r\n");
    more.insert(empty_line == more.npos ? more.size() : empty_line + 2, text, last + title.size());
    return text.erase(last).append(more);
  }
  return text.append(text.empty() || more.empty() ? "" : "\r\n").append(more);
}

} // namespace

// -- replies ------------------------------------------------------------------

void connection::begin_pending(kind reply_kind, bool as_read, const gateway_command& command) {
  waits_for_session_ = false;
  pending_.push_back(
    {next_ticket_++, reply_kind, client_.version, as_read, false, {}, &command, services_.now(), arguments_.end()});
  pending_.back().arguments_bytes = arguments_.push(parser_.arguments());
  pending_.back().is_muted = client_.is_muted();
  ++(as_read ? reads_in_flight_ : logged_in_flight_);
}

/// Returns null if the command was answered already.
connection::pending_reply* connection::find_unanswered(uint64_t ticket) {
  if (pending_.empty() || ticket < pending_.front().ticket || ticket - pending_.front().ticket >= pending_.size())
    return nullptr;
  auto& awaited = pending_[ticket - pending_.front().ticket];
  return awaited.done ? nullptr : &awaited;
}

void connection::deliver(uint64_t ticket, schema::Reply::Reader reply) {
  statistics_.error_replies += reply.isError();
  if (auto* awaited = find_unanswered(ticket))
    write_reply(*awaited, reply);
}

void connection::write_reply(pending_reply& awaited, schema::Reply::Reader reply) {
  if (awaited.what == kind::barrier)
    return on_barrier(awaited, reply);
  if (awaited.what == kind::attempt && keeps_waiting(awaited, reply))
    return end_pending(awaited, {});
  if (awaited.what == kind::simple && &awaited == &pending_.front() && !awaited.is_muted) {
    // The common case writes directly to the output, which saves a copy.
    auto before = output_.size();
    writer_to(output_, awaited).reply(reply);
    note_reply_size(output_.size() - before);
    return end_pending(awaited, {});
  }
  std::string bytes;
  if (awaited.what == kind::transaction) {
    bytes = exec_reply(reply, awaited.version);
  } else if (awaited.what == kind::info) {
    writer_to(bytes, awaited).verbatim(whole_info(std::move(awaited.bytes), reply));
  } else if (awaited.what == kind::settings) {
    bytes = settings_reply(awaited, reply);
  } else if (awaited.what == kind::versions && reply.isArray()) {
    transaction_.watched(reply);
    writer_to(bytes, awaited).status("OK");
  } else {
    if (awaited.what == kind::versions)
      transaction_.watch_failed();
    writer_to(bytes, awaited).reply(reply);
  }
  note_reply_size(bytes.size());
  end_pending(awaited, std::move(bytes));
}

void connection::deliver_error(uint64_t ticket, std::string_view text) {
  auto* awaited = find_unanswered(ticket);
  if (!awaited)
    return;
  if (awaited->what == kind::attempt && keeps_waiting(*awaited, text))
    return end_pending(*awaited, {});
  if (awaited->what == kind::barrier)
    return on_barrier(*awaited, *error_reply(text));
  ++statistics_.error_replies;
  if (awaited->what == kind::versions)
    transaction_.watch_failed();
  std::string bytes;
  if (awaited->what == kind::info)
    writer_to(bytes, *awaited).verbatim(awaited->bytes); // The gateway's own sections need no majority.
  else if (awaited->what == kind::settings)
    bytes = settings_reply(*awaited, *error_reply(text));
  else
    writer_to(bytes, *awaited).error(text);
  end_pending(*awaited, std::move(bytes));
}

message<schema::Reply> connection::error_reply(std::string_view text) {
  builder<schema::Reply> failure;
  failure->setError(std::string{text});
  return failure.finish();
}

std::string connection::settings_reply(arguments patterns, int version, schema::Reply::Reader of_machine) {
  std::string bytes;
  write_settings(services_, patterns, of_machine, {bytes, version});
  return bytes;
}

std::string connection::settings_reply(const pending_reply& awaited, schema::Reply::Reader of_machine) {
  auto stored = setting_patterns_.extract(awaited.ticket);
  std::vector<std::string_view> patterns{stored.mapped().begin(), stored.mapped().end()};
  return settings_reply(patterns, awaited.version, of_machine);
}

/// Returns the reply to EXEC. A HELLO in the transaction changes the RESP version of the replies after it.
std::string connection::exec_reply(schema::Reply::Reader reply, int version) {
  std::string bytes;
  resp::writer all{bytes, version, reply_limit_bytes};
  transaction_.write_reply(reply, all, [&](const transaction::queued& command, schema::Reply::Reader machine_reply) {
    std::vector<std::string_view> args{command.args.begin(), command.args.end()};
    auto out = all.in_version(version);
    if (command.command->how == gateway_command::kind::settings)
      write_settings(services_, arguments{args}.subspan(1), machine_reply, out);
    else if (!command.local())
      out.verbatim(whole_info(services_.info(arguments{args}.subspan(1)), machine_reply));
    if (!command.local())
      return version;
    auto before = client_.version;
    perform_locally(*command.command, args, out); // Takes effect even if the reply is too large.
    if (client_.version != before)
      version = client_.version;
    return version;
  });
  if (all.full()) {
    clear_and_free(bytes);
    all.in_version(version).error(transaction_reply_too_large);
  }
  return bytes;
}

/// The larger the replies, the fewer commands are in flight.
void connection::note_reply_size(size_t bytes) {
  last_reply_bytes_ = bytes;
  reply_bytes_ = (7 * reply_bytes_ + bytes) / 8;
  pending_limit_ = std::clamp<size_t>(pending_limit_bytes / (reply_bytes_ + 1), 2, max_pending);
}

void connection::count_answered(const pending_reply& answered) {
  auto took = services_.now() - answered.since;
  auto& usage = statistics_.by_command[answered.command];
  ++usage.calls;
  usage.time += took;
  auto is_write = answered.what == kind::transaction || answered.command->spec.access == command_spec::write;
  (is_write ? statistics_.writes : statistics_.reads).add(took);
  if (statistics_.slow.is_slow(took))
    statistics_.slow.add(arguments_.at(answered.arguments_at, answered.arguments_bytes), took, services_.wall_clock_us(),
                         client_);
}

/// Completes a reply. An attempt without a result does not count as a command.
void connection::end_pending(pending_reply& awaited, std::string bytes) {
  if (awaited.what != kind::attempt)
    count_answered(awaited);
  awaited.done = true;
  clear_and_free(awaited.bytes);
  if (!awaited.is_muted)
    awaited.bytes = std::move(bytes);
  held_bytes_ += awaited.bytes.size();
  if (awaited.what == kind::transaction)
    transaction_.end_execution();
  auto& in_flight = awaited.as_read ? reads_in_flight_ : logged_in_flight_;
  check_invariant(in_flight > 0, "commands in flight", "connection {} has no command in flight but received reply {}", client_.id,
                  awaited.ticket);
  --in_flight;
  flush_answered();
}

/// Moves all complete replies at the front of the queue to the output.
void connection::flush_answered() {
  while (!pending_.empty() && pending_.front().done) {
    held_bytes_ -= pending_.front().bytes.size();
    output_ += pending_.front().bytes;
    pending_.pop_front();
  }
  arguments_.release_before(pending_.empty() ? arguments_.end() : pending_.front().arguments_at);
}

} // namespace synod
