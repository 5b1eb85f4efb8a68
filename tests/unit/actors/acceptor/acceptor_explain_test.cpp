// The acceptor's replies to `synod-ctl explain`.
#include "actors/acceptor/acceptor_fixture.hpp"
#include "explain_slot.hpp"

#include <doctest/doctest.h>

namespace synod::acceptor_explain_test {

using namespace synod::test;

namespace {

struct explaining : acceptor_fixture {
  std::string explain(slot_number slot) {
    replica.send(subject, explain_atom_v, slot);
    run();
    return received();
  }
  std::string received() {
    return replica->has<message<schema::RoleStatus>>() ? as_text(std::get<0>(replica->take<message<schema::RoleStatus>>())) : "";
  }
  message<schema::Pvalue> value(slot_number slot, ballot under = low) {
    return pvalue_of(under, slot, {request_of(1, 1, {{"SET", "k", "v"}})});
  }
};

} // namespace

TEST_CASE_FIXTURE(explaining, "explain reports the ballot and time of an accept") {
  host->wall_clock_ms = 5000;
  p2a(value(1));
  auto text = explain(1);
  CHECK(
    text.starts_with("acceptor: last ballot <1,0.1>, accepted at ms 5000, durable at ms 5000, first kept slot 1, state accepted, "
                     "ballot <1,0.1>, proposer 0, requests 1, bytes "));
  CHECK(text.ends_with(", commands SET"));
  host->wall_clock_ms = 6000;
  p2a(value(1, high));
  CHECK(explain(1).starts_with("acceptor: last ballot <2,1.1>, accepted at ms 6000, durable at ms 6000,"));
  CHECK(explain(2) == "acceptor: first kept slot 1, state nothing accepted");
}

TEST_CASE_FIXTURE(explaining, "explain reports that a pvalue is not durable") {
  storage.waits = true;
  leader.send(subject, p2a_atom_v, value(1), uint64_t{1});
  run();
  CHECK(explain(1).contains("state accepted, not durable yet"));
  CHECK(!explain(1).contains("durable at ms"));
}

TEST_CASE_FIXTURE(explaining, "after a restart, explain reports the pvalue without timestamps") {
  set("cache-size", 0);
  p2a(value(1));
  restart();
  auto text = explain(1);
  CHECK(text.starts_with("acceptor: first kept slot 1, state accepted, ballot <1,0.1>, proposer 0, requests 1"));
  CHECK(text.ends_with(", commands SET"));
}

TEST_CASE_FIXTURE(explaining, "explain reads at most four values at a time, and omits the value above that limit") {
  set("cache-size", 0);
  p2a(value(1));
  storage.waits = true;
  for (int i = 0; i < 4; ++i)
    CHECK(explain(1).empty());
  CHECK(explain(1).ends_with("state accepted, ballot <1,0.1>"));
  for (int i = 0; i < 4; ++i) {
    finish(disk::lane::background);
    CHECK(received().ends_with(", commands SET"));
  }
}

TEST_CASE_FIXTURE(explaining, "explain reports the timestamps of a truncated slot, but no value") {
  auto described = std::make_shared<cluster>(*config);
  described->nodes.clear();
  described->nodes.push_back({"a", 1, {}, {}, {"acceptor", "replica"}});
  config = described;
  restart();
  p2a(value(1));
  p2a(value(2));
  builder<schema::Durable> durable;
  durable->setNode(1);
  durable->setBelow(2);
  replica.send(subject, durable.finish());
  run();
  auto text = explain(1);
  CHECK(text.starts_with("acceptor: last ballot <1,0.1>, accepted at ms "));
  CHECK(text.ends_with("first kept slot 2, state truncated"));
}

} // namespace synod::acceptor_explain_test
