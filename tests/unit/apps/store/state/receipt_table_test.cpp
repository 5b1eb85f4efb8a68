// Receipts in the store.
#include "apps/store/state/key_value_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::receipt_table_test {

namespace {

struct fixture : test::collections_fixture {
  fixture() {
    context.session = 7;
    say("CONFIG|SET synod-receipt-keys 'other  q*'");
    say("RPUSH q a b c d");
  }
  std::string say(const std::string& line) { return (*this)(line); }
  /// Returns the checksum.
  std::string pop(const std::string& words) {
    auto text = say("gateway|pop " + words + " 0");
    text.erase(0, text.rfind(':') + 1);
    return text.substr(0, text.find(' '));
  }
  /// Returns whether the element returns at the end of its session.
  bool is_job(const std::string& key, const std::string& element) {
    run({"DEL", key});
    run({"RPUSH", key, element});
    run({"gateway|pop", "1", "BLPOP", key, "0"});
    subject.end_session(7, std::nullopt, context);
    return run({"EXISTS", key}) == ":1";
  }
  void use_version_3() {
    context.version = redis::machine::hardened_version;
    at(1000);
  }
  std::string list() { return say("LRANGE q 0 -1"); }
};

} // namespace

TEST_CASE_FIXTURE(fixture, "before version 4, only a gateway's BLPOP or BRPOP from a matching key gets a receipt") {
  use_version_3();
  CHECK(say("gateway|pop 1 BLMPOP 0 1 q LEFT") == "-ERR syntax error");
  say("RPUSH mutex x");
  CHECK(say("gateway|pop 1 BLPOP mutex q 0") == "*$mutex $x ");
  CHECK(say("BLPOP q 0") == "*$q $a ");
  say("CONFIG|SET synod-receipt-keys ''");
  CHECK(say("gateway|pop 2 BLPOP q 0") == "*$q $b ");
  CHECK(subject.receipts().items().empty());
}

TEST_CASE_FIXTURE(fixture, "elements return to their ends in their order, once, and even in a full store") {
  use_version_3();
  pop("1 BLPOP q");
  context.version = redis::machine::safe_defaults_version;
  at(1000);
  for (auto* words : {"2 BRPOP q", "3 BLPOP q", "4 BRPOP q"})
    pop(words);
  say("CONFIG|SET maxmemory 1");
  SUBCASE("by the gateway") {
    say("gateway|settle 1 -1 2 -1 3 -1 4 -1");
  }
  SUBCASE("at the end of the session, also after a snapshot") {
    REQUIRE_FALSE(restore(chunks_of(subject)));
    CHECK(subject.receipts().patterns() == "other  q*");
    subject.end_session(6, std::nullopt, context);
    subject.end_session(8, std::nullopt, context);
    CHECK(list() == "*");
    subject.end_session(7, std::nullopt, context);
  }
  CHECK(subject.receipts().returned == 4);
  say("gateway|settle 1 -1");
  CHECK(list() == "*$a $b $c $d ");
}

TEST_CASE_FIXTURE(fixture, "the next session confirms a receipt, but only with the checksum of its element") {
  auto checksum = pop("1 BLPOP q");
  pop("2 BLPOP q");
  subject.end_session(7, 9, context);
  context.session = 9;
  CHECK(list() == "*$c $d ");
  say("gateway|settle 1 " + checksum + " 2 " + checksum);
  CHECK(subject.receipts().size() == 0);
  CHECK(list() == "*$b $c $d ");
}

TEST_CASE_FIXTURE(fixture, "before version 4, a recovery repeats the reply, and pops only if no element can have been lost") {
  use_version_3();
  auto first = say("gateway|pop 1 BLPOP mutex q 0");
  CHECK(say("gateway|recover 1 BLPOP mutex q 0") == first);
  CHECK(say("gateway|recover 2 BLPOP mutex q 0").starts_with("-ERR"));
  CHECK(say("gateway|recover 2 BLPOP q 0").starts_with("**$q $b "));
}

TEST_CASE_FIXTURE(fixture, "a flush of its database, or another type of its key, drops a receipt") {
  say("COPY q q DB 1");
  say("COPY q q DB 2");
  pop("1 BLPOP q");
  say("gateway|attempt 1 gateway|pop 2 BLPOP q 0");
  say("gateway|attempt 2 gateway|pop 3 BLPOP q 0");
  say("FLUSHDB");
  say("gateway|select 1 SET q text");
  subject.end_session(7, std::nullopt, context);
  CHECK(list() == "*");
  CHECK(subject.receipts().dropped == 1);
  CHECK(say("gateway|select 2 LLEN q") == ":4");
}

TEST_CASE_FIXTURE(fixture, "a session at its limit of receipts pops nothing") {
  redis::tree_garbage garbage;
  for (uint64_t number = 1; number <= redis::receipt_table::max_count; ++number)
    subject.receipts().add({7, number}, {0, true, "q", "x"}, garbage);
  CHECK(say("gateway|pop 0 BLPOP q 0").starts_with("-TRYAGAIN"));
  say("RPUSH unmatched x");
  CHECK(say("gateway|pop 0 BLPOP unmatched 0") == "*$unmatched $x "); // as before version 4
  CHECK(say("gateway|recover 0 BLPOP unmatched 0").starts_with("-ERR"));
  context.session = 8;
  CHECK(say("gateway|pop 0 BLPOP q 0").starts_with("**$q $a "));
}

