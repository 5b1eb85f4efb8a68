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

/// Appends the state machine's INFO sections to the gateway's sections in `text`.
std::string whole_info(std::string text, schema::Reply::Reader machine_reply) {
  if (machine_reply.isBulk() && machine_reply.getBulk().size() > 0)
    text.append(text.empty() ? "" : "\r\n").append(view(machine_reply.getBulk()));
  return text;
}

} // namespace

// -- replies ------------------------------------------------------------------

void connection::begin_pending(kind reply_kind, bool as_read) {
  waits_for_session_ = false;
  pending_.push_back({next_ticket_++, reply_kind, client_.version, as_read, false, {}});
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
  if (auto* awaited = find_unanswered(ticket))
    write_reply(*awaited, reply);
}

void connection::write_reply(pending_reply& awaited, schema::Reply::Reader reply) {
  if (awaited.what == kind::simple && &awaited == &pending_.front()) {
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
  if (awaited->what == kind::versions)
    transaction_.watch_failed();
  std::string bytes;
  if (awaited->what == kind::info)
    writer_to(bytes, *awaited).verbatim(awaited->bytes); // The gateway's own sections need no majority.
  else
    writer_to(bytes, *awaited).error(text);
  end_pending(*awaited, std::move(bytes));
}

/// Returns the reply to EXEC. A HELLO in the transaction changes the RESP version of the replies after it.
std::string connection::exec_reply(schema::Reply::Reader reply, int version) {
  std::string bytes;
  resp::writer all{bytes, version, reply_limit_bytes};
  transaction_.write_reply(reply, all, [&](const transaction::queued& command, schema::Reply::Reader machine_reply) {
    std::vector<std::string_view> args{command.args.begin(), command.args.end()};
    auto out = all.in_version(version);
    if (!command.local()) {
      out.verbatim(whole_info(services_.info(arguments{args}.subspan(1)), machine_reply));
      return version;
    }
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

/// Completes a reply, and moves all complete replies at the front of the queue to the output.
void connection::end_pending(pending_reply& awaited, std::string bytes) {
  awaited.done = true;
  clear_and_free(awaited.bytes);
  awaited.bytes = std::move(bytes);
  held_bytes_ += awaited.bytes.size();
  if (awaited.what == kind::transaction)
    transaction_.end_execution();
  auto& in_flight = awaited.as_read ? reads_in_flight_ : logged_in_flight_;
  check_invariant(in_flight > 0, "commands in flight", "connection {} has no command in flight but received reply {}", client_.id,
                  awaited.ticket);
  --in_flight;
  while (!pending_.empty() && pending_.front().done) {
    held_bytes_ -= pending_.front().bytes.size();
    output_ += pending_.front().bytes;
    pending_.pop_front();
  }
}

} // namespace synod
