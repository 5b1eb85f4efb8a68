#include "explain.hpp"

#include "synod/actors/role/internal/recent_slots.hpp"
#include "table.hpp"

#include <nlohmann/json.hpp>
#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod::ctl {

namespace {

constexpr auto remembered = recent_slots<int>::max_entries;

/// The known facts about the decided value of a slot.
struct chosen_value {
  std::string ballot; // empty if no node reports a decision
  int64_t proposer = 0;
  std::optional<int64_t> requests;
  std::optional<int64_t> bytes;
  std::optional<std::string> commands;
};

/// Fills missing fields from the report of a role. An acceptor's report is valid only if its pvalue has the deciding ballot.
void complete(chosen_value& value, const node_report& from, const std::string& role) {
  if (value.proposer == 0)
    value.proposer = number_of(from, role, "proposer").value_or(0);
  if (!value.requests)
    value.requests = number_of(from, role, "requests");
  if (!value.bytes)
    value.bytes = number_of(from, role, "bytes");
  if (!value.commands)
    value.commands = text_of(from, role, "commands");
}

/// Uses the ballot of any decision that a leader or a replica reports. If the slot was decided under several ballots, all of them
/// have the same value (C2).
chosen_value chosen_in(const std::vector<node_report>& reports) {
  chosen_value value;
  for (auto& report : reports)
    if (value.ballot.empty() && number_of(report, "leader", "decided at ms"))
      value.ballot = text_of(report, "leader", "ballot").value_or("");
  for (auto& report : reports)
    if (value.ballot.empty() && number_of(report, "replica", "performed at ms"))
      value.ballot = text_of(report, "replica", "ballot").value_or("");
  if (value.ballot.empty())
    return value;
  for (auto& report : reports)
    if (number_of(report, "replica", "performed at ms"))
      complete(value, report, "replica");
  for (auto& report : reports)
    if (text_of(report, "acceptor", "ballot") == value.ballot)
      complete(value, report, "acceptor");
  return value;
}

/// Returns the name of the node with this id, or a placeholder if that node was not asked.
std::string name_of(int64_t id, const std::vector<node_report>& reports) {
  for (auto& report : reports)
    if (report.node.id == id)
      return report.node.name;
  return id == 0 ? "unknown" : fmt::format("id {}", id);
}

struct event {
  int64_t ms;
  std::string node;
  std::string role;
  std::string text;
};

void note(std::vector<event>& to, const node_report& from, const std::string& role, const char* entry, std::string text) {
  if (auto when = number_of(from, role, entry))
    to.push_back({*when, from.node.name, role, std::move(text)});
}

std::vector<event> events_of(const std::vector<node_report>& reports) {
  std::vector<event> all;
  for (auto& report : reports) {
    note(all, report, "leader", "proposed at ms",
         fmt::format("starts a commander under {}, for the proposal of {}", cell(text_of(report, "leader", "ballot")),
                     name_of(number_of(report, "leader", "proposer").value_or(0), reports)));
    note(all, report, "leader", "decided at ms", "decided: a quorum has accepted");
    note(all, report, "acceptor", "accepted at ms", "accepts under " + cell(text_of(report, "acceptor", "last ballot")));
    note(all, report, "acceptor", "durable at ms", "vote is durable, sends p2b");
    note(all, report, "replica", "decision received at ms", "receives the decision");
    note(all, report, "replica", "performed at ms", "performs the commands");
  }
  std::stable_sort(all.begin(), all.end(), [](auto& a, auto& b) { return a.ms < b.ms; });
  return all;
}

/// Returns why an acceptor's report is incomplete, or `nullopt` if it is complete.
std::optional<std::string> unknown_of_acceptor(const node_report& from) {
  auto state = text_of(from, "acceptor", "state").value_or("");
  auto when_known = number_of(from, "acceptor", "accepted at ms").has_value();
  auto first_kept = number_of(from, "acceptor", "first kept slot").value_or(0);
  if (state == "truncated")
    return fmt::format(
      "has truncated the slot (its first kept slot is {}), because f+1 replicas store the result durably; it no longer has "
      "the value{}",
      first_kept, when_known ? "" : " or the time of its vote");
  if (state == "nothing accepted")
    return "has accepted no pvalue for the slot";
  if (state == "accepted, not durable yet")
    return "has accepted a pvalue that is not durable yet";
  if (!when_known)
    return fmt::format("has a vote under {} in its log; it keeps times only for the last {} slots since its start",
                       cell(text_of(from, "acceptor", "ballot")), remembered);
  return std::nullopt;
}

/// Returns why a replica's report is incomplete, or `nullopt` if it is complete.
std::optional<std::string> unknown_of_replica(const node_report& from, uint64_t slot) {
  auto slot_out = static_cast<uint64_t>(number_of(from, "replica", "slot_out").value_or(1));
  if (slot >= slot_out)
    return fmt::format("has not performed the slot: its slot_out is {}", slot_out);
  if (!number_of(from, "replica", "performed at ms"))
    return fmt::format(
      "has performed the slot or loaded a later snapshot; it keeps times only for the last {} slots since its start", remembered);
  if (!number_of(from, "replica", "decision received at ms"))
    return "did not receive the decision from a leader; it learned the value from acceptors";
  return std::nullopt;
}

std::vector<std::string> unknown_in(uint64_t slot, const std::vector<node_report>& reports, const chosen_value& chosen) {
  std::vector<std::string> all;
  auto say = [&](const node_report& of, const char* role, const std::optional<std::string>& text) {
    if (text)
      all.push_back(fmt::format("The {} of node {} {}.", role, of.node.name, *text));
  };
  auto led = false;
  for (auto& report : reports) {
    if (!report.status) {
      all.push_back(
        fmt::format("Node {} at {} is unreachable: {}.", report.node.name, to_string(report.node.address), report.problem));
      continue;
    }
    led |= number_of(report, "leader", "proposed at ms").has_value();
    if (role_of(report, "acceptor"))
      say(report, "acceptor", unknown_of_acceptor(report));
    if (role_of(report, "replica"))
      say(report, "replica", unknown_of_replica(report, slot));
  }
  if (!led)
    all.push_back(
      fmt::format("No leader has a record of the slot; a leader records its last {} proposals since its start.", remembered));
  if (!chosen.ballot.empty() && !chosen.commands)
    all.push_back("The commands are unknown, because no acceptor reported the decided value.");
  return all;
}

} // namespace

nlohmann::json explain_json(uint64_t slot, const std::vector<node_report>& reports) {
  auto chosen = chosen_in(reports);
  nlohmann::json result{{"slot", slot}, {"chosen", nullptr}, {"nodes", nlohmann::json::array()}};
  if (!chosen.ballot.empty()) {
    auto& to = result["chosen"] = {{"ballot", chosen.ballot}};
    if (chosen.proposer != 0)
      to["proposer"] = name_of(chosen.proposer, reports);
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
                      name_of(chosen.proposer, reports));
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
