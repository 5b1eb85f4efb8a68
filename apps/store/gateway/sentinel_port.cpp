#include "synod/apps/store/gateway/sentinel_port.hpp"

#include "synod/apps/store/protocol/redis_text.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

sentinel_port::sentinel_port(std::shared_ptr<sockets> port, size_t max_clients, gateway_services& services,
                             const shared_parts& shared)
  : sockets_{std::move(port)}, max_clients_{max_clients}, services_{services}, shared_{shared} {
  sockets_->events(this);
}

// -- connections ----------------------------------------------------------------

bool sentinel_port::on_connect(uint64_t id, std::string remote, std::string local, std::string& refusal) {
  client added{{id, std::move(remote), std::move(local), shared_.now, shared_.now}};
  if (shared_.access.users()) {
    sockets_->set_unauthenticated(id, true);
  } else if (!admit(added)) {
    shared_.warn("refused a client of the sentinel port because max-clients is reached", added.state.remote_address);
    refusal = "-ERR max number of clients reached\r\n";
    return false;
  }
  clients_.emplace(id, std::move(added));
  return true;
}

/// Frees a client from the limits for unauthenticated clients. Returns false if `max_clients` is reached.
bool sentinel_port::admit(client& from) {
  if (!from.is_admitted && admitted_ < max_clients_) {
    from.is_admitted = true;
    ++admitted_;
    sockets_->set_unauthenticated(from.state.id, false);
  }
  return from.is_admitted;
}

void sentinel_port::on_close(uint64_t id) {
  if (auto removed = clients_.extract(id)) {
    admitted_ -= removed.mapped().is_admitted;
    exhausted_.erase({removed.mapped().lasted, id});
  }
}

void sentinel_port::disconnect_all() {
  while (!clients_.empty())
    sockets_->close(clients_.begin()->first);
}

/// May remove the client. Replies are small, so a full socket means that the client has not read for a long time.
void sentinel_port::send(uint64_t id, std::string& output) {
  sockets_->send(id, output);
  if (sockets_->unsent_bytes(id) > 0)
    sockets_->close(id);
}

void sentinel_port::on_tick() {
  if (!shared_.node.is_starting(shared_.now) && !shared_.masters.expects_master() && !std::exchange(has_started_, true))
    sockets_->start();
  renewals_left_ = renewals_per_tick;
  on_turn_end();
}

/// An incomplete command prevents a renewal, so that its memory still counts towards the limit for all unauthenticated clients.
void sentinel_port::on_turn_end() {
  for (; renewals_left_ > 0 && !exhausted_.empty(); --renewals_left_) {
    auto id = exhausted_.extract(exhausted_.begin()).value().second;
    if (auto& next = clients_.at(id); !next.is_admitted && !next.is_within_command) {
      next.used_bytes = 0;
      next.renewed = shared_.now;
      std::exchange(next.parser, resp::parser{{max_command_bytes}}); // An assignment would keep the buffer.
      sockets_->set_unauthenticated(id, true);
    }
    sockets_->read(id, true);
  }
}

// -- commands -------------------------------------------------------------------

void sentinel_port::on_bytes(uint64_t id, std::string_view bytes) {
  auto& from = clients_.at(id);
  from.parser.feed(bytes);
  std::string output;
  auto stays = answer_all(from, output);
  from.used_bytes += bytes.size() + output.size();
  if (!from.is_admitted && from.used_bytes >= allowance_bytes && !exhausted_.contains({from.lasted, id})) {
    from.lasted = shared_.now - from.renewed;
    exhausted_.emplace(from.lasted, id);
    sockets_->read(id, false);
  }
  send(id, output);
  if (!stays)
    sockets_->close(id);
}

/// Answers the complete commands. Returns false if the connection must close.
bool sentinel_port::answer_all(client& from, std::string& output) {
  using outcome = resp::parser::outcome;
  for (from.is_within_command = true;;) {
    resp::writer out{output, from.state.version};
    auto next = from.parser.next();
    if (next == outcome::incomplete)
      return true;
    if (next != outcome::command) {
      out.error(next == outcome::broken ? "ERR " + from.parser.error() : "ERR the command is too large for a sentinel");
      return false;
    }
    from.used_bytes += command_overhead_bytes;
    if (output.size() > max_output_bytes || (!from.is_admitted && from.used_bytes > 2 * allowance_bytes)) {
      out.error("ERR the pipeline is too long for a sentinel");
      return false;
    }
    from.is_within_command = from.parser.buffered_bytes() > 0;
    if (!answer(from, from.parser.arguments(), out))
      return false;
  }
}

/// Returns false if the connection must close.
bool sentinel_port::answer(client& from, arguments args, resp::writer out) {
  local_context context{
    .client = from.state, .queue = no_transaction_, .services = services_, .shared = shared_, .is_sentinel = true};
  if (auto found = commands_.look_up(args); found.error)
    out.error(*found.error);
  else if (found.command->how == gateway_command::kind::subscribe)
    change_subscriptions(from, found.command->spec.name, args.subspan(1), out);
  else
    found.command->answer(context, args, out);
  if (from.state.login)
    admit(from);
  return !context.closes;
}

// -- subscriptions --------------------------------------------------------------

void sentinel_port::change_subscriptions(client& from, std::string_view command, arguments names, resp::writer out) {
  auto& subscribed = command.starts_with('p') ? from.patterns : from.channels;
  auto ends = command.ends_with("unsubscribe");
  auto confirm = [&](std::optional<std::string_view> name) {
    from.state.channels = from.channels.size();
    from.state.patterns = from.patterns.size();
    out.push(3);
    out.bulk(command);
    if (name)
      out.bulk(*name);
    else
      out.nil();
    out.integer(static_cast<int64_t>(from.state.channels + from.state.patterns));
  };
  if (names.empty() && subscribed.empty())
    return confirm(std::nullopt);
  for (auto& name : names.empty() ? subscribed : std::vector<std::string>(names.begin(), names.end())) {
    std::erase(subscribed, name);
    if (!ends && (name.size() > max_name_bytes || from.channels.size() + from.patterns.size() >= max_subscriptions))
      return out.error(
        fmt::format("ERR a sentinel's client may subscribe to {} names of {} bytes", max_subscriptions, max_name_bytes));
    if (!ends)
      subscribed.push_back(name);
    confirm(name);
  }
}

void sentinel_port::publish(std::string_view channel, std::string_view text) {
  constexpr uint64_t max_matched_bytes = 1024; // for each client; limits the work that unauthenticated clients can cause
  for (auto next = clients_.begin(); next != clients_.end();) {
    auto& to = next++->second;
    std::string output;
    auto push = [&](std::initializer_list<std::string_view> words) {
      resp::writer out{output, to.state.version};
      out.push(words.size());
      for (auto word : words)
        out.bulk(word);
    };
    if (std::ranges::contains(to.channels, channel))
      push({"message", channel, text});
    auto bytes_left = max_matched_bytes;
    for (auto& pattern : to.patterns)
      if (redis::matches(pattern, channel, bytes_left) && bytes_left > 0)
        push({"pmessage", pattern, channel, text});
    send(to.state.id, output);
  }
}

} // namespace synod
