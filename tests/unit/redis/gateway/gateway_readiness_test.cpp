#include "redis/gateway/gateway_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::gateway_readiness_test {

using namespace std::chrono_literals;

struct fixture : test::gateway_fixture {
  /// Sends the node's reports for this time. An empty reason means that the node is ready.
  void report(const char* no_reads, std::chrono::milliseconds time = 400ms, bool is_stopping = false) {
    for (; time > 0ms; time -= 400ms) {
      builder<schema::Health> health;
      health->setNoReads(no_reads);
      health->setIsStopping(is_stopping);
      caf::anon_send(subject, health.finish());
      in.run();
      in.pass(400ms);
    }
  }
  void report_other(const char* ip) {
    caf::anon_send(subject, peer{2, "gateway", other.ptr()});
    builder<schema::RoleStatus> status;
    status->getGateway().setHost(ip);
    status->getGateway().setPort(8);
    status->getGateway().setSentinelRank(1);
    other.send(subject, status.finish());
    in.run();
  }
  std::string say(const std::string& command) {
    receive(5, command + "\r\n");
    return clients->take(5);
  }

  test::probe other{in};
  const std::string ask = "SENTINEL GET-MASTER-ADDR-BY-NAME any";
  const std::string own_address = "*2\r\n$8\r\n10.0.0.1\r\n$1\r\n7\r\n";
};

TEST_CASE_FIXTURE(fixture, "SENTINEL waits briefly for a node that has just started") {
  clients->connect(5);
  CHECK(say(ask).empty());
  SUBCASE("the node turns ready") {
    report("");
    CHECK(clients->take(5) == own_address);
  }
  SUBCASE("the node stays unready") {
    report("no majority", 1600ms);
    CHECK(clients->take(5) == "*-1\r\n");
    CHECK(say("SENTINEL MASTERS") == "*0\r\n");
    CHECK(say("SENTINEL MASTER any").starts_with("-ERR No such master"));
    CHECK(say("SENTINEL CKQUORUM any").starts_with("-NOQUORUM"));
  }
}

TEST_CASE_FIXTURE(fixture, "SENTINEL lists the configured names, accepts any name, and has no replicas") {
  report("");
  clients->connect(5);
  auto masters = say("SENTINEL MASTERS");
  CHECK(masters == "*2\r\n" + say("SENTINEL MASTER one") + say("SENTINEL MASTER two"));
  CHECK(say("SENTINEL MASTER any").starts_with("*18\r\n$4\r\nname\r\n$3\r\nany\r\n$2\r\nip\r\n$8\r\n10.0.0.1\r\n"));
  CHECK(say("SENTINEL REPLICAS any") == "*0\r\n");
  CHECK(say("ROLE") == "*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n");
  say("HELLO 3");
  CHECK(say("SENTINEL MASTER any").starts_with("%9\r\n"));
}

TEST_CASE_FIXTURE(fixture, "SENTINEL never names the loopback address of another host") {
  report("");
  clients->connect(5);
  report_other("127.0.0.1");
  CHECK(say(ask) == own_address);
  report_other("10.0.0.2");
  CHECK(say(ask) == "*2\r\n$8\r\n10.0.0.2\r\n$1\r\n8\r\n");
}

TEST_CASE_FIXTURE(fixture, "a node that stays unready disconnects its clients once") {
  report("");
  clients->connect(5);
  report("no majority", 2400ms);
  CHECK(clients->closed.empty());
  report("no majority");
  CHECK(clients->closed.contains(5));
  clients->connect(6);
  report("no majority", 20s);
  CHECK_FALSE(clients->closed.contains(6));
}

TEST_CASE_FIXTURE(fixture, "a node keeps its clients if it has never been ready, or is about to stop") {
  clients->connect(5);
  report("lagging", 20s);
  report("");
  report("stopping", 20s, true);
  CHECK(clients->closed.empty());
}

TEST_CASE_FIXTURE(fixture, "after a pause of its process, a gateway keeps its clients but gives up its rank") {
  auto rank = [&] {
    other.send(subject, status_atom_v);
    in.run();
    return std::get<0>(other->take<message<schema::RoleStatus>>())->getGateway().getSentinelRank();
  };
  report("");
  clients->connect(5);
  CHECK(rank() > 0);
  in.pass(10s);
  CHECK(rank() == 0);
  report("no majority");
  report("");
  CHECK(clients->closed.empty());
}

TEST_CASE_FIXTURE(fixture, "a dismissed client that reads nothing is disconnected after request-timeout") {
  report("");
  clients->connect(5);
  clients->unsent = 1;
  report("no majority", 7s);
  CHECK(clients->closed.empty());
  report("no majority", 2s);
  CHECK(clients->closed.contains(5));
}

} // namespace synod::gateway_readiness_test
