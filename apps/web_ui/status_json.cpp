#include "synod/apps/web_ui/status_json.hpp"

#include "synod/actors/node/health/slot_history.hpp"
#include "synod/actors/role/descriptions/message_description.hpp"
#include "synod/messages/facts.hpp"
#include "synod/messages/status.hpp"

#include <nlohmann/json.hpp>

namespace synod {

namespace {

using nlohmann::json;

std::string dumped(const json& value) {
  return value.dump(-1, ' ', false, json::error_handler_t::replace);
}

/// Returns the number of writes, their total time, and the counts of the buckets up to the last one in use.
json writes_of(schema::Histogram::Reader times) {
  std::vector<uint64_t> counts;
  for (auto count : times.getCounts())
    counts.push_back(count);
  while (!counts.empty() && counts.back() == 0)
    counts.pop_back();
  return {{"us", times.getSumNs() / 1000}, {"buckets", counts}};
}

/// A waiting node has no links, so it cannot ask for a status. Its polls show which other nodes wait too, and which ones run.
std::string_view state_of(const std::string& name, reports_ref reports) {
  for (auto& report : reports)
    if (report.status && report.node.name == name)
      return report.status->getStanding() == schema::Standing::RUNNING ? "up" : "waiting";
  for (auto& report : reports)
    for (auto polled : report.status ? report.status->getPolled() : capnp::List<schema::NodeStatus::Polled>::Reader{})
      if (polled.getNode() == name.c_str())
        return polled.getStanding() == schema::Standing::RUNNING ? "unknown" : "waiting";
  return "down";
}

json node_json(const node_report& from, reports_ref reports) {
  json node{{"name", from.node.name},
            {"roles", from.node.roles},
            {"reached", static_cast<bool>(from.status)},
            {"state", state_of(from.node.name, reports)}};
  if (!from.status)
    return node;
  auto health = from.status->getHealth();
  node.update({{"uptime_ms", from.status->getUptimeMs()},
               {"no_reads", why_unready(health)},
               {"no_writes", why_unready(health, true)},
               {"connected", json::array()}});
  for (auto link : from.status->getConnections())
    if (link.getUp())
      node["connected"].push_back(link.getNode().cStr());
  if (from.answers("leader"))
    node["mode"] = state_text(from.leader());
  for (auto [key, value] : {std::pair{"ballot", from.leader().getBallot()}, {"promised", from.acceptor().getBallot()}})
    if (value.getLeader() != 0)
      node[key] = ballot_in(reports, ballot_of(value));
  if (from.answers("replica"))
    node.update({{"slot_out", from.replica().getSlotOut()}, {"performed", from.replica().getCommandsPerformed()}});
  if (from.answers("gateway"))
    node["writes"] = writes_of(from.gateway().getWriteDurations());
  return node;
}

} // namespace

std::string health_json(reports_ref reports, const cluster& config, const std::string& own) {
  json sample{{"own", own}, {"nodes", json::array()}, {"problems", json::array()}, {"bounds_us", latency_histogram::bounds_us}};
  for (auto& report : reports)
    sample["nodes"].push_back(node_json(report, reports));
  for (auto& [code, node, text, peer, is_consequence] :
       problems_of(reports, static_cast<uint64_t>(config.options_of("replica").number("window"))))
    if (!is_consequence && (code != "not-reached" || state_of(node, reports) == "down"))
      sample["problems"].push_back({{"code", code}, {"node", node}, {"text", text}});
  if (auto count = failures_tolerated(reports))
    sample["tolerated"] = *count;
  return dumped(sample);
}

std::string slot_json(uint64_t slot, reports_ref reports) {
  json history{{"slot", slot}, {"events", json::array()}, {"unknown", unknown_in(slot, reports)}};
  if (auto chosen = chosen_in(reports))
    history.update(
      {{"ballot", ballot_in(reports, chosen->under)}, {"commands", chosen->value ? chosen->value->getCommands().cStr() : ""}});
  for (auto& [ms, node, role, text] : moments_of(reports))
    history["events"].push_back({{"ms", ms}, {"actor", fmt::format("{} {}", role, node)}, {"text", text}});
  return dumped(history);
}

std::string quoted_json(const std::string& text) {
  return dumped(text);
}

} // namespace synod
