#include "synod/apps/store/gateway/client_table.hpp"

#include "apps/store/gateway/connection_fixture.hpp"
#include "test_sockets.hpp"

#include <doctest/doctest.h>

namespace synod::client_table_test {

using namespace std::chrono_literals;

struct lingering_sockets : test::test_sockets {
  void finish(uint64_t) override {}
  void close(uint64_t id) override { closed.insert(id); }
};

TEST_CASE("an idle client confirms its receipt, unless the gateway has stopped reading from it") {
  for (auto is_dismissed : {false, true}) {
    test::test_services services;
    lingering_sockets ports;
    client_table subject{ports, services.shared, {10, 1 << 20, 1h, 1s, 1h}};
    subject.add(connection{9, {"127.0.0.1:1", "127.0.0.1:2"}, {1000}, {}, services, services.shared});
    services.receipts.begin_attempt(9);
    builder<schema::Reply> popped;
    popped->initArray(2)[1].setInteger(77);
    services.receipts.on_reply(9, *popped.finish(), services.now);
    if (is_dismissed)
      subject.dismiss_all();
    services.now += 2s;
    subject.on_tick();
    CHECK(ports.closed.contains(9));
    CHECK(services.receipts.is_held_by(9) == is_dismissed);
  }
}

TEST_CASE("eight of the clients that have yielded continue in each turn, in their order") {
  test::test_services services;
  test::test_sockets ports;
  client_table subject{ports, services.shared, {10, 64 << 20, 1h, 0s, 1h}};
  for (uint64_t id = 1; id <= 10; ++id) {
    subject.add(connection{id, {"127.0.0.1:1", "127.0.0.1:2"}, {1 << 20}, {}, services, services.shared});
    subject.receive(id, "*2\r\n$4\r\nECHO\r\n$65536\r\n" + std::string(65536, 'x') + "\r\nPING\r\n");
  }
  auto has_continued = [&](uint64_t id) { return ports.sent[id].ends_with("+PONG\r\n"); };
  subject.serve_all();
  subject.serve_all();
  CHECK_FALSE(has_continued(1));
  subject.touch_yielded();
  subject.serve_all();
  CHECK((has_continued(8) && !has_continued(9) && subject.has_yielded()));
  subject.touch_yielded();
  subject.serve_all();
  CHECK((has_continued(10) && !subject.has_yielded()));
}

TEST_CASE("a client is not idle while its pipeline takes several turns") {
  test::test_services services;
  lingering_sockets ports;
  client_table subject{ports, services.shared, {10, 64 << 20, 1h, 1s, 1h}};
  subject.add(connection{1, {"127.0.0.1:1", "127.0.0.1:2"}, {1 << 20}, {}, services, services.shared});
  subject.receive(1, "*2\r\n$4\r\nECHO\r\n$65536\r\n" + std::string(65536, 'x') + "\r\nPING\r\n");
  subject.serve_all();
  services.now += 2s;
  subject.on_tick();
  subject.touch_yielded();
  subject.serve_all();
  CHECK(ports.sent[1].ends_with("+PONG\r\n"));
  subject.on_tick();
  CHECK_FALSE(ports.closed.contains(1));
  services.now += 2s;
  subject.on_tick();
  CHECK(ports.closed.contains(1));
}

} // namespace synod::client_table_test
