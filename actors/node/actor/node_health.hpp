// The part of the node actor that sends probes and reports the node's health.
#pragma once

#include "synod/actors/node/actor/node_links.hpp"
#include "synod/actors/node/health/crash_count.hpp"
#include "synod/actors/node/health/health_history.hpp"
#include "synod/actors/node/health/leader_preference.hpp"

namespace synod {

/// Runs the rounds of probes, and reports their results to the local roles, the peers and the log. `health_probes` finds out what
/// the node can serve, and `health_history` when that is a problem.
class node_health : node_part {
public:
  node_health(node_actor::base& actor, const node_actor_options& options, const node_members& members, const node_links& links);

  /// Returns what the node can serve now.
  message<schema::Health> judge() const;
  /// Returns when the latest read that the local replica has answered was sent, or `nullopt` if there is none.
  std::optional<health_probes::time_point> last_read() const { return probes_.last_read(); }
  std::chrono::milliseconds uptime() const {
    return std::chrono::floor<std::chrono::milliseconds>(actor_.clock().now() - started_);
  }
  const link_watch& watch() const { return probes_.links(); }
  status_entries describe(schema::Health::Reader judged) const;
  void describe_preference(schema::NodeStatus::Builder status, status_entries& to) const;
  void describe_raise(const change_context& node, schema::NodeStatus::Builder status, status_entries& to) const;
  void write_peer_memory(const configuration& members, schema::NodeStatus::Builder to) const {
    probes_.write_peer_memory(members, to);
  }

  /// Sets the timer that leads to `on_probe_timer`. From now on, any end of the process except a clean `stop` counts as a crash.
  void start();
  /// Drops all handles.
  void stop(bool is_clean);
  /// Reports the health without waiting for the end of the round.
  void report_now() { report(judge()); }

  void on_peer(const peer& change);
  /// Notes that another node of this process has started, or has stopped if `actor` is null. Such a node has no link.
  void note_node_in_process(node_id other, const caf::strong_actor_ptr& actor);
  void on_probe_timer();
  void on_highest(schema::Highest::Reader highest) { probes_.on_highest(highest, actor_.clock().now()); }
  void on_probe_read(const message<schema::QueryReplies>& replies);
  void on_performed(const message<schema::Performed>& reported);
  /// Call it every second.
  void raise_version_if_due(const change_context& node);
  void on_health_of_peer(schema::Health::Reader health);
  void on_readiness(const role_readiness& reported);
  void on_stopping(node_id stopping);

private:
  bool defines(const std::string& name, bool role_definition::* flag) const;
  health_probes::time_point running_time() const { return options_.host->running_time(actor_.clock()); }
  node_weaknesses weaknesses() const;
  void store_crashes(uint32_t count);
  void store_release_start();
  automatic_raise::outlook raise_outlook(const change_context& node) const;
  void schedule_round();
  void send_probes();
  void report(const message<schema::Health>& judged);
  void lead_if_preferred(schema::Health::Reader judged);
  void log_majority(bool has_quorum);

  const node_members& members_;
  const node_links& links_;
  std::map<node_id, caf::strong_actor_ptr> in_process_; // the other nodes that run in this process
  health_probes probes_;
  health_probes::time_point round_start_{};
  health_probes::time_point started_ = actor_.clock().now();
  health_history history_;
  crash_count crashes_{options_.crashes};
  automatic_raise raise_{options_.self, options_.start_of_release, options_.file->options_of("replica").flag("hold-version")};
  leader_preference preference_{members_.config()->times()};
  std::optional<leader_info> reported_leader_;
};

} // namespace synod
