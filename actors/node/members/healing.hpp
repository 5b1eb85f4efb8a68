// Replaces members that have lost their data directories.
#pragma once

#include "synod/actors/node/members/change_requests.hpp"

namespace synod {

/// The facts about a disconnected member and a joiner of its name.
struct successor_facts {
  bool is_alike;          ///< the joiner announces the member's address and roles
  bool was_dialled;       ///< this node has found the joiner at the member's address; any process can announce an address
  bool has_voted_as_copy; ///< a replacement would end the alarm older-copy-voted
  bool is_too_soon;       ///< this node has seen a replacement of that name within `cluster::healing_interval`
  bool awaits_snapshots;  ///< of the previous change
};

/// A node that starts on an empty directory joins with a new id, because the promises of the old id are forgotten. Each member
/// with a replica then proposes to replace the old id with this *successor*. That is an ordinary reconfiguration, so it needs a
/// majority, and is safe even if the old node still runs. The rules below only prevent unwanted replacements.
///
/// Bound: one entry for each member.
class healing {
public:
  struct step {
    std::vector<node_id> to_dial{};
    caf::message proposal{}; ///< for the local replica; may be empty
  };

  /// `tamper` lets the simulator's mutants break a rule. It is null in real nodes.
  explicit healing(spdlog::logger& log, void (*tamper)(successor_facts&) = nullptr) : log_{log}, tamper_{tamper} {}

  /// Call it every second.
  step on_tick(const change_context& node);
  /// Call it when the node learns a later configuration.
  void on_change(const configuration& before, const configuration& after, change_context::time_point now);
  void describe(schema::NodeStatus::Builder status, status_entries& entries) const;

private:
  struct delay {
    bool needs_operator;
    std::string text;
  };

  std::optional<delay> delay_of(const member& old, const member& successor, const change_context& node) const;

  spdlog::logger& log_;
  void (*tamper_)(successor_facts&);
  std::map<std::string, delay> waiting_; // by name, as of the latest tick
  std::map<std::string, change_context::time_point> replaced_at_;
  uint64_t replacements_ = 0;
};

} // namespace synod
