#include "actors/replica/fresh_state.hpp"
#include "harness.hpp"

#include "synod/actors/replica/request_table.hpp"

#include <doctest/doctest.h>

namespace synod::request_table_test {

using namespace synod::test;
using outcome = request_table::outcome;
using std::chrono::milliseconds;

namespace {

struct fixture : actor_world {
  fixture() {
    sessions().open(7, 70, false, 0);
    sessions().open(8, 80, false, 0);
  }

  session_table& sessions() { return test::state_of(performed).sessions; }
  static message<schema::Request> commands(uint64_t cid, uint64_t session = 70, unsigned count = 1) {
    return request_of(session, cid, std::vector<std::vector<std::string>>(count, {"INCR", "n"}));
  }
  static message<schema::Request> large(uint64_t cid) { return request_of(70, cid, {{"SET", "k", std::string(3000, 'x')}}); }

  outcome add(const message<schema::Request>& request, bool may_take = true, bool next_cids_known = true) {
    return subject.add(request, client.ptr(), may_take, next_cids_known);
  }
  void forward(const message<schema::Request>& request, bool next_cids_known = true) {
    subject.add(request, nullptr, true, next_cids_known);
  }

  /// Dequeues up to `max_count` requests. Returns their first cids, or 0 for an open request.
  std::vector<uint64_t> take(slot_number slot = 0, size_t max_count = SIZE_MAX) {
    std::vector<uint64_t> cids;
    for (; subject.next() && max_count > 0; --max_count) {
      auto x = subject.take(slot, now);
      cids.push_back(x->isCommands() ? x->getCommands().getFirstCid() : 0);
    }
    return cids;
  }
  std::vector<uint64_t> again(bool proposes = false) {
    for (auto& reminder : subject.take_reminders(proposes, true, now))
      subject.on_resend(*reminder, true);
    return take();
  }
  void perform(uint64_t session, unsigned count = 1) {
    for (; count > 0; --count)
      sessions().advance(session, 0);
    subject.on_performed(session, sessions().next_cid(session), now);
  }

