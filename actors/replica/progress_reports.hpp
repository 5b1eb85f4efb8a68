// Decides when a replica reports changes of its state.
#pragma once

#include "synod/actors/replica/catch_up/catch_up.hpp"
#include "synod/actors/replica/memory_watch.hpp"
#include "synod/actors/replica/state/execution.hpp"
#include "synod/actors/role/environment.hpp"

namespace synod {

/// Remembers the slot_out, configuration and options that leaders, the node actor and the log know. Performed is due after
/// each change. It is also repeated every second, because a lost report would leave a leader in an old configuration.
class progress_reports {
public:
  using time_point = backoff::time_point;
  using option_values = std::map<std::string, int64_t>;

  enum class news {
    none,
    progress,
    configuration, ///< every leader needs it, because its local replica may be lagging
  };

  /// `host` and `state` must outlive this object.
  progress_reports(environment& host, const replicated_state& state, uint64_t window, option_values file_options);

  /// Returns the reason to send Performed now. A replica without a state reports only that it is loading.
  news take_news(slot_gap gap, bool is_loading, time_point now);
  /// Makes a report due, for a peer that has just connected.
  void repeat(news what) { due_ = std::max(due_, what); }
  /// Call periodically. The node must learn of a lost leader at once, so that its gateway can use another replica.
  void note_leader(bool is_alive) {
    if (std::exchange(reported_leader_, is_alive) != is_alive)
      repeat(news::progress);
  }
  /// Makes a report due if either value has changed.
  void note_condition(schema::ReplicaCondition condition, uint32_t lag_ms) {
    if (std::pair present{condition, lag_ms}; std::exchange(reported_condition_, present) != present)
      repeat(news::progress);
  }
  /// Returns true once for each newly decided configuration.
  bool take_configuration();
  /// Likewise for the engine.
  bool take_engine();
  /// Returns the number of that configuration.
  uint64_t configuration() const { return configuration_.value_or(0); }
  /// Logs if `slot` has raised the version.
  void log_version(slot_number slot);
  /// Call after loading a snapshot, whose version was raised in an unknown slot.
  void on_loaded() {
    version_ = state_.version;
    repeat(news::configuration);
  }
  const memory_watch& memory() const { return memory_; }

private:
  void log_changed_options();

  environment& host_;
  event_reporter events_{host_, "replica"};
  memory_watch memory_{host_};
  const replicated_state& state_;
  cluster_version version_ = state_.version;
  engine_choice engine_;
  uint64_t window_;
  option_values file_options_;
  option_values logged_options_ = file_options_;
  std::optional<uint64_t> configuration_;
  news due_ = news::configuration;
  time_point next_repetition_{};
  slot_number reported_slot_out_ = 0;
  std::pair<schema::ReplicaCondition, uint32_t> reported_condition_{};
  bool has_reported_lagging_ = false;
  bool reported_leader_ = false;
};

} // namespace synod
