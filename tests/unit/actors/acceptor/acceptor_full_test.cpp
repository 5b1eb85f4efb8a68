// An acceptor whose disk is full.
#include "actors/acceptor/acceptor_fixture.hpp"

#include <algorithm>

namespace synod::acceptor_full_test {

using namespace synod::test;

namespace {

constexpr int64_t reserve_bytes = 1 << 20;

struct fixture : acceptor_fixture {
  fixture() {
    auto described = std::make_shared<cluster>(*config);
    described->nodes.clear();
    for (uint32_t id = 1; id <= 3; ++id)
      described->nodes.push_back({std::string(1, static_cast<char>('a' + id - 1)), id, {}, {}, {"acceptor", "replica"}});
    config = described;
    options.set("segment-size", int64_t{64 << 10});
    options.set("disk-reserve", reserve_bytes);
    end(caf::actor_cast<caf::actor>(subject));
    storage.simulated_disk.erase(); // The base fixture has created a log with large segments.
    storage.plug();
    start();
  }

  void fill(std::optional<uint64_t> left_bytes) {
    storage.simulated_disk.fill(left_bytes);
    pass(std::chrono::milliseconds{1100});
  }

  /// Sends a p2a and returns the p2b, which may contain no vote.
  message<schema::P2b> accept(slot_number slot, size_t bytes = 100) {
    leader->inbox.clear();
    return p2a(pvalue_of(low, slot, {request_of(1, 1, {{std::string(bytes, 'x')}})}));
  }

  /// Returns the latest p2b in the leader's inbox.
  message<schema::P2b> received() {
    auto latest = std::get<0>(leader->take<message<schema::P2b>>());
    while (leader->has<message<schema::P2b>>())
      latest = std::get<0>(leader->take<message<schema::P2b>>());
    return latest;
  }

  void accept_until_declined() {
    for (; accept(next, 1000)->getSlots().size() > 0; ++next)
      REQUIRE(next < 1000);
  }

  void truncate(slot_number below) {
    for (node_id node = 1; node <= 2; ++node) {
      builder<schema::Durable> durable;
      durable->setNode(node);
      durable->setBelow(below);
      replica.send(subject, durable.finish());
      run();
    }
  }

  size_t segments() {
    auto names = *storage.files().list("/data/acceptor");
    return static_cast<size_t>(std::count_if(names.begin(), names.end(), [](auto& name) { return name.ends_with(".log"); }));
  }

  schema::Entry::Reader status(const std::string& name) {
    probe asker{*this};
    asker.send(subject, status_atom_v);
    run();
    latest_status = std::get<0>(asker->take<message<schema::RoleStatus>>());
    for (auto entry : latest_status->getEntries())
      if (name == entry.getName().cStr())
        return entry;
    throw std::runtime_error{"there is no such entry"};
  }

  slot_number next = 1;
  message<schema::RoleStatus> latest_status;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "below its reserve, an acceptor reports a full disk but still accepts pvalues") {
  CHECK_FALSE(accept(1)->getFull());
  leader->inbox.clear();
  fill(reserve_bytes - 1);
  auto first = received();
  CHECK(first->getFull());
  CHECK(host->reported("is now out of disk space"));
  CHECK(first->getSlots().size() == 0);
  CHECK(value_text(status("full")) == "yes");
  CHECK(status("disk free bytes").getNumber() == reserve_bytes - 1);
  auto vote = accept(2);
  CHECK(vote->getFull());
  CHECK(vote->getSlots().size() == 1);
  CHECK(p1a(high)->getFull());
  leader->inbox.clear();
  pass(std::chrono::milliseconds{1100});
  CHECK(leader->has<message<schema::P2b>>()); // Repeated, because a message may be lost.
  leader->inbox.clear();
  fill(std::nullopt);
  CHECK_FALSE(received()->getFull());
  CHECK(value_text(status("full")) == "no");
  leader->inbox.clear();
  pass(std::chrono::milliseconds{1100});
  CHECK_FALSE(leader->has<message<schema::P2b>>());
}

TEST_CASE_FIXTURE(fixture, "without disk space, an acceptor fills its existing segments and then withholds votes") {
  fill(0);
  accept_until_declined();
  CHECK(next > 60);
  auto declined = accept(next, 1000);
  CHECK(declined->getFull());
  CHECK(host->reported("refused p2a: the disk is full"));
  CHECK(ballot_of(declined->getBallot()) == low);
  CHECK(host->ended.empty());
  SUBCASE("earlier votes are repeated") {
    CHECK(accept(1)->getSlots().size() == 1);
  }
  SUBCASE("promises, reads and log truncation still work") {
    CHECK(ballot_of(p1a(high)->getBallot()) == high);
    CHECK(ask_highest()->getSlot() == next - 1);
    truncate(next - 1);
    CHECK(p1a(high)->getFirstKept() == next - 1);
    crash_and_restart(); // With a full disk.
    CHECK(p1a(high)->getFirstKept() == next - 1);
    CHECK(ask_highest()->getSlot() == next - 1);
  }
  SUBCASE("voting resumes when space is freed") {
    fill(std::nullopt);
    pass(std::chrono::milliseconds{10'000});
    CHECK(accept(next, 1000)->getSlots().size() == 1);
    CHECK_FALSE(accept(next, 1000)->getFull());
  }
  SUBCASE("a declined pvalue is absent after a crash") {
    crash_and_restart();
    CHECK(ask_highest()->getSlot() == next - 1);
  }
  SUBCASE("the acceptor can restart repeatedly") {
    for (int i = 0; i < 10; ++i) {
      if (i % 2 == 0)
        restart();
      else
        crash_and_restart();
      CHECK(ask_highest()->getSlot() == next - 1);
    }
  }
}

TEST_CASE_FIXTURE(fixture, "promises on a full disk leave space for truncation records") {
  fill(0);
  accept_until_declined();
  auto promised = low;
  for (uint64_t round = 2; round < 2000; ++round) {
    ask(leader, {round, 1, 1});
    if (!leader->has<message<schema::P1b>>())
      break;
    leader->inbox.clear();
    promised = {round, 1, 1};
  }
  CHECK(promised.round > 50);
  CHECK(promised.round < 1999); // Promises stop before they fill the log.
  CHECK(host->reported("ignored p1a: the disk is full"));
  truncate(next - 1);
  CHECK(ask_highest()->getSlot() == next - 1);
  CHECK(p1a(promised)->getFirstKept() == next - 1);
}

TEST_CASE_FIXTURE(fixture, "on a full disk, all free segments except one are deleted") {
  for (; segments() < 8; ++next)
    accept(next, 10'000);
  truncate(next);
  REQUIRE(segments() >= 7);
  fill(100);
  CHECK(segments() <= 4);
  CHECK(host->ended.empty());
}

TEST_CASE_FIXTURE(fixture, "any other disk error stops the process") {
  storage.simulated_disk.behaviour().error_per_million = 1'000'000;
  leader.send(subject, p2a_atom_v, value_of(low, 1, 10), uint64_t{1});
  run();
  CHECK_FALSE(host->ended.empty());
}

} // namespace synod::acceptor_full_test
