// The data of the web UI that every node serves.
#pragma once

#include "synod/actors/node/health/node_report.hpp"
#include "synod/apps/web_ui/static_source.hpp"
#include "synod/apps/web_ui/steps/recorder.hpp"

#include <chrono>
#include <memory>
#include <vector>

namespace synod {

/// Asks all members for their status, and keeps the samples as frames. It also asks them for the history of a slot. The data
/// has no keys or values.
///
/// An operator opens the web UI after an alert, so an outage is sampled also without a viewer. The health of the own node reveals
/// its start at no cost for the network. A healthy cluster without a viewer is not sampled.
///
/// Bounds: one sample in each `sample_interval`, or in each `unviewed_interval` without a viewer; `max_samples` of them are kept.
/// At most `max_histories` slots are asked for at a time; further requests get the status 429.
class health_source : public static_source {
public:
  static constexpr std::chrono::seconds sample_interval{1};
  static constexpr std::chrono::seconds unviewed_interval{2};
  /// After the latest change. Further samples of a lasting outage would only replace those of its start.
  static constexpr std::chrono::minutes max_unviewed_time{10};
  static constexpr std::chrono::seconds idle_time{10}; ///< without a request; then the viewer has left
  static constexpr auto answer_timeout = timing::status_timeout + std::chrono::milliseconds{500};
  static constexpr size_t max_samples = 3600;
  static constexpr size_t max_histories = 4;
  static constexpr size_t max_response_bytes = 512u << 10; ///< and one further frame

  explicit health_source(std::shared_ptr<const cluster> config, steps::limits bounds = {.frames = max_samples});

  std::string about() const override;
  void serve(const context& port, const http::request& received, const responder& respond) override;
  void on_tick(const context& port) override;

protected:
  /// Returns the time since the start of the web UI.
  std::chrono::nanoseconds elapsed() const { return std::chrono::steady_clock::now() - started_at_; }
  void sample(const context& port, std::chrono::seconds interval = sample_interval);

  std::shared_ptr<const cluster> config_;
  steps::recorder recorder_;

private:
  using reports_handler = std::function<void(const std::vector<node_report>&)>;

  void watch_own_health(const context& port);
  void serve_history(const context& port, std::optional<uint64_t> slot, const responder& respond);
  void ask_members(const context& port, std::optional<uint64_t> slot, const reports_handler& then) const;
  std::vector<node_report> reports_of(const std::vector<message<schema::NodeStatus>>& answers) const;

  std::chrono::steady_clock::time_point started_at_ = std::chrono::steady_clock::now();
  std::chrono::nanoseconds viewed_until_{0};
  std::optional<std::chrono::nanoseconds> sampled_at_ = -unviewed_interval; // `nullopt` while a sample is in flight
  std::optional<std::chrono::nanoseconds> watched_at_ = -sample_interval;   // likewise for the own node's health
  std::string own_health_;                                                  // its parts that an outage changes
  std::chrono::nanoseconds changed_at_{0};                                  // when that health has changed
  bool needs_sample_ = false; // that health has changed, or the latest sample shows an outage
  size_t histories_ = 0;      // in flight
};

} // namespace synod
