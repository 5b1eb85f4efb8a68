// Lets the tests of a build without Lua and MPFR use the rest of the store as their state machine. It is never installed.
#include "synod/actors/redis/commands/table.hpp"
#include "synod/actors/redis/protocol/redis_text.hpp"
#include "synod/actors/redis/store/extended_float.hpp"

#include <cmath>

namespace synod::key_value {

std::span<const command> script_commands() {
  return {};
}

/// The processor's arithmetic suffices, because all replicas of a test run on one host.
float_sum add_floats(std::string_view value, std::string_view increment) {
  using outcome = float_sum::outcome;
  auto first = redis::parse_float(value), second = redis::parse_float(increment);
  if (!first || !second)
    return {second ? outcome::bad_value : outcome::bad_increment};
  return std::isfinite(*first + *second) ? float_sum{outcome::valid, redis::format_float(*first + *second)}
                                         : float_sum{outcome::not_finite};
}

} // namespace synod::key_value
