// Clients that do not read their replies.
#include "apps/store/gateway/gateway_fixture.hpp"

#include <doctest/doctest.h>

#include <spdlog/fmt/fmt.h>

namespace synod::gateway_unread_test {

using namespace synod::test;

namespace {

/// Clients that read values of `value_bytes`, and sockets with a buffer of 100 bytes.
struct unread_fixture : gateway_fixture {
  unread_fixture() {
    reach(local_replica, 1);
    open(local_replica, 77);
    clients->buffer_bytes = 100;
  }

  void ask(uint64_t client, size_t gets, const std::string& suffix = "") {
    std::string text;
    for (size_t i = 0; i < gets; ++i)
      text += "GET a\r\n";
    receive(client, text + suffix);
  }

  void answer_all() {
    while (local_replica->has<message<schema::Query>>()) {
      auto [query] = local_replica->take<message<schema::Query>>();
      builder<schema::QueryReplies> replies;
      replies->setNumber(query->getNumber());
      replies->setReplyCount(query->getOperations().getCount());
      std::string value(value_bytes, 'x');
      for (auto each : replies->initReplies(query->getOperations().getCount())) {
        each.setBulk(as_data(value));
        ++answered;
      }
      local_replica.send(subject, replies.finish());
      in.run();
      clients->turn_end();
      max_unread = std::max(max_unread, unread());
    }
  }

  /// Runs one tick and answers the resulting queries.
  void tick() {
    in.pass(std::chrono::milliseconds{100});
    clients->turn_end();
    answer_all();
  }

  /// Reads 1000 bytes at each tick. Returns all of them.
  std::string read_slowly(uint64_t client, int ticks) {
    std::string all;
    for (int i = 0; i < ticks; ++i) {
      all += clients->client_reads(client, 1000);
      tick();
    }
    return all;
  }

  int64_t unread() {
    probe asker{in};
    asker.send(subject, status_atom_v);
    in.run();
    auto [status] = asker->take<message<schema::RoleStatus>>();
    for (auto entry : status->getEntries())
      if (std::string{entry.getName().cStr()} == "unread reply bytes")
        return entry.getNumber();
    return -1;
  }

  size_t reply_bytes() const { return fmt::format("${}\r\n\r\n", value_bytes).size() + value_bytes; }

  static constexpr int64_t limit = 80'000; // `unread_limit_bytes` of the fixture
  size_t value_bytes = 900;
  uint64_t answered = 0;
  int64_t max_unread = 0;
};

} // namespace

TEST_CASE_FIXTURE(unread_fixture, "a client with too many unread replies is paused, and gets all of them when it reads") {
  clients->connect(5);
  ask(5, 50);
  answer_all();
  CHECK_FALSE(clients->reading[5]);
  CHECK(environment_->reported("the client is paused because of unread replies; client=5"));
  auto before = answered;
  ask(5, 20);
  for (int i = 0; i < 100; ++i)
    tick();
  CHECK(answered == before);
  std::string all;
  for (int i = 0; i < 200; ++i) {
    all += clients->client_reads(5, 400);
    tick();
  }
  CHECK(all.size() == 70 * reply_bytes());
  CHECK(unread() == 0);
  CHECK(max_unread < limit);
  CHECK(clients->closed.empty());
}

TEST_CASE_FIXTURE(unread_fixture,
                  "a paused client is disconnected when it reads nothing for a minute, not when it reads slowly") {
  value_bytes = 5000;
  for (uint64_t id : {5, 6}) {
    REQUIRE(clients->connect(id).empty());
    ask(id, 3);
    answer_all();
    in.pass(std::chrono::milliseconds{100});
  }
  for (int i = 0; i < 590; ++i) {
    if (i % 100 == 0)
      clients->client_reads(6, 100);
    tick();
  }
  CHECK(clients->closed.empty());
  for (int i = 0; i < 30; ++i)
    tick();
  CHECK(clients->closed == std::set<uint64_t>{5});
}

TEST_CASE_FIXTURE(unread_fixture, "the unread replies of a disconnected client are not counted") {
  clients->connect(5);
  ask(5, 20);
  answer_all();
  CHECK(unread() > 0);
  clients->close(5);
  CHECK(unread() == 0);
}

TEST_CASE_FIXTURE(unread_fixture, "a client that quits with unread replies gets them before it is disconnected") {
  value_bytes = 9000;
  clients->connect(5);
  ask(5, 5, "QUIT\r\n");
  answer_all();
  std::string all;
  for (int i = 0; i < 50; ++i) {
    all += clients->client_reads(5, 2000);
    tick();
  }
  CHECK(all.size() == 5 * reply_bytes() + 5);
  CHECK(clients->closed == std::set<uint64_t>{5});
}

TEST_CASE_FIXTURE(unread_fixture, "a client that reads makes progress while another has many unread replies") {
  value_bytes = 42'000;
  clients->connect(5);
  clients->connect(6);
  ask(5, 1);
  answer_all();
  value_bytes = 2000;
  ask(6, 20);
  answer_all();
  CHECK(read_slowly(6, 200).size() == 20 * reply_bytes());
  CHECK(clients->closed.empty());
}

TEST_CASE_FIXTURE(unread_fixture, "above the limit the client with the most unread replies is disconnected") {
  value_bytes = 60'000;
  clients->connect(5);
  clients->connect(6);
  ask(5, 1);
  answer_all();
  value_bytes = 30'000;
  ask(6, 1);
  answer_all();
  CHECK(clients->closed == std::set<uint64_t>{5});
  CHECK(read_slowly(6, 40).size() == reply_bytes());
}

TEST_CASE_FIXTURE(unread_fixture, "a pipeline of large local replies takes several turns, and completes") {
  clients->buffer_bytes = SIZE_MAX;
  clients->connect(5);
  receive(5, "COMMAND\r\n");
  const auto one = clients->client_reads(5, SIZE_MAX).size();
  std::string pipeline;
  for (int i = 0; i < 100; ++i)
    pipeline += "COMMAND\r\n";
  receive(5, pipeline);
  auto bytes = clients->client_reads(5, SIZE_MAX).size();
  CHECK(bytes < (64u << 10) + one);
  for (int turn = 0; turn < 100; ++turn) {
    in.pass(std::chrono::milliseconds{1});
    clients->turn_end();
  }
  CHECK(bytes + clients->client_reads(5, SIZE_MAX).size() == 100 * one);
}

} // namespace synod::gateway_unread_test
