// Tests the way from surviving logs through the selection of slots and commands to a replica that performs the new log.
#include "synod/apps/library/restore/restored_log.hpp"

#include "actors/acceptor/log/logs.hpp"
#include "actors/replica/fresh_state.hpp"

#include "synod/actors/replica/state/execution.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::restored_log_test {

using namespace synod::test;

namespace {

constexpr ballot old_ballot{1, 1, 1}, new_ballot{2, 2, 1};
constexpr int64_t lifetime_ms = 1000;

struct no_client : execution::replies {
  bool wanted(uint64_t) override { return false; }
  bool can_send() override { return true; }
  void send(builder<schema::CommandReplies>&) override {}
};

struct fixture {
  /// Writes a log with these pvalues.
  void write(const std::string& node, const std::vector<message<schema::Pvalue>>& all) {
    auto log = write_ahead_log::open(*files, {"/" + node + "/acceptor", "test", node, 64 << 10, 7, false},
                                     [](record_kind, const block_ptr&, const record_position&) {});
    REQUIRE(log);
    for (auto& item : all)
      (*log)->append(record_kind::pvalue, item.content());
    REQUIRE(!(*log)->settle());
    nodes.push_back(node);
  }

  /// Restores the logs and performs the result. Returns the value of the key "log", to which commands append.
  std::string perform(std::set<slot_number> failed = {}) {
    surviving_slots slots{*files};
    for (auto& node : std::exchange(nodes, {}))
      slots.add({"/" + node, "test", node}, {});
    auto before = std::exchange(snapshot, fresh(lifetime_ms));
    slots.select(before.slot_out);
    surviving_commands commands{{before.sessions, before.slot_out, before.log_time, lifetime_ms}};
    slots.for_each([&](auto& slot) { commands.add(slot); }, {});
    selected = commands.select(slots);
    gaps.clear();
    for (auto& part : {slots.gaps(), selected.gaps})
      for (auto& gap : part)
        gaps += fmt::format("{} {}-{};", name_of(gap.what), gap.first, gap.last);
    restored.clear();
    auto append = [&](const message<schema::Pvalue>& pvalue) { return restored.push_back(pvalue), caf::error{}; };
    auto note = [&](uint64_t bytes, uint64_t total_bytes) { last_progress = {bytes, total_bytes}; };
    const surviving_failures failures{std::move(failed)};
    write_restored_log(slots, selected.pieces, {9, 1, before.slot_out, failures, before.sessions}, append, note);
    runner running;
    execution replica{std::move(before), running};
    no_client replies;
    for (auto& pvalue : restored) {
      CHECK(pvalue->getDecidedBelow() == pvalue->getSlot());
      CHECK(pvalue->getConfiguration() == 1);
      CHECK(pvalue.size_bytes() <= pvalue_limit_bytes);
      replica.perform(pvalue, replies);
    }
    CHECK(replica.slot_out() >= slots.end());
    CHECK(replica.members().latest().number() == 0);
    CHECK(replica.commands_performed() == selected.performed);
    std::string_view get[]{"GET", "log"};
    builder<schema::Reply> outgoing;
    replica.state().machine->query(get, reply{*outgoing}, {});
    return outgoing->isBulk() ? std::string{view(outgoing->asReader().getBulk())} : "";
  }

  simulation::simulated_disk on{1, 0};
  std::unique_ptr<disk> files = on.plug();
  std::vector<std::string> nodes;
  replicated_state snapshot = fresh(lifetime_ms);
  // results of `perform`
  surviving_commands::selection selected;
  std::string gaps;
  std::vector<message<schema::Pvalue>> restored;
  std::pair<uint64_t, uint64_t> last_progress;
};

constexpr auto opened_at(slot_number slot) {
  return slot * max_requests;
}
constexpr auto first = opened_at(1), second = opened_at(2);

/// The fields of a pvalue besides its requests.
struct at {
  at(slot_number number, ballot of = old_ballot, int64_t ms = 1, slot_number decided = 1)
    : slot{number}, under{of}, time{ms}, decided_below{decided} {}
  message<schema::Pvalue> with(std::vector<message<schema::Request>> requests) const {
    return pvalue_of(under, slot, std::move(requests), time, decided_below);
  }
  slot_number slot;
  ballot under;
  int64_t time;
  slot_number decided_below;
};

message<schema::Pvalue> opening(at where, uint64_t number, uint64_t replaces = 0) {
  return where.with({open_request(number, false, replaces)});
}

/// Each command appends its text.
message<schema::Pvalue> appending(at where, uint64_t session, uint64_t first_cid, const std::vector<std::string>& texts) {
  std::vector<std::vector<std::string>> commands;
  for (auto& text : texts)
    commands.push_back({"APPEND", "log", text});
  return where.with({request_of(session, first_cid, commands)});
}

} // namespace

