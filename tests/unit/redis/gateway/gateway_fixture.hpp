// A gateway whose clients and replicas are simulated by the test.
#pragma once

#include "harness.hpp"
#include "test_environment.hpp"

#include "synod/actors/redis/gateway/gateway.hpp"
#include "synod/actors/redis/store/machine.hpp"

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>

namespace synod::test {

/// Client sockets in memory.
class test_sockets : public sockets {
public:
  uint16_t port() const override { return 7; }
  void start() override {}
  void events(synod::socket_events* events) override { events_ = events; }
  void stop() override { stopped = true; }
  void send(uint64_t id, std::string& bytes) override { sent[id] += std::exchange(bytes, {}); }
  size_t unsent_bytes(uint64_t id) const override {
    auto waits = sent.find(id);
    return unsent + (waits == sent.end() ? 0 : waits->second.size() - std::min(waits->second.size(), buffer_bytes));
  }
  void read(uint64_t id, bool on) override { reading[id] = on; }
  void close(uint64_t id) override {
    closed.insert(id);
    events_->on_close(id);
  }
  void end_turn_soon() override {
    if (events_)
      events_->on_turn_end();
  }

  std::string connect(uint64_t id) {
    std::string refusal;
    return events_->on_connect(id, "127.0.0.1:1", "127.0.0.1:7", refusal) ? "" : refusal;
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
  std::set<uint64_t> closed;
  size_t unsent = 0;
  size_t buffer_bytes = SIZE_MAX; // capacity of a socket; further bytes count as unsent
  bool stopped = false;

private:
  synod::socket_events* events_ = nullptr;
};

struct gateway_fixture {
  gateway_fixture() {
    gateway::options options{.node = 1,
                             .node_name = "b",
                             .command_limit_bytes = 1000,
                             .max_clients = 2,
                             .outstanding_limit_bytes = 32u << 10,
                             .unread_limit_bytes = 80'000,
                             .unread_timeout = std::chrono::seconds{60},
                             .idle_timeout = std::chrono::minutes{1},
                             .request_timeout = std::chrono::seconds{5},
                             .session_lifetime = std::chrono::hours{1},
                             .machine = std::make_shared<key_value::machine>(key_value::machine::limits{}, 1),
                             .settings = {{"maxclients", "2"}, {"timeout", "60"}}};
    subject = in.spawn<gateway>(environment_, clients, std::move(options));
    in.run();
  }

  void reach(probe& replica, node_id node) {
    caf::anon_send(subject, peer{node, "replica", replica.ptr()});
    in.run();
  }
  /// Answers the request to open a session that the replica received.
  void open(probe& replica, uint64_t session) {
    auto [request] = replica->take<message<schema::Request>>();
    REQUIRE(request->isOpen());
    builder<schema::Opened> opened;
    opened->setNumber(request->getOpen().getNumber());
    opened->setSession(session);
    replica.send(subject, opened.finish());
    in.run();
  }
  void receive(uint64_t client, std::string_view bytes) {
    clients->receive(client, bytes);
    in.run();
  }
  void respond(probe& replica, uint64_t session, uint64_t cid, const char* status, uint64_t ack_offset = 0) {
    builder<schema::CommandReplies> built;
    built->setSession(session);
    built->setFirstCid(cid);
    built->setReplyCount(1);
    built->initReplies(1)[0].setStatus(status);
    built->setAckOffset(ack_offset);
    replica.send(subject, built.finish());
    in.run();
    clients->turn_end();
  }

  /// Answers a query of one read.
  void answer(probe& replica, uint64_t query) {
    builder<schema::QueryReplies> replies;
    replies->setNumber(query);
    replies->setReplyCount(1);
    replica.send(subject, replies.finish());
    in.run();
  }

  /// Answers `count` commands in one message.
  void respond_to_all(probe& replica, uint64_t session, uint64_t first_cid, unsigned count) {
    builder<schema::CommandReplies> built;
    built->setSession(session);
    built->setFirstCid(first_cid);
    built->setReplyCount(count);
    for (auto each : built->initReplies(count))
      each.setStatus("OK");
    replica.send(subject, built.finish());
    in.run();
    clients->turn_end();
  }

  actor_world in;
  std::shared_ptr<test_environment> environment_ = std::make_shared<test_environment>(in.system);
  std::shared_ptr<test_sockets> clients = std::make_shared<test_sockets>();
  gateway_actor subject;
  probe local_replica{in};
  probe remote_replica{in};
};

} // namespace synod::test
