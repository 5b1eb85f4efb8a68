// A request of synod-ctl, from its checks to its result.
#pragma once

#include "synod/actors/node/links/link_table.hpp"

namespace synod {

/// A node's knowledge at the moment when synod-ctl polls it.
struct change_context {
  using time_point = link_table::time_point;

  const cluster& config; ///< with the current members
  const node_description& self;
  const membership& members;
  const link_table& links;
  spdlog::logger& log;
  time_point now{};
  message<schema::Performed> report{};   ///< the local replica's latest report; null before the first one
  std::optional<time_point> last_read{}; ///< when the latest read that the local replica has answered was sent
  cluster_version newest{};              ///< the newest version that this program supports

  node_set reachable(time_point active_since = {}) const { return links.reachable(active_since, now); }
  slot_number slot_out() const { return report ? report->getBelow() : 1; }
  bool latest_applies() const { return report && slot_out() >= members.all().latest_from(); }
  cluster_version version_in_use() const { return report ? cluster_version::of(*report) : cluster_version{}; }
  uint64_t window() const { return static_cast<uint64_t>(config.options_of("replica").number("window")); }
};

/// Changes the members, raises the version in use, or moves the leader. Makes progress only when synod-ctl polls, so an abandoned
/// change is never proposed later.
class pending_change {
public:
  using time_point = link_table::time_point;
  using outcome = schema::ChangeState::Outcome;

  /// `decided` resumes a change whose configuration is already decided.
  pending_change(message<schema::Change> requested, time_point now, std::optional<configuration> decided = {})
    : requested_{std::move(requested)}, started_at_{now}, proposed_{std::move(decided)} {}

  /// Takes the next step. Returns a message for the local leader (move-leader) or the local replica, or an empty message.
  caf::message advance(const change_context& node);

  schema::Change::Reader requested() const { return *requested_; }
  bool is_waiting() const { return outcome_ == outcome::WAITS; }
  bool is_decided(const membership& members) const { return proposed_ && proposed_->number() <= members.number(); }
  /// Returns the reply to synod-ctl.
  message<schema::ChangeState> state() const;

private:
  static constexpr std::chrono::seconds grace_period{5}; // Time for a node that has just started to connect or catch up.
  static constexpr std::chrono::milliseconds retry_interval{500};

  void choose_configuration(const change_context& node);
  void resume_removal(const change_context& node, configuration earlier);
  void check_and_choose(const change_context& node, configuration next);
  std::optional<configuration> earlier_removal(const change_context& node) const;
  void propose(const change_context& node);
  void await_effect(const change_context& node);
  void move_leader(const change_context& node);
  void raise_version(const change_context& node);

  bool is_patient(const change_context& node) const { return node.now - started_at_ < grace_period; }
  void wait(std::string text) { text_ = std::move(text); }
  void wait_or_refuse(const change_context& node, const std::string& why);
  void finish(outcome result, std::string text);

  message<schema::Change> requested_;
  time_point started_at_;
  std::optional<configuration> proposed_;
  cluster_version raised_to_{}; // the version that was proposed
  time_point retry_at_{};       // when to repeat the proposal
  outcome outcome_ = outcome::WAITS;
  std::string text_;
  caf::message to_send_; // the result of the current `advance`
};

} // namespace synod