TEST_CASE_FIXTURE(fixture, "each slot gets the pvalue with the highest ballot in all logs") {
  write("a", {opening(1, 5), appending(2, first, 1, {"old"}), appending({3, {3, 1, 1}}, first, 2, {"3"})});
  write("b", {appending({2, new_ballot}, first, 1, {"2"}), appending(3, first, 2, {"other"})});
  CHECK(perform() == "23");
  CHECK(gaps == "");
}

TEST_CASE_FIXTURE(fixture, "the closing of a silent session counts only if its leader has reported it as decided") {
  builder<schema::Request> built;
  built->setClose(first);
  auto closing = at{2}.with({built.finish()});
  write("a", {opening(1, 5), closing, appending({3, old_ballot, 2, 3}, first, 1, {"late"})});
  CHECK(perform() == "");
  write("b", {opening(1, 5), closing, appending({3, new_ballot, 2, 3}, first, 1, {"acknowledged"})});
  CHECK(perform() == "acknowledged");
}

TEST_CASE_FIXTURE(fixture, "a restore reports its progress in bytes") {
  write("a", {opening(1, 5), appending(3, first, 1, {std::string(1000, 'v')})});
  perform();
  CHECK(last_progress.first > 1000);
  CHECK(last_progress.first == last_progress.second);
}

TEST_CASE_FIXTURE(fixture, "after a gap, a session continues with its next surviving command") {
  write("a", {opening(1, 5), appending(2, first, 1, {"1"}), appending(5, first, 4, {"4"}), appending(6, first, 4, {"4", "5"})});
  CHECK(perform() == "145");
  CHECK(gaps == "slots 3-4;commands 2-3;");
  CHECK(selected.skipped == 1);
  CHECK(restored[2]->getValue().getLost());
}

TEST_CASE_FIXTURE(fixture, "decided slots after the last surviving one are a gap") {
  write("a", {opening({1, old_ballot, 1, 5}, 5)});
  perform();
  CHECK(gaps == "slots 2-4;");
}

TEST_CASE_FIXTURE(fixture, "a value that was never chosen hides only its own slot") {
  SUBCASE("the opening") {
    write("a", {opening(1, 5), appending(2, first, 1, {"x"}), appending({3, new_ballot}, second, 1, {"1", "2"})});
    CHECK(perform() == "x12");
    CHECK(gaps == "opening 2-2;");
  }
  SUBCASE("a command") {
    write("a", {opening(1, 5), at{2}.with({}), appending({3, new_ballot}, first, 2, {"2"})});
    CHECK(perform() == "2");
    CHECK(gaps == "commands 1-1;");
  }
  SUBCASE("it has an opening that was repeated later") {
    write("a", {opening(1, 5), opening({2, new_ballot}, 5), appending({3, new_ballot}, second, 1, {"1"})});
    CHECK(perform() == "1");
  }
  SUBCASE("it has a time after which all sessions would have expired") {
    write("a", {opening(1, 5), at{2, old_ballot, 9000}.with({}), appending({3, new_ballot, 2}, first, 1, {"1"})});
    CHECK(perform() == "1");
  }
  SUBCASE("it replaces a session, and was proposed after the session's next commands") {
    write("a", {opening(1, 5), opening({2, old_ballot, 50}, 6, first), appending({3, new_ballot, 40}, first, 1, {"1"}),
                appending({4, new_ballot, 60}, first, 2, {"never"})});
    CHECK(perform() == "1");
  }
  SUBCASE("it has a command that was decided after another one") {
    write("a", {opening(1, 5), opening(2, 6), appending({3, old_ballot, 50}, first, 1, {"2"}),
                appending({4, new_ballot, 40}, second, 1, {"1"}), appending({5, new_ballot, 60}, first, 1, {"2"})});
    CHECK(perform() == "12");
  }
}

TEST_CASE_FIXTURE(fixture, "commands that a new leader decided again keep their place") {
  write("a", {opening(1, 5), opening(2, 6), appending(3, first, 2, {"3", "4"}), appending(4, first, 1, {"1"}),
              appending(5, second, 1, {"2"}), appending(6, first, 2, {"3", "4"})});
  CHECK(perform() == "1234");
  CHECK(gaps == "");
  CHECK(selected.skipped == 2);
}

