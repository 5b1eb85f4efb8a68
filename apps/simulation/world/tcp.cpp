#include "synod/apps/simulation/world/tcp.hpp"

#include <algorithm>
#include <deque>
#include <vector>

namespace synod::simulation {

/// A gateway's end of all its connections.
class tcp::listener : public sockets {
public:
  listener(tcp& owner, uint32_t node, strand& on) : tcp_{owner}, node_{node}, strand_{on} {}

  uint16_t port() const override { return 6379; }
  void start() override {}
  void events(socket_handler* events) override { events_ = events; }

  void stop() override {
    events_ = nullptr;
    std::vector<uint64_t> mine;
    for (auto& [number, connection] : tcp_.connections_)
      if (connection.server.get() == this)
        mine.push_back(number);
    for (auto number : mine)
      close(number);
  }

  void send(uint64_t number, std::string& bytes) override {
    auto found = tcp_.connections_.find(number);
    if (found == tcp_.connections_.end() || bytes.empty() || dead_)
      return bytes.clear();
    found->second.unread_bytes += bytes.size();
    tcp_.network_.carry_bytes(node_, found->second.from,
                              [&owner = tcp_, number, sent = std::exchange(bytes, {})] { owner.deliver(number, sent); });
  }

  size_t unsent_bytes(uint64_t number) const override {
    auto found = tcp_.connections_.find(number);
    if (found == tcp_.connections_.end())
      return 0;
    return found->second.unread_bytes - std::min(found->second.unread_bytes, tcp_.socket_buffer_bytes_);
  }

  bool has_delivered(uint64_t number) const override {
    auto found = tcp_.connections_.find(number);
    return found != tcp_.connections_.end() && found->second.client && found->second.unread_bytes == 0;
  }

  bool has_ended(uint64_t number) const override {
    auto found = tcp_.connections_.find(number);
    return found == tcp_.connections_.end() || found->second.has_end_arrived;
  }

  void read(uint64_t number, bool on) override {
    auto found = tcp_.connections_.find(number);
    if (found == tcp_.connections_.end() || std::exchange(found->second.reads_enabled, on) == on || !on)
      return;
    if (!found->second.held.empty())
      tcp_.arrive(number, std::exchange(found->second.held, {}));
    if (found->second.ended)
      tcp_.arrive_end(number);
  }

  void close(uint64_t number) override {
    if (disconnect(number) && events_)
      events_->on_close(number);
  }

  std::optional<std::string> listen_again() override {
    for (auto& [number, connection] : tcp_.connections_)
      if (!connection.is_accepted)
        disconnect(number);
    return std::nullopt;
  }

  void end_turn_soon() override {
    if (events_)
      events_->on_turn_end();
  }

  /// Queues a socket's callback on the gateway's strand. `calls_` keeps the order, because the timeline picks jobs at random.
  void push(std::function<void(socket_handler&)> call) {
    calls_.push_back(std::move(call));
    tcp_.timeline_.push(strand_, [keep = tcp_.listeners_[node_]] {
      auto next = std::move(keep->calls_.front());
      keep->calls_.pop_front();
      if (keep->events_ && !keep->dead_)
        next(*keep->events_);
      if (keep->events_ && !keep->dead_ && keep->calls_.empty()) // As in a real node, all ready sockets share a turn.
        keep->events_->on_turn_end();
    });
  }

  void die() { dead_ = true; }
  bool is_paused() const { return strand_.held; }

private:
  /// Returns false if the connection is not open at this listener.
  bool disconnect(uint64_t number) {
    auto found = tcp_.connections_.find(number);
    if (found == tcp_.connections_.end() || found->second.server.get() != this)
      return false;
    found->second.server = nullptr;
    if (!dead_)
      tcp_.network_.carry_bytes(node_, found->second.from, [&owner = tcp_, number] { owner.close_client(number); });
    return true;
  }

