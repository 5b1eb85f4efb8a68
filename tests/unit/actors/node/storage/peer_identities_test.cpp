#include "harness.hpp"

#include "synod/actors/node/storage/peer_identities.hpp"
#include "synod/actors/role/records/durable_message.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::peer_identities_test {

namespace {

constexpr node_id b = 2;

struct fixture {
  fixture() { start(); }

  void start() {
    files = on.plug();
    subject = {};
    REQUIRE(!subject.open(*files, "/data"));
  }

  void restart() {
    REQUIRE(!subject.store_now(*files));
    start();
  }

  simulation::simulated_disk on{1, 0};
  std::unique_ptr<disk> files;
  peer_identities subject;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "nodes with the same name have separate identities") {
  subject.accept(b, "b", 5);
  subject.accept(9, "b", 1);
  restart();
  CHECK(subject.find(b)->seen.number == 5);
  CHECK(subject.find(9)->seen.number == 1);
}

TEST_CASE_FIXTURE(fixture, "an identity counts as durable only when its own job has run") {
  subject.accept(b, "b", 5);
  auto first = subject.store(*files);
  auto revision = subject.revision();
  subject.accept(3, "c", 1);
  REQUIRE(!first());
  subject.stored(revision);
  CHECK_FALSE(subject.is_durable());
  start();
  CHECK(subject.is_durable());
  CHECK(subject.find(b));
  CHECK_FALSE(subject.find(3));
}

TEST_CASE("a history contains its own starts and records, but no later ones") {
  directory_history x{{{5, 0}, {6, 100}, {7, 200}}, 250};
  CHECK(x.contains({5, 100}));
  CHECK(x.contains({6, 200}));
  CHECK(x.contains({7, 250}));
  CHECK_FALSE(x.contains({6, 201})); // In this history, start 6 wrote no record after 200.
  CHECK_FALSE(x.contains({7, 251}));
  CHECK_FALSE(x.contains({8, 0}));
  x.starts.clear();
  for (uint64_t i = 0; i < directory_history::max_starts; ++i)
    x.starts.push_back({100 + i, 1000 + i});
  CHECK(x.contains({5, 1000})); // This start may have been dropped from the history.
  CHECK_FALSE(x.contains({5, 1001}));
}

TEST_CASE("a copy has voted if its log grew in a start that cannot precede the missing one") {
  auto number = [](uint64_t incarnation, uint64_t random) { return incarnation << 32 | random; };
  directory_history copy{{{number(1, 5), 0}, {number(2, 5), 100}, {number(3, 5), 110}}, 110};
  CHECK(copy.has_written_without({number(1, 5), 150}));
  CHECK(copy.has_written_without({number(2, 9), 0}));
  CHECK_FALSE(copy.has_written_without({number(2, 5), 150}));
  CHECK_FALSE(copy.has_written_without({number(7, 5), 0}));
  copy.record_number = 111;
  CHECK(copy.has_written_without({number(7, 5), 0}));
}

TEST_CASE_FIXTURE(fixture, "a peer's latest start and last durable record are remembered") {
  subject.accept(b, "b", 5);
  restart();
  subject.note_record(b, {4, 99});
  CHECK_FALSE(subject.has_changed());
  subject.note_record(b, {5, 30});
  CHECK(subject.has_changed());
  restart();
  CHECK_FALSE(subject.is_older_copy(b, {{{5, 0}, {6, 30}}, 40}));
  CHECK(subject.is_older_copy(b, {{{5, 0}, {6, 29}}, 40}));
  CHECK_FALSE(subject.is_older_copy(b, {{{5, 0}}, 29})); // The peer itself checks its current start.
  CHECK(subject.is_older_copy(b, {{{4, 0}}, 99}));
  subject.accept(b, "b", 6);
  CHECK(subject.is_older_copy(b, {{{5, 0}}, 30}));
}

TEST_CASE_FIXTURE(fixture, "a third node's report adds to this node's own evidence and never replaces it") {
  subject.accept(b, "b", 5);
  subject.note_record(b, {5, 30});
  CHECK(subject.add_report(b, {"b", {6, 25}})); // The third node has accepted a copy from before record 30.
  CHECK_FALSE(subject.add_report(b, {"b", {6, 25}}));
  restart();
  CHECK(subject.is_older_copy(b, {{{5, 0}, {6, 20}}, 25}));
  CHECK(subject.is_older_copy(b, {{{5, 0}, {7, 30}}, 30}));
  CHECK_FALSE(subject.is_older_copy(b, {{{5, 0}, {6, 30}, {7, 40}}, 40}));
}

} // namespace synod::peer_identities_test
