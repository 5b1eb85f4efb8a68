#include "synod/actors/control/explain.hpp"

#include "control/node_reports.hpp"

#include <doctest/doctest.h>
#include <nlohmann/json.hpp>

namespace synod::explain_test {

using namespace synod::test;

namespace {

constexpr int64_t noon = 1'764'158'400'000; // 2025-11-26 12:00:00

role_report acceptor(const char* ballot, const char* commands = "SET 2") {
  return {"acceptor",
          {{"last ballot", std::string{ballot}},
           {"accepted at ms", noon + 1},
           {"durable at ms", noon + 3},
           {"first kept slot", int64_t{1}},
           {"state", std::string{"accepted"}},
           {"ballot", std::string{ballot}},
           {"proposer", int64_t{2}},
           {"requests", int64_t{1}},
           {"bytes", int64_t{200}},
           {"commands", std::string{commands}}}};
}

role_report replica(bool performed = true) {
  if (!performed)
    return {"replica", {{"slot_out", int64_t{42}}}};
  return {"replica",
          {{"decision received at ms", noon + 4},
           {"performed at ms", noon + 5},
           {"ballot", std::string{"<3,1.1>"}},
           {"proposer", int64_t{2}},
           {"requests", int64_t{1}},
           {"bytes", int64_t{200}},
           {"slot_out", int64_t{50}}}};
}

role_report leader() {
  return {"leader",
          {{"ballot", std::string{"<3,1.1>"}}, {"proposer", int64_t{2}}, {"proposed at ms", noon}, {"decided at ms", noon + 3}}};
}

} // namespace

TEST_CASE("explain lists the events of a slot in chronological order") {
  auto text = ctl::explain_text(
    42, {reached("a", 1, {acceptor("<3,1.1>"), leader(), replica()}), reached("b", 2, {acceptor("<3,1.1>"), replica()})});
  CHECK(text.starts_with("Slot 42: chosen under ballot <3,1.1>, proposed by node b.\n1 request, 200 bytes: SET 2\n"));
  CHECK(has(text, "2025-11-26 12:00:00.000            a     leader    starts a commander under <3,1.1>, for the proposal of b\n"
                  "2025-11-26 12:00:00.001            a     acceptor  accepts under <3,1.1>\n"));
  CHECK(text.find("decided: a quorum has accepted") < text.find("receives the decision"));
  CHECK(text.find("receives the decision") < text.find("performs the commands"));
  CHECK_FALSE(has(text, "not"));
  CHECK(text.ends_with("performs the commands\n")); // No remarks about missing information follow.
}

TEST_CASE("explain shows the value of the ballot that decided the slot") {
  auto x =
    ctl::explain_json(42, {reached("a", 1, {acceptor("<2,1.1>", "DEL")}), reached("b", 2, {replica(), acceptor("<3,1.1>")})});
  CHECK(x["chosen"]["ballot"] == "<3,1.1>");
  CHECK(x["chosen"]["commands"] == "SET 2");
  CHECK(x["chosen"]["proposer"] == "b");
  CHECK(x["nodes"][0]["roles"]["acceptor"]["commands"] == "DEL");
}

TEST_CASE("explain gives the reason for missing information") {
  role_report truncated{"acceptor", {{"first kept slot", int64_t{900}}, {"state", std::string{"truncated"}}}};
  role_report from_log{"acceptor",
                       {{"first kept slot", int64_t{1}}, {"state", std::string{"accepted"}}, {"ballot", std::string{"<3,1.1>"}}}};
  role_report by_snapshot{"replica", {{"slot_out", int64_t{1000}}}};
  auto text = ctl::explain_text(42, {reached("a", 1, {truncated, by_snapshot}), reached("b", 2, {from_log, replica(false)}),
                                     not_reached("c", 3, "it is gone")});
  CHECK(text.starts_with("Slot 42: no queried node has a record of a decision.\n"));
  CHECK(has(text, "The acceptor of node a has truncated the slot (its first kept slot is 900)"));
  CHECK(
    has(text, "The replica of node a has performed the slot or loaded a later snapshot; it keeps times only for the last 4096 "));
  CHECK(has(text, "The acceptor of node b has a vote under <3,1.1> in its log"));
  CHECK(has(text, "The replica of node b has not performed the slot: its slot_out is 42.\n"));
  CHECK(has(text, "Node c at 127.0.0.1:7303 is unreachable: it is gone.\n"));
  CHECK(has(text, "No leader has a record of the slot"));
  auto json = ctl::explain_json(42, {reached("a", 1, {truncated, by_snapshot})});
  CHECK(json["chosen"].is_null());
  CHECK(json["not known"].size() == 3);
}

TEST_CASE("explain reports that the commands of a truncated slot are unknown") {
  role_report truncated{"acceptor", {{"first kept slot", int64_t{900}}, {"state", std::string{"truncated"}}}};
  auto text = ctl::explain_text(42, {reached("a", 1, {truncated, leader(), replica()})});
  CHECK(text.starts_with("Slot 42: chosen under ballot <3,1.1>, proposed by node id 2.\n1 request, 200 bytes\n"));
  CHECK(has(text, "The commands are unknown, because no acceptor reported the decided value.\n"));
}

} // namespace synod::explain_test
