#include "harness.hpp"

#include "synod/actors/node/members/peer_identities.hpp"
#include "synod/actors/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::peer_identities_test {

namespace {

using tokens = peer_identities::tokens;

struct fixture {
  fixture() { start(); }

  void start() {
    files = on.plug();
    subject = {};
    REQUIRE(!subject.open(*files, "/data"));
  }

  void remember(const tokens& reported) { REQUIRE(!subject.remember_now(*files, reported)); }

  simulation::simulated_disk on{1, 0};
  std::unique_ptr<disk> files;
  peer_identities subject;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a peer's token is remembered across restarts") {
  CHECK_FALSE(subject.has({{"b", 77}}));
  CHECK_FALSE(subject.differs({{"b", 77}}));
  remember({{"b", 77}});
  for (auto restart : {false, true}) {
    if (restart)
      start();
    CHECK(subject.has({{"b", 77}}));
    CHECK_FALSE(subject.differs({{"b", 77}}));
    auto wrong = subject.differs({{"a", 5}, {"b", 78}});
    REQUIRE(wrong);
    CHECK(wrong->node == "b");
    CHECK(wrong->known == 77);
    CHECK(wrong->reported == 78);
  }
}

TEST_CASE_FIXTURE(fixture, "an identity counts as stored only when it is durable") {
  auto work = subject.remember(*files, {{"b", 77}});
  CHECK_FALSE(subject.has({{"b", 77}}));
  CHECK(subject.differs({{"b", 78}}));
  on.cut_power();
  start();
  CHECK_FALSE(subject.differs({{"b", 78}}));
}

TEST_CASE_FIXTURE(fixture, "disk jobs that run in order store all identities") {
  auto first = subject.remember(*files, {{"b", 77}});
  auto second = subject.remember(*files, {{"c", 88}, {"d", 99}});
  REQUIRE(!first());
  REQUIRE(!second());
  start();
  CHECK(subject.all() == tokens{{"b", 77}, {"c", 88}, {"d", 99}});
}

TEST_CASE_FIXTURE(fixture, "the first token of a peer is never replaced") {
  remember({{"b", 77}});
  remember({{"b", 78}, {"c", 88}});
  CHECK(subject.all() == tokens{{"b", 77}, {"c", 88}});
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

TEST_CASE_FIXTURE(fixture, "a peer's latest start and last durable record are remembered") {
  remember({{"b", {77, 5}}});
  CHECK_FALSE(subject.remember_records(*files));
  subject.note_record("b", {4, 99});
  CHECK_FALSE(subject.remember_records(*files));
  subject.note_record("b", {5, 30});
  auto work = subject.remember_records(*files);
  REQUIRE(work);
  REQUIRE(!work());
  for (auto restart : {false, true}) {
    if (restart)
      start();
    CHECK(subject.has({{"b", {77, 5}}}));
    CHECK_FALSE(subject.has({{"b", {77, 6}}}));
    CHECK_FALSE(subject.is_older_copy("b", {{{5, 0}, {6, 30}}, 40}));
    CHECK(subject.is_older_copy("b", {{{5, 0}, {6, 29}}, 40}));
    CHECK_FALSE(subject.is_older_copy("b", {{{5, 0}}, 29})); // The peer itself checks its current start.
    CHECK(subject.is_older_copy("b", {{{4, 0}}, 99}));
  }
  remember({{"b", {77, 6}}});
  CHECK(subject.is_older_copy("b", {{{5, 0}}, 30}));
}

} // namespace synod::peer_identities_test
