// The rule by which a new cluster chooses its engine.
#pragma once

#include "synod/messages/versions.hpp"

#include <algorithm>
#include <optional>
#include <vector>

namespace synod {

/// Returns the version of a majority of the replicas, or `nullopt` if there is none. Half of them suffice while no other version
/// is known. `present` has the version of each running replica, and `replicas` is the number of all replicas.
inline std::optional<engine_version> first_engine(std::vector<engine_version> present, size_t replicas) {
  std::erase(present, engine_version{0});
  for (auto version : present)
    if (auto count = static_cast<size_t>(std::ranges::count(present, version));
        2 * count > replicas || (2 * count == replicas && count == present.size()))
      return version;
  return std::nullopt;
}

} // namespace synod
