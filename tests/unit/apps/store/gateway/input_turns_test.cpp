// Clients with large unfinished commands and transactions.
#include "synod/apps/store/gateway/client_table.hpp"

#include "apps/store/gateway/connection_fixture.hpp"
#include "test_sockets.hpp"

#include <doctest/doctest.h>

namespace synod::input_turns_test {

using namespace std::chrono_literals;

namespace {

constexpr size_t megabyte = 1'000'000, limit_bytes = 16 * megabyte, part_bytes = 64u << 10;

std::string set_command(size_t value_bytes) {
  return "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$" + std::to_string(value_bytes) + "\r\n" + std::string(value_bytes, 'x') + "\r\n";
}

struct fixture : test::test_sockets {
  virtual ~fixture() = default;
  void close(uint64_t id) override {
    closed.insert(id);
    subject.remove(id);
    inputs.erase(id);
  }

  void add_clients(size_t count, std::string_view input) {
    for (; count > 0; --count) {
      subject.add(connection{++last_id, {"127.0.0.1:1", "127.0.0.1:2"}, {2 * megabyte}, {}, services, services.shared});
      inputs[last_id] = input;
      reading[last_id] = true;
    }
  }
  /// Lets each client send a part in turn, until the gateway reads from none that has input left.
  void send_parts() {
    for (auto has_sent = true; std::exchange(has_sent, false);) {
      for (auto& [id, rest] : inputs)
        if (auto part = rest.substr(0, part_bytes); reading[id] && !part.empty()) {
          subject.receive(id, part);
          rest.remove_prefix(part.size());
          has_sent = true;
        }
      subject.serve_all();
      REQUIRE(subject.held_input_bytes() <= limit_bytes);
    }
  }
  void pass_ticks(int count) {
    for (send_parts(); count > 0; --count) {
      subject.on_tick();
      send_parts();
    }
  }

  test::test_services services;
  client_table subject{*this, services.shared, {100, limit_bytes, 1h, 0s, 1h}};
  std::map<uint64_t, std::string_view> inputs;
  uint64_t last_id = 0;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "unfinished commands, queued transactions and watched keys count towards unread-limit") {
  auto input = set_command(megabyte);
  SUBCASE("a command without its end") {
    input.pop_back();
  }
  SUBCASE("a transaction without EXEC") {
    input = "MULTI\r\n" + input;
  }
  SUBCASE("watched keys") {
    services.majority = false; // A refused WATCH keeps its keys too.
    input = "*2\r\n$5\r\nWATCH" + input.substr(input.find("\r\n$1000000"));
  }
  SUBCASE("input after a blocking command") {
    input = "BLPOP q 0\r\n" + input;
  }
  add_clients(34, input);
  pass_ticks(70);
  CHECK(inputs.size() == 15);
  CHECK(services.warned.contains("largest unfinished command or transaction because unread-limit"));

  auto before = services.all.size();
  auto ordinary = set_command(megabyte / 2);
  services.majority = true;
  add_clients(1, ordinary);
  pass_ticks(0);
  CHECK(services.all.size() == before + 1); // The silent clients do not delay it.

  while (!inputs.empty())
    close(inputs.begin()->first);
  CHECK(subject.held_input_bytes() == 0);
}

TEST_CASE_FIXTURE(fixture, "large commands that exceed unread-limit together take turns, and all of them are submitted") {
  auto input = set_command(megabyte);
  add_clients(34, input);
  SUBCASE("the session has space") {
    pass_ticks(0);
  }
  SUBCASE("the session is full for a long time") {
    services.full = true;
    pass_ticks(100);
    CHECK(services.all.empty());
    services.full = false;
    pass_ticks(1);
  }
  CHECK(closed.empty());
  CHECK(services.all.size() == 34);
}

TEST_CASE_FIXTURE(fixture, "silent clients are disconnected before the one whose turn it is") {
  auto stalled = set_command(megabyte), larger = set_command(3 * megabyte / 2);
  stalled.pop_back();
  add_clients(15, stalled);
  pass_ticks(30);
  add_clients(1, larger);
  pass_ticks(2);
  CHECK(services.all.size() == 1);
  CHECK_FALSE(closed.contains(last_id));
}

TEST_CASE_FIXTURE(fixture, "bytes that add to no command do not prolong a turn") {
  auto stalled = set_command(megabyte), open = "MULTI\r\n" + set_command(megabyte), waiting = set_command(megabyte / 2);
  stalled.pop_back();
  add_clients(9, stalled);
  pass_ticks(20);
  add_clients(1, open);
  send_parts();
  auto talker = last_id;
  add_clients(1, waiting);
  std::string blank_lines;
  for (int i = 0; i < 10; ++i)
    blank_lines += std::string(50'000, ' ') + "\r\n";
  for (int i = 0; i < 3; ++i) {
    inputs[talker] = blank_lines;
    send_parts();
    subject.on_tick();
  }
  send_parts();
  CHECK(services.all.size() == 1);
}

} // namespace synod::input_turns_test
