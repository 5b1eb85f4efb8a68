// The interface through which a process uses the web UI, if its program has one. apps/web_ui/ implements it.
#pragma once

#include "synod/actors/http/web_ui_source.hpp"
#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/events.hpp"

namespace synod {

class loop_scheduler;

/// Is notified of what happens to the nodes of a process. Any thread may call the functions.
class node_observer {
public:
  virtual ~node_observer() = default;

  virtual void on_start(const node_description& node) = 0;
  virtual void on_role(const std::string& node, const std::string& role, const caf::actor& spawned) = 0;
  virtual void on_link(const std::string& node, const std::string& other, bool is_connected) = 0;
  virtual void on_event(const event& reported) = 0;
  virtual void on_stop(const std::string& node) = 0;
};

/// The actions that a viewer can take. The functions may block, and must be thread-safe.
struct cluster_controls {
  std::function<caf::error(const std::string& node, bool runs)> set_running;
  std::function<std::optional<endpoint>(const std::string& node, const std::string& key)> clients_at;
};

/// Creates the web UIs of HTTP ports.
class web_ui_factory {
public:
  struct observing_source {
    std::shared_ptr<http::web_ui_source> source;
    std::shared_ptr<node_observer> observer;
  };

  virtual ~web_ui_factory() = default;

  /// Returns a web UI that shows the cluster's health, and no keys or values.
  virtual std::shared_ptr<http::web_ui_source> for_one_node(std::shared_ptr<const cluster> config) const = 0;
  /// Returns a web UI that shows each step of a cluster in this process. Call it before any node starts. `log` gets the steps at
  /// the level `trace`.
  virtual observing_source for_all_nodes(std::shared_ptr<const cluster> config, loop_scheduler& loop, cluster_controls controls,
                                         std::shared_ptr<spdlog::logger> log) const = 0;
};

} // namespace synod
