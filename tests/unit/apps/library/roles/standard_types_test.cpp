#include "synod/role.hpp"

#include <doctest/doctest.h>

namespace synod::standard_types_test {

TEST_CASE("std::optional, std::variant and ballots survive serialization, and an unknown alternative is refused") {
  using choice = std::variant<std::string, ballot>;
  std::vector<std::optional<choice>> sent{std::nullopt, "text", ballot{1, 2, 3}}, received;
  std::vector<char> bytes;
  REQUIRE(!caf::binary_serializer{nullptr, bytes}(sent));
  REQUIRE(!caf::binary_deserializer{nullptr, bytes}(received));
  CHECK((received == sent));
  bytes = {0, 2, 0};
  choice unknown;
  CHECK(caf::binary_deserializer{nullptr, bytes}(unknown) == caf::sec::invalid_argument);
}

} // namespace synod::standard_types_test
