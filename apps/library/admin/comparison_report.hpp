// The result of a comparison of the replicas' states.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace synod {

/// The result of `node::compare_states`.
struct comparison_report {
  struct replica {
    std::string node;
    std::string digest; ///< of its state
    std::string format; ///< only digests of the same format are compared; it may differ during an upgrade
  };

  uint64_t slot_out = 0;             ///< the compared states have all lower slots; 0 if no replica has delivered a digest
  std::vector<replica> replicas;     ///< those that have delivered a digest
  std::vector<std::string> problems; ///< empty if all replicas have taken part, and no two of them differ
};

} // namespace synod
