#include "apps/library/roles/role_fixture.hpp"

#include "synod/apps/simulation/faults/forgeries.hpp"

#include <doctest/doctest.h>

namespace synod::interceptor_test {

using namespace synod::test;
using namespace std::chrono_literals;

namespace {

using pvalue = message<schema::Pvalue>;
using envelope = message<schema::Envelope>;
const node_id a = id_of_name("a"), b = id_of_name("b"), c = id_of_name("c");

struct hoarder : interceptor<> {
  void on_send(paxos_message next) override { sent.push_back(next); }
  void on_receive(paxos_message next) override { received.push_back(next); }
  void on_relay(paxos_message next) override { relayed.push_back(next); }
  std::vector<paxos_message> sent, received, relayed;
};

/// The interceptor runs on node b. Nodes a and c have one too.
struct fixture : role_fixture {
  fixture() {
    start(role_of<hoarder>("mine", ""));
    announce("a", "mine", relay_a.ptr());
    announce("c", "mine", relay_c.ptr());
  }
  hoarder& self() { return dynamic_cast<hoarder&>(*caf::actor_cast<caf::abstract_actor*>(subject)); }

  /// Lets the leader of b send a p2a to c.
  paxos_message send_p2a(const pvalue& value = pvalue_of({1, b, 1}, 7)) {
    host->hooks().send_as(leader.as<leader_actor>(), c, acceptor.as<acceptor_actor>(), p2a_atom_v, value, uint64_t{99});
    run();
    return self().sent.back();
  }
  void receive_envelope(node_id from, node_id to, uint8_t hops = 1) {
    builder<schema::Envelope> label;
    label->setTo(to);
    label->setHops(hops);
    caf::anon_send(subject, label.finish(), pvalue_of({1, from, 1}, 7));
    run();
  }
  /// Returns the probes that have got a message since the previous call.
  std::string receivers() {
    run();
    std::string names;
    for (; acceptor->has<p2a_atom, pvalue, uint64_t>(); names += "acceptor")
      acceptor->take<p2a_atom, pvalue, uint64_t>();
    for (auto [relay, name] : {std::pair{&relay_a, "a"}, {&relay_c, "c"}})
      for (; (*relay)->has<envelope, pvalue>(); names += name)
        (*relay)->take<envelope, pvalue>();
    return names;
  }
  std::string through(node_id relay, const paxos_message& onward) {
    self().pass_through(relay, onward);
    return receivers();
  }
  bool is_full() { return status()->getProblems()[1].getText().size() > 0; }
  message<schema::RoleStatus> status() {
    probe node{*this}; // A probe keeps the handle of its last sender, so `leader` would form a cycle with the held messages.
    node.send(subject, status_atom_v);
    run();
    return std::get<0>(node->take<message<schema::RoleStatus>>());
  }

