#include "synod/actors/client/client_session.hpp"

#include "harness.hpp"

#include <doctest/doctest.h>

#include <limits>

namespace synod::client_session_test {

using namespace synod::test;
using std::chrono::milliseconds;

namespace {

/// Records the outcomes of commands as text.
struct outcomes : recipient {
  void deliver(ticket origin, schema::Reply::Reader reply) override {
    say(origin, reply.isInteger() ? std::to_string(reply.getInteger()) : "another reply");
  }
  void fail(ticket origin, session_failure what, std::string_view why) override {
    constexpr const char* names[] = {"not-sent", "refused", "too-many", "timed-out", "lost", "not-read", "read-refused"};
    say(origin, names[static_cast<size_t>(what)] + std::string{why.empty() ? "" : ":"} + std::string{why});
  }

  void say(ticket origin, std::string_view what) {
    text += std::to_string(origin.connection) + "/" + std::to_string(origin.number) + "=" + std::string{what} + " ";
  }
  std::string take() { return std::exchange(text, {}); }

  std::string text;
};

message<schema::Opened> opened(uint64_t number, uint64_t session) {
  builder<schema::Opened> built;
  built->setNumber(number);
  if (session)
    built->setSession(session);
  else
    built->setRefused();
  return built.finish();
}

void write(capnp::List<schema::Reply>::Builder replies, const std::vector<int64_t>& numbers) {
  for (unsigned i = 0; i < replies.size(); ++i)
    replies[i].setInteger(numbers[i]);
}

message<schema::CommandReplies> responses(uint64_t session, uint64_t first_cid, const std::vector<int64_t>& numbers) {
  builder<schema::CommandReplies> built;
  built->setSession(session);
  built->setFirstCid(first_cid);
  built->setReplyCount(static_cast<uint32_t>(numbers.size()));
  write(built->initReplies(static_cast<unsigned>(numbers.size())), numbers);
  return built.finish();
}

message<schema::QueryReplies> answers(uint64_t number, uint32_t first, const std::vector<int64_t>& numbers) {
  builder<schema::QueryReplies> built;
  built->setNumber(number);
  built->setFirst(first);
  built->setReplyCount(static_cast<uint32_t>(numbers.size()));
  write(built->initReplies(static_cast<unsigned>(numbers.size())), numbers);
  return built.finish();
}

struct fixture {
  fixture() { subject.begin(); }

  client_session::time_point at(int64_t ms) const {
    return client_session::time_point{} + std::chrono::hours{1} + milliseconds{ms};
  }

  /// Asks for a session and gets it.
  void open(uint64_t id = 77, int64_t ms = 0) {
    auto request = subject.next_request(at(ms));
    REQUIRE(request);
    REQUIRE((*request)->isOpen());
    subject.on_opened(opened((*request)->getOpen().getNumber(), id), at(ms), to);
    REQUIRE(subject.session() == id);
  }

  bool submit(uint64_t number, std::string_view text = "x", int64_t ms = 0) {
    std::vector<std::string_view> args{"SET", text};
    return subject.submit({1, number}, at(ms), [&](auto& to) { to.command(args); });
  }
  bool read(uint64_t number, std::string_view text = "x", int64_t ms = 0) {
    std::vector<std::string_view> args{"GET", text};
    return subject.read({1, number}, at(ms), [&](auto& to) { to.command(args); });
  }

  /// The next request as text: session, first cid, number of operations.
  std::string sent(int64_t ms = 0) {
    auto request = subject.next_request(at(ms));
    if (!request)
      return "nothing";
    if ((*request)->isOpen())
      return "open";
    auto commands = (*request)->getCommands();
    return std::to_string(commands.getSession()) + ": " + std::to_string(commands.getFirstCid()) + "+"
           + std::to_string(commands.getOperations().getCount());
  }
  bool read_versions(uint64_t number) {
    return subject.read_alone({1, number}, at(0), [](auto& to) { to.versions({"k"}); });
  }
  std::string asked(int64_t ms = 0) {
    auto query = subject.next_query(at(ms));
    return query ? std::to_string((*query)->getNumber()) + ": " + std::to_string((*query)->getOperations().getCount())
                 : "nothing";
  }

