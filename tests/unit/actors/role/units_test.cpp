#include "synod/actors/role/units.hpp"

#include <doctest/doctest.h>

namespace synod::units_test {

TEST_CASE("a size may be written as for Redis or Kubernetes, with a space, a fraction or another case") {
  for (auto* text : {"4GiB", "4 GiB", "4gb", "4GB", "4Gi", " 4096 mib ", "4294967296", "4294967296 bytes", "4.0GiB"})
    CHECK_MESSAGE(parse_size(text) == int64_t{4} << 30, text);
  CHECK(parse_size("1.5GiB") == int64_t{3} << 29);
  CHECK(parse_size(".5k") == 500);
  CHECK(parse_size("4G") == 4'000'000'000);
  CHECK(parse_size("0.1KiB") == 102);
  CHECK(parse_size("0") == 0);
  CHECK(parse_size("9223372036854775807") == INT64_MAX);
}

TEST_CASE("an ambiguous, incomplete or overflowing size is refused") {
  for (auto* text : {"", "GiB", ".", "1.5", "4.000", "4,000", "1,5GiB", "4 000", "1.2.3m", "4 kb ki", "4s", "1e9", "50%", "1-2k",
                     ".-5k", "8388608TiB", "9223372036854775808"})
    CHECK_MESSAGE(!parse_size(text), text);
}

TEST_CASE("a duration needs one unit unless it is 0, and whole milliseconds") {
  using namespace std::chrono_literals;
  for (auto* text : {"5m", "5min", "5 minutes", "300S", "300000ms"})
    CHECK_MESSAGE(parse_duration(text) == 5min, text);
  CHECK(parse_duration("0.5s") == 500ms);
  CHECK(parse_duration("1d") == 24h);
  CHECK(parse_duration("0") == 0ms);
  for (auto* text : {"", "5", "0.5", "0.5ms", "1h30m", "0,5s", "5us", "5MiB"})
    CHECK_MESSAGE(!parse_duration(text), text);
}

} // namespace synod::units_test
