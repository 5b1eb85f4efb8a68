// The history of a slot, merged from the answers of all nodes, for synod-ctl explain and the page.
#pragma once

#include "synod/actors/node/health/node_report.hpp"

#include <vector>

namespace synod {

/// The known facts about the decided value of a slot.
struct chosen_value {
  std::string ballot; // empty if no node reports a decision
  int64_t proposer = 0;
  std::optional<int64_t> requests;
  std::optional<int64_t> bytes;
  std::optional<std::string> commands;
};

struct slot_event {
  int64_t ms; ///< since 1970, by the node's own clock
  std::string node;
  std::string role;
  std::string text;
};

chosen_value chosen_in(const std::vector<node_report>& reports);

/// Returns the events in the order of their times.
std::vector<slot_event> events_of(const std::vector<node_report>& reports);

/// Returns one sentence for each reason why the history is incomplete.
std::vector<std::string> unknown_in(uint64_t slot, const std::vector<node_report>& reports, const chosen_value& chosen);

/// Returns the name of the node with this id, or a placeholder if that node was not asked.
std::string proposer_name(int64_t id, const std::vector<node_report>& reports);

} // namespace synod
