#include "synod/apps/control/compare.hpp"

#include "synod/apps/control/table.hpp"
#include "synod/apps/library/admin/comparison.hpp"
#include "synod/apps/library/command_line/command_line.hpp"

#include <nlohmann/json.hpp>

#include <iostream>
#include <set>

namespace synod::ctl {

int compare_states(const cluster& file, bool json) {
  auto found = compare_replicas(file, {.patience{}, .on_wait = [](auto& text) { std::cerr << text << std::endl; }});
  table rows{{{"replica", false}, {"digest", false}, {"format", false}}};
  auto listed = nlohmann::json::array();
  std::set<std::string> formats;
  for (auto& [node, digest, format] : found.replicas) {
    rows.add({node, digest, format});
    listed.push_back({{"node", node}, {"digest", digest}, {"format", format}});
    formats.insert(format);
  }
  if (json) {
    std::cout << json_text(nlohmann::json{{"slot_out", found.slot_out}, {"replicas", listed}, {"problems", found.problems}})
              << std::endl;
  } else {
    std::cout << (rows.empty() ? "" : rows.text());
    for (auto& problem : found.problems)
      std::cout << "PROBLEM: " << problem << std::endl;
    if (found.problems.empty() && formats.size() > 1)
      std::cout << "no difference before slot " << found.slot_out << ", but replicas with different formats were not compared\n";
    else if (found.problems.empty())
      std::cout << "all replicas have the same state before slot " << found.slot_out << "\n";
  }
  return found.problems.empty() ? exit_status::clean : exit_status::failed;
}

} // namespace synod::ctl
