// What Redis cannot show about collections: limits, equal replicas, snapshots and work in steps.
#include "apps/store/state/key_value_fixture.hpp"
#include "machine_calls.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"

#include <doctest/doctest.h>

namespace synod::collections_test {

namespace {

const auto over_limit = std::string{"-"} + redis::work_budget::exceeded_error;

struct fixture : test::collections_fixture {
  void fill_all_types(int count) {
    with_numbers({"RPUSH", "list"}, 0, count);
    with_numbers({"SADD", "set"}, 0, count);
    with_numbers({"HSET", "hash"}, 0, count, 2);
    with_numbers({"gateway|select", "5", "ZADD", "ranked"}, 0, count, 2);
    for (int i = 0; i < count / 10; ++i)
      run({"XADD", "stream", "*", "field", std::to_string(i)});
    for (auto* line : {"XGROUP CREATE stream g 0", "XREADGROUP GROUP g c COUNT 5 STREAMS stream >", "SETRANGE large 700000 x",
                       "PEXPIRE list 500", "CONFIG|SET synod-change-feed 1mb", "CONFIG|SET notify-keyspace-events KA",
                       "gateway|subscribers 9 1 0 news 2", "SET k v"})
      REQUIRE_FALSE((*this)(line).starts_with('-'));
  }
  /// Performs a command as a replica without the client does.
  void apply_silently(const std::string& line) {
    auto command = words(line);
    test::apply_to(&subject, std::vector<std::string_view>{command.begin(), command.end()}, reply{});
  }
};

} // namespace

// -- limits -------------------------------------------------------------------

TEST_CASE_FIXTURE(fixture, "a command above the work limit fails before it allocates or changes anything") {
  auto& r = *this;
  std::string large(7 << 20, 'x');
  for (int i = 0; i < 10; ++i)
    run({"RPUSH", "list", large});
  run({"SADD", "set", "a"});
  run({"SADD", "heavy", large});
  auto before = subject.version("list");
  for (auto* line :
       {"SRANDMEMBER set -9999999999", "SRANDMEMBER heavy -100", "LPOP list 10", "LMPOP 1 list LEFT COUNT 9", "LRANGE list 0 -1"})
    CHECK(r(line) == over_limit);
  apply_silently("RPOP list 10");
  CHECK(r("LLEN list") == ":10");
  CHECK(subject.version("list") == before);
  CHECK(r("LPOP list 8").size() > 8 * large.size());
}

TEST_CASE("a transaction with too large a reply changes nothing, even where no client waits") {
  for (auto has_client : {true, false})
    for (auto* read : {"LRANGE list 0 0", "GET text", "MGET text"})
      for (auto reads : {7, 8}) {
        fixture x;
        x.run({"RPUSH", "list", std::string(7 << 20, 'x')});
        x("SETRANGE text 7340031 x");
        x.subject.begin_transaction({});
        for (int i = 0; i <= reads; ++i) {
          auto* line = i < reads ? read : "LPOP list";
          if (has_client)
            x(line);
          else
            x.apply_silently(line);
        }
        CHECK(x.subject.end_transaction().has_value() == (reads == 8));
        CHECK(x("LLEN list") == (reads == 8 ? ":1" : ":0"));
      }
}

TEST_CASE_FIXTURE(fixture, "a failed command ends its transaction's work, and its partial reply stays in the reply's budget") {
  auto& r = *this;
  r("SETRANGE b 8388607 x");
  subject.bounds().script_work = 1'000'000;
  subject.begin_transaction({});
  builder<schema::Reply> built;
  reply_budget budget{reply_limit_bytes};
  for (int i = 0; i < 3; ++i)
    test::apply_to(&subject, std::vector<std::string_view>{"GETEX", "b", "EX", "9"}, reply{*built, budget});
  CHECK(budget.taken() / (8 << 20) == 1);
  CHECK(subject.end_transaction()
        == "EXECABORT Transaction discarded because of: ERR the script or transaction exceeds the work limit; split it, or raise "
           "synod-script-limit; nothing was changed");
  CHECK(r("TTL b") == ":-1");
  CHECK(r("XREADGROUP GROUP g c STREAMS s s > 0") == "-ERR XREADGROUP may name each stream only once");
}

TEST_CASE_FIXTURE(fixture, "the store's limit counts all types and deadlines, and a change counts at once") {
  auto& r = *this;
  fill_all_types(1000);
  for (auto* line : {"DEL list", "SPOP set 999", "HDEL hash 1", "XACK stream g 1000-0", "XTRIM stream MAXLEN 3",
                     "gateway|select 5 ZPOPMIN ranked 9"}) {
    auto before = subject.bytes();
    r(line);
    CHECK(subject.bytes() < before);
  }
  auto without_deadline = subject.bytes();
  r("EXPIRE k 100");
  CHECK(subject.bytes() == without_deadline + 24);
  r("CONFIG|SET maxmemory 1000");
  for (auto* line :
       {"LPUSH list a", "SADD set x", "HSET hash x y", "ZADD z 1 a", "XADD stream * a b", "SETBIT b 1 1", "COPY set other"})
    CHECK(r(line).starts_with("-OOM"));
  r("FLUSHALL");
  CHECK(subject.bytes() == 0);
}

TEST_CASE_FIXTURE(fixture, "a full store refuses a transaction as a whole, or not at all") {
  auto& r = *this;
  auto begin = [&](std::vector<std::vector<std::string>> commands) {
    operation_writer packed;
    packed.transaction(std::map<std::string, uint64_t>{}, commands);
    builder<schema::Operations> built;
    packed.write(*built);
    operation_reader all{built->asReader()};
    REQUIRE(all.next());
    return subject.begin_transaction(*all);
  };
  r("RPUSH from job");
  r("CONFIG|SET maxmemory 1000");
  REQUIRE_FALSE(begin({{"SETRANGE", "large", "5000", "x"}, {"RPUSH", "from", "next"}}));
  r("SETRANGE large 5000 x");
  CHECK(r("RPUSH from next") == ":2");
  subject.end_transaction();
  CHECK(begin({{"LPOP", "from"}, {"gateway|select", "1", "RPUSH", "to", "job"}}).value().starts_with("EXECABORT"));
  CHECK_FALSE(begin({{"LPOP", "from"}, {"DEL", "large"}, {"gateway|select"}, {}}));
}

// -- compact forms ------------------------------------------------------------

TEST_CASE_FIXTURE(fixture, "a string keeps its value and deadline when either outgrows the small header") {
  auto& r = *this;
  r("SETRANGE k 65534 a");
  CHECK(r("APPEND k b") == ":65536");
  CHECK(r("GETRANGE k -2 -1") == "$ab");
  r("SET k v PX 5");
  r("PEXPIREAT k 281474976710656");
  CHECK(r("PEXPIRETIME k") == ":281474976710656");
  CHECK(r("GET k") == "$v");
}

TEST_CASE_FIXTURE(fixture, "a small sorted set stores its members once, and has the same replies as one with an index") {
  auto& r = *this;
  with_numbers({"ZADD", "large"}, 0, 17, 2);
  for (auto* key : {"small", "large"})
    r("ZADD " + std::string{key} + " -inf a -1.5 aa -1 b -0 \"\" 0.1 ba 1 c 1.0000000000000002 ab 1 cc inf d");
  with_numbers({"ZREM", "large"}, 0, 17);
  auto items = [&](auto* key) { return subject.data().find(key)->items().size(); };
  CHECK(items("small") == 9);
  CHECK(items("large") == 18);
  CHECK(r("ZRANGE small 0 -1") == "*$a $aa $b $ $ba $c $cc $ab $d ");
  CHECK(r("ZRANGEBYSCORE small (-1.5 1") == "*$b $ $ba $c $cc ");
  for (std::string line :
       {"ZMSCORE @ a aa \"\" x ab", "ZRANK @ cc", "ZSCAN @ 0", "ZSCAN @ 2000000000", "ZUNION 1 @ WITHSCORES", "ZINCRBY @ 3 b",
        "ZREM @ a x", "ZPOPMAX @ 2", "ZREMRANGEBYSCORE @ 0 (1", "ZRANGE @ 0 -1 WITHSCORES", "ZCARD @"}) {
    auto with = [&](auto* key) { return r(std::string{line}.replace(line.find('@'), 1, key)); };
    CHECK(with("small") == with("large"));
  }
  run({"ZADD", "long", "1", std::string(5000, 'x'), "2", "y"});
  CHECK(items("long") == 4);
}

TEST_CASE_FIXTURE(fixture, "a stream stores its first field names once, and later ones in each entry") {
  auto& r = *this;
  std::string expected = "*";
  for (int i = 1; i < 64; ++i) {
    auto id = std::to_string(uint64_t{1} << i) + '-' + std::to_string(UINT64_MAX >> i), name = "name" + std::to_string(i);
    run({"XADD", "s", id, name, "a", "", "b", name, "c"});
    r("XSETID s " + id);
    expected += "*$" + id + " *$" + name + " $a $ $b $" + name + " $c   ";
  }
  CHECK(r("XRANGE s - +") == expected);
  std::string name(200, 'n');
  run({"XADD", "t", "*", name, "v"});
  auto bytes = subject.bytes();
  run({"XADD", "t", "*", name, "v"});
  CHECK(subject.bytes() - bytes == 24);
  auto work = subject.budget().total();
  r("XRANGE t - +");
  CHECK(subject.budget().total() - work
        > 2 * (5 * redis::cost::reply_element + name.size() * redis::cost::reply_byte) + 4 * redis::cost::argument);
}

TEST_CASE_FIXTURE(fixture, "restoring and undoing keep the forms of sorted sets and streams, and thereby sizes and work") {
  auto& r = *this;
  with_numbers({"ZADD", "small"}, 0, 16, 2);
  with_numbers({"ZADD", "shrunk"}, 0, 17, 2);
  for (auto* line : {"ZPOPMIN shrunk 14", "XADD s * gone v", "XADD s MAXLEN 1 * kept v", "SET k v PX 9"})
    r(line);
  fixture other;
  REQUIRE_FALSE(other.restore(chunks_of(subject)));
  const auto changes = {
    "ZADD shrunk 1 x", "ZUNIONSTORE u 2 small shrunk", "ZADD small 1 x", "XADD s * new v gone v", "XRANGE s - +", "PERSIST k"};
  subject.begin_transaction({});
  for (auto* line : changes)
    r(line);
  r("ZRANDMEMBER small -9999999999");
  REQUIRE(subject.end_transaction());
  for (auto* line : changes) {
    CHECK(other(line) == r(line));
    CHECK(other.subject.bytes() == subject.bytes());
    CHECK(other.subject.budget().left() == subject.budget().left());
  }
}

// -- equal replicas -----------------------------------------------------------

TEST_CASE_FIXTURE(fixture, "a restored replica has the same size, cursors and random choices, although its trees differ") {
  fill_all_types(3000);
  with_numbers({"SREM", "set"}, 500, 2500);
  fixture other;
  REQUIRE_FALSE(other.restore(chunks_of(subject)));
  CHECK(other.subject.bytes() == subject.bytes());
  for (auto* each : {static_cast<fixture*>(this), &other})
    each->at(1200, 7);
  for (auto* line :
       {"SPOP set 5", "SSCAN set 2000000000 COUNT 7", "HRANDFIELD hash -3", "XADD stream * a b", "PUBLISH news x", "PTTL list",
        "gateway|select 5 ZRANDMEMBER ranked 4", "XINFO STREAM stream FULL", "XRANGE __synod_changes__ - +"})
    CHECK(other(line) == (*this)(line));
  CHECK(chunks_of(other.subject) == chunks_of(subject));
}

TEST_CASE_FIXTURE(fixture, "databases have separate keys and versions") {
  auto& r = *this;
  auto in_five = redis::for_gateways::versioned_name(5, "k");
  r("SET k zero");
  CHECK(subject.version(in_five) == 0);
  CHECK(r("COPY k k DB 5") == ":1");
  auto zero = subject.version("k"), five = subject.version(in_five);
  CHECK(r("gateway|select 5 FLUSHDB") == "+OK");
  CHECK(subject.version("k") == zero);
  CHECK(subject.version(in_five) != five);
  CHECK(redis::for_gateways::versioned_name(0, in_five) != in_five);
  for (auto* line : {"gateway|select 16 GET k", "gateway|select -1 GET k", "gateway|select 1 GET",
                     "gateway|select 1 gateway|select 1 GET k", "XGROUP NOPE"})
    CHECK(r(line).starts_with("-ERR"));
}

TEST_CASE_FIXTURE(fixture, "the invariants notice a change that bypasses the store's bookkeeping") {
  run({"SADD", "k", "a", "b"});
  auto& data = subject.data();
  data.check_invariants();
  auto& stored = data.change(*data.find("k"));
  SUBCASE("an item that is not counted") {
    stored.items().erase(0, 1, data.removed().trees);
  }
  SUBCASE("an empty collection") {
    data.put("empty", redis::value_type::set, {}, 0);
  }
  SUBCASE("a future version") {
    stored.version(99);
  }
  auto previous = set_violation_handler([](auto name, auto&) { throw std::logic_error{std::string{name}}; });
  CHECK_THROWS_WITH(data.check_invariants(), "store");
  set_violation_handler(previous);
}

// -- snapshots ----------------------------------------------------------------

TEST_CASE_FIXTURE(fixture, "a snapshot writes large values in small chunks, as they were at its start") {
  fill_all_types(30'000);
  auto then = chunks_of(subject);
  auto digest_of = [&](auto between_chunks) {
    std::vector<std::string> chunks;
    auto source = subject.begin_snapshot();
    for (auto chunk = test::next_chunk(*source); !chunk.empty(); chunk = test::next_chunk(*source)) {
      CHECK(chunks.emplace_back(chunk).size() < 2 * snapshot_chunk_bytes);
      between_chunks(*source, chunks.size());
    }
    fixture other;
    REQUIRE_FALSE(other.restore(chunks));
    CHECK(chunks_of(other.subject) == then);
    return source->digest();
  };
  auto quiet = digest_of([](auto&, auto) {});
  CHECK(quiet == digest_of([&](snapshot_source& source, size_t count) {
          for (auto* line : {"LPOP list 3", "SPOP set", "HSET hash 5 x", "SETRANGE large 9 y", "XADD stream * a b",
                             "gateway|select 5 ZPOPMAX ranked"})
            (*this)(line);
          CHECK((count > 4 || source.held_bytes() < 1'000'000)); // The large string, and a few paths.
          if (count == 5)
            (*this)("FLUSHALL");
          subject.background_step();
        }));
}

TEST_CASE_FIXTURE(fixture, "a snapshot that ends early is refused, and leaves no state") {
  fill_all_types(20);
  (*this)("DEL large");
  auto whole = chunks_of(subject).at(0);
  size_t refused = 0;
  for (size_t size = 0; size < whole.size(); size += 7)
    if (fixture other; other.restore({whole.substr(0, size)})) {
      ++refused;
      CHECK(other.subject.bytes() == 0);
    }
  CHECK(refused > whole.size() / 7 - 10); // The file format detects a cut between two entries.
}

// -- steps --------------------------------------------------------------------

TEST_CASE_FIXTURE(fixture, "a batch removes a bounded number of expired keys, and each new deadline removes another") {
  for (int i = 0; i < 2500; ++i)
    run({"SET", std::to_string(i), "v", "PX", "5"});
  at(2000);
  CHECK(subject.data().size() == 2500 - redis::machine::expiries_per_batch);
  CHECK((*this)("EXISTS 2499 999") == ":0");
  (*this)("SET new v PX 5");
  CHECK(subject.data().size() == 2500 - redis::machine::expiries_per_batch);
  CHECK(subject.next_deadline() == 1005);
}

TEST_CASE_FIXTURE(fixture, "FLUSHALL takes effect at once, and frees its keys in steps") {
  with_numbers({"MSET"}, 0, 60'000, 2);
  CHECK_FALSE(subject.background_step());
  (*this)("FLUSHALL");
  CHECK((*this)("DBSIZE") == ":0");
  size_t steps = 0;
  while (subject.background_step())
    ++steps;
  CHECK(steps >= 5);
}

} // namespace synod::collections_test
