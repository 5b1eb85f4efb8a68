#include "synod/actors/role/machine/layout.hpp"

#include <doctest/doctest.h>

namespace synod::layout_test {

TEST_CASE("data does not depend on reads and results, and clients do not depend on the state") {
  auto is_compared = [](const char* path, layout::scope compared) {
    return layout_conflict(layout{1, {{path, 0, "int8", "x"}}}.text(), layout{1, {{path, 0, "bool", "x"}}}.text(), "", compared)
      .has_value();
  };
  for (std::string path : {"state", "write a", "read a", "result a", "notification a"}) {
    CHECK(is_compared(path.c_str(), layout::scope::all));
    CHECK(is_compared(path.c_str(), layout::scope::stored) == !path.starts_with("re"));
    CHECK(is_compared(path.c_str(), layout::scope::calls) == (path != "state"));
  }
}

TEST_CASE("a release may declare a further notification, but may not rename one") {
  auto declaring = [](std::initializer_list<std::string> names) {
    layout made{1};
    for (const auto& name : names)
      made.entries.push_back({"notification " + name, layout::never_required, "struct", name});
    return made.text();
  };
  for (auto compared : {layout::scope::all, layout::scope::stored, layout::scope::snapshot}) {
    CHECK_FALSE(layout_conflict(declaring({"a", "b"}), declaring({"a"}), "the peer", compared));
    CHECK_FALSE(layout_conflict(declaring({"a"}), declaring({"a", "b"}), "the peer", compared));
    auto refusal = layout_conflict(declaring({"a", "v2::b"}), declaring({"a", "v1::b"}), "the peer", compared).value_or("");
    CHECK(refusal.starts_with(R"(this program declares the notification "v2::b", but the peer has "v1::b" instead)"));
    CHECK(refusal.contains("notification_name"));
  }
}

TEST_CASE("a malformed layout is a conflict") {
  for (auto* text : {"layout", "layout x\t", "other 1\t", "layout 1\tstate\t", "layout 1\tstate|1|int8|x"})
    CHECK(layout_conflict(layout{1}.text(), text, "the peer", layout::scope::all)
          == "the description of the types in the peer is malformed");
}

} // namespace synod::layout_test
