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
/// in between, and none from before.
bool connection::change_subscriptions(const gateway_command& command, arguments args) {
  constexpr size_t max_names = 16u << 10; // Limits how long this command blocks other clients.
  auto ends = is_unsubscribe(args[0]);
  auto names = ends ? arguments{} : args.subspan(1);
  auto is_too_long = [](auto name) { return name.size() > key_value::max_channel_bytes; };
  if (transaction_.open()) {
    transaction_.fail();
    reply_error("ERR Command not allowed inside a transaction");
  } else if (reads_in_flight_ + logged_in_flight_ > 0) {
    return false;
  } else if (barrier_ == barrier::draining && !is_drained()) {
    return false;
  } else if (ends && (barrier_ == barrier::draining || !client_.is_subscribed() || !services_.has_majority())) {
    confirm_subscriptions(args, std::nullopt);
  } else if (names.size() > max_names || std::any_of(names.begin(), names.end(), is_too_long)) {
    reply_error("ERR one command may subscribe to at most 16384 names of at most 64 KiB each");
  } else if (!services_.has_majority()) {
    refuse_without_majority();
  } else if (!services_.submit_read(next_ticket(), {&reserved::at, 1})) {
    return wait_for_session();
  } else {
    begin_pending(kind::barrier, true, command);
    barrier_ = barrier::in_flight;
    return false;
  }
  return true;
}

void connection::on_barrier(pending_reply& awaited, schema::Reply::Reader reply) {
  constexpr std::chrono::seconds max_drain_time{5};
  auto present = notification_feed::position_in(reply);
  end_pending(awaited, {});
  if (is_unsubscribe(parser_.arguments()[0])) {
    barrier_ = barrier::draining;
    drain_up_to_ = present.value_or(position{});
    drain_deadline_ = services_.now() + max_drain_time;
    return;
  }
  barrier_ = barrier::passed;
  if (std::string_view error = reply.isError() ? reply.getError().cStr() : "ERR"; !present)
    return reply_error(error.starts_with("ERR") ? "ERR the version in use has no subscriptions; they need synod-ctl raise-version"
                                                : error);
  if (!services_.subscribed().has_space_for(arguments{parser_.arguments()}.subspan(1)))
    return reply_error("ERR this node has too many subscriptions");
  services_.follow_notifications(*present);
  confirm_subscriptions(parser_.arguments(), present);
}

bool connection::is_drained() {
  return services_.now() >= drain_deadline_ || services_.await_messages(client_.id, drain_up_to_);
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
