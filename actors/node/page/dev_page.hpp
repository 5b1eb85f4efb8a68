// The data and the controls of synod-dev's page.
#pragma once

#include "synod/actors/node/page/health_page.hpp"

#include <deque>

namespace synod {

class loop_scheduler;

/// Records the steps of all nodes, sends the viewer's commands, and stops and starts nodes. The results of these actions are
/// records too, so every viewer sees them. Serve it only on loopback, because records have keys and values.
///
/// Bounds: `record_limits`. Each command blocks a thread of its own. Stops and starts run one at a time, in order. With
/// `max_actions` of either kind in flight, further ones get the status 429.
class dev_page : public health_page, public std::enable_shared_from_this<dev_page> {
public:
  static constexpr records::limits record_limits{.records = 50'000, .slots = 512, .steps_per_second = 1000};
  static constexpr size_t max_actions = 8;

  /// The functions may block, and must be thread-safe.
  struct controls {
    std::function<caf::error(const std::string& node, bool runs)> set_running;
    std::function<std::optional<endpoint>(const std::string& node)> clients_at;
  };

  dev_page(std::shared_ptr<const cluster> config, loop_scheduler& loop, controls cluster_controls);

  /// Starts to record the steps of the loop. If `print` is set, it gets them as text. Call it before any node starts.
  void start(std::function<void(const std::string& line)> print);

  /// Returns the recorder. Use it only in the loop.
  records::recorder& recorder() { return recorder_; }

  std::string about() const override { return R"({"kind":"dev"})"; }
  void serve(const context& port, const http::request& received, const responder& respond) override;
  void on_tick(const context& port) override;

private:
  http::response act(const std::string& action, const std::string& node, const std::string& command);
  void switch_next_node();
  void run_in_thread(const char* kind, std::function<std::string()> work, std::function<void()> then);

  loop_scheduler& loop_;
  controls controls_;
  size_t commands_ = 0;                               // in flight
  std::deque<std::pair<std::string, bool>> switches_; // a node, and whether it should run; the first one is in flight
};

} // namespace synod
