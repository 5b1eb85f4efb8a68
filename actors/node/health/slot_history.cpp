#include "synod/actors/node/health/slot_history.hpp"

#include "synod/actors/role/internal/recent_slots.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

namespace {

constexpr auto remembered_slots = recent_slots<int>::max_entries;

/// Fills missing fields from the report of a role. An acceptor's report is valid only if its pvalue has the deciding ballot.
void complete_from(chosen_value& value, const node_report& from, const std::string& role) {
  if (value.proposer == 0)
    value.proposer = number_of(from, role, "proposer").value_or(0);
  if (!value.requests)
    value.requests = number_of(from, role, "requests");
  if (!value.bytes)
    value.bytes = number_of(from, role, "bytes");
  if (!value.commands)
    value.commands = text_of(from, role, "commands");
}

void note_time(std::vector<slot_event>& to, const node_report& from, const std::string& role, const char* entry,
               std::string text) {
  if (auto when = number_of(from, role, entry))
    to.push_back({*when, from.node.name, role, std::move(text)});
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
                       text_of(from, "acceptor", "ballot").value_or(""), remembered_slots);
  return std::nullopt;
}

/// Returns why a replica's report is incomplete, or `nullopt` if it is complete.
std::optional<std::string> unknown_of_replica(const node_report& from, uint64_t slot) {
  auto slot_out = static_cast<uint64_t>(number_of(from, "replica", "slot_out").value_or(1));
  if (slot >= slot_out)
    return fmt::format("has not performed the slot: its slot_out is {}", slot_out);
  if (!number_of(from, "replica", "performed at ms"))
    return fmt::format(
      "has performed the slot or loaded a later snapshot; it keeps times only for the last {} slots since its start",
      remembered_slots);
  if (!number_of(from, "replica", "decision received at ms"))
    return "did not receive the decision from a leader; it learned the value from acceptors";
  return std::nullopt;
}

} // namespace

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
      complete_from(value, report, "replica");
  for (auto& report : reports)
    if (text_of(report, "acceptor", "ballot") == value.ballot)
      complete_from(value, report, "acceptor");
  return value;
}

std::string proposer_name(int64_t id, const std::vector<node_report>& reports) {
  for (auto& report : reports)
    if (report.node.id == id)
      return report.node.name;
  return id == 0 ? "unknown" : fmt::format("id {}", id);
}

std::vector<slot_event> events_of(const std::vector<node_report>& reports) {
  std::vector<slot_event> all;
  for (auto& report : reports) {
    note_time(all, report, "leader", "proposed at ms",
              fmt::format("starts a commander under {}, for the proposal of {}", text_of(report, "leader", "ballot").value_or(""),
                          proposer_name(number_of(report, "leader", "proposer").value_or(0), reports)));
    note_time(all, report, "leader", "decided at ms", "decided: a quorum has accepted");
    note_time(all, report, "acceptor", "accepted at ms",
              "accepts under " + text_of(report, "acceptor", "last ballot").value_or(""));
    note_time(all, report, "acceptor", "durable at ms", "vote is durable, sends p2b");
    note_time(all, report, "replica", "decision received at ms", "receives the decision");
    note_time(all, report, "replica", "performed at ms", "performs the commands");
  }
  std::stable_sort(all.begin(), all.end(), [](auto& a, auto& b) { return a.ms < b.ms; });
  return all;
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
    all.push_back(fmt::format("No leader has a record of the slot; a leader records its last {} proposals since its start.",
                              remembered_slots));
  if (!chosen.ballot.empty() && !chosen.commands)
    all.push_back("The commands are unknown, because no acceptor reported the decided value.");
  return all;
}

} // namespace synod
