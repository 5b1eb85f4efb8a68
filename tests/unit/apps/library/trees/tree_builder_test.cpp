#include "synod/apps/library/trees/tree_builder.hpp"

#include <doctest/doctest.h>

#include <string>

namespace synod::tree_builder_test {

TEST_CASE("a built tree has the given items, whatever their number and size, and can be changed") {
  trees::tree_builder builder;
  trees::tree_garbage garbage;
  auto key_of = [](size_t i) { return std::to_string(10'000 + i); };
  for (size_t count : {0, 1, 2, 22, 23, 484, 485, 2000})
    for (size_t bytes : {0, 100, 984, 985}) { // An item with 984 bytes fills a leaf.
      auto value_of = [&](size_t i) { return std::string(i == 1000 ? 70'000 : bytes, static_cast<char>(i)); };
      size_t sum = 0;
      for (size_t i = 0; i < count; ++i) {
        builder.push_back({key_of(i), value_of(i)});
        sum += key_of(i).size() + value_of(i).size() + trees::tree::item_overhead_bytes;
      }
      auto built = builder.finish();
      built.check_invariants();
      CHECK(built.bytes() == sum);
      for (auto i = count; i-- > 0;) {
        REQUIRE(built.find(key_of(i)).rank == i);
        REQUIRE(built[i].value == value_of(i));
        built.erase(i, i + 1, garbage);
      }
      CHECK(built.empty());
    }
}

TEST_CASE("a builder accepts a leaf full of empty items") {
  trees::tree_builder builder;
  for (int i = 0; i < 1000; ++i)
    builder.push_back({});
  CHECK(builder.finish().bytes() == 1000 * trees::tree::item_overhead_bytes);
}

} // namespace synod::tree_builder_test
