// The part of the node actor that follows and changes the members.
#pragma once

#include "synod/actors/node/actor/node_part.hpp"

namespace synod {

/// Owns the live membership of a node. Stores later configurations, proposes changes for synod-ctl and for `healing`, and stops a
/// removed node when the cluster does not need it.
class node_members : node_part {
public:
  /// Calls `on_stored` whenever the known configurations have become durable.
  node_members(node_actor::base& actor, const node_actor_options& options, std::function<void()> on_stored)
    : node_part{actor, options}, on_stored_{std::move(on_stored)} {
    *options.host->is_member() = known_.is_member(options.self);
  }

  const membership& known() const { return known_; }
  /// Returns the cluster with its current members.
  const std::shared_ptr<const cluster>& config() const { return config_; }
  const node_description& self() const { return *config_->find(options_.self); }
  /// Returns the local replica's latest report, or null before the first one.
  const message<schema::Performed>& last_report() const { return last_report_; }
  /// Returns `leader.preferred` of the cluster file as it was last read.
  const std::string& preferred_leader() const { return next_file_->preferred_leader(); }
  /// Returns whether this node applies `preferred_leader`, and reads the file again to follow its edits.
  bool follows_preference() const { return options_.file->group || !options_.file->preferred_leader().empty(); }
  /// Returns whether the cluster needs that node. A removed acceptor votes until the next configuration applies.
  bool is_needed(node_id other) const;

  /// Adopts these configurations if they are later than the known ones. Returns whether they were; then call `store`.
  bool learn(const configurations& reported);
  /// Stores the configurations. A full disk only postpones this, because the node would learn them again after a crash.
  void store();
  /// Keeps the local replica's report. Returns whether it names another leader than the previous one.
  bool note_report(const message<schema::Performed>& reported);
  void on_durable(schema::Durable::Reader reported);
  /// Takes the next step of an operator's change, and returns the reply for synod-ctl.
  message<schema::ChangeState> on_change(const message<schema::Change>& requested, const change_context& knowledge);

  // Call these four every second.
  void retry_store();
  healing::step next_healing_step(const change_context& knowledge) { return healing_.on_tick(knowledge); }
  void leave_if_not_needed();
  /// Deletes data that was set aside, and checks whether the operator has corrected a cluster file that differs from the members.
  void check_files();

  void describe(schema::NodeStatus::Builder status, status_entries& entries, const change_context& knowledge) const;

private:
  std::function<void()> on_stored_;
  membership known_ = options_.members;
  std::shared_ptr<const cluster> config_ = std::make_shared<const cluster>(known_.now(*options_.file, options_.self));
  healing healing_{*options_.log};
  caf::actor_clock::time_point awaited_until_{};             // synod-ctl may ask again until then, so a removed node stays
  message<schema::Performed> last_report_;                   // the local replica's latest report
  caf::actor_clock::time_point learned_at_{};                // when this node learned the latest configuration
  bool retry_store_ = false;                                 // the disk was full; store the members again on the next tick
  std::shared_ptr<const cluster> next_file_ = options_.file; // the cluster file as the next start will find it
  uint64_t file_read_in_ = 0;                                // the latest configuration when that file was read
  caf::actor_clock::time_point file_read_at_ = actor_.clock().now();
  bool is_reading_file_ = false;
  bool has_previous_ = options_.has_previous;
};

} // namespace synod
