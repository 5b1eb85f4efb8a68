#include "actors/leader/leader_fixture.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/messages/operations.hpp"

#include <doctest/doctest.h>

namespace synod::scout_test {

using namespace synod::test;

TEST_CASE_FIXTURE(leader_fixture, "a scout needs a majority") {
  start();
  pass(std::chrono::milliseconds{60});
  promise(0, asked(0));
  CHECK_FALSE(active());
  promise(1, asked(1));
  CHECK(active());
}

TEST_CASE_FIXTURE(leader_fixture, "a duplicate promise counts once") {
  start();
  pass(std::chrono::milliseconds{60});
  auto request = asked(0);
  promise(0, request);
  promise(0, request);
  CHECK_FALSE(active());
  CHECK(outside->reported("scout ignored p1b: the chunk is a duplicate"));
}

TEST_CASE_FIXTURE(leader_fixture, "a scout requests the chunks of a p1b one by one, and counts the promise after the last") {
  start();
  pass(std::chrono::milliseconds{60});
  auto request = asked(0);
  promise(1, asked(1));
  promise(0, request, {value_of({0, 1, 1}, 1, 10)}, 1, {}, 2);
  CHECK_FALSE(active());
  auto next = asked(0);
  CHECK(next->getFirstSlot() == 2);
  promise(0, next, {value_of({0, 1, 1}, 2, 20)});
  CHECK(active());
  CHECK(p2a()->getValue().getTime() == 10);
  CHECK(p2a()->getValue().getTime() == 20);
}

TEST_CASE_FIXTURE(leader_fixture, "an incomplete p1b does not count when another acceptor's p1b completes") {
  start();
  pass(std::chrono::milliseconds{60});
  promise(0, asked(0), {value_of({0, 0, 0}, 1, 10)}, 1, {}, 2);
  promise(1, asked(1));
  CHECK_FALSE(active());
  promise(0, asked(0), {value_of({0, 0, 0}, 2, 20)});
  CHECK(active());
}

TEST_CASE_FIXTURE(leader_fixture, "a duplicate chunk does not trigger another p1a") {
  start();
  pass(std::chrono::milliseconds{60});
  auto request = asked(0);
  promise(0, request, {value_of({0, 0, 0}, 1, 10)}, 1, {}, 2);
  CHECK(asked(0)->getFirstSlot() == 2);
  promise(0, request, {value_of({0, 0, 0}, 1, 10)}, 1, {}, 2);
  CHECK_FALSE(acceptors[0]->has<message<schema::P1a>>());
}

TEST_CASE_FIXTURE(leader_fixture, "C2: a scout keeps the pvalue with the highest ballot when a lower one arrives later") {
  start(initial(3));
  pass(std::chrono::milliseconds{60});
  promise(0, asked(0), {value_of({0, 0, 2}, 1, 20)});
  promise(1, asked(1), {value_of({0, 0, 1}, 1, 10)});
  CHECK(p2a()->getValue().getTime() == 20);
}

TEST_CASE_FIXTURE(leader_fixture, "C2: a p1b for an earlier scout of the same ballot is ignored") {
  start(initial(3));
  become_active({}, 10);
  auto earlier = asked(2);
  forget_messages();
  ask_to_decide_again(1, 5);
  // A p1b for an election omits decided slots, but a recovery needs them.
  promise(2, earlier, {}, 10);
  promise(0, asked(0), {value_of({0, 0, 1}, 3, 33)}, 10);
  CHECK_FALSE(has_p2a());
  CHECK(outside->reported("leader ignored p1b: its scout has stopped"));
  promise(1, asked(1), {value_of({0, 0, 2}, 3, 44)}, 10);
  CHECK(p2a()->getValue().getTime() == 44);
}

TEST_CASE_FIXTURE(leader_fixture, "C1: a candidate ignores the result of a scout from an earlier election") {
  start();
  pass(std::chrono::milliseconds{60});
  auto request = asked(0);
  vote(1, {4, 1, 1}, {});
  ping({4, 1, 1}, true); // Starts another election.
  std::string broken;
  auto before = set_violation_handler([&](std::string_view invariant, const std::string&) {
    broken = invariant;
    throw std::runtime_error{"broken"};
  });
  adopted late;
  late.scout = request->getScout();
  late.promised = ballot_of(request->getBallot());
  caf::anon_send(subject, late);
  run();
  set_violation_handler(before);
  CHECK(broken.empty());
  CHECK_FALSE(active());
  CHECK(outside->reported("the scout belongs to an earlier election"));
}

TEST_CASE_FIXTURE(leader_fixture, "a recovery scout reminds acceptors that have not answered") {
  start();
  become_active({}, 10);
  ask_to_decide_again(3, 5);
  promise(0, asked(0), {}, 10);
  forget_messages();
  pass(std::chrono::milliseconds{500});
  CHECK(ask_for_copies(acceptors[0], 0) == 0);
  CHECK(ask_for_copies(acceptors[1], 1) == 1);
  CHECK(asked(1)->getFirstSlot() == 3);
}

TEST_CASE_FIXTURE(leader_fixture, "a scout repeats a p1a only if the answer to its reminder arrives without the p1b") {
  start();
  pass(std::chrono::milliseconds{60});
  auto request = asked(0);
  forget_messages();
  pass(std::chrono::milliseconds{2000});
  promise(0, request, {value_of({0, 0, 0}, 1, 10)}, 1, {}, 2);
  CHECK(asked(0)->getFirstSlot() == 2);
  for (node_id node : {0, 1}) {
    CHECK(ask_for_copies(acceptors[node], node) == 3);
    CHECK(acceptors[node]->count<message<schema::P1a>>() == node);
  }
}

TEST_CASE_FIXTURE(leader_fixture, "a p1b with a higher ballot preempts a scout") {
  start();
  pass(std::chrono::milliseconds{60});
  auto request = asked(0);
  promise(0, request, {}, 1, ballot{3, 1, 1});
  promise(1, request);
  promise(2, request);
  CHECK_FALSE(active());
  CHECK(outside->logged().contains("lost the election to a higher ballot of node "));
  CHECK(std::string{status("watched ballot").getText().cStr()} == "3/node-1");
}

TEST_CASE_FIXTURE(leader_fixture, "a scout ignores a p1b with a lower ballot") {
  start();
  pass(std::chrono::milliseconds{60});
  auto request = asked(0);
  promise(0, request, {}, 1, ballot{0, 0, 0});
  promise(1, request);
  CHECK_FALSE(active());
  promise(0, request);
  CHECK(active());
}

TEST_CASE_FIXTURE(leader_fixture, "a scout counts promises as the configuration says") {
  auto options = initial();
  options.members = configurations{configuration{node_set{0, 1, 2}, node_set{0, 1, 2}, node_set{0, 1, 2, 3, 4}}};
  start(options);
  pass(std::chrono::milliseconds{60});
  auto request = asked(0);
  promise(0, request);
  promise(1, request);
  promise(7, request); // Node 7 is not an acceptor.
  CHECK_FALSE(active());
  promise(2, request);
  CHECK(active());
}

TEST_CASE_FIXTURE(leader_fixture, "a scout ignores pvalues outside its range") {
  start();
  become_active({}, 10);
  forget_messages();
  ask_to_decide_again(3, 4);
  auto request = asked(0);
  promise(0, request, {value_of({0, 0, 0}, 3, 33), value_of({0, 0, 0}, 4, 44), value_of({0, 0, 0}, 2, 22)}, 10);
  promise(1, asked(1), {}, 10);
  CHECK(p2a()->getSlot() == 3);
  CHECK_FALSE(has_p2a());
}

TEST_CASE_FIXTURE(leader_fixture, "a recovery of large values shortens its range, and proposes nothing for the rest") {
  start();
  become_active({}, 3);
  forget_messages();
  ask_to_decide_again(3, 9);
  auto large = [](slot_number slot) {
    builder<schema::Pvalue> pvalue;
    pvalue->setSlot(slot);
    operation_writer one;
    one.command(std::vector<std::string>{std::string(3 << 20, 'x')});
    auto commands = pvalue->initValue().initRequests(1)[0].initCommands();
    commands.setSession(1);
    commands.setFirstCid(1);
    one.write(commands.initOperations());
    return pvalue.finish();
  };
  for (slot_number slot = 3; slot <= 5; ++slot)
    promise(0, asked(0), {large(slot)}, 3, {}, slot + 1);
  CHECK_FALSE(acceptors[0]->has<message<schema::P1a>>());
  promise(1, asked(1), {}, 3);
  CHECK(status("proposals").getNumber() == 2);
}

} // namespace synod::scout_test
