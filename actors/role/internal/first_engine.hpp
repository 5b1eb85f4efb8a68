// The rule by which a new cluster chooses its engine.
#pragma once

#include "synod/messages/versions.hpp"

#include <algorithm>
#include <optional>
#include <vector>

namespace synod {

/// Returns the version that most replicas have, or `nullopt` if the missing replicas could change that result. `present` has the
/// version of each running replica, and `replicas` is the number of all replicas.
inline std::optional<engine_version> first_engine(std::vector<engine_version> present, size_t replicas) {
  auto missing = static_cast<ptrdiff_t>(replicas) - std::ssize(present);
  std::erase(present, engine_version{0});
  if (present.empty())
    return std::nullopt;
  std::ranges::sort(present); // Among equally frequent versions, every replica must choose the same.
  auto count_of = [&](engine_version version) { return std::ranges::count(present, version); };
  auto chosen = std::ranges::max(present, {}, count_of);
  ptrdiff_t rival_count = 0;
  for (auto other : present)
    if (other != chosen)
      rival_count = std::max(rival_count, count_of(other));
  return count_of(chosen) - rival_count < missing ? std::nullopt : std::optional{chosen};
}

} // namespace synod
