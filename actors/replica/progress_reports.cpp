#include "synod/actors/replica/progress_reports.hpp"

#include <spdlog/spdlog.h>

namespace synod {

progress_reports::progress_reports(environment& host, const replicated_state& state, uint64_t window, option_values file_options)
  : host_{host}, state_{state}, window_{window}, file_options_{std::move(file_options)} {
  if (!state.members.empty())
    configuration_ = state.members.latest().number();
}

progress_reports::news progress_reports::take_news(slot_gap gap, bool is_loading, time_point now) {
  auto has_state = !state_.members.empty();
  if (now >= next_repetition_) {
    next_repetition_ = now + std::chrono::seconds{1};
    repeat(news::configuration);
    if (has_state)
      memory_.check_settings(state_.machine.memory());
    if (!file_options_.empty() && state_.version.is_set() && gap.missing() == 0)
      log_changed_options();
  }
  if (!has_state)
    return is_loading ? std::exchange(due_, news::none) : news::none;
  if (std::exchange(reported_slot_out_, gap.slot_out) != gap.slot_out)
    repeat(news::progress);
  if (auto lags = gap.missing() >= window_; std::exchange(has_reported_lagging_, lags) != lags) {
    repeat(news::progress);
    events_.changed(lags ? "lagging" : "within the window",
                    lags ? "at least WINDOW slots are missing" : "fewer than WINDOW slots are missing",
                    {{"slot_out", gap.slot_out}, {"missing", gap.missing()}});
  }
  return std::exchange(due_, news::none);
}

bool progress_reports::take_configuration() {
  auto& members = state_.members;
  if (members.empty() || members.latest().number() == configuration_)
    return false;
  configuration_ = members.latest().number();
  host_.log().info("replica: configuration {} applies from slot {}", *configuration_, members.latest_from());
  events_.changed("reconfigured", "a configuration was decided",
                  {{"number", *configuration_}, {"first_slot", members.latest_from()}});
  repeat(news::configuration);
  return true;
}

bool progress_reports::take_engine() {
  if (std::exchange(engine_, state_.engine) == state_.engine)
    return false;
  if (engine_.is_released())
    host_.log().warn("replica: the engine is released, so writes are refused until the version is raised");
  else
    host_.log().info("replica: writes use the engine {} {}", state_.machine.traits().engine.name, engine_text(engine_.version));
  repeat(news::progress);
  return true;
}

void progress_reports::log_version(slot_number slot) {
  if (auto before = std::exchange(version_, state_.version); version_ != before && before.is_set())
    host_.log().info("replica: version {} is in use from slot {}", to_string(state_.version), slot);
}

/// The state machine's options may change by a command or with a snapshot. An operator who edits the file must learn that.
void progress_reports::log_changed_options() {
  for (auto& [name, value] : state_.machine.changeable_options())
    if (auto in_file = file_options_.find(name);
        in_file != file_options_.end() && std::exchange(logged_options_[name], value) != value && in_file->second != value)
      host_.log().info("replica: {0} of the node's settings is ignored, because it gives only the first value of a replicated "
                       "setting: in_use={1} file={2}",
                       name, value, in_file->second);
}

} // namespace synod