  client_session subject{
    {.timeout = milliseconds{5000}, .lifetime = std::chrono::hours{1}, .outstanding_limit_bytes = 2u << 20, .seed = 1}};
  outcomes to;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "commands wait until the session is open, and get consecutive cids") {
  CHECK(submit(1));
  CHECK(submit(2));
  open(77);
  CHECK(sent() == "77: 1+2");
  CHECK(sent() == "nothing");
  submit(3);
  CHECK(sent() == "77: 3+1");
}

TEST_CASE_FIXTURE(fixture, "replies go to the commands in the order of cids, each once") {
  open();
  for (uint64_t i = 1; i <= 4; ++i)
    submit(i);
  sent();
  CHECK(subject.waiting() == 4);
  CHECK(subject.on_command_replies(responses(77, 1, {10, 20}), at(0), to));
  CHECK(to.take() == "1/1=10 1/2=20 ");
  CHECK(subject.on_command_replies(responses(77, 1, {10, 20, 30}), at(0), to));
  CHECK(to.take() == "1/3=30 ");
  CHECK(subject.on_command_replies(responses(77, 1, {10, 20, 30}), at(0), to));
  CHECK(subject.on_command_replies(responses(76, 4, {1}), at(0), to));
  CHECK(to.take().empty());
  CHECK(subject.waiting() == 1);
}

TEST_CASE_FIXTURE(fixture, "replies beyond the answered count are ignored") {
  open();
  submit(1);
  submit(2);
  sent();
  builder<schema::CommandReplies> part;
  part->setSession(77);
  part->setFirstCid(1);
  part->setReplyCount(1);
  write(part->initReplies(2), {10, 20});
  subject.on_command_replies(part.finish(), at(0), to);
  CHECK(to.take() == "1/1=10 ");
}

TEST_CASE_FIXTURE(fixture, "a session is lost if its replica skips replies or answers unsent commands") {
  constexpr auto last = std::numeric_limits<uint64_t>::max();
  for (auto& wrong :
       {responses(77, 2, {20}), responses(77, 1, {10, 20, 30}), responses(77, 4, {}), responses(77, last, {1, 2})}) {
    open();
    submit(1);
    submit(2);
    sent();
    CHECK_FALSE(subject.on_command_replies(wrong, at(0), to));
    CHECK(to.take() == "1/1=lost 1/2=lost ");
  }
}

TEST_CASE_FIXTURE(fixture, "bytes are outstanding until the last command of their message is answered") {
  open();
  CHECK(subject.outstanding_bytes() == 0);
  submit(1);
  submit(2);
  CHECK(subject.outstanding_bytes() > 0);
  CHECK(subject.bytes_at_replica() == 0);
  sent();
  auto all = subject.bytes_at_replica();
  CHECK(all > 0);
  CHECK(subject.outstanding_bytes() == all);
  subject.on_command_replies(responses(77, 1, {10}), at(0), to);
  CHECK(subject.bytes_at_replica() == all);
  subject.on_command_replies(responses(77, 2, {20}), at(0), to);
  CHECK(subject.outstanding_bytes() == 0);
}

TEST_CASE_FIXTURE(fixture, "commands are refused above the byte limit, and reads have a separate limit") {
  open();
  std::string large(3u << 20, 'x');
  CHECK(submit(1, large)); // One submission may exceed the limit.
  CHECK_FALSE(submit(2));
  CHECK(sent() == "77: 1+1");
  CHECK_FALSE(submit(2));
  CHECK(read(3, large));
  CHECK_FALSE(read(4));
  CHECK(asked() == "1: 1");
  CHECK_FALSE(read(4));
  subject.on_command_replies(responses(77, 1, {1}), at(0), to);
  CHECK(submit(2));
  subject.on_query_replies(answers(1, 0, {1}), at(0), to);
  CHECK(subject.read_bytes() == 0);
  CHECK(read(4));
}

TEST_CASE_FIXTURE(fixture, "reads are refused while max_queries are in flight") {
  for (size_t i = 1; i <= client_session::max_queries; ++i) {
    REQUIRE(read(i));
    REQUIRE(asked() != "nothing");
  }
  CHECK_FALSE(read(5000));
  CHECK_FALSE(read_versions(5000));
  subject.on_query_replies(answers(7, 0, {1}), at(0), to);
  CHECK(to.take() == "1/7=1 ");
  CHECK(read(5000));
}

TEST_CASE_FIXTURE(fixture, "a request for versions gets its own query, which is sent before later reads") {
  CHECK(read(1));
  CHECK(read_versions(2));
  CHECK(read(3));
  CHECK(asked() == "1: 1");
  CHECK(asked() == "2: 2");
  CHECK(asked() == "nothing");
  subject.on_query_replies(answers(1, 0, {7}), at(0), to);
  CHECK(to.take() == "1/2=7 ");
  CHECK(read_versions(4));
  subject.lose_replica(to);
  subject.begin();
  CHECK(asked() == "4: 2");
  CHECK(asked() == "5: 1");
  CHECK(asked() == "nothing");
}

TEST_CASE_FIXTURE(fixture, "a backlog is sent in messages of bounded size") {
  std::string text(100u << 10, 'x');
  for (uint64_t i = 1; i <= 12; ++i) {
    CHECK(submit(i, text));
    CHECK(read(i, text));
  }
  open();
  CHECK(subject.full());
  CHECK(sent() == "77: 1+5");
  CHECK(sent() == "77: 6+5");
  CHECK(sent() == "77: 11+2");
  CHECK(sent() == "nothing");
  CHECK(asked() == "1: 5");
  CHECK(asked() == "2: 5");
  CHECK(asked() == "3: 2");
  CHECK(asked() == "nothing");
  CHECK_FALSE(subject.full());
  subject.on_query_replies(answers(2, 0, {70}), at(0), to);
  CHECK(to.take() == "1/6=70 ");
}

TEST_CASE_FIXTURE(fixture, "a sent command that times out has an unknown outcome, and its late reply has no ticket") {
  open();
  submit(1, "x", 0);
  sent();
  submit(2, "x", 1000);
  subject.on_tick(at(4999), to);
  CHECK(to.take().empty());
  subject.on_tick(at(5000), to);
  CHECK(to.take() == "1/1=timed-out ");
  CHECK(subject.timed_out() == 1);
  subject.on_tick(at(5100), to);
  CHECK(to.take().empty());
  sent();
  subject.on_command_replies(responses(77, 1, {10, 20}), at(0), to);
  CHECK(to.take() == "0/0=10 1/2=20 ");
  subject.on_tick(at(9000), to);
  CHECK(to.take().empty());
  submit(3, "x", 9000);
  sent();
  subject.on_tick(at(14000), to);
  CHECK(to.take() == "1/3=timed-out ");
}

TEST_CASE_FIXTURE(fixture, "a command that passes its deadline before it was sent is not performed later") {
  submit(1, "x", 0);
  submit(2, "x", 1000);
  subject.on_tick(at(5500), to);
  CHECK(to.take() == "1/1=not-sent ");
  CHECK(subject.timed_out() == 1);
  open(77, 5500);
  CHECK(sent() == "77: 1+1");
  submit(3, "x", 5500);
  subject.on_tick(at(6000), to); // The sent command times out first, then the unsent one.
  CHECK(to.take() == "1/2=timed-out ");
  subject.on_tick(at(10500), to);
  CHECK(to.take() == "1/3=not-sent ");
  CHECK(sent(10500) == "nothing");
  subject.on_command_replies(responses(77, 1, {20}), at(0), to);
  CHECK(to.take() == "0/0=20 ");
  submit(4, "x", 10500);
  CHECK(sent(10500) == "77: 2+1");
  CHECK(subject.outstanding_bytes() == subject.bytes_at_replica());
}

TEST_CASE_FIXTURE(fixture,
                  "after a session is lost, sent commands have an unknown outcome and unsent ones use the next session") {
  open();
  submit(1);
  sent();
  submit(2);
  builder<schema::CommandReplies> ended;
  ended->setSession(77);
  SUBCASE("the replicas ended the session") {
    ended->setSessionEnded(true);
  }
  SUBCASE("a request was refused") {
    ended->setRefused(true);
  }
  CHECK_FALSE(subject.on_command_replies(ended.finish(), at(0), to));
  CHECK(to.take() == "1/1=lost ");
  CHECK(subject.session() == 0);
  CHECK(subject.bytes_at_replica() == 0);
  open(78); // At once.
  CHECK(sent() == "78: 1+1");
  subject.on_command_replies(responses(78, 1, {20}), at(0), to);
  CHECK(to.take() == "1/2=20 ");
}

TEST_CASE_FIXTURE(fixture, "a refused request and its successors were not performed, but earlier ones may have been") {
  open();
  submit(1);
  sent();
  submit(2);
  submit(3);
  sent();
  submit(4);
  sent();
  builder<schema::CommandReplies> refused;
  refused->setSession(77);
  refused->setRefused(true);
  SUBCASE("the refused request has no replies") {
    refused->setFirstCid(2);
    CHECK_FALSE(subject.on_command_replies(refused.finish(), at(0), to));
    CHECK(to.take() == "1/1=lost 1/2=refused 1/3=refused 1/4=refused ");
  }
  SUBCASE("a refusal of answered commands leaves the outcome unknown") {
    subject.on_command_replies(responses(77, 1, {10, 20}), at(0), to);
    to.take();
    refused->setFirstCid(2);
    CHECK_FALSE(subject.on_command_replies(refused.finish(), at(0), to));
    CHECK(to.take() == "1/3=lost 1/4=lost ");
  }
  CHECK(subject.waiting() == 0);
}

TEST_CASE_FIXTURE(fixture, "losing the replica loses the session, and unanswered reads go to the next replica") {
  open();
  submit(1);
  sent();
  read(2);
  CHECK(asked() == "1: 1");
  read(3);
  subject.lose_replica(to);
  CHECK(to.take() == "1/1=lost ");
  CHECK(sent(1000) == "nothing");
  CHECK(asked() == "nothing");
  subject.begin();
  CHECK(asked() == "2: 1");
  CHECK(asked() == "3: 1");
  CHECK(asked() == "nothing");
  open(78);
  // A late reply from the first replica, which may be stale.
  subject.on_query_replies(answers(1, 0, {10}), at(0), to);
  CHECK(to.take().empty());
  subject.on_query_replies(answers(2, 0, {20}), at(0), to);
  CHECK(to.take() == "1/2=20 ");
  subject.on_query_replies(answers(3, 0, {30}), at(0), to);
  CHECK(to.take() == "1/3=30 ");
  CHECK(subject.read_bytes() == 0);
}

TEST_CASE_FIXTURE(fixture, "end fails all pending operations, sent or not") {
  open();
  submit(1);
  sent();
  read(2);
  asked();
  submit(3);
  read(4);
  subject.end(to);
  CHECK(to.take() == "1/1=lost 1/2=not-read 1/4=not-read 1/3=not-sent ");
  CHECK(subject.waiting() == 0);
  CHECK(subject.read_bytes() == 0);
}

TEST_CASE_FIXTURE(fixture, "an open request is retried with backoff and the same number") {
  auto first = subject.next_request(at(0));
  REQUIRE(first);
  auto number = (*first)->getOpen().getNumber();
  CHECK(sent(99) == "nothing");
  subject.on_opened(opened(number, 0), at(50), to); // Refused.
  CHECK(sent(99) == "nothing");
  auto second = subject.next_request(at(100));
  REQUIRE(second);
  CHECK((*second)->getOpen().getNumber() == number);
  CHECK(sent(299) == "nothing");
  CHECK(sent(300) == "open");
  subject.on_opened(opened(number + 2, 5), at(310), to);
  CHECK(subject.session() == 0);
  subject.on_opened(opened(number, 5), at(310), to);
  CHECK(subject.session() == 5);
  subject.on_opened(opened(number, 5), at(320), to); // The reply to the retry.
  CHECK(sent(5000) == "nothing");
}

TEST_CASE_FIXTURE(fixture, "the open request after a lost session has a new number") {
  auto first = subject.next_request(at(0));
  REQUIRE(first);
  auto number = (*first)->getOpen().getNumber();
  subject.on_opened(opened(number, 77), at(0), to);
  subject.lose_replica(to);
  subject.begin();
  auto next = subject.next_request(at(0));
  REQUIRE(next);
  CHECK((*next)->getOpen().getNumber() != number);
}

TEST_CASE_FIXTURE(fixture, "an idle session is kept alive") {
  open();
  constexpr int64_t quarter_hour = 900'000;
  subject.on_tick(at(quarter_hour), to);
  CHECK(sent(quarter_hour) == "nothing");
  subject.on_tick(at(quarter_hour + 1), to);
  auto request = subject.next_request(at(quarter_hour + 1));
  REQUIRE(request);
  CHECK(operation_of((*request)->getCommands().getOperations(), 0).what() == operation::kind::keep_alive);
  subject.on_tick(at(quarter_hour + 6000), to); // The timeout of a keep-alive is not reported.
  CHECK(to.take().empty());
  CHECK(subject.timed_out() == 0);
}

TEST_CASE_FIXTURE(fixture, "a new session replaces the last lost one") {
  auto opening = [&](int64_t ms) {
    auto request = subject.next_request(at(ms));
    REQUIRE(request);
    REQUIRE((*request)->isOpen());
    return std::pair{(*request)->getOpen().getNumber(), (*request)->getOpen().getReplaces()};
  };
  auto first = opening(0);
  CHECK(first.second == 0);
  subject.lose_replica(to); // The outcome of the open request is unknown.
  subject.begin();
  auto again = opening(100);
  CHECK(again.first == first.first);
  CHECK(again.second == 0);
  subject.on_opened(opened(again.first, 77), at(100), to);
  submit(1);
  sent();
  subject.lose_replica(to);
  subject.begin();
  auto second = opening(200);
  CHECK(second.first != first.first);
  CHECK(second.second == 77);
  subject.lose_replica(to); // While it is being opened.
  subject.begin();
  again = opening(300);
  CHECK(again.first == second.first);
  CHECK(again.second == 77);
  subject.on_opened(opened(again.first, 78), at(300), to);
  builder<schema::CommandReplies> ended;
  ended->setSession(78);
  ended->setSessionEnded(true);
  CHECK_FALSE(subject.on_command_replies(ended.finish(), at(0), to));
  CHECK(opening(400).second == 78);
}

TEST_CASE_FIXTURE(fixture, "a query is answered in parts, refused, or times out") {
  for (uint64_t i = 1; i <= 3; ++i)
    read(i);
  CHECK(asked() == "1: 3");
  SUBCASE("in parts") {
    subject.on_query_replies(answers(1, 0, {10, 20}), at(0), to);
    CHECK(to.take() == "1/1=10 1/2=20 ");
    CHECK(subject.read_bytes() > 0);
    subject.on_query_replies(answers(1, 2, {30}), at(0), to);
    CHECK(to.take() == "1/3=30 ");
  }
  SUBCASE("refused") {
    builder<schema::QueryReplies> refused;
    refused->setNumber(1);
    refused->setRefused(true);
    subject.on_query_replies(refused.finish(), at(0), to);
    CHECK(to.take() == "1/1=read-refused 1/2=read-refused 1/3=read-refused ");
  }
  SUBCASE("too late") {
    subject.on_tick(at(4999), to);
    CHECK(to.take().empty());
    subject.on_tick(at(5000), to);
    CHECK(to.take() == "1/1=not-read 1/2=not-read 1/3=not-read ");
    subject.on_query_replies(answers(1, 0, {10}), at(0), to);
    CHECK(to.take().empty());
  }
  CHECK(subject.read_bytes() == 0);
}

TEST_CASE("reads time out while no replica is reachable") {
  fixture apart;
  apart.subject.lose_replica(apart.to);
  apart.read(1);
  CHECK(apart.asked() == "nothing");
  apart.subject.on_tick(apart.at(4999), apart.to);
  CHECK(apart.to.take().empty());
  apart.subject.on_tick(apart.at(5000), apart.to);
  CHECK(apart.to.take() == "1/1=not-read ");
  CHECK(apart.subject.read_bytes() == 0);
  apart.subject.begin();
  CHECK(apart.asked() == "nothing");
}

TEST_CASE_FIXTURE(fixture, "the parts of a query may be answered in any order, and each read is answered once") {
  for (uint64_t i = 1; i <= 6; ++i)
    read(i);
  CHECK(asked() == "1: 6");
  subject.on_query_replies(answers(1, 0, {10}), at(0), to);
  CHECK(to.take() == "1/1=10 ");
  subject.on_query_replies(answers(1, 4, {50, 60}), at(0), to);
  CHECK(to.take() == "1/5=50 1/6=60 ");
  subject.on_query_replies(answers(1, 0, {10, 20, 30}), at(0), to);
  CHECK(to.take() == "1/2=20 1/3=30 ");
  subject.on_tick(at(6000), to);
  CHECK(to.take() == "1/4=not-read ");
  CHECK(subject.timed_out() == 1);
  CHECK(subject.read_bytes() == 0);
}

TEST_CASE_FIXTURE(fixture, "each connection is a stream of the query, also for the next replica") {
  for (uint64_t connection : {7, 7, 9})
    subject.read({connection, 1}, at(0), [](auto& packed) { packed.command({"GET", "k"}); });
  for (int replica = 0; replica < 2; ++replica) {
    auto query = subject.next_query(at(0));
    REQUIRE(query);
    auto streams = (*query)->getStreams();
    REQUIRE(streams.size() == 3);
    CHECK((streams[0] == 7 && streams[1] == 7 && streams[2] == 9));
    subject.lose_replica(to);
    subject.begin();
  }
}

TEST_CASE_FIXTURE(fixture, "a query's timeout fails only its unanswered reads") {
  read(1);
  read(2);
  asked();
  subject.on_query_replies(answers(1, 0, {10}), at(0), to);
  to.take();
  subject.on_tick(at(6000), to);
  CHECK(to.take() == "1/2=not-read ");
  CHECK(subject.timed_out() == 1);
}

TEST_CASE_FIXTURE(fixture, "a refusal for full disks carries its reason, with and without a session") {
  open();
  submit(1);
  sent();
  submit(2);
  sent();
  builder<schema::CommandReplies> refused;
  refused->setSession(77);
  refused->setRefused(true);
  refused->setFirstCid(2);
  refused->setReason("the disks are full");
  CHECK_FALSE(subject.on_command_replies(refused.finish(), at(0), to));
  CHECK(to.take() == "1/1=lost:the disks are full 1/2=refused:the disks are full ");
  submit(3);
  submit(4);
  auto request = subject.next_request(at(10));
  REQUIRE(request);
  auto number = (*request)->getOpen().getNumber();
  builder<schema::Opened> none;
  none->setNumber(number);
  none->setRefused();
  SUBCASE("a refusal with a reason fails the waiting commands") {
    none->setReason("the disks are full");
    subject.on_opened(none.finish(), at(10), to);
    CHECK(to.take() == "1/3=refused:the disks are full 1/4=refused:the disks are full ");
    CHECK(subject.waiting() == 0);
    submit(5);
    request = subject.next_request(at(2000));
    REQUIRE(request);
    CHECK((*request)->getOpen().getNumber() == number);
    subject.on_opened(opened(number, 78), at(2000), to);
    CHECK(sent(2000) == "78: 1+1");
  }
  SUBCASE("a temporary refusal, or one for another open request, changes nothing") {
    subject.on_opened(none.finish(), at(10), to);
    builder<schema::Opened> other;
    other->setNumber(number + 2);
    other->setRefused();
    other->setReason("the disks are full");
    subject.on_opened(other.finish(), at(10), to);
    CHECK(to.take().empty());
    CHECK(subject.waiting() == 2);
  }
}

// -- results are kept -----------------------------------------------------------------

namespace {

struct keeping_fixture : fixture {
  keeping_fixture() {
    subject = client_session{{.keep_results = true,
                              .lifetime = std::chrono::minutes{1},
                              .outstanding_limit_bytes = 1 << 20,
                              .max_in_flight = 4,
                              .seed = 1}};
    subject.begin();
  }

