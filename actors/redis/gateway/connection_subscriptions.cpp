// Part of class connection: SUBSCRIBE, UNSUBSCRIBE and their relatives.
#include "synod/actors/redis/gateway/connection.hpp"
#include "synod/actors/redis/waiting/notification_feed.hpp"
#include "synod/messages/reserved_commands.hpp"

#include <algorithm>

namespace synod {

namespace {

using key_value::channel_kind;

bool is_unsubscribe(std::string_view name) {
  return lower_case(name).ends_with("unsubscribe");
}

channel_kind channel_kind_of(std::string_view command) {
  auto prefix = command.substr(0, command.size() - (is_unsubscribe(command) ? 11 : 9));
  return prefix == "p" ? channel_kind::pattern : prefix == "s" ? channel_kind::shard : channel_kind::plain;
}

} // namespace

/// A subscription starts and ends at the position of a read, the *barrier*. It therefore gets the messages that were acknowledged
/// in between, and none from before. The barrier does not wait for earlier changes, because Celery sends SUBSCRIBE, ignores the
/// confirmation, and expects every message that follows a GET on another connection.
bool connection::change_subscriptions(const gateway_command& command, arguments args) {
  constexpr size_t max_names = 16u << 10; // Limits how long this command blocks other clients.
  auto ends = is_unsubscribe(args[0]);
  auto names = ends ? arguments{} : args.subspan(1);
  auto is_too_long = [](auto name) { return name.size() > key_value::max_channel_bytes; };
  auto is_too_large = names.size() > max_names || std::any_of(names.begin(), names.end(), is_too_long);
  if (transaction_.open()) {
    transaction_.fail();
    reply_error("ERR Command not allowed inside a transaction");
  } else if (changes_.empty() ? reads_in_flight_ + logged_in_flight_ > 0 : is_too_large || !services_.has_majority()) {
    return false;
  } else if (ends && changes_.empty() && (!client_.is_subscribed() || !services_.has_majority())) {
    confirm_subscriptions(args, std::nullopt);
  } else if (is_too_large) {
    reply_error("ERR one command may subscribe to at most 16384 names of at most 64 KiB each");
  } else if (!services_.has_majority()) {
    refuse_without_majority();
  } else if (!services_.submit_read(next_ticket(), {&reserved::at, 1})) {
    return changes_.empty() && wait_for_session(); // The error of `give_up` must not overtake earlier confirmations.
  } else {
    changes_.push_back({next_ticket_, {args.begin(), args.end()}, counted_bytes(args) + args.size() * sizeof(std::string)});
    held_bytes_ += changes_.back().bytes;
    begin_pending(kind::barrier, true, command);
  }
  return true;
}

void connection::on_barrier(pending_reply& awaited, schema::Reply::Reader reply) {
  constexpr std::chrono::seconds max_drain_time{5};
  auto& change = *std::find_if(changes_.begin(), changes_.end(), [&](auto& each) { return each.ticket == awaited.ticket; });
  change.barrier = notification_feed::position_in(reply);
  change.drain_deadline = services_.now() + max_drain_time;
  if (std::string_view error = reply.isError() ? reply.getError().cStr() : "ERR"; !change.barrier)
    change.error =
      error.starts_with("ERR") ? "ERR the version in use has no subscriptions; they need synod-ctl raise-version" : error;
  end_pending(awaited, {});
  apply_subscription_changes();
}

/// The error waits like that of a SUBSCRIBE whose barrier has failed.
void connection::reply_error_after_changes(std::string text) {
  changes_.push_back({0, {"subscribe"}, 0, services_.now(), std::nullopt, std::move(text)});
  apply_subscription_changes();
}

void connection::apply_subscription_changes() {
  for (; !changes_.empty() && changes_.front().drain_deadline; changes_.pop_front()) {
    auto& change = changes_.front();
    const std::vector<std::string_view> args{change.args.begin(), change.args.end()};
    if (is_unsubscribe(args[0])) {
      if (change.barrier && services_.now() < *change.drain_deadline && !services_.await_messages(client_.id, *change.barrier))
        return;
      confirm_subscriptions(args, std::nullopt);
    } else if (!change.barrier) {
      reply_error(change.error);
    } else if (!services_.subscribed().has_space_for(arguments{args}.subspan(1))) {
      reply_error("ERR this node has too many subscriptions");
    } else {
      services_.follow_notifications(*change.barrier);
      confirm_subscriptions(args, change.barrier);
    }
    held_bytes_ -= change.bytes;
  }
}

/// Subscribes, or unsubscribes without `from`. The confirmations wait until PUBLISH counts the change, and messages wait for
/// them.
void connection::confirm_subscriptions(arguments args, std::optional<position> from) {
  auto& all = services_.subscribed();
  auto command = lower_case(args[0]);
  auto what = channel_kind_of(command);
  auto& count = what == channel_kind::plain     ? client_.channels
                : what == channel_kind::pattern ? client_.patterns
                                                : client_.shard_channels;
  std::string bytes;
  resp::writer out{bytes, client_.version};
  auto write_confirmation = [&](std::optional<std::string_view> name) {
    count = all.count_of(client_.id, what);
    out.push(3);
    out.bulk(command);
    name ? out.bulk(*name) : out.nil();
    out.integer(static_cast<int64_t>(what == channel_kind::shard ? count : client_.channels + client_.patterns));
  };
  for (auto& name : args.size() > 1 ? std::vector<std::string>(args.begin() + 1, args.end()) : all.names_of(client_.id, what)) {
    from ? all.add(client_.id, what, name, *from) : all.remove(client_.id, what, name);
    write_confirmation(name);
  }
  if (bytes.empty())
    write_confirmation(std::nullopt);
  held_bytes_ += bytes.size();
  ++unconfirmed_;
  services_.confirm_when_counted(next_ticket());
  pending_.push_back(
    {next_ticket_++, kind::confirmation, client_.version, false, false, std::move(bytes), nullptr, {}, arguments_.end()});
}

void connection::confirm(uint64_t ticket) {
  find_unanswered(ticket)->done = true;
  --unconfirmed_;
  flush_answered();
}

void connection::push(const key_value::published_message& message, std::optional<std::string_view> pattern) {
  if (closing_)
    return;
  std::string held;
  resp::writer out{pending_.empty() ? output_ : held, client_.version};
  out.push(pattern ? 4 : 3);
  out.bulk(pattern ? "pmessage" : message.kind == channel_kind::shard ? "smessage" : "message");
  if (pattern)
    out.bulk(*pattern);
  out.bulk(message.channel);
  out.bulk(message.content);
  enqueue_output(std::move(held));
}

} // namespace synod
