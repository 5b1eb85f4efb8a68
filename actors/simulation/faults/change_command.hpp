// An operator's command that changes the members.
#pragma once

#include "synod/actors/simulation/hosts/simulated_host.hpp"

namespace synod::simulation {

/// Polls a node actor with a Change, as synod-ctl does, until the change is done or refused. Asks another member when the node
/// stops. Destroying this object interrupts the command.
class change_command : public std::enable_shared_from_this<change_command> {
public:
  using outcome_type = schema::ChangeState::Outcome;

  /// Starts "add-node NAME", "remove-node NAME", "replace-node NAME [BY]", "set-address NAME PORT" or "raise-version". Asks
  /// `first` if it is not null. Calls `on_done` as soon as synod-ctl would exit with status 0.
  static std::shared_ptr<change_command> run(run_context& context, const std::string& words, simulated_host* first = nullptr,
                                             std::function<void()> on_done = {});

  /// Starts a request that has no such words.
  static std::shared_ptr<change_command> run(run_context& context, message<schema::Change> request,
                                             simulated_host* first = nullptr, std::function<void()> on_done = {});

  bool is_waiting() const { return outcome_ == outcome_type::WAITS; }
  bool is_done() const { return outcome_ == outcome_type::DONE; }

  /// Returns the latest progress report, or the result.
  const std::string& text() const { return text_; }

  /// Returns the name of the member that the command removes or replaces, or an empty string.
  std::string leaving() const;

private:
  change_command(run_context& context, message<schema::Change> request, simulated_host* first, std::function<void()> on_done);

  void poll();
  simulated_host* find_proposer() const;
  void on_state(schema::ChangeState::Reader state);

  run_context& context_;
  message<schema::Change> request_;
  simulated_host* asked_;
  std::function<void()> on_done_;
  uint64_t token_;
  uint64_t configuration_ = 0;
  outcome_type outcome_ = outcome_type::WAITS;
  std::string text_;
};

} // namespace synod::simulation