TEST_CASE_FIXTURE(fixture, "a command follows its predecessor if only a later duplicate of that one survives") {
  write("a", {opening(1, 5), appending(3, first, 2, {"2"}), appending(4, first, 1, {"1"}), appending(5, first, 3, {"3"})});
  CHECK(perform() == "123");
  CHECK(gaps == "slots 2-2;");
}

TEST_CASE_FIXTURE(fixture, "commands that do not fit into a slot move to the next one") {
  auto large = [](at where, uint64_t cid) { // Takes two thirds of a slot.
    std::vector<std::vector<std::string>> commands(40, {"EXISTS", std::string(1u << 20, 'v')});
    commands.push_back({"APPEND", "log", std::to_string(where.slot)});
    return where.with({request_of(first, cid, commands)});
  };
  write("a", {opening(1, 5), large(2, 42), large(3, 1)});
  CHECK(perform() == "32");
  CHECK(restored.size() == 4);
}

TEST_CASE_FIXTURE(fixture, "a session whose opening is lost is recreated, but a replaced session is not") {
  auto ended = opened_at(3);
  write("a", {appending(2, first, 7, {"7"}), opening(3, 6), appending(4, ended, 1, {"x"}), opening(5, 7, ended),
              appending(6, ended, 3, {"never"}), opening(7, 8, first), appending({8, new_ballot, 2}, first, 9, {"never"})});
  CHECK(perform() == "7x");
  CHECK(gaps == "slots 1-1;commands 1-6;");
  CHECK(selected.skipped == 2);
}

TEST_CASE_FIXTURE(fixture, "a session that has ended stays ended after a gap") {
  SUBCASE("it was closed") {
    operation_writer closes;
    closes.close();
    write("a", {opening(1, 5), at{2}.with({request_of(first, 1, closes)}), appending(4, first, 3, {"never"})});
  }
  SUBCASE("it has expired") {
    write("a", {opening(1, 5), at{2, old_ballot, 2000}.with({}), appending({4, old_ballot, 2000}, first, 3, {"never"})});
  }
  SUBCASE("the snapshot lacks it") {
    snapshot.slot_out = 3;
    write("a", {appending(4, first, 3, {"never"})});
  }
  CHECK(perform() == "");
  CHECK(gaps == "slots 3-3;");
  CHECK(selected.skipped == 1);
}

TEST_CASE_FIXTURE(fixture, "a session survives a gap that is longer than its lifetime") {
  write("a", {opening(1, 5), appending({3, old_ballot, 5000}, first, 9, {"9"}), at{4, old_ballot, 5900}.with({}),
              appending({5, old_ballot, 5950}, first, 10, {"0"})});
  CHECK(perform() == "90");
}

TEST_CASE_FIXTURE(fixture, "commands in the snapshot are not performed again, also if its table of sessions is full") {
  snapshot.slot_out = 3;
  for (uint64_t i = 0; i < session_table::limit; ++i)
    snapshot.sessions.open(i + 1, first + i, false, 0);
  snapshot.sessions.advance(first, 0);
  write("a", {appending(3, first, 1, {"1", "2"})});
  CHECK(perform() == "2");
}

TEST_CASE_FIXTURE(fixture, "a transaction is restored as one command") {
  operation_writer operations;
  operations.keep_alive();
  using texts = std::vector<std::string>;
  operations.transaction(std::vector<operation::watched_key>{},
                         std::vector<texts>{{"APPEND", "log", "1"}, {"APPEND", "log", "2"}});
  operations.transaction(std::vector<operation::watched_key>{{"log", 77}}, std::vector<texts>{{"APPEND", "log", "never"}});
  operations.command({"APPEND", "log", "3"});
  write("a", {opening(1, 5), at{2}.with({request_of(first, 1, operations)})});
  CHECK(perform() == "123");
  CHECK(selected.performed == 3);
  CHECK(selected.watching == 1);
}

TEST_CASE_FIXTURE(fixture, "the decisions of older copies that have formed a majority hide no decided value") {
  write("a",
        {opening(1, 5), appending({2, old_ballot, 2, 2}, first, 1, {"1"}), appending({3, old_ballot, 3, 3}, first, 2, {"2"})});
  write("b", {opening(1, 5), opening({2, new_ballot, 9000, 2}, 6), appending({3, new_ballot, 9001, 3}, second, 1, {"x"})});
  CHECK(perform() == "1x2");
  CHECK(gaps == "diverged 2-2;");
}