  probe client{*this};
  runner running;
  execution performed{fresh(), running};
  request_table subject{performed, 4000};
  request_table::time_point now{std::chrono::hours{1}};
};

using cids = std::vector<uint64_t>;

message<schema::Pvalue> proposal_of(slot_number slot, std::vector<message<schema::Request>> requests) {
  return pvalue_of({1, 0, 1}, slot, std::move(requests));
}

} // namespace

TEST_CASE_FIXTURE(fixture, "a request and its bytes stay in the table until it is performed") {
  auto x = commands(1);
  CHECK(add(x) == outcome::taken);
  CHECK(subject.bytes() == x.size_bytes());
  CHECK(subject.queued_bytes() == x.size_bytes());
  CHECK(take() == cids{1});
  CHECK(subject.bytes() == x.size_bytes());
  CHECK(subject.queued_bytes() == 0);
  CHECK(subject.client_of(70) == client.ptr());
  perform(70);
  CHECK(subject.bytes() == 0);
}

TEST_CASE_FIXTURE(fixture, "a request that is performed while it is queued leaves the queue") {
  add(commands(1));
  add(commands(2, 70, 2));
  perform(70, 2);
  CHECK(subject.queued() == 1); // The second request is only partly performed.
  perform(70);
  CHECK(subject.queued() == 0);
  CHECK(subject.queued_bytes() == 0);
}

TEST_CASE_FIXTURE(fixture, "the results of a repeated request go to its last sender") {
  add(commands(1));
  probe other{*this};
  CHECK(subject.add(commands(1), other.ptr(), true, true) == outcome::repeated);
  CHECK(subject.client_of(70) == other.ptr());
  add(open_request(5));
  CHECK(subject.add(open_request(5), other.ptr(), true, true) == outcome::repeated);
  CHECK(take() == cids{1, 0});
  CHECK(subject.on_opened(5) == other.ptr());
  CHECK(subject.on_opened(5) == nullptr);
}

TEST_CASE_FIXTURE(fixture, "a session's requests are queued in their order, each once, without gaps") {
  add(commands(2));
  add(commands(5));
  CHECK(take().empty());
  add(commands(1));
  forward(commands(1));
  CHECK(take() == cids{1, 2});
  add(commands(3, 70, 2));
  CHECK(take() == cids{3, 5});
}

TEST_CASE_FIXTURE(fixture, "an early request is queued when its turn comes") {
  add(commands(2));
  perform(70);
  CHECK(take() == cids{2});
}

TEST_CASE_FIXTURE(fixture, "while a session's next cid is unknown, any of its requests may be queued first") {
  add(commands(3), true, false);
  add(commands(5), true, false);
  CHECK(take() == cids{3});
  add(commands(5, 99)); // The same holds for an unknown session.
  CHECK(take() == cids{5});
}

TEST_CASE_FIXTURE(fixture, "forwarded requests are dropped if they are early or exceed the limit") {
  forward(commands(2));
  CHECK(subject.bytes() == 0);
  forward(commands(1));
  perform(70);
  forward(large(2));
  forward(large(3));
  // The replica's own clients have a separate limit.
  CHECK(add(request_of(80, 1, {{"SET", "k", std::string(3000, 'x')}})) == outcome::taken);
  CHECK(take(3) == cids{2, 1});
  forward(large(3)); // Sent requests do not count against the limit of the queue.
  CHECK(take(4) == cids{3});
  CHECK(subject.client_of(70) == nullptr);
}

TEST_CASE_FIXTURE(fixture, "requests whose proposal lost its slot are the first in the queue again") {
  add(commands(1));
  forward(commands(1, 80));
  add(open_request(5));
  CHECK(take(3) == cids{1, 1, 0});
  add(commands(2));
  auto lost = proposal_of(3, {commands(1), commands(1, 80), open_request(5)});
  perform(80); // The winning value contained this request.
  subject.on_lost(lost);
  CHECK(take(4) == cids{1, 0, 2});
  subject.on_lost(lost); // They are in another proposal.
  CHECK(subject.queued() == 0);
}

TEST_CASE_FIXTURE(fixture, "a request that was decided before its turn is queued after its predecessor") {
  add(commands(1));
  take(3);
  add(commands(2));
  add(commands(3));
  take(4);
  subject.on_lost(proposal_of(3, {commands(1)}));
  subject.on_too_early(70, 2, 4);
  subject.on_too_early(70, 3, 4);
  subject.on_too_early(70, 3, 4);
  CHECK(take(5) == cids{1, 2, 3});
}

TEST_CASE_FIXTURE(fixture, "a request that was decided too early waits if a client sent it, and is dropped if forwarded") {
  add(commands(2), true, false);
  forward(commands(2, 80), false);
  take(3);
  subject.on_too_early(70, 2, 3);
  subject.on_too_early(80, 2, 3);
  CHECK(subject.queued() == 0);
  CHECK(subject.bytes() == commands(2).size_bytes());
  perform(70);
  CHECK(take(4) == cids{2});
}

TEST_CASE_FIXTURE(fixture, "each session has its own retry timer, which the progress of other sessions does not reset") {
  add(commands(1, 70));
  add(commands(1, 80));
  add(commands(2, 80));
  take();
  auto reminded = [&] {
    cids found;
    for (auto& reminder : subject.take_reminders(false, true, now))
      found.push_back(reminder->getRequest().getFirstCid());
    return found;
  };
  now += milliseconds{200};
  perform(80);
  now += milliseconds{100};
  CHECK(reminded() == cids{1});
  now += milliseconds{200};
  CHECK(reminded() == cids{2});
  now += milliseconds{300};
  CHECK(reminded().empty()); // The pauses have grown.
  now += milliseconds{100};
  CHECK(reminded() == cids{1});
}

TEST_CASE_FIXTURE(fixture, "later requests do not postpone the retry of their session's first request") {
  for (uint64_t cid = 1; cid <= 6; ++cid) {
    add(commands(cid));
    take();
    now += milliseconds{60};
  }
  CHECK(again() == cids{1, 2, 3, 4, 5, 6});
}

TEST_CASE_FIXTURE(fixture, "an open request has its own retry timer") {
  add(open_request(5));
  take();
  now += milliseconds{299};
  CHECK(again().empty());
  now += milliseconds{1};
  CHECK(again() == cids{0});
}

TEST_CASE_FIXTURE(fixture, "the table does not retry requests that this replica has proposed") {
  add(commands(1));
  take(3);
  now += milliseconds{10000};
  CHECK(again(true).empty());
  CHECK(again(false) == cids{1}); // Another replica proposes now.
}

TEST_CASE_FIXTURE(fixture, "a new proposer gets the requests of this replica's clients, but not those of other replicas") {
  add(commands(1));
  take(3);
  add(commands(2));
  add(commands(5, 80));
  forward(commands(1, 99));
  CHECK(subject.queue_all(true).empty());
  CHECK(take() == cids{1, 2});
  CHECK(subject.bytes() == 2 * commands(1).size_bytes() + commands(5, 80).size_bytes());
}

TEST_CASE_FIXTURE(fixture, "after a snapshot, queue_all returns the performed requests and those of ended sessions") {
  test::state_of(performed).slot_out = 5;
  auto ended = commands(1, 4 * max_requests), opened_later = commands(1, 5 * max_requests);
  add(ended);
  add(opened_later);
  auto done = commands(1);
  add(done);
  sessions().advance(70, 0);
  auto taken = subject.queue_all(true);
  REQUIRE(taken.size() == 2);
  CHECK(taken[0].first.content() == done.content());
  CHECK(taken[1].first.content() == ended.content());
  CHECK(taken[1].second == client.ptr());
  CHECK(subject.bytes() == opened_later.size_bytes());
}

TEST_CASE_FIXTURE(fixture, "above the limit requests are refused, and so are later ones of their session") {
  CHECK(add(large(1)) == outcome::taken);
  CHECK(add(large(2)) == outcome::refused);
  CHECK(add(commands(3)) == outcome::refused);
  CHECK(add(open_request(5)) == outcome::taken);
  perform(70);
  CHECK(add(commands(3)) == outcome::refused);
  CHECK(add(large(2)) == outcome::taken);
  CHECK(add(commands(3)) == outcome::taken);
}

TEST_CASE_FIXTURE(fixture, "if new requests cannot be accepted, repeated ones are still recognized") {
  add(commands(1));
  CHECK(add(commands(2), false) == outcome::refused);
  CHECK(add(commands(1), false) == outcome::repeated);
}

TEST_CASE_FIXTURE(fixture, "a refusal is forgotten when the session has advanced through another replica") {
  CHECK(add(commands(1), false) == outcome::refused);
  CHECK(add(commands(3)) == outcome::refused);
  SUBCASE("slot by slot") {
    perform(70, 2);
  }
  SUBCASE("through a snapshot") {
    sessions().advance(70, 0);
    sessions().advance(70, 0);
    subject.queue_all(true);
  }
  CHECK(add(commands(3)) == outcome::taken);
}

TEST_CASE_FIXTURE(fixture, "a forwarded request that a client repeats here counts as a client's request") {
  forward(commands(1));
  CHECK(subject.client_bytes() == 0);
  CHECK(add(commands(1)) == outcome::repeated);
  CHECK(subject.client_bytes() == subject.bytes());
  subject.queue_all(true);
  CHECK(take() == cids{1});
  forward(commands(1, 80));
  CHECK(add(commands(1, 80), false) == outcome::refused); // While new requests are refused, so is this one.
  CHECK(subject.queued() == 1);
}

TEST_CASE_FIXTURE(fixture, "the end of a session removes its requests; the client is returned if it still waits") {
  add(commands(1));
  add(commands(2));
  perform(70);
  CHECK(subject.on_ended(70) == client.ptr());
  CHECK(subject.bytes() == 0);
  CHECK(subject.queued() == 0);
  add(commands(1, 80));
  perform(80);
  CHECK(subject.on_ended(80) == nullptr);
}

TEST_CASE_FIXTURE(fixture, "sessions that are not known and have no requests are forgotten") {
  add(commands(1, 99), false);
  CHECK(subject.client_of(99));
  sessions().close(70);
  sessions().close(80);
  subject.forget_unknown();
  CHECK_FALSE(subject.client_of(99));
}

TEST_CASE_FIXTURE(fixture, "one configuration waits at a time") {
  auto ask = [&](uint64_t number) { forward(configuration_request(nodes_of({0, 1, 2, 3}, number))); };
  ask(1);
  ask(2);
  CHECK(subject.queued() == 1);
  take(3);
  ask(2);
  CHECK(subject.queued() == 0);
  subject.on_configured();
  ask(2);
  CHECK(subject.queued() == 1);
}

} // namespace synod::request_table_test
