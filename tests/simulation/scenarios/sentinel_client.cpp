#include "simulation/scenarios/sentinel_client.hpp"

#include "synod/apps/web_ui/steps/reply_text.hpp"

namespace synod::simulation {

namespace {

constexpr uint32_t sentinel_count = 3;
constexpr std::chrono::milliseconds sentinel_timeout{500}, client_pause{100};

} // namespace

sentinel_client::sentinel_client(scripted_cluster& cluster, node first_sentinel)
  : cluster_{cluster}, first_sentinel_{first_sentinel} {
  for (node sentinel = 0; sentinel < sentinel_count; ++sentinel)
    connect(purpose::subscription, sentinel);
  find_master(first_sentinel_);
}

sentinel_client::~sentinel_client() {
  while (!connections_.empty())
    close(connections_.begin()->first);
}

void sentinel_client::expect_service(duration limit) {
  cluster_.wait_until("the client of Sentinel is served", limit,
                      [this, wanted = acknowledged_ + 2] { return acknowledged_ >= wanted; });
  cluster_.check(undone_.empty(), "no write is undone (" + undone_ + ")");
}

// -- connections ----------------------------------------------------------------

uint64_t sentinel_client::connect(purpose use, node to) {
  auto id = cluster_.context.connections->connect(cluster_.client_index(), to, *this);
  connections_.emplace(id, connection{use, to});
  after(sentinel_timeout, [this, id] {
    if (auto found = connections_.find(id);
        found != connections_.end() && (!found->second.is_open || found->second.use == purpose::lookup))
      on_closed(id);
  });
  return id;
}

void sentinel_client::close(uint64_t id) {
  cluster_.context.connections->close(id);
  connections_.erase(id);
}

void sentinel_client::after(duration pause, std::function<void()> then) {
  cluster_.context.time.after(pause, [exists = std::weak_ptr{exists_}, then = std::move(then)] {
    if (!exists.expired())
      then();
  });
}

void sentinel_client::on_connected(uint64_t id) {
  auto& opened = connections_.at(id);
  opened.is_open = true;
  if (opened.use == purpose::data) {
    ++data_connections_;
    return send_write();
  }
  cluster_.context.connections->write(id, opened.use == purpose::lookup ? "SENTINEL GET-MASTER-ADDR-BY-NAME any\r\n"
                                                                        : "SUBSCRIBE +switch-master\r\n");
}

void sentinel_client::on_bytes(uint64_t id, std::string_view bytes) {
  auto& from = connections_.at(id);
  if (from.use == purpose::subscription) {
    if (bytes.find("mymaster") == bytes.npos)
      return;
    ++announcements_;
    if (current_ != 0 && connections_.at(current_).use == purpose::data)
      on_closed(current_);
  } else if (auto reply = first_reply_as_text(from.received += bytes)) {
    from.received.clear();
    if (from.use == purpose::lookup)
      on_lookup(*reply);
    else
      on_write(*reply);
  }
}

void sentinel_client::on_closed(uint64_t id) {
  auto use = connections_.at(id).use;
  auto to = connections_.at(id).to;
  close(id);
  if (use == purpose::subscription)
    return after(client_pause, [this, to] { connect(purpose::subscription, to); });
  current_ = 0;
  auto sentinel = use == purpose::lookup ? (to + 1) % sentinel_count : first_sentinel_;
  after(std::chrono::milliseconds{10}, [this, sentinel] { find_master(sentinel); });
}

// -- commands -------------------------------------------------------------------

void sentinel_client::find_master(node sentinel) {
  current_ = connect(purpose::lookup, sentinel);
}

void sentinel_client::on_lookup(const std::string& reply) {
  auto port = reply.find("720");
  if (port == reply.npos)
    return on_closed(current_);
  close(current_);
  current_ = connect(purpose::data, static_cast<node>(reply[port + 3] - '1'));
}

void sentinel_client::send_write() {
  cluster_.context.connections->write(current_, fmt::format("SET register{} {} GET\r\n", first_sentinel_, acknowledged_ + 1));
}

void sentinel_client::on_write(const std::string& reply) {
  if (!std::isupper(static_cast<unsigned char>(reply.front()))) { // After an error, the same write follows.
    auto previous = std::strtoull(reply.c_str(), nullptr, 10);
    if (previous < acknowledged_ && undone_.empty())
      undone_ = fmt::format("the key was set to {}, and is {} again", acknowledged_, previous);
    repetitions_ += previous > acknowledged_;
    ++acknowledged_;
  }
  after(client_pause, [this, id = current_] {
    if (current_ == id)
      send_write();
  });
}

} // namespace synod::simulation
