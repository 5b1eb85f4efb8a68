// The actor behind an HTTP port: health checks, metrics and the web UI.
#pragma once

#include "synod/actors/http/server.hpp"
#include "synod/actors/http/web_ui_source.hpp"
#include "synod/actors/role/diagnostics/log_throttle.hpp"
#include "synod/actors/role/user_table.hpp"
#include "synod/messages/roles.hpp"

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace spdlog {
class logger;
}

namespace synod::http {

/// The clients that get the web UI and the metrics without a login.
enum class trusted_clients {
  none,
  loopback, ///< only for a port that listens on loopback: a sidecar proxy gives all clients of other ports a loopback address
  all,      ///< for a port that a container publishes on its host's loopback
};

/// Answers the requests to one HTTP port, for one node or for all nodes of synod-dev. config/manual/operators/monitoring.md
/// describes the paths. The actor runs before its nodes do, so that /livez answers during a long start. It asks the node actors
/// for their health and status. Only the web UI's source sends requests to other hosts.
///
/// Bounds: those of `server`. The status is gathered at most once per `scrape_interval`, for up to `max_waiting_scrapes`
/// requests, and `max_scrapes_of_host` of one host. Further requests get the status 429.
class monitor_actor : public caf::event_based_actor {
public:
  struct options {
    std::string cluster;
    std::vector<std::string> nodes; ///< announce each start and stop: `caf::add_atom`, the name, the node actor or null
    size_t max_logins = 64;         ///< connections that have logged in; further ones stay unauthenticated
    size_t max_connections = 320;   ///< the limit that the sockets apply, for the metrics
    bool metrics_open = false;      ///< clients need no login for the metrics
    bool accepts_passwords = false; ///< the port is encrypted, or the network is trusted
    std::function<std::shared_ptr<const user_table>()> users; ///< may return null
    std::shared_ptr<spdlog::logger> log;
    std::function<void(const std::string& why)> fatal; ///< exits the process
    std::shared_ptr<web_ui_source> web_ui{};           ///< null: the port has no web UI
    trusted_clients trusted = trusted_clients::none;
  };

  static constexpr std::chrono::milliseconds scrape_interval{100};
  static constexpr size_t max_waiting_scrapes = 32;
  static constexpr size_t max_scrapes_of_host = 8;

  monitor_actor(caf::actor_config& config, std::shared_ptr<sockets> clients, options opts);

  caf::behavior make_behavior() override;
  void on_exit() override;
  const char* name() const override { return "monitor"; }

  caf::resumable::resume_result resume(caf::execution_unit* unit, size_t max_messages) override;

private:
  using names = std::vector<std::string>;

  struct readiness_check {
    uint64_t client;
    names nodes;
    bool for_writes = false;
    unsigned status_when_stopping = 503;
  };
  struct scrape {
    uint64_t client;
    std::string host;
    names nodes;
  };

  void on_request(uint64_t client, const http::request& received);
  void on_readiness_request(uint64_t client, const http::request& received, names nodes);
  void on_metrics_request(uint64_t client, const http::request& received, names nodes);
  bool is_trusted(const http::request& received) const;
  static bool names_loopback(const std::string& host);
  std::optional<http::response> check_scraper(uint64_t client, const http::request& received);
  std::optional<http::response> check_login(uint64_t client, const http::request& received);
  void start_checks();
  void schedule_scrapes();
  void start_scrapes();
  void finish_scrapes(const std::map<std::string, message<schema::NodeStatus>>& statuses);
  template <class Schema, class Request>
  void ask_nodes(const names& nodes, Request question, std::function<void(const std::map<std::string, message<Schema>>&)> then);
  message<schema::RoleStatus> status() const;

  // monitor_web_ui.cpp
  static std::string random_token();
  void on_web_ui_request(uint64_t client, const http::request& received);
  std::optional<http::response> check_viewer(uint64_t client, const http::request& received);
  void serve_web_ui_requests();
  void respond_to_viewer(uint64_t client, http::response reply);

  std::shared_ptr<sockets> sockets_;
  options options_;
  server server_;
  std::map<std::string, node_actor> started_; // by name; null for a node that has stopped
  std::vector<readiness_check> checks_;       // that `start_checks` has not seen
  std::vector<scrape> waiting_;               // for the next gathering
  std::vector<scrape> gathering_;
  std::vector<std::pair<uint64_t, http::request>> web_ui_requests_; // at most one for each connection
  std::string token_ = random_token();
  bool is_scrape_scheduled_ = false;
  server::time_point next_scrape_{};
  uint64_t scrapes_ = 0;
  uint64_t refused_scrapes_ = 0;
  uint64_t failed_logins_ = 0;
  // The port reports the start, because a node may crash repeatedly before its roles run.
  std::chrono::system_clock::time_point opened_at_ = std::chrono::system_clock::now();
  log_throttle warnings_;
};

} // namespace synod::http
