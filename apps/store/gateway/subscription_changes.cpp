#include "synod/apps/store/gateway/subscription_changes.hpp"

#include "synod/apps/store/gateway/transaction.hpp"

namespace synod {

bool subscription_changes::is_unsubscribe(std::string_view command) {
  return lower_case(command).ends_with("unsubscribe");
}

void subscription_changes::add(uint64_t number, arguments args) {
  auto size = counted_bytes(args) + args.size() * sizeof(std::string);
  queue_.emplace_back(change{number, {args.begin(), args.end()}, size});
  bytes_ += size;
}

void subscription_changes::on_barrier(uint64_t number, schema::Reply::Reader answer, time_point now) {
  constexpr std::chrono::seconds max_drain_time{5};
  auto& answered = std::get<change>(*std::find_if(queue_.begin(), queue_.end(), [&](auto& queued) {
    return std::holds_alternative<change>(queued) && std::get<change>(queued).number == number;
  }));
  answered.drain_deadline = now + max_drain_time;
  if (auto present = notification_feed::position_in(answer))
    answered.barrier = *present;
  else
    answered.barrier = error{answer.isError() ? answer.getError().cStr() : "ERR the replica has reported no position"};
}

std::optional<subscription_changes::reply> subscription_changes::apply_first(client_state& client, subscriptions& subscribed,
                                                                             listeners& all, time_point now) {
  if (queue_.empty())
    return std::nullopt;
  auto* first = std::get_if<change>(&queue_.front());
  auto result = first ? try_to_apply(*first, client, subscribed, all, now) : reply{std::get<error>(queue_.front())};
  if (result) {
    bytes_ -= first ? first->bytes : 0;
    queue_.pop_front();
  }
  return result;
}

std::optional<subscription_changes::reply> subscription_changes::try_to_apply(const change& next, client_state& client,
                                                                              subscriptions& subscribed, listeners& all,
                                                                              time_point now) {
  if (std::holds_alternative<std::monostate>(next.barrier))
    return std::nullopt;
  const std::vector<std::string_view> args{next.args.begin(), next.args.end()};
  auto* barrier = std::get_if<position>(&next.barrier);
  if (is_unsubscribe(args[0])) {
    if (barrier && now < next.drain_deadline && !all.await_messages(client.id, *barrier))
      return std::nullopt;
    return apply(args, std::nullopt, client, subscribed);
  }
  if (!barrier)
    return std::get<error>(next.barrier);
  if (!subscribed.has_space_for(arguments{args}.subspan(1)))
    return error{"ERR this node has too many subscriptions"};
  all.start_feed(*barrier, now);
  return apply(args, *barrier, client, subscribed);
}

std::string subscription_changes::apply(arguments args, std::optional<position> from, client_state& client, subscriptions& all) {
  using redis::channel_kind;
  auto command = lower_case(args[0]);
  auto prefix = command.substr(0, command.find(from ? "subscribe" : "unsubscribe"));
  auto what = prefix == "p" ? channel_kind::pattern : prefix == "s" ? channel_kind::shard : channel_kind::plain;
  auto& count = what == channel_kind::plain     ? client.channels
                : what == channel_kind::pattern ? client.patterns
                                                : client.shard_channels;
  std::string bytes;
  resp::writer out{bytes, client.version};
  auto write_confirmation = [&](std::optional<std::string_view> name) {
    count = all.count_of(client.id, what);
    out.push(3);
    out.bulk(command);
    if (name)
      out.bulk(*name);
    else
      out.nil();
    out.integer(static_cast<int64_t>(what == channel_kind::shard ? count : client.channels + client.patterns));
  };
  for (auto& name : args.size() > 1 ? std::vector<std::string>(args.begin() + 1, args.end()) : all.names_of(client.id, what)) {
    if (from)
      all.add(client.id, what, name, *from);
    else
      all.remove(client.id, what, name);
    write_confirmation(name);
  }
  if (bytes.empty())
    write_confirmation(std::nullopt);
  return bytes;
}

} // namespace synod
