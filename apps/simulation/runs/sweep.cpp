#include "synod/apps/simulation/runs/sweep.hpp"

#include <algorithm>
#include <map>

namespace synod::simulation {

std::vector<failing_operation> operations_to_sweep(run_options options, const registry& known) {
  std::map<std::pair<std::optional<uint32_t>, disk_operation>, uint64_t> counts;
  options.on_counted = [&](uint32_t host, disk_operation kind, uint64_t count) {
    counts[{host, kind}] = count;
    auto& of_all = counts[{std::nullopt, kind}];
    of_all = std::max(of_all, count);
  };
  run(options, known);
  std::vector<failing_operation> all;
  for (const auto& [target, count] : counts)
    for (uint64_t number = 0; number < count; ++number)
      all.push_back({target.first, target.second, number});
  return all;
}

} // namespace synod::simulation
