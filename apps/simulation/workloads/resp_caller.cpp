#include "synod/apps/simulation/workloads/resp_caller.hpp"

#include "synod/apps/simulation/workloads/resp_text.hpp"

#include <spdlog/fmt/ranges.h>

namespace synod::simulation {

void resp_caller::call(uint32_t node, const std::vector<command>& commands, std::optional<duration> limit, continuation then) {
  then_ = std::move(then);
  missing_replies_ = commands.size() + !is_open();
  if (!is_open()) {
    out_ = encode_command({"SELECT", std::to_string(database_)});
    connection_ = context_.connections->connect(participant_, node_ = node, *this);
  }
  for (auto& words : commands) {
    context_.tracer.record(context_.time.now(), "{} sends to node {}: {}", name_, node_, fmt::join(words, " "));
    out_ += encode_command(words);
  }
  if (is_connected_)
    context_.connections->write(connection_, std::exchange(out_, {}));
  if (auto number = ++calls_; limit)
    context_.time.after(*limit, [this, number] {
      if (calls_ == number && is_calling())
        close();
    });
}

void resp_caller::close() {
  if (!is_open())
    return;
  context_.tracer.record(context_.time.now(), "{} is disconnected", name_);
  context_.connections->close(std::exchange(connection_, 0));
  is_connected_ = false;
  in_.clear();
  if (is_calling())
    std::exchange(then_, nullptr)(std::nullopt);
}

bool resp_caller::has_live_peer() const {
  return is_connected_ && context_.connections->has_server(connection_);
}

void resp_caller::on_connected(uint64_t connection) {
  if (connection != connection_)
    return;
  is_connected_ = true;
  context_.connections->write(connection_, std::exchange(out_, {}));
}

void resp_caller::on_bytes(uint64_t connection, std::string_view bytes) {
  if (connection == connection_)
    in_ += bytes;
  std::string reply;
  for (size_t end = 0; connection == connection_ && parse_reply(in_, reply, end); end = 0, reply.clear()) {
    in_.erase(0, end);
    context_.tracer.record(context_.time.now(), "{} receives {}", name_, reply);
    if (!is_calling() && on_push)
      on_push(reply);
    else if (!is_calling())
      context_.checks->fail("gateway", fmt::format("{} received {} without a command", name_, reply));
    else if (--missing_replies_ == 0)
      std::exchange(then_, nullptr)(reply);
  }
}

void resp_caller::on_closed(uint64_t connection) {
  if (connection == connection_)
    close();
}

} // namespace synod::simulation