  probe leader{*this}, acceptor{*this}, relay_a{*this}, relay_c{*this};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "an intercepted message arrives as often as it is passed") {
  auto p2a = send_p2a(pvalue_of({1, b, 1}, 7, {request_of(5, 1, {{"INCR", "n"}})}));
  CHECK((p2a.what() == paxos_message::p2a && p2a.from() == b && p2a.to() == c && p2a.under() == ballot{1, b, 1}));
  CHECK(p2a.slots() == std::vector<uint64_t>{7});
  CHECK(p2a.value().commands.at(0).words.at(1) == "n");
  CHECK(receivers().empty());
  for (int i = 0; i < 2; ++i) {
    self().pass(p2a);
    CHECK(receivers() == "acceptor");
  }
}

TEST_CASE_FIXTURE(fixture, "an interceptor that passes no p2a for 2 s is reported, until it passes one") {
  for (int i = 0; i < 3; ++i)
    send_p2a();
  jump_clock(1999ms);
  CHECK_FALSE(status()->getInterceptor().getBlocks());
  jump_clock(1ms);
  CHECK(status()->getInterceptor().getBlocks());
  self().pass(self().sent.front());
  CHECK_FALSE(status()->getInterceptor().getBlocks());
}

TEST_CASE_FIXTURE(fixture, "an interceptor holds a limited number of bytes, in which a value counts once") {
  auto large = [] { return pvalue_of({1, b, 1}, 7, {request_of(5, 1, {{std::string(33u << 20, 'x')}})}); };
  auto first = large();
  for (auto& value : {first, first, first, large(), first})
    send_p2a(value);
  CHECK_FALSE(is_full());
  send_p2a();
  CHECK(self().sent.size() == 5);
  CHECK(is_full());
  self().sent.clear();
  send_p2a();
  pass(10s);
  CHECK(self().sent.size() == 1);
  CHECK_FALSE(is_full());
}

TEST_CASE_FIXTURE(fixture, "an interceptor holds a limited number of messages") {
  auto value = pvalue_of({1, b, 1}, 7);
  for (size_t i = 0; i < basic_interceptor::max_held_messages; ++i)
    host->hooks().send_as(leader.as<leader_actor>(), c, acceptor.as<acceptor_actor>(), p2a_atom_v, value, uint64_t{0});
  send_p2a();
  CHECK(self().sent.size() == basic_interceptor::max_held_messages);
  CHECK(is_full());
}

TEST_CASE_FIXTURE(fixture, "a repeated p2a takes no relay after 150 ms, or after 500 ms for each MB in flight") {
  auto large = pvalue_of({1, b, 1}, 8, {request_of(5, 1, {{std::string(2'000'000, 'x')}})});
  for (auto [value, limit] : {std::pair{pvalue_of({1, b, 1}, 7), 150ms}, {large, 1000ms}, {pvalue_of({2, b, 1}, 8), 150ms}}) {
    CHECK(through(a, send_p2a(value)) == "a");
    jump_clock(limit - 1ms);
    CHECK(through(a, send_p2a(value)) == "a");
    jump_clock(1ms);
    CHECK(through(a, send_p2a(value)) == "acceptor");
  }
}

TEST_CASE_FIXTURE(fixture, "a message takes no relay that is lost, and none to a node without an interceptor") {
  SUBCASE("lost") {
    for (auto active : {a, c, c, c}) {
      builder<schema::Health> health;
      health->initRound().initActiveNodes(1).set(0, active);
      caf::anon_send(subject, health.finish());
    }
  }
  SUBCASE("no interceptor") {
    announce("c", "mine", nullptr);
  }
  CHECK(through(a, send_p2a()) == "acceptor");
  CHECK(self().relays().size() == 1);
}

TEST_CASE_FIXTURE(fixture, "a relay sends a message to its destination after eight hops, or back to the leader without a link") {
  receive_envelope(a, c, 7);
  CHECK(through(a, self().relayed.back()) == "a");
  receive_envelope(a, c, 8);
  CHECK(through(a, self().relayed.back()) == "c");
  announce("c", "mine", nullptr);
  CHECK(through(c, self().relayed.front()) == "a");
  CHECK(self().sent.empty());
}

TEST_CASE_FIXTURE(fixture, "a relayed message reaches its role only if the leader is connected") {
  announce("b", "acceptor", acceptor.ptr());
  for (auto* expected : {"", "acceptor"}) {
    receive_envelope(a, b);
    CHECK(self().received.back().from() == a);
    CHECK(through(c, self().received.back()) == expected);
    announce("a", "leader", leader.ptr());
  }
}

TEST_CASE_FIXTURE(fixture, "a real node allows no forgery, no second interceptor, and none that is a singleton") {
  auto p2a = send_p2a();
  CHECK_THROWS_WITH(simulation::with_ballot(p2a, {}), doctest::Contains("only in the simulator"));
  CHECK_THROWS_WITH(simulation::vote_for(p2a), doctest::Contains("only in the simulator"));
  CHECK_THROWS_WITH(simulation::without_pvalues(p2a), doctest::Contains("only in the simulator"));
  CHECK_THROWS_AS(std::ignore = role_of<hoarder>("mine", "").singleton(), std::invalid_argument);
  auto refused = parse_cluster(R"(node = [{roles = ["mine", "relay"]}])", "file", with_relay(known));
  CHECK(text_of(refused.error()).starts_with("file:1: the roles 'mine' and 'relay' are both interceptors"));
}

TEST_CASE_FIXTURE(fixture, "a relay that was reported as slow is avoided for five minutes, but stays a destination") {
  builder<schema::SlowRelay> report;
  report->setNode(c);
  caf::anon_send(subject, report.finish());
  CHECK(through(a, send_p2a()) == "a");
  CHECK(self().relays() == std::vector{a});
  jump_clock(5min);
  CHECK(self().relays().size() == 2);
  CHECK(to_string(self().sent.back()).starts_with(fmt::format("p2a: from={0} to={1} ballot=<1,{0}.1> slots=7 ", b, c)));
}

} // namespace synod::interceptor_test
