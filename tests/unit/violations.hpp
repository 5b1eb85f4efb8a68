// Observes violated invariants.
#pragma once

#include "synod/actors/role/diagnostics/check_invariant.hpp"

namespace synod::test {

/// Runs `action`, and returns the name of the invariant that it violates, or an empty text.
inline std::string violated_by(const std::function<void()>& action) {
  std::string name;
  auto before = set_violation_handler([&](std::string_view invariant, const std::string&) {
    name = invariant;
    throw violated_invariant{};
  });
  try {
    action();
  } catch (const violated_invariant&) { // `name` has the result.
  }
  set_violation_handler(std::move(before));
  return name;
}

} // namespace synod::test
