// The data and the controls of synod-dev's web UI.
#pragma once

#include "synod/apps/library/process/web_ui_factory.hpp"
#include "synod/apps/web_ui/health_source.hpp"

#include <deque>

namespace synod {

/// Records the steps of all nodes, sends the viewer's commands, and stops and starts nodes. The results of these actions are
/// frames too, so every viewer sees them. Serve it only on loopback, because frames have keys and values.
///
/// Bounds: `frame_limits`. Each command blocks a thread of its own. Stops and starts run one at a time, in order. With
/// `max_actions` of either kind in flight, further ones get the status 429.
class dev_source : public health_source, public node_observer, public std::enable_shared_from_this<dev_source> {
public:
  static constexpr steps::limits frame_limits{.frames = 50'000, .slots = 512, .steps_per_second = 1000};
  static constexpr size_t max_actions = 8;

  dev_source(std::shared_ptr<const cluster> config, loop_scheduler& loop, cluster_controls controls);

  /// Starts to record the steps of the loop. If `print` is set, it gets them as text. Call it before any node starts.
  void start(std::function<void(const std::string& line)> print);

  void on_start(const node_description& node) override;
  void on_role(const std::string& node, const std::string& role, const caf::actor& spawned) override;
  void on_link(const std::string& node, const std::string& other, bool is_connected) override;
  void on_event(const event& reported) override;
  void on_stop(const std::string& node) override;

  std::string about() const override { return R"({"kind":"dev"})"; }
  void serve(const context& port, const http::request& received, const responder& respond) override;
  void on_tick(const context& port) override;

private:
  using loop_result = std::function<void()>;

  http::response act(const std::string& action, const std::string& node, const std::string& command);
  uint64_t send(const std::string& node, const std::string& command);
  void switch_next_node();
  void run_in_thread(std::function<loop_result()> work, const std::function<void()>& finish);

  loop_scheduler& loop_;
  cluster_controls controls_;
  size_t commands_ = 0;                               // in flight
  std::deque<std::pair<std::string, bool>> switches_; // a node, and whether it should run; the first one is in flight
};

} // namespace synod
