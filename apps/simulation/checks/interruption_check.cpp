#include "synod/apps/simulation/checks/interruption_check.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod::simulation {

std::optional<std::string> interruption_check::on_attempt(const std::string& replica, const std::string& key, bool finishes) {
  if (auto known = outcomes_.find(key); known != outcomes_.end() && known->second.has_failed)
    return fmt::format("replica {} runs the command for {}, which has failed at {}", replica, key, known->second.witness);
  return finishes ? record(key, {false, "replica " + replica}) : std::nullopt;
}

std::optional<std::string> interruption_check::on_slot(const std::string& replica, const std::vector<std::string>& all,
                                                       const std::vector<std::string>& performed) {
  for (auto& key : all)
    if (auto problem = record(key, {!std::ranges::contains(performed, key), "replica " + replica}))
      return problem;
  return std::nullopt;
}

std::optional<std::string> interruption_check::on_reply(const std::string& key, bool has_failed) {
  return record(key, {has_failed, "its client"});
}

std::optional<std::string> interruption_check::record(const std::string& key, outcome seen) {
  auto& first = outcomes_.try_emplace(key, seen).first->second;
  if (first.has_failed == seen.has_failed)
    return std::nullopt;
  return fmt::format("the command for {} has failed at {}, but was performed at {}", key,
                     (seen.has_failed ? seen : first).witness, (seen.has_failed ? first : seen).witness);
}

} // namespace synod::simulation