TEST_CASE_FIXTURE(fixture, "the default recognizes jobs by their keys or their JSON") {
  use_version_3();
  say("CONFIG|SET synod-receipt-keys ''");
  CHECK_FALSE(is_job("queue:a", "x"));
  context.version = redis::machine::safe_defaults_version;
  at(1000);
  CHECK(say("CONFIG|GET synod-receipt-keys").ends_with("$queue:* rq:queue:* celery* @json-jobs "));
  for (auto* key : {"queue:a", "rq:queue:a", "celery", "celery\6\0263"})
    CHECK(is_job(key, "x"));
  for (auto* json : {R"({"jid":"1"})", " {\"a\": {\"delivery_tag\" : 1}}\n"})
    CHECK(is_job("mail", json));
  for (auto* other : {"", "1", "{", R"("jid":)", R"({"a":"jid"})", R"({"a":"{\"jid\":1}"})", R"({"a\"jid":1})", R"({"jid":1)"})
    CHECK_FALSE(is_job("mail", other));
  CHECK_FALSE(is_job("queue", "x"));
}

TEST_CASE_FIXTURE(fixture, "patterns replace the default, and an empty setting recognizes nothing") {
  CHECK(is_job("other", "x"));
  CHECK_FALSE(is_job("celery", R"({"jid":1})"));
  say("CONFIG|SET synod-receipt-keys 'other @json-jobs'");
  CHECK(is_job("celery", R"({"jid":1})"));
  say("CONFIG|SET synod-receipt-keys 'queue:*,celery*'"); // stored by release 1.1
  CHECK(is_job("celery", "x"));
  say("CONFIG|SET synod-receipt-keys ''");
  REQUIRE_FALSE(restore(chunks_of(subject)));
  CHECK_FALSE(is_job("queue:a", R"({"jid":1})"));
}

TEST_CASE_FIXTURE(fixture, "each blocking pop can be recovered and returned") {
  with_numbers({"RPUSH", "list"}, 0, 300);
  with_numbers({"ZADD", "large"}, 0, 300, 2);
  say("ZADD small 1.5 a 2 b -inf c");
  auto content = [&] {
    return say("LRANGE list 0 -1") + say("ZRANGE large 0 -1 WITHSCORES") + say("ZRANGE small 0 -1 WITHSCORES")
           + say("ZMSCORE large 0 150 299");
  };
  auto before = content();
  for (std::string words :
       {"BLPOP list 0", "BRPOP list 0", "BLMPOP 0 2 none list LEFT COUNT 7", "BLMPOP 0 1 list RIGHT COUNT 999",
        "BZPOPMIN small 0", "BZPOPMAX large 0", "BZMPOP 0 1 large MIN COUNT 999", "BZMPOP 0 1 small MAX COUNT 2"}) {
    CAPTURE(words);
    auto first = say("gateway|pop 1 " + words);
    CHECK(first.ends_with(" nil "));
    CHECK(say("gateway|recover 1 " + words) == first);
    CHECK(content() != before);
    say("gateway|settle 1 -1");
    CHECK(content() == before);
  }
}

TEST_CASE_FIXTURE(fixture, "a returning member leaves a newer score alone") {
  say("ZADD z 1 a");
  pop("1 BZPOPMIN z");
  say("ZADD z 2 a");
  say("gateway|settle 1 -1");
  CHECK(say("ZRANGE z 0 -1 WITHSCORES") == "*$a $2 ");
}

TEST_CASE_FIXTURE(fixture, "a returning element does not outlive the deadline of its key") {
  say("RPUSH reply x");
  say("PEXPIRE reply 500");
  pop("1 BLPOP reply");
  say("gateway|settle 1 -1");
  CHECK(say("PTTL reply") == ":500");
  pop("2 BLPOP reply");
  at(1500);
  say("gateway|settle 2 -1");
  CHECK(say("EXISTS reply") == ":0");
}

TEST_CASE_FIXTURE(fixture, "other elements than jobs wait for their gateway after its session, but not forever") {
  say("RPUSH mutex written unwritten forgotten");
  auto checksum = pop("1 BLPOP mutex");
  pop("2 BLPOP mutex");
  pop("3 BLPOP mutex");
  subject.end_session(7, std::nullopt, context);
  REQUIRE_FALSE(restore(chunks_of(subject)));
  CHECK(say("EXISTS mutex") == ":0");
  context.session = 9;
  say("gateway|settle 1 " + checksum + " 2 -1");
  REQUIRE(subject.next_deadline() == 1000 + redis::receipt_table::orphan_lifetime_ms);
  at(1000 + redis::receipt_table::orphan_lifetime_ms);
  say("gateway|settle 3 -1");
  CHECK(say("LRANGE mutex 0 -1") == "*$unwritten ");
  CHECK(subject.receipts().items().size() == 1);
}

} // namespace synod::receipt_table_test
