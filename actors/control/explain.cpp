#include "synod/actors/control/explain.hpp"

#include "synod/actors/control/table.hpp"
#include "synod/actors/node/health/slot_history.hpp"

#include <nlohmann/json.hpp>
#include <spdlog/fmt/fmt.h>

namespace synod::ctl {

nlohmann::json explain_json(uint64_t slot, const std::vector<node_report>& reports) {
  auto chosen = chosen_in(reports);
  nlohmann::json result{{"slot", slot}, {"chosen", nullptr}, {"nodes", nlohmann::json::array()}};
  if (!chosen.ballot.empty()) {
    auto& to = result["chosen"] = {{"ballot", chosen.ballot}};
    if (chosen.proposer != 0)
      to["proposer"] = proposer_name(chosen.proposer, reports);
    if (chosen.requests)
      to["requests"] = *chosen.requests;
    if (chosen.bytes)
      to["bytes"] = *chosen.bytes;
    if (chosen.commands)
      to["commands"] = *chosen.commands;
  }
  for (auto& report : reports) {
    nlohmann::json node{{"node", report.node.name}, {"reached", static_cast<bool>(report.status)}};
    if (!report.status)
      node["problem"] = report.problem;
    else
      for (auto role : report.status->getRoles()) {
        auto& to = node["roles"][role.getRole().cStr()] = nlohmann::json::object();
        for (auto entry : role.getEntries())
          if (entry.isNumber())
            to[entry.getName().cStr()] = entry.getNumber();
          else
            to[entry.getName().cStr()] = entry.getText().cStr();
      }
    result["nodes"].push_back(std::move(node));
  }
  result["not known"] = unknown_in(slot, reports, chosen);
  return result;
}

std::string explain_text(uint64_t slot, const std::vector<node_report>& reports) {
  auto chosen = chosen_in(reports);
  std::string all;
  if (chosen.ballot.empty()) {
    all = fmt::format("Slot {}: no queried node has a record of a decision.\n", slot);
  } else {
    all = fmt::format("Slot {}: chosen under ballot {}, proposed by node {}.\n", slot, chosen.ballot,
                      proposer_name(chosen.proposer, reports));
    if (chosen.requests && chosen.bytes)
      all += fmt::format("{} request{}, {} bytes{}\n", *chosen.requests, *chosen.requests == 1 ? "" : "s", *chosen.bytes,
                         !chosen.commands           ? ""
                         : chosen.commands->empty() ? ": nothing to perform (a no-op)"
                                                    : ": " + *chosen.commands);
  }
  table rows{{{"when (UTC, each host's own clock)", false}, {"node", false}, {"role", false}, {"event", false}}};
  for (auto& event : events_of(reports))
    rows.add({time_text(event.ms), event.node, event.role, event.text});
  if (!rows.empty())
    all += "\n" + rows.text();
  if (auto unknown = unknown_in(slot, reports, chosen); !unknown.empty()) {
    all += "\n";
    for (auto& sentence : unknown)
      all += sentence + "\n";
  }
  return all;
}

} // namespace synod::ctl