  tcp& tcp_;
  uint32_t node_;
  strand& strand_;
  socket_handler* events_ = nullptr;
  std::deque<std::function<void(socket_handler&)>> calls_;
  bool dead_ = false;
};

std::shared_ptr<sockets> tcp::listen(uint32_t node, strand& on) {
  return listeners_[node] = std::make_shared<listener>(*this, node, on);
}

std::shared_ptr<sockets> tcp::listen_without_clients(uint32_t node, strand& on) {
  return std::make_shared<listener>(*this, node, on);
}

void tcp::on_stop(uint32_t node, bool silently) {
  auto found = listeners_.find(node);
  if (found == listeners_.end())
    return;
  auto ended = found->second;
  ended->die();
  listeners_.erase(found);
  for (auto& [number, connection] : connections_) {
    if (connection.server != ended)
      continue;
    connection.server = nullptr;
    if (!silently)
      network_.carry_bytes(node, connection.from, [this, ended_connection = number] { close_client(ended_connection); });
  }
}

// -- the client's side --------------------------------------------------------

uint64_t tcp::connect(uint32_t from, uint32_t node, client_end& client) {
  auto number = next_++;
  auto& connection = connections_[number];
  connection.from = from;
  connection.node = node;
  connection.client = &client;
  transmit(number, [this, number] { accept(number); });
  return number;
}

void tcp::suspend(uint32_t node, bool on) {
  if (on)
    suspended_.insert(node);
  else
    suspended_.erase(node);
}

/// Sends a packet of the client, after those that wait for their retransmission.
void tcp::transmit(uint64_t number, std::function<void()> arrive) {
  auto& connection = connections_.at(number);
  if (connection.dropped.empty() && !suspended_.contains(connection.node))
    return network_.carry_bytes(connection.from, connection.node, std::move(arrive));
  connection.dropped.push_back(std::move(arrive));
  if (connection.dropped.size() == 1)
    retransmit_after(first_retransmission, number);
}

void tcp::retransmit_after(duration pause, uint64_t number) {
  timeline_.after(pause, [this, pause, number] {
    auto found = connections_.find(number);
    if (found == connections_.end())
      return;
    if (suspended_.contains(found->second.node))
      return retransmit_after(std::min<duration>(2 * pause, last_retransmission), number);
    for (auto& packet : std::exchange(found->second.dropped, {}))
      transmit(number, std::move(packet));
  });
}

void tcp::accept(uint64_t number) {
  auto found = connections_.find(number);
  if (found == connections_.end() || !found->second.client)
    return forget(number);
  auto& connection = found->second;
  auto listening = listeners_.find(connection.node);
  if (listening == listeners_.end()) // Connection refused.
    return network_.carry_bytes(connection.node, connection.from, [this, number] { close_client(number); });
  auto server = listening->second;
  connection.server = server;
  connection.established_at = timeline_.now();
  auto is_in_backlog = server->is_paused(); // The kernel completes the handshake, so the client can send commands.
  if (is_in_backlog)
    answer_connect(number, true);
  server->push([this, number, is_in_backlog](socket_handler& events) {
    if (!has_server(number))
      return;
    auto& accepted = connections_.at(number);
    std::string refusal;
    accepted.is_accepted = events.on_connect(number, address_of(accepted.from, number), "10.0.0.1:6379", refusal);
    if (!is_in_backlog || !accepted.is_accepted)
      answer_connect(number, accepted.is_accepted);
    if (!accepted.is_accepted)
      accepted.server = nullptr;
  });
}

std::string tcp::address_of(uint32_t from, uint64_t connection) {
  return fmt::format("10.0.0.{}:{}", from, 40'000 + connection % 20'000);
}

void tcp::answer_connect(uint64_t number, bool is_open) {
  auto& connection = connections_.at(number);
  network_.carry_bytes(connection.node, connection.from, [this, number, is_open] {
    auto entry = connections_.find(number);
    if (entry == connections_.end() || !entry->second.client)
      return;
    if (is_open)
      return entry->second.client->on_connected(number);
    close_client(number);
  });
}

bool tcp::has_connection_older_than(duration time, uint32_t node) const {
  return std::ranges::any_of(connections_, [&](auto& entry) {
    return entry.second.node == node && entry.second.server && entry.second.established_at < time;
  });
}

bool tcp::has_server(uint64_t number) const {
  auto found = connections_.find(number);
  return found != connections_.end() && found->second.server;
}

void tcp::write(uint64_t number, std::string bytes) {
  auto found = connections_.find(number);
  if (found == connections_.end())
    return;
  transmit(number, [this, number, sent = std::move(bytes)] { arrive(number, sent); });
}

/// Handles bytes that arrive at the gateway's host.
void tcp::arrive(uint64_t number, std::string bytes) {
  auto found = connections_.find(number);
  if (found == connections_.end() || !found->second.server)
    return;
  if (!found->second.reads_enabled) {
    found->second.held += bytes;
    return;
  }
  found->second.server->push(
    [number, received = std::move(bytes)](socket_handler& events) { events.on_bytes(number, received); });
}

void tcp::close(uint64_t number) {
  auto found = connections_.find(number);
  if (found == connections_.end())
    return;
  found->second.client = nullptr;
  transmit(number, [this, number] {
    auto closed = connections_.find(number);
    if (closed == connections_.end() || !closed->second.server)
      return forget(number);
    closed->second.has_end_arrived = true;
    closed->second.server->push([this, number](socket_handler& events) { // A connection in the backlog keeps its commands.
      forget(number);
      events.on_close(number);
    });
  });
}

void tcp::end_writing(uint64_t number) {
  auto found = connections_.find(number);
  if (found == connections_.end())
    return;
  transmit(number, [this, number] { arrive_end(number); });
}

/// Reports end of file to the gateway once it has read all earlier bytes.
void tcp::arrive_end(uint64_t number) {
  auto found = connections_.find(number);
  if (found == connections_.end() || !found->second.server)
    return;
  found->second.has_end_arrived = true;
  found->second.ended = !found->second.reads_enabled;
  if (found->second.reads_enabled)
    found->second.server->push([number](socket_handler& events) { events.on_end(number); });
}

void tcp::slow_down(uint64_t number, duration read_delay) {
  if (auto found = connections_.find(number); found != connections_.end())
    found->second.read_delay = read_delay;
}

/// Handles bytes that arrive at the client's host. The client reads them after its read delay.
void tcp::deliver(uint64_t number, std::string bytes) {
  auto found = connections_.find(number);
  if (found == connections_.end())
    return;
  auto& connection = found->second;
  connection.read_until = std::max(connection.read_until, timeline_.now()) + connection.read_delay;
  timeline_.at(connection.read_until, [this, number, read = std::move(bytes)] { read_by_client(number, read); });
}

void tcp::read_by_client(uint64_t number, const std::string& bytes) {
  auto found = connections_.find(number);
  if (found == connections_.end())
    return;
  auto& connection = found->second;
  network_.carry_bytes(connection.from, connection.node, [this, number, size = bytes.size()] {
    auto sender = connections_.find(number);
    if (sender == connections_.end())
      return;
    auto was_full = sender->second.unread_bytes > socket_buffer_bytes_;
    sender->second.unread_bytes -= size;
    if (was_full && sender->second.unread_bytes <= socket_buffer_bytes_ && sender->second.server)
      sender->second.server->push([number](socket_handler& events) { events.on_sent(number); });
  });
  if (connection.client)
    connection.client->on_bytes(number, bytes);
}

/// Reports the close to the client once it has read all earlier bytes.
void tcp::close_client(uint64_t number) {
  auto found = connections_.find(number);
  if (found == connections_.end())
    return;
  timeline_.at(std::max(found->second.read_until, timeline_.now()), [this, number] { end_client(number); });
}

void tcp::end_client(uint64_t number) {
  auto found = connections_.find(number);
  if (found == connections_.end())
    return;
  auto* client = found->second.client;
  forget(number);
  if (client)
    client->on_closed(number);
}

void tcp::forget(uint64_t number) {
  connections_.erase(number);
}

} // namespace synod::simulation
