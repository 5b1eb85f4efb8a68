#include "synod/actors/page/page_json.hpp"

#include "synod/actors/node/health/slot_history.hpp"
#include "synod/actors/role/internal/message_description.hpp"
#include "synod/messages/status.hpp"

#include <nlohmann/json.hpp>

namespace synod {

namespace {

using nlohmann::json;

std::string dumped(const json& value) {
  return value.dump(-1, ' ', false, json::error_handler_t::replace);
}

cluster names_in(reports_ref reports) {
  cluster names;
  for (auto& report : reports)
    names.nodes.push_back(report.node);
  return names;
}

/// Returns the number of writes, their total time, and the counts of the buckets up to the last one in use.
json writes_of(schema::Entry::Histogram::Reader times) {
  std::vector<uint64_t> counts;
  for (auto count : times.getCounts())
    counts.push_back(count);
  while (!counts.empty() && counts.back() == 0)
    counts.pop_back();
  return {{"us", times.getSumNs() / 1000}, {"buckets", counts}};
}

json node_json(const node_report& from, const cluster& names) {
  json node{{"name", from.node.name}, {"roles", from.node.roles}, {"reached", static_cast<bool>(from.status)}};
  if (!from.status)
    return node;
  auto health = from.status->getHealth();
  node.update({{"uptime_ms", from.status->getUptimeMs()},
               {"no_reads", health.getNoReads().cStr()},
               {"no_writes", health.getNoWrites().cStr()},
               {"connected", json::array()}});
  for (auto link : from.status->getConnections())
    if (link.getUp())
      node["connected"].push_back(link.getNode().cStr());
  for (auto [key, role, entry] :
       {std::tuple{"mode", "leader", "state"}, {"ballot", "leader", "ballot"}, {"promised", "acceptor", "ballot"}})
    if (auto text = with_short_ballots(text_of(from, role, entry).value_or("none"), &names); text != "none")
      node[key] = text;
  for (auto [key, entry] : {std::pair{"slot_out", "slot_out"}, {"performed", "commands performed"}})
    if (auto number = number_of(from, "replica", entry))
      node[key] = *number;
  if (auto times = entry_of(from, "gateway", "write duration"))
    node["writes"] = writes_of(times->getHistogram());
  return node;
}

} // namespace

std::string health_json(reports_ref reports, const cluster& config) {
  json sample{{"nodes", json::array()}, {"problems", json::array()}, {"bounds_us", latency_histogram::bounds_us}};
  auto names = names_in(reports);
  for (auto& report : reports)
    sample["nodes"].push_back(node_json(report, names));
  for (auto& [code, node, text] : problems_of(reports, static_cast<uint64_t>(config.options_of("replica").number("window"))))
    sample["problems"].push_back({{"code", code}, {"node", node}, {"text", text}});
  if (auto count = failures_tolerated(reports))
    sample["tolerated"] = *count;
  return dumped(sample);
}

std::string slot_json(uint64_t slot, reports_ref reports) {
  auto names = names_in(reports);
  auto chosen = chosen_in(reports);
  json history{{"slot", slot}, {"events", json::array()}, {"unknown", json::array()}};
  if (!chosen.ballot.empty())
    history.update({{"ballot", with_short_ballots(chosen.ballot, &names)}, {"commands", chosen.commands.value_or("")}});
  for (auto& [ms, node, role, text] : events_of(reports))
    history["events"].push_back({{"ms", ms}, {"actor", role + " " + node}, {"text", with_short_ballots(text, &names)}});
  for (auto& sentence : unknown_in(slot, reports, chosen))
    history["unknown"].push_back(with_short_ballots(sentence, &names));
  return dumped(history);
}

std::string quoted_json(const std::string& text) {
  return dumped(text);
}

} // namespace synod
