// The hash of keys.
#include "apps/store/colliding_keys.hpp"
#include "apps/store/state/key_value_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::shards_test {

namespace {

constexpr hash_key first_key{0x0706050403020100, 0x0f0e0d0c0b0a0908};

struct fixture : test::collections_fixture {
  explicit fixture(hash_key key = {}) {
    (*this)("GET a"); // A read creates the database.
    if (key.is_set())
      subject.use_hash_key(key);
  }
  void add_colliding_keys(size_t count) {
    for (size_t i = 0; i < count; ++i)
      run({"SET", test::colliding_key(i), "v", "PX", "1000"});
  }
  size_t largest_shard() const {
    size_t largest = 0;
    for (size_t i = 0; i < redis::shard_count; ++i)
      largest = std::max(largest, subject.data().at(i).size());
    return largest;
  }
};

} // namespace

// The expected values are those of `openssl mac SIPHASH`, with c-rounds:1, d-rounds:3 and size:8.
TEST_CASE("the hash of a key is the upper 40 bits of its SipHash-1-3") {
  const redis::key_hash hash{&first_key};
  CHECK(hash("") == 0xabac015805);
  CHECK(hash("fifteen\xff bytes.") == 0xe84ab42cc2);
}

TEST_CASE("keys that all have one XXH3 spread over the shards of a cluster with a hash key, also after a flush") {
  fixture unkeyed, keyed{first_key};
  unkeyed.add_colliding_keys(500);
  CHECK(unkeyed.largest_shard() == 500);
  for (auto* before : {"DBSIZE", "FLUSHALL"}) {
    keyed(before);
    keyed.add_colliding_keys(5000);
    CHECK(keyed.largest_shard() <= 6);
    keyed.subject.data().check_invariants();
  }
}

TEST_CASE("the order of a scan depends on the hash key, and a snapshot without one loads under any") {
  fixture unkeyed, keyed{first_key}, restored{first_key}, other{{1, 2}};
  for (auto* each : {&unkeyed, &keyed, &other})
    each->add_colliding_keys(100);
  REQUIRE(restored.restore(fixture::chunks_of(unkeyed.subject)) == std::nullopt);
  restored.subject.data().check_invariants();
  CHECK(restored("SCAN 0 COUNT 50") == keyed("SCAN 0 COUNT 50"));
  CHECK(other("SCAN 0 COUNT 50") != keyed("SCAN 0 COUNT 50"));
  restored.at(2000);
  CHECK(restored("DBSIZE") == ":0");
}

} // namespace synod::shards_test
