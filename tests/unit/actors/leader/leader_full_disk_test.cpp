// A leader and acceptors whose disks are full.
#include "actors/leader/leader_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::leader_full_disk_test {

using namespace synod::test;
using std::chrono::milliseconds;

namespace {

struct fixture : leader_fixture {
  fixture() {
    start();
    become_active();
    forget_messages();
  }

  void report_disk(uint32_t acceptor, bool full) {
    builder<schema::P2b> reply;
    reply->setAcceptor(acceptor);
    reply->setFull(full);
    acceptors[acceptor].send(subject, reply.finish());
    run();
  }

  /// Returns the full acceptors in the latest heartbeat.
  std::vector<uint32_t> blocking() {
    std::vector<uint32_t> found;
    while (replicas[0]->has<message<schema::Leading>>()) {
      auto leading = std::get<0>(replicas[0]->take<message<schema::Leading>>());
      found.clear();
      for (auto each : leading->getFull())
        found.push_back(each);
    }
    return found;
  }
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a full acceptor gets no p2a's until the other acceptors stall") {
  report_disk(2, true);
  propose(value_of(mine, 1, 10));
  CHECK(has_p2a(0));
  CHECK(has_p2a(1));
  CHECK_FALSE(has_p2a(2));
  pass(milliseconds{300});
  CHECK_FALSE(has_p2a(2));
  CHECK(ask_for_copies(acceptors[2], 2) == 0);
  report_disk(2, true);
  pass(milliseconds{2000});
  CHECK(ask_for_copies(acceptors[2], 2) > 0);
  CHECK(has_p2a(2));
  CHECK(blocking().empty());
}

TEST_CASE_FIXTURE(fixture, "if no quorum has disk space, no new slot starts and heartbeats name the full acceptors") {
  propose(value_of(mine, 3, 30));
  forget_messages();
  report_disk(1, true);
  CHECK(blocking().empty());
  report_disk(2, true);
  CHECK(blocking() == std::vector<uint32_t>{1, 2});
  propose(value_of(mine, 4, 40));
  CHECK_FALSE(has_p2a());
  CHECK(outside->reported("leader ignored propose: no quorum of acceptors has disk space; slot=4"));
  CHECK(outside->logged().contains("writes fail with DISKFULL"));
  SUBCASE("holes are still filled, because reads wait for later slots") {
    propose(value_of(mine, 2, 20));
    for (size_t i = 0; i < 3; ++i)
      CHECK(p2a(i)->getSlot() == 2);
  }
  SUBCASE("new slots start when an acceptor has space again") {
    report_disk(2, false);
    CHECK(blocking().empty());
    propose(value_of(mine, 4, 40));
    CHECK(p2a(0)->getSlot() == 4);
  }
  SUBCASE("the reports expire") {
    pass(milliseconds{5100});
    CHECK(blocking().empty());
  }
}

TEST_CASE_FIXTURE(fixture, "if no quorum has disk space, a membership change is decided, and holes get no requests of clients") {
  auto proposal = [this](slot_number slot, bool has_change, bool has_open) {
    builder<schema::Pvalue> built;
    write(mine, built->initBallot());
    built->setSlot(slot);
    auto requests = built->initValue().initRequests(has_change + has_open);
    if (has_change)
      requests[0].initConfiguration().setNumber(1);
    if (has_open)
      requests[has_change].initOpen().setNumber(5);
    return built.finish();
  };
  report_disk(1, true);
  report_disk(2, true);
  propose(proposal(2, true, true));
  CHECK_FALSE(has_p2a());
  propose(proposal(2, true, false));
  CHECK(p2a(0)->getValue().getRequests().size() == 1);
  propose(proposal(1, false, true));
  CHECK(p2a(0)->getValue().getRequests().size() == 0);
}

TEST_CASE_FIXTURE(fixture, "a leader blocked by full disks asks for a successor only if some quorum may have space") {
  auto asks = [this] { return take_requests_to_lead(other); };
  report_disk(2, true);
  SUBCASE("an acceptor is disconnected") {
    caf::anon_send(subject, peer{1, "acceptor", nullptr});
    run();
    CHECK(blocking() == std::vector<uint32_t>{2});
    pass(milliseconds{1900});
    CHECK_FALSE(asks());
    pass(milliseconds{200});
    CHECK(asks());
  }
  SUBCASE("a quorum is full") {
    report_disk(1, true);
    pass(milliseconds{4000});
    CHECK_FALSE(asks());
  }
}

} // namespace synod::leader_full_disk_test
