// Replaces members that have lost their data directories.
#pragma once

#include "synod/actors/node/members/change_requests.hpp"

namespace synod {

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

  explicit healing(spdlog::logger& log) : log_{log} {}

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
  std::map<std::string, delay> waiting_; // by name, as of the latest tick
  std::map<std::string, change_context::time_point> replaced_at_;
  uint64_t replacements_ = 0;
};

} // namespace synod
