// Commands that avoid work on large values and on empty shards.
#include "apps/store/state/key_value_fixture.hpp"

#include "synod/apps/store/collections/hyperloglog.hpp"

#include <doctest/doctest.h>

namespace synod::large_values_test {

using fixture = test::collections_fixture;

TEST_CASE_FIXTURE(fixture, "RENAME, MOVE, EXPIRE and PERSIST copy no large string") {
  auto& call = *this;
  run({"SET", "a", std::string(1'000'000, 'x')});
  auto* bytes = subject.data().find("a")->value().data();
  for (auto* command : {"EXPIRE a 100", "PERSIST a", "PEXPIRE a 5000", "RENAME a longer", "MOVE longer 1"})
    CHECK_FALSE(call(command).starts_with("-"));
  auto* moved = subject.database(1).find("longer");
  REQUIRE(moved);
  CHECK(static_cast<const void*>(moved->value().data()) == bytes);
  CHECK(moved->expires() == 6000);
  subject.database(1).check_invariants();
}

TEST_CASE_FIXTURE(fixture, "no change of a large string reaches its copy") {
  auto& call = *this;
  const std::string value(10'000, 'x');
  for (auto* change : {"APPEND a y", "SETRANGE a 5 y", "SETBIT a 0 1", "BITFIELD a SET u8 8 1", "SET a y", "BITOP NOT a a"}) {
    run({"SET", "a", value});
    CHECK(call("COPY a b REPLACE") == ":1");
    call(change);
    CHECK((call("GET a") != "$" + value));
    CHECK((call("GET b") == "$" + value));
  }
  call("COPY b a REPLACE");
  run({"SET", "a", std::string(value.size(), 'y')});
  CHECK((call("GET b") == "$" + value));
}

TEST_CASE_FIXTURE(fixture, "BITCOUNT and BITPOS find a single bit at any offset of a large string") {
  auto& call = *this;
  for (const int offset : {0, 7, 8, 63, 64, 1023, 1025, 32'767, 32'768, 40'001, 79'999}) {
    auto at = std::to_string(offset), after = std::to_string(offset + 1);
    call("DEL a");
    call("SETBIT a 79999 0");
    call("SETBIT a " + at + " 1");
    call("BITOP NOT b a");
    CHECK(call("BITPOS a 1") == ":" + at);
    CHECK(call("BITPOS b 0") == ":" + at);
    CHECK(call("BITPOS a 1 " + after + " 80000 BIT") == ":-1");
    CHECK(call("BITCOUNT a " + at + " " + at + " BIT") == ":1");
    CHECK(call("BITCOUNT b") == ":79999");
    CHECK(call("BITCOUNT b " + at + " -1 BIT") == ":" + std::to_string(79'999 - offset));
  }
}

TEST_CASE_FIXTURE(fixture, "PFADD changes a dense string as decoding and encoding it would") {
  with_numbers({"PFADD", "h"}, 0, 5000);
  redis::hyperloglog expected;
  for (int i = 0; i < 5300; ++i)
    expected.add(redis::hyperloglog::sample_of(std::to_string(i)));
  for (int i = 5000; i < 5300; i += 3)
    with_numbers({"PFADD", "h"}, i, i + 3);
  CHECK((run({"GET", "h"}) == "$" + expected.encode()));
  CHECK(run({"PFCOUNT", "h"}) == ":" + std::to_string(expected.estimate()));
}

TEST_CASE_FIXTURE(fixture, "PFCOUNT remembers no count of a string that has changed, or whose change is undone") {
  auto& call = *this;
  call("PFADD h a");
  CHECK(call("PFCOUNT h") == ":1");
  call("PFADD h b");
  CHECK(call("PFCOUNT h") == ":2");
  with_numbers({"PFADD", "h"}, 0, 5000);
  auto count = call("PFCOUNT h");
  subject.data().begin_transaction();
  run({"SETRANGE", "h", "100", std::string(3000, '\0')});
  CHECK(call("PFCOUNT h") != count);
  subject.data().roll_back(subject.budget());
  CHECK(call("PFCOUNT h") == count);
}

TEST_CASE_FIXTURE(fixture, "commands on all keys pay for the empty shards that they skip") {
  auto& call = *this;
  auto price_of = [&](const std::string& command) {
    call(command);
    return redis::work_budget::limit - subject.budget().left();
  };
  CHECK(price_of("RANDOMKEY") == redis::cost::argument + redis::shard_count * redis::cost::empty_shard);
  call("MSET a 1 b 2 c 3");
  call("EXPIRE a 100");
  call("DEL b");
  CHECK(call("KEYS *").size() == std::string_view{"*$a $c "}.size());
  CHECK(price_of("FLUSHDB") == redis::cost::argument + redis::shard_count * redis::cost::step);
  CHECK(call("SCAN 0") == "*$0 * ");
  call("SET d 4");
  CHECK(call("RANDOMKEY") == "$d");
  subject.data().check_invariants();
}

} // namespace synod::large_values_test