TEST_CASE_FIXTURE(fixture, "histories that have diverged before the snapshot are a gap") {
  snapshot.slot_out = 3;
  write("a", {opening(1, 5), opening({2, old_ballot, 2, 2}, 6), appending({3, old_ballot, 3, 3}, second, 1, {"lost"})});
  write("b", {opening(1, 5), at{2, new_ballot, 9000, 2}.with({}), at{3, new_ballot, 9001, 3}.with({})});
  perform();
  CHECK(gaps == "diverged 2-2;");
}

TEST_CASE_FIXTURE(fixture, "the openings of both histories of a diverged cluster are found") {
  write("a", {opening(1, 5), opening({2, old_ballot, 2, 2}, 6), appending({3, old_ballot, 3, 3}, second, 1, {"x"})});
  write("b", {opening(1, 5), appending({2, new_ballot, 500, 2}, first, 1, {"1"}), at{3, new_ballot, 501, 3}.with({})});
  CHECK(perform() == "1x");
  CHECK(gaps == "diverged 2-2;");
}

TEST_CASE_FIXTURE(fixture, "a command that replicas skip does not keep its session alive") {
  for (uint64_t cid : {1u, 3u}) { // a duplicate, and one that is too early
    write("cid " + std::to_string(cid),
          {opening(1, 5), appending(2, first, 1, {"1"}), appending({3, old_ballot, 800}, first, cid, {""}),
           appending({4, old_ballot, 1200}, first, 2, {"never"})});
    CHECK(perform() == "1");
  }
}

TEST_CASE_FIXTURE(fixture, "a session stays alive if a lost or hidden slot may have made replicas use it") {
  SUBCASE("its next command seems too early") {
    write("a", {opening(1, 5), at{3}.with({}), appending({4, old_ballot, 800}, first, 2, {"1"}),
                appending({5, old_ballot, 1200}, first, 3, {"2"})});
  }
  SUBCASE("its next command seems a duplicate") {
    write("a", {opening(1, 5), appending(2, first, 1, {"1"}), at{3, new_ballot}.with({}),
                appending({4, new_ballot, 800}, first, 1, {"1"}), appending({5, new_ballot, 1200}, first, 2, {"2"})});
  }
  SUBCASE("it seems idle during a change of leader") {
    write("a", {opening(1, 5), appending({2, old_ballot, 1, 2}, first, 1, {"1"}), at{3, old_ballot, 1, 3}.with({}),
                at{4, new_ballot, 800, 4}.with({}), appending({5, new_ballot, 1200, 5}, first, 2, {"2"})});
  }
  CHECK(perform() == "12");
}

TEST_CASE_FIXTURE(fixture, "a restored log can be restored again") {
  snapshot.slot_out = 3;
  snapshot.sessions.open(5, first, false, 0);
  write("a",
        {appending(3, first, 2, {"2"}), at{5, old_ballot, 5000}.with({}), appending({6, old_ballot, 5000}, first, 4, {"4"})});
  CHECK(perform() == "24");
  snapshot.slot_out = 3;
  write("b", std::vector{restored});
  CHECK(perform() == "24");
  CHECK(gaps == "");
}

TEST_CASE_FIXTURE(fixture, "a slot can be marked as failed, and membership changes are dropped") {
  builder<schema::Request> change;
  synod::write(nodes_of({1, 2}, 1), change->initConfiguration());
  auto session = first + 1;
  write("a", {at{1}.with({change.finish(), open_request(5)}), appending(2, session, 1, {"a"}), appending(3, session, 2, {"b"}),
              appending(4, session, 3, {"c"})});
  CHECK(perform({3}) == "ac");
}

TEST_CASE_FIXTURE(fixture, "a command that a fence has skipped is restored only from the session that has repeated it") {
  builder<schema::Request> fence;
  fence->setClose(first);
  fence->setOnlyFences(true);
  builder<schema::Request> next;
  next->initOpen().setNumber(6);
  next->getOpen().setReplaces(first);
  next->getOpen().setSkippedFrom(2);
  write("a",
        {opening(1, 5), appending(2, first, 1, {"1"}), at{3}.with({fence.finish()}), appending({4, new_ballot}, first, 2, {"2"}),
         at{5, new_ballot}.with({next.finish()}), appending({6, new_ballot}, opened_at(5), 1, {"2"})});
  CHECK(perform() == "12");
  CHECK(gaps == "");
}

} // namespace synod::restored_log_test
