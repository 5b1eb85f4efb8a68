#include "synod/apps/library/map.hpp"

#include <doctest/doctest.h>

#include <map>
#include <random>

namespace synod::map_test {

namespace {

using namespace std::literals;

struct path {
  std::string directory;
  int16_t number;
  auto operator<=>(const path&) const = default;
};
enum class level : int8_t { low = -1, high = 1 };

template <class Key>
void check_order(std::vector<Key> keys) {
  map<Key, int> subject;
  std::map<Key, int> model;
  for (int i = 0; auto& key : keys)
    CHECK(subject.put(key, model[key] = ++i));
  using entries = std::vector<std::pair<Key, int>>;
  CHECK((entries(subject.begin(), subject.end()) == entries(model.begin(), model.end())));
  CHECK(encoding::encode(subject) == encoding::encode(model));
}

} // namespace

TEST_CASE("a map has the order and the encoding of a std::map") {
  check_order<int64_t>({1, INT64_MAX, -1, 256, 0, INT64_MIN, -256, 128});
  check_order<uint64_t>({UINT64_MAX, 1, 256, 0});
  check_order<std::string>({"b", "a\0"s, "", "\xff", "a\0\0"s, "a", "a\1", "ab", "\0"s});
  check_order<path>({{"a\0"s, -5}, {"a", 300}, {"a", -1}, {"", 7}, {"ab", 0}});
  check_order<std::tuple<level, std::chrono::seconds, bool>>(
    {{level::high, -1s, true}, {level::low, 1s, false}, {level::low, -1s, true}});
  check_order<std::pair<std::vector<int>, std::array<uint8_t, 2>>>({{{0, -1}, {}}, {{0}, {255, 1}}, {{}, {9, 9}}, {{0}, {1, 2}}});
}

TEST_CASE("a map decodes its entries in any order, and refuses equal keys") {
  using entries = std::vector<std::pair<int, int>>;
  auto decoded = [](const entries& given) {
    auto subject = encoding::decode<map<int, int>>(encoding::encode(given));
    return entries(subject.begin(), subject.end());
  };
  entries sorted;
  for (int i = 0; i < 1000; ++i)
    sorted.emplace_back(i, -i);
  auto mixed = sorted;
  std::swap(mixed[300], mixed[700]);
  CHECK((decoded(sorted) == sorted));
  CHECK((decoded(mixed) == sorted));
  CHECK_THROWS_AS(decoded({{1, 1}, {1, 2}}), decode_error);
}

TEST_CASE("a map behaves like a std::map, and its copies keep their content") {
  map<int, std::string> subject, copy;
  std::map<int, std::string> model, copied;
  std::minstd_rand random;
  for (int i = 0; i < 4000; ++i) {
    auto key = static_cast<int>(random() % 1000) - 500;
    REQUIRE(subject.get(key).value_or("none") == (model.contains(key) ? model[key] : "none"));
    if (i % 100 == 0) {
      subject.erase(subject.lower_bound(key), subject.upper_bound(key + 20));
      model.erase(model.lower_bound(key), model.upper_bound(key + 20));
      REQUIRE(encoding::encode(std::exchange(copy, subject)) == encoding::encode(std::exchange(copied, model)));
    } else if (i % 3 == 0) {
      REQUIRE(subject.erase(key) == (model.erase(key) == 1));
    } else {
      REQUIRE(subject.put(key, std::to_string(i)) == model.insert_or_assign(key, std::to_string(i)).second);
    }
  }
  CHECK(std::prev(subject.end())->first == model.rbegin()->first);
  subject.clear();
  CHECK_THROWS_AS(*subject.begin(), std::out_of_range);
}

} // namespace synod::map_test
