#include "apps/store/state/key_value_fixture.hpp"
#include "machine_calls.hpp"

#include <doctest/doctest.h>

namespace synod::config_test {

using fixture = test::key_value_fixture;

namespace {

std::string snapshot_of(const state_machine& machine) {
  std::string all;
  machine.snapshot([&](std::string_view chunk) { all += chunk; });
  return all;
}

} // namespace

TEST_CASE_FIXTURE(fixture, "maxmemory takes Redis's units, and refuses 0 and malformed sizes") {
  for (auto [text, bytes] : {std::pair{"1", "1"}, {"2k", "2000"}, {"2KB", "2048"}, {"3gb", "3221225472"}}) {
    CHECK(run({"config|set", "maxmemory", text}) == "+OK");
    CHECK(run({"config|get", "max*"}) == std::string{"*$maxmemory $"} + bytes + " ");
  }
  for (auto* wrong : {"0", "0gb", "", "-1", "gb", "1.5gb", "1 gb", "9223372036854775807k", "99999999999999999999"})
    CHECK(run({"config|set", "maxmemory", wrong}).starts_with("-ERR CONFIG SET failed"));
  CHECK(subject.bounds().store_bytes == size_t{3} << 30);
}

TEST_CASE_FIXTURE(fixture, "a lower maxmemory deletes nothing, and a full store can get a higher one") {
  run({"set", "key", "value"});
  run({"config|set", "maxmemory", "1"});
  CHECK(run({"set", "other", "value"}).starts_with("-OOM"));
  CHECK(run({"get", "key"}) == "$value");
  CHECK(run({"config|set", "maxmemory", "1mb"}) == "+OK");
  CHECK(run({"set", "other", "value"}) == "+OK");
}

TEST_CASE_FIXTURE(fixture, "snapshots have the limit") {
  auto digest = subject.begin_snapshot()->digest();
  run({"config|set", "maxmemory", "77"});
  CHECK(subject.begin_snapshot()->digest() != digest);
  fixture other;
  auto chunk = snapshot_of(subject);
  CHECK_FALSE(test::restore_error(other.subject, [&] { return std::exchange(chunk, {}); }));
  CHECK(other.subject.bounds().store_bytes == 77);
}

TEST_CASE("a restore adapts the limits that have their defaults, also after an earlier restore") {
  constexpr size_t mebibyte = 1u << 20;
  test::collections_fixture first, second;
  first.context.version = redis::machine::hardened_version;
  first.at(1000);
  first.subject.fit_into(512 * mebibyte);
  CHECK(first.subject.bounds().store_bytes == 4096 * mebibyte);
  first.context.version = redis::machine::safe_defaults_version;
  first.at(1000);
  first.subject.fit_into(512 * mebibyte);
  CHECK(first.subject.bounds().store_bytes == 128 * mebibyte);
  first.run({"config|set", "synod-script-memory", "20mb"});

  size_t expected = 768 * mebibyte;
  SUBCASE("with a default cluster file") {}
  SUBCASE("with a limit in the new cluster file") {
    expected = 100 * mebibyte;
    second.subject = redis::machine{{.store_bytes = expected}, 1};
  }
  REQUIRE_FALSE(second.restore(first.chunks_of(first.subject)));
  second.at(1000);
  second.subject.fit_into(2048 * mebibyte);
  CHECK(second.subject.bounds().store_bytes == expected);
  CHECK(second.subject.bounds().script_bytes == 20 * mebibyte);
}

TEST_CASE_FIXTURE(fixture, "proto-max-bulk-len replaces value-limit, and snapshots have it") {
  const std::vector<std::string> large{"set", "key", std::string(2000, 'x')};
  at(1);
  auto before = snapshot_of(subject);
  CHECK(run(large).ends_with("(proto-max-bulk-len)"));
  CHECK(run({"config|set", "proto-max-bulk-len", "33mb"}).ends_with("between 1048576 and 33554432 inclusive"));
  CHECK(run({"config|set", "proto-max-bulk-len", "1mb"}) == "+OK");
  CHECK(run(large) == "+OK");
  auto after = snapshot_of(subject);
  subject.restore([&] { return std::exchange(before, {}); }, 2);
  CHECK(run({"config|get", "proto*"}) == "*$proto-max-bulk-len $1000 ");
  subject.restore([&] { return std::exchange(after, {}); }, 2);
  CHECK(run({"config|get", "proto*"}) == "*$proto-max-bulk-len $1048576 ");
}

} // namespace synod::config_test
