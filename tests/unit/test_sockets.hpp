// The sockets of a server under test.
#pragma once

#include "synod/actors/role/sockets.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

namespace synod::test {

/// Client sockets in memory.
class test_sockets : public sockets {
public:
  uint16_t port() const override { return 7; }
  void start() override {}
  void events(synod::socket_handler* events) override { events_ = events; }
  void stop() override { stopped = true; }
  void send(uint64_t id, std::string& bytes) override { sent[id] += std::exchange(bytes, {}); }
  size_t unsent_bytes(uint64_t id) const override {
    auto waits = sent.find(id);
    return unsent + (waits == sent.end() ? 0 : waits->second.size() - std::min(waits->second.size(), buffer_bytes));
  }
  std::optional<std::string> listen_again() override {
    ++renewals;
    return std::nullopt;
  }
  void read(uint64_t id, bool on) override { reading[id] = on; }
  void close(uint64_t id) override {
    closed.insert(id);
    events_->on_close(id);
  }
  void set_unauthenticated(uint64_t id, bool is_unauthenticated) override { unauthenticated[id] = is_unauthenticated; }
  void end_turn_soon() override {
    if (events_)
      events_->on_turn_end();
  }

  std::string connect(uint64_t id, const char* from = "127.0.0.1:1") {
    std::string refusal;
    return events_->on_connect(id, from, "127.0.0.1:7", refusal) ? "" : refusal;
  }
  void receive(uint64_t id, std::string_view bytes) {
    events_->on_bytes(id, bytes);
    events_->on_turn_end();
  }
  void end(uint64_t id) {
    events_->on_end(id);
    events_->on_turn_end();
  }
  void turn_end() { events_->on_turn_end(); }
  std::string take(uint64_t id) { return std::exchange(sent[id], {}); }
  /// Lets the client read up to `max_bytes` bytes, and returns them.
  std::string client_reads(uint64_t id, size_t max_bytes) {
    auto before = unsent_bytes(id);
    auto bytes = sent[id].substr(0, max_bytes);
    sent[id].erase(0, bytes.size());
    if (before > 0 && unsent_bytes(id) == 0) // The write is done.
      events_->on_sent(id);
    events_->on_turn_end();
    return bytes;
  }

  std::map<uint64_t, std::string> sent;
  std::map<uint64_t, bool> reading;
  std::map<uint64_t, bool> unauthenticated;
  std::set<uint64_t> closed;
  size_t unsent = 0;
  size_t buffer_bytes = SIZE_MAX; // capacity of a socket; further bytes count as unsent
  unsigned renewals = 0;
  bool stopped = false;

private:
  synod::socket_handler* events_ = nullptr;
};

} // namespace synod::test
