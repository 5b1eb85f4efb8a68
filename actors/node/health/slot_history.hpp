// The history of a slot, merged from the answers of all nodes, for synod-ctl explain and the web UI.
#pragma once

#include "synod/actors/node/health/node_report.hpp"

#include <vector>

namespace synod {

/// The known facts about the decided value of a slot.
struct chosen_value {
  ballot under;
  node_id proposer = 0;                                    ///< 0 if unknown
  std::optional<schema::SlotFacts::Value::Reader> value{}; ///< points into the reports

  bool has_commands() const { return value && value->hasCommands(); }
};

struct slot_moment {
  int64_t ms; ///< since 1970, by the node's own clock
  std::string node;
  std::string role;
  std::string text;
};

/// Returns the decided value, or `nullopt` if no node reports a decision.
std::optional<chosen_value> chosen_in(const std::vector<node_report>& reports);

/// Returns the events in the order of their times.
std::vector<slot_moment> moments_of(const std::vector<node_report>& reports);

/// Returns one sentence for each reason why the history is incomplete.
std::vector<std::string> unknown_in(uint64_t slot, const std::vector<node_report>& reports);

/// Returns the name of the node with this id, or a placeholder if that node was not asked.
std::string proposer_name(node_id id, const std::vector<node_report>& reports);

} // namespace synod
