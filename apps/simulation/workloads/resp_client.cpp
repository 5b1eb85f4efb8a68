#include "synod/apps/simulation/workloads/resp_client.hpp"

#include "synod/apps/simulation/workloads/resp_text.hpp"

#include <spdlog/fmt/ranges.h>

namespace synod::simulation {

namespace {

using std::chrono::milliseconds;

constexpr const char* reply_not_kept = "ERR the command was performed, its reply was not kept";

} // namespace

resp_client::resp_client(run_context& context, uint32_t index, client_histories& histories, uint32_t participant_index,
                         std::vector<uint32_t> gateways)
  : workload_client{context, index, histories},
    name_{fmt::format("client-{}", index)},
    participant_index_{participant_index},
    gateways_{std::move(gateways)} {}

// -- requests -----------------------------------------------------------------

void resp_client::start() {
  context_.time.after(random_.between(milliseconds{0}, milliseconds{500}), [this] {
    connect();
    next();
  });
  watch_silence(0);
}

void resp_client::next() {
  if (connected_ && !finishing_ && !closing_ && pending_.size() < context_.drawn.pipeline) {
    send_random();
    if (!watch_read_ && random_.below(50) == 0)
      close_gracefully();
    flush();
  }
  if (!finishing_)
    context_.time.after(random_.around(context_.drawn.think), [this] { next(); });
}

/// Queues one to three operations, which are sent together.
void resp_client::send_random() {
  auto count = random_.below(4) == 0 ? random_.between(2, 3) : 1;
  for (; count > 0 && has_user_workload(); --count)
    send_operation(0, draw_user_operation());
  for (; count > 0 && !watch_read_; --count) {
    auto group = random_group();
    auto roll = random_.below(100);
    if (roll < 5)
      start_watch(group);
    else
      send_operation(group, roll < context_.drawn.reads_percent ? draw_read(group) : draw_write(group));
  }
}

void resp_client::send_operation(unsigned group, operation op) {
  auto commands = op.commands;
  auto transaction = op.what == operation::kind::transaction;
  auto wrong =
    transaction && final_operations_.empty() && random_.below(8) == 0; // An invalid command must abort the transaction.
  op.stream = connection_;
  auto id = record_call(group, std::move(op));
  if (!transaction)
    return send(commands.front(), id);
  send({"MULTI"});
  for (auto& command : commands)
    send(command);
  if (wrong)
    send({"GET"});
  send({"EXEC"}, id);
  pending_.back().fails = wrong;
}

/// Sends WATCH and GET. The transaction follows when the reply to GET arrives.
void resp_client::start_watch(unsigned group) {
  watches_ = false;
  watched_ = draw_watched(group);
  auto watch = watched_;
  watch.insert(watch.begin(), "WATCH");
  send(watch, {}, true);
  operation op{index_, operation::kind::command, {{"GET", key('r', group)}}};
  op.stream = connection_;
  watch_read_ = record_call(group, std::move(op));
  send({"GET", key('r', group)}, watch_read_);
}

void resp_client::send(const std::vector<std::string>& command, std::optional<operation_id> id, bool watch) {
  context_.tracer.record(context_.time.now(), "{} sends {}", name_, fmt::join(command, " "));
  out_ += encode_command(command);
  pending_.push_back({id, watch});
}

/// Sends QUIT or half-closes the connection. The gateway must still answer all earlier commands.
void resp_client::close_gracefully() {
  closing_ = true;
  if (random_.below(2) == 0)
    return send({"QUIT"});
  flush();
  context_.connections->end_writing(connection_);
}

/// Sends the buffered bytes, sometimes in two parts.
void resp_client::flush() {
  if (out_.size() > 1 && random_.below(8) == 0) {
    auto first = 1 + random_.below(out_.size() - 1);
    context_.connections->write(connection_, out_.substr(0, first));
    out_.erase(0, first);
  }
  if (!out_.empty())
    context_.connections->write(connection_, std::exchange(out_, {}));
}

void resp_client::send_final_operations() {
  connected_since_ = std::chrono::hours{1000}; // Exempts the existing connection from checks: its gateway may be dead.
  context_.connections->slow_down(connection_, duration{0});
  final_operations_.emplace_back(0, std::nullopt);
  for (auto& final_read : final_reads())
    final_operations_.emplace_back(std::move(final_read));
  send_next_final();
}

void resp_client::send_next_final() {
  if (!connected_ || closing_ || final_operations_.empty() || !pending_.empty())
    return;
  auto& read = final_operations_.front().second;
  auto group = read ? final_operations_.front().first : random_group();
  auto op = read ? read : final_write(group);
  if (!op) { // The user's workload never writes.
    final_operations_.pop_front();
    return send_next_final();
  }
  // The extra commands check that the connection still answers everything. A missing reply shows as silence.
  send({"PING"});
  if (!has_user_workload() && !read) {
    send({"GET", name_}); // This key never exists.
    send({"UNWATCH"});
    send({"WATCH", name_}, {}, true);
    op->what = operation::kind::transaction;
  }
  send_operation(group, std::move(*op));
  send({"PING"});
  send({"PING"});
  if (random_.below(8) == 0)
    close_gracefully();
  flush();
}

std::string resp_client::describe_pending() const {
  for (auto& entry : pending_)
    if (entry.id)
      return describe(at(*entry.id));
  return final_operations_.empty() ? "" : fmt::format("{} has {} final operations left", name_, final_operations_.size());
}

// -- replies ------------------------------------------------------------------

void resp_client::on_bytes(uint64_t connection, std::string_view bytes) {
  if (connection != connection_)
    return;
  in_ += bytes;
  size_t taken = 0;
  std::string reply;
  for (auto position = taken; parse_reply(in_, reply, position); reply.clear()) {
    taken = position;
    on_reply(reply);
    if (connection != connection_)
      return; // Handling the reply has closed the connection.
  }
  in_.erase(0, taken);
  if (connected_)
    flush();
}

void resp_client::on_reply(const std::string& reply) {
  ++replies_;
  context_.tracer.record(context_.time.now(), "{} receives {}", name_, reply);
  if (pending_.empty()) {
    context_.checks->fail("gateway", fmt::format("{} received {} without a pending command", name_, reply));
    return disconnect();
  }
  auto [id, watch, fails] = pending_.front();
  pending_.pop_front();
  if (watch)
    watches_ = reply == "OK";
  if (!id)
    return send_next_final();
  auto is_unknown = reply.starts_with("UNKNOWN") || reply.starts_with(reply_not_kept) || reply == result_gone;
  // A transaction that is undone at its work limit was decided, so the reference checks that reply.
  auto aborted = reply.starts_with("EXECABORT") && reply.find("synod-script-limit") == reply.npos;
  if (aborted != fails && (aborted || reply.starts_with('[') || reply == "none"))
    return context_.checks->fail("gateway",
                                 fmt::format("{} has {}sent an invalid command in its transaction, but EXEC returned {}", name_,
                                             fails ? "" : "not ", reply));
  auto not_watched = reply == "none" && !at(*id).expects && !watches_; // EXEC aborts after a refused WATCH.
  if (aborted || not_watched || reply.starts_with("TRYAGAIN") || reply.starts_with("DISKFULL")
      || (is_read(at(*id)) && (reply.starts_with("TIMEOUT") || is_unknown)))
    withdraw(*id);
  else if (!is_unknown)
    record_return(*id, reply);
  if (!final_operations_.empty()) {
    if (at(*id).returned == operation::never)
      return disconnect(); // Reconnect and retry.
    final_operations_.pop_front();
    return send_next_final();
  }
  if (!watch_read_ || watch_read_->group != id->group || watch_read_->index != id->index)
    return;
  watch_read_.reset();
  if (!watches_ || at(*id).returned == operation::never || finishing_)
    return send({"UNWATCH"});
  send_operation(id->group, checked_transaction(*id, watched_));
}

// -- the connection -----------------------------------------------------------

/// Connects to a random gateway. For the final operations, tries the gateways in turn until one answers.
void resp_client::connect() {
  if (connection_ != 0)
    return;
  if (final_operations_.empty())
    gateway_ = random_.below(gateways_.size());
  is_final_connection_ = !final_operations_.empty();
  context_.tracer.record(context_.time.now(), "{} connects to gateway {}", name_, gateway_);
  connection_ = context_.connections->connect(participant_index_, gateways_[gateway_], *this);
}

void resp_client::on_connected(uint64_t connection) {
  if (connection != connection_)
    return;
  connected_ = true;
  if (is_final_connection_) // An earlier attempt may have been accepted by a process that has died since.
    connected_since_ = context_.time.now();
  if (context_.drawn.has(fault::slow_client) && final_operations_.empty() && random_.below(3) == 0)
    context_.connections->slow_down(connection, random_.between(milliseconds{1}, milliseconds{300}));
  send_next_final();
}

void resp_client::on_closed(uint64_t connection) {
  if (connection != connection_)
    return;
  auto since_faults = !final_operations_.empty() && context_.time.now() >= connected_since_;
  auto& host = *context_.hosts[gateways_[gateway_]];
  auto* server = host.inspect().find<gateway>();
  auto has_lost_session = server && server->dropped_connections() > 0; // All gateways have restarted since the faults.
  if (closing_ && since_faults && !pending_.empty() && !has_lost_session && !host.has_left()) // A removed node exits by itself.
    context_.checks->fail("gateway",
                          fmt::format("the gateway closed the connection of {} with {} replies missing", name_, pending_.size()));
  disconnect();
}

/// Closes the connection and reconnects later. Operations in flight keep an unknown outcome; final reads are withdrawn and
/// retried.
void resp_client::disconnect() {
  context_.tracer.record(context_.time.now(), "{} is disconnected from its gateway", name_);
  context_.connections->close(connection_);
  if (!connected_ || !pending_.empty())
    gateway_ = (gateway_ + 1) % gateways_.size(); // The gateway may be down or cut off from the majority.
  connection_ = 0;
  connected_ = closing_ = false;
  for (auto& pending : std::exchange(pending_, {}))
    if (pending.id && !final_operations_.empty() && is_read(at(*pending.id)))
      withdraw(*pending.id);
  watch_read_.reset();
  in_.clear();
  out_.clear();
  context_.time.after(random_.around(milliseconds{100}), [this] { connect(); });
}

/// Drops a connection that is silent for too long. Silence is a violation if the connection was opened after the faults stopped.
void resp_client::watch_silence(uint64_t before) {
  auto timeout = std::chrono::seconds{7} + context_.drawn.client_timeout; // Longer than a gateway's request-timeout.
  context_.time.after(timeout, [this, before, timeout] {
    auto silent = connection_ != 0 && replies_ == before && (!connected_ || !pending_.empty() || closing_);
    if (silent && connected_ && !final_operations_.empty() && context_.time.now() >= connected_since_ + timeout)
      context_.checks->fail("gateway",
                            fmt::format("{} received neither a reply nor an error although all faults have stopped", name_));
    if (silent)
      disconnect();
    watch_silence(replies_);
  });
}

} // namespace synod::simulation
