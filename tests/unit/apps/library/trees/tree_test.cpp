// A tree behaves like a vector, whatever its shape and whichever copies exist.
#include "synod/apps/library/trees/tree.hpp"

#include <doctest/doctest.h>

#include <algorithm>
#include <random>
#include <string>

namespace synod::tree_test {

namespace {

using trees::tree;
using pairs = std::vector<std::pair<std::string, std::string>>;

pairs content_of(tree::iterator range) {
  pairs all;
  for (auto each : range)
    all.emplace_back(each.key, each.value);
  return all;
}

size_t bytes_before(const pairs& all, size_t end) {
  size_t sum = 0;
  for (size_t i = 0; i < end; ++i)
    sum += all[i].first.size() + all[i].second.size() + tree::item_overhead_bytes;
  return sum;
}

struct fixture {
  std::string random_value() {
    auto roll = random() % 200;
    return std::string(roll == 0 ? 70'000 : roll < 20 ? random() % 1200 : random() % 90, static_cast<char>(random()));
  }

  void erase_random_range() {
    auto first = random() % (expected.size() + 1);
    auto last = std::min(expected.size(), first + (random() % 300 == 0 ? random() % 800 : random() % 3));
    subject.erase(first, last, garbage);
    expected.erase(expected.begin() + static_cast<long>(first), expected.begin() + static_cast<long>(last));
  }

  /// Compares the tree and its earlier copies, and takes another copy.
  void compare() {
    REQUIRE(content_of(subject.all()) == expected);
    REQUIRE(content_of(subject.range(0, subject.size(), true)) == pairs(expected.rbegin(), expected.rend()));
    auto rank = random() % (expected.size() + 1);
    CHECK(subject.bytes() == bytes_before(expected, expected.size()));
    CHECK(subject.bytes(0, rank) == bytes_before(expected, rank));
    CHECK(subject.rank_after(bytes_before(expected, rank)) == rank);
    CHECK(subject.rank_after(bytes_before(expected, rank) + 1) == std::min(rank + 1, expected.size()));
    auto& [copy, copied] = copies[random() % copies.size()];
    REQUIRE(content_of(copy.all()) == copied);
    garbage.add(std::exchange(copy, subject));
    copied = expected;
    garbage.free_some(random() % 100);
  }

  std::minstd_rand random{7};
  trees::tree_garbage garbage;
  tree subject;
  pairs expected;
  std::array<std::pair<tree, pairs>, 3> copies;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "random changes by rank keep a tree and its copies equal to vectors") {
  for (int i = 0; i < 12'000; ++i) {
    auto rank = i % 3 == 0 ? random() % (expected.size() + 1) : i % 2 * expected.size();
    auto value = random_value();
    if (auto roll = random() % 10; roll < 3) {
      erase_random_range();
    } else if (roll == 3 && rank < expected.size()) {
      value.resize(i % 2 == 0 ? value.size() : expected[rank].second.size(), 'y');
      subject.replace(rank, {{}, expected[rank].second = value}, garbage);
    } else {
      subject.insert(rank, {{}, value}, garbage);
      expected.emplace(expected.begin() + static_cast<long>(rank), "", value);
    }
    if (i % 200 == 0)
      compare();
  }
  CHECK(expected.size() > 1000);
}

TEST_CASE_FIXTURE(fixture, "a search finds the rank of each key, also among keys with a long common prefix") {
  for (int i = 0; i < 10'000; ++i) {
    auto key = std::string(random() % 3 * 9, '\0') + std::to_string(random() % 3000) + std::string(random() % 2, '\xff');
    auto position = std::lower_bound(expected.begin(), expected.end(), std::pair{key, std::string{}});
    auto exists = position != expected.end() && position->first == key;
    auto found = subject.find(key);
    REQUIRE(found.rank == position - expected.begin());
    REQUIRE(found.value == (exists ? std::optional<std::string_view>{position->second} : std::nullopt));
    auto value = random_value();
    CHECK(subject.put({key, value}, garbage) == !exists);
    (exists ? position : expected.emplace(position, key, ""))->second = value;
    if (i % 4 == 0)
      erase_random_range();
    if (i % 250 == 0)
      compare();
  }
}

TEST_CASE_FIXTURE(fixture, "a change of a copied tree replaces one path, and a removed range is freed in steps") {
  for (int i = 0; i < 200'000; ++i)
    subject.push_back({{}, "0123456789"}, garbage);
  {
    auto copy = subject;
    subject.replace(100'000, {{}, "changed"}, garbage);
    CHECK(garbage.shared_bytes() > 0);
    CHECK(garbage.shared_bytes() < 8000);
  }
  subject.erase(1, subject.size() - 1, garbage);
  size_t steps = 0;
  while (garbage.free_some(100) == 0)
    ++steps;
  CHECK(steps > 10);
  CHECK(garbage.empty());
  CHECK(subject.size() == 2);
}

} // namespace synod::tree_test
