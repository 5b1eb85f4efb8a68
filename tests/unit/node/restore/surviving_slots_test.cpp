#include "synod/actors/node/restore/surviving_slots.hpp"

#include "acceptor/log/logs.hpp"
#include "replica/fresh_state.hpp"

#include "synod/actors/replica/execution.hpp"
#include "synod/actors/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::surviving_slots_test {

using namespace synod::test;

namespace {

struct no_client : execution::replies {
  bool wanted(uint64_t) override { return false; }
  bool can_send() override { return true; }
  void send(builder<schema::CommandReplies>&) override {}
};

struct fixture {
  /// Writes a log with these pvalues and adds it to the subject.
  void write(const std::string& node, const std::vector<message<schema::Pvalue>>& all) {
    auto log = write_ahead_log::open(*files, {"/" + node + "/acceptor", "test", node, 64 << 10, 7, false},
                                     [](record_kind, const block_ptr&, const record_position&) {});
    REQUIRE(log);
    for (auto& item : all)
      (*log)->append(record_kind::pvalue, item.content());
    REQUIRE(!(*log)->settle());
    REQUIRE(!subject.add({"/" + node, "test", node}, {}));
  }

  /// Executes the restored log. Returns the value of the key "log", to which commands append.
  std::string perform(std::optional<slot_number> failed = {}) {
    execution replica{fresh()};
    no_client replies;
    auto take = [&](const message<schema::Pvalue>& pvalue) {
      CHECK(pvalue->getDecidedBelow() == pvalue->getSlot());
      CHECK(pvalue->getConfiguration() == 1);
      replica.perform(pvalue, replies);
      return caf::error{};
    };
    REQUIRE(!subject.restore({9, 1, 1, failed}, take, {}));
    CHECK(replica.slot_out() == subject.end());
    CHECK(replica.members().latest().number() == 0);
    std::string_view get[]{"GET", "log"};
    builder<schema::Reply> outgoing;
    replica.state().machine->query(get, reply{*outgoing});
    return outgoing->isBulk() ? std::string{view(outgoing->asReader().getBulk())} : "";
  }

  simulation::simulated_disk on{1, 0};
  std::unique_ptr<disk> files = on.plug();
  surviving_slots subject{*files};
};

constexpr auto opened_at(slot_number slot) {
  return slot * max_requests;
}

message<schema::Pvalue> opening(slot_number slot, uint64_t number, uint64_t replaces = 0) {
  return pvalue_of({1, 1, 1}, slot, {open_request(number, false, replaces)});
}

/// Each command appends its text.
message<schema::Pvalue> appending(slot_number slot, uint64_t session, uint64_t first_cid, const std::vector<std::string>& texts,
                                  ballot under = {1, 1, 1}) {
  std::vector<std::vector<std::string>> commands;
  for (auto& text : texts)
    commands.push_back({"APPEND", "log", text});
  return pvalue_of(under, slot, {request_of(session, first_cid, commands)});
}

} // namespace

TEST_CASE_FIXTURE(fixture, "each slot gets the pvalue with the highest ballot in all logs") {
  auto session = opened_at(1);
  write("a", {opening(1, 5), appending(2, session, 1, {"old"}), appending(3, session, 2, {"3"}, {3, 1, 1})});
  write("b", {appending(2, session, 1, {"2"}, {2, 1, 1}), appending(3, session, 2, {"other"})});
  CHECK(subject.gaps().empty());
  CHECK(perform() == "23");
}

TEST_CASE_FIXTURE(fixture, "a restore reports its progress in bytes") {
  write("a", {opening(1, 5), appending(3, opened_at(1), 1, {std::string(1000, 'v')})});
  std::pair<uint64_t, uint64_t> last;
  auto discard = [](const message<schema::Pvalue>&) { return caf::error{}; };
  auto note = [&](uint64_t done_bytes, uint64_t total_bytes) { last = {done_bytes, total_bytes}; };
  REQUIRE(!subject.restore({9, 1, 1, {}}, discard, note));
  CHECK(last.first > 1000);
  CHECK(last.first == last.second);
}

TEST_CASE_FIXTURE(fixture, "after a gap, a session continues with its next surviving command") {
  auto session = opened_at(1);
  write("a",
        {opening(1, 5), appending(2, session, 1, {"1"}), appending(5, session, 4, {"4"}), appending(6, session, 4, {"4", "5"})});
  auto gaps = subject.gaps();
  REQUIRE(gaps.size() == 1);
  CHECK(gaps[0].first == 3);
  CHECK(gaps[0].end == 5);
  CHECK(perform() == "145");
}

TEST_CASE_FIXTURE(fixture, "commands that a new leader decided again do not count as lost") {
  auto session = opened_at(1);
  write("a", {opening(1, 5), appending(3, session, 2, {"3", "4"}), appending(4, session, 1, {"2"}),
              appending(5, session, 2, {"3", "4"})});
  CHECK(perform() == "234");
}

TEST_CASE_FIXTURE(fixture, "a session whose open request is lost is recreated, but a replaced session is not") {
  auto lost = opened_at(1), ended = opened_at(3);
  write("a", {appending(2, lost, 7, {"7"}), opening(3, 6), appending(4, ended, 1, {"x"}), opening(5, 7, ended),
              appending(6, ended, 3, {"never"}), opening(7, 8, lost), appending(8, lost, 9, {"never"})});
  CHECK(perform() == "7x");
}

TEST_CASE_FIXTURE(fixture, "a slot can be marked as failed, and membership changes are dropped") {
  builder<schema::Request> change;
  synod::write(nodes_of({1, 2}, 1), change->initConfiguration());
  auto session = opened_at(1) + 1;
  write("a", {pvalue_of({1, 1, 1}, 1, {change.finish(), open_request(5)}), appending(2, session, 1, {"a"}),
              appending(3, session, 2, {"b"}), appending(4, session, 3, {"c"})});
  CHECK(perform(3) == "ac");
}

} // namespace synod::surviving_slots_test