  /// Submits several commands together. Their replies have consecutive numbers.
  void submit_together(uint64_t first, unsigned count) {
    subject.submit({1, first}, at(0), [&](auto& packed) {
      for (unsigned i = 0; i < count; ++i)
        packed.command({"INCR", "n"});
    });
  }
  void read_together(uint64_t first, unsigned count) {
    subject.read_alone({1, first}, at(0), [&](auto& packed) {
      for (unsigned i = 0; i < count; ++i)
        packed.command({"GET", "n"});
    });
  }
  void use_next_replica() {
    subject.lose_replica(to);
    subject.begin();
  }
  void refuse(uint64_t first_cid, int64_t ms) {
    builder<schema::CommandReplies> built;
    built->setSession(77);
    built->setFirstCid(first_cid);
    built->setRefused(true);
    CHECK(subject.on_command_replies(built.finish(), at(ms), to));
  }
};

} // namespace

TEST_CASE_FIXTURE(keeping_fixture, "a session that keeps results is opened when an operation needs it") {
  CHECK(sent() == "nothing");
  submit(1);
  auto request = subject.next_request(at(0));
  REQUIRE(request);
  CHECK((*request)->getOpen().getKeepResults());
}

TEST_CASE_FIXTURE(keeping_fixture, "unanswered requests go to the next replica, and each operation gets one reply") {
  submit(1);
  open();
  CHECK(sent() == "77: 1+1");
  submit(2);
  CHECK(sent() == "77: 2+1");
  use_next_replica();
  CHECK(to.take().empty());
  submit(3);
  CHECK(sent() == "77: 1+1");
  CHECK(sent() == "77: 2+1");
  CHECK(sent() == "77: 3+1");
  CHECK(sent() == "nothing");
  subject.on_command_replies(responses(77, 2, {20}), at(0), to); // A late reply from the first replica.
  CHECK(to.take().empty());
  subject.on_command_replies(responses(77, 1, {10}), at(0), to);
  subject.on_command_replies(responses(77, 1, {10, 20}), at(0), to);
  subject.on_command_replies(responses(77, 2, {20, 30}), at(0), to);
  CHECK(to.take() == "1/1=10 1/2=20 1/3=30 ");
  CHECK(subject.idle());
  CHECK(subject.outstanding_bytes() == 0);
}

TEST_CASE_FIXTURE(keeping_fixture, "a submission is sent in one request, within max_in_flight") {
  submit_together(1, 3);
  submit_together(11, 2);
  submit_together(21, 5);
  open();
  CHECK(sent() == "77: 1+3");
  CHECK(sent() == "nothing");
  subject.on_command_replies(responses(77, 1, {1}), at(0), to);
  CHECK(sent() == "77: 4+2");
  subject.on_command_replies(responses(77, 2, {2, 3, 4}), at(0), to);
  CHECK(sent() == "nothing");
  subject.on_command_replies(responses(77, 5, {5}), at(0), to);
  CHECK(sent() == "77: 6+5"); // A single submission may exceed the limit.
  CHECK(to.take() == "1/1=1 1/2=2 1/3=3 1/11=4 1/12=5 ");
}

TEST_CASE_FIXTURE(keeping_fixture, "refused requests are resent after one pause, and before any new request") {
  submit(1);
  open();
  sent();
  refuse(1, 0);
  submit(2);
  for (int64_t ms : {30, 60, 90}) {
    CHECK(sent(ms) == "nothing");
    refuse(1, ms);
  }
  CHECK(sent(100) == "77: 1+1");
  CHECK(sent(100) == "77: 2+1");
  CHECK(sent(100) == "nothing");
}

TEST_CASE_FIXTURE(keeping_fixture, "only refused queries are resent after a pause") {
  read_together(1, 1);
  read_together(2, 1);
  CHECK(asked() == "1: 1");
  CHECK(asked() == "2: 1");
  builder<schema::QueryReplies> refused;
  refused->setNumber(1);
  refused->setRefused(true);
  subject.on_query_replies(refused.finish(), at(0), to);
  CHECK(asked(99) == "nothing");
  CHECK(asked(100) == "1: 1");
  CHECK(asked(100) == "nothing");
  CHECK(to.take().empty());
}

TEST_CASE_FIXTURE(keeping_fixture, "all replies to one submission of reads come from the same replica") {
  read_together(1, 2);
  CHECK(asked() == "1: 2");
  subject.on_query_replies(answers(1, 0, {10}), at(0), to);
  CHECK(to.take() == "1/1=10 ");
  use_next_replica();
  CHECK(asked() == "2: 2");
  subject.on_query_replies(answers(1, 1, {20}), at(0), to);
  CHECK(to.take().empty());
  subject.on_query_replies(answers(2, 0, {11, 21}), at(0), to);
  CHECK(to.take() == "1/1=11 1/2=21 ");
  CHECK(subject.idle());
}

TEST_CASE_FIXTURE(keeping_fixture, "when a session expires, sent operations are lost and unsent ones use the next session") {
  submit_together(1, 3);
  submit_together(11, 2);
  open();
  CHECK(sent() == "77: 1+3");
  builder<schema::CommandReplies> ended;
  ended->setSession(77);
  ended->setSessionEnded(true);
  CHECK_FALSE(subject.on_command_replies(ended.finish(), at(0), to));
  CHECK(to.take() == "1/1=lost ");
  open(78);
  CHECK(sent() == "78: 1+2");
}

TEST_CASE_FIXTURE(keeping_fixture, "waiting operations fail when the replicas' session limit is reached") {
  submit(1);
  auto request = subject.next_request(at(0));
  REQUIRE(request);
  builder<schema::Opened> full;
  full->setNumber((*request)->getOpen().getNumber());
  full->setTooMany();
  subject.on_opened(full.finish(), at(0), to);
  CHECK(to.take() == "1/1=too-many ");
  CHECK(sent(5000) == "nothing");
}

TEST_CASE_FIXTURE(keeping_fixture, "closing_request closes an open session") {
  CHECK_FALSE(subject.closing_request());
  submit(1);
  open();
  sent();
  subject.end(to);
  auto closes = subject.closing_request();
  REQUIRE(closes);
  CHECK(operation_of((*closes)->getCommands().getOperations(), 0).what() == operation::kind::close);
}

TEST_CASE_FIXTURE(fixture, "the next session repeats the commands that a fence has skipped, in order") {
  builder<schema::CommandReplies> fence;
  fence->setSession(77);
  fence->setFirstCid(2);
  fence->setRefused(true);
  fence->setFenced(true);
  open();
  for (uint64_t number = 1; number <= 3; ++number) {
    submit(number, std::string(number, 'x'));
    REQUIRE(sent() == fmt::format("77: {}+1", number));
  }
  subject.submit({2, 1}, at(0), [](auto& out) { out.command({"SET", "abandoned"}); });
  submit(4, "xxxx");
  SUBCASE("if the client has all earlier replies") {
    subject.on_command_replies(responses(77, 1, {10}), at(0), to);
    CHECK(subject.on_command_replies(fence.finish(), at(0), to));
    auto opening = *subject.next_request(at(0));
    CHECK(opening->getOpen().getReplaces() == 77);
    CHECK(opening->getOpen().getSkippedFrom() == 2);
    subject.drop_unsent([](uint64_t connection) { return connection == 2; }, to);
    subject.on_opened(opened(opening->getOpen().getNumber(), 78), at(0), to);
    auto again = *subject.next_request(at(0));
    std::string texts;
    for (operation_reader all{again->getCommands().getOperations()}; all.next();)
      texts += std::string{all->texts()[1]} + " ";
    CHECK(texts == "xx xxx xxxx ");
    subject.on_command_replies(responses(78, 1, {20, 30, 40}), at(0), to);
    CHECK(to.take() == "1/1=10 2/1=not-sent 1/2=20 1/3=30 1/4=40 ");
    CHECK(subject.outstanding_bytes() == 0);
  }
  SUBCASE("but not after a missing reply") {
    CHECK_FALSE(subject.on_command_replies(fence.finish(), at(0), to));
    CHECK(to.take() == "1/1=lost 1/2=refused 1/3=refused ");
  }
}

} // namespace synod::client_session_test
