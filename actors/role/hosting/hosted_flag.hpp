// Distinguishes the actors of users (`hosted_actor` in error_handlers.hpp) from built-in actors.
#pragma once

#include <caf/abstract_actor.hpp>

namespace synod {

/// The bit that marks a `hosted_actor` among an actor's flags. CAF 0.17 does not use this bit.
constexpr int hosted_flag = 0x0010'0000;

/// Returns whether `actor` is a `hosted_actor`. Links ask this for every message, so it is a flag and not a `dynamic_cast`.
inline bool is_hosted(const caf::abstract_actor& actor) {
  return actor.getf(hosted_flag);
}

} // namespace synod
