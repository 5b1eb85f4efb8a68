#include "synod/apps/simulation/scenarios/scripted_client.hpp"

#include "synod/apps/web_ui/steps/reply_text.hpp"

namespace synod::simulation {

uint64_t scripted_client::send(uint32_t host, const std::string& command) {
  auto connection = world_.connections->connect(static_cast<uint32_t>(world_.hosts.size()), host, *this);
  start(connection, host, command);
  return connection;
}

void scripted_client::send_next(uint64_t connection, const std::string& command) {
  start(connection, at(connection).host, command);
  on_connected(connection);
}

void scripted_client::start(uint64_t connection, uint32_t host, const std::string& command) {
  auto& pending = exchanges_[connection] = {command, host, world_.time.now()};
  auto& name = (*std::ranges::find(world_.context.hosts, host, &simulated_host::index))->name();
  world_.tracer.record(world_.time.now(), "client -> {}: {:.80}", name, command);
  if (auto* recorder = world_.tracer.recorder) {
    pending.frame = recorder->on_client_send(name, command);
    recorder->watch_client(*pending.frame, tcp::address_of(static_cast<uint32_t>(world_.hosts.size()), connection));
  }
}

void scripted_client::on_connected(uint64_t connection) {
  exchanges_.at(connection).is_written = true;
  world_.connections->write(connection, at(connection).command + "\r\n");
}

void scripted_client::on_bytes(uint64_t connection, std::string_view bytes) {
  exchanges_.at(connection).received += bytes;
  note_reply(exchanges_.at(connection));
}

void scripted_client::on_closed(uint64_t connection) {
  exchanges_.at(connection).is_closed = true;
  note_reply(exchanges_.at(connection));
}

void scripted_client::note_reply(exchange& pending) {
  auto reply = pending.frame ? first_reply_as_text(pending.received) : std::nullopt;
  if (!pending.frame || (!reply && !pending.is_closed))
    return;
  auto sent = *std::exchange(pending.frame, std::nullopt);
  world_.tracer.record(world_.time.now(), "client: {:.80} returns {:.200}", pending.command,
                       reply.value_or("(connection closed)"));
  if (reply)
    world_.tracer.recorder->on_client_reply(sent, pending.received);
  else if (pending.is_written)
    world_.tracer.recorder->on_missing_reply(sent, "connection closed");
  else
    world_.tracer.recorder->on_refused_connection(sent);
}

} // namespace synod::simulation
