// Opens an HTTP port of a process.
#pragma once

#include "synod/actors/http/web_ui_source.hpp"
#include "synod/actors/node/config/credentials.hpp"

#include <caf/all.hpp>

namespace synod {

struct http_port_options {
  endpoint where;
  std::vector<std::string> nodes; ///< the names of the nodes that the port serves
  uint64_t open_files;            ///< the node's share of the limit on open files
  std::shared_ptr<spdlog::logger> log;
  std::function<void(const std::string& why)> fatal;
  std::shared_ptr<http::web_ui_source> web_ui;
  bool waives_login = false; ///< for all clients
};

struct http_port {
  caf::actor actor; ///< an `http::monitor_actor`
  endpoint bound;
  std::vector<std::string> nodes;
};

/// Returns the listening port. Throws `start_error` if its address cannot be used. `secrets` must outlive the actor.
http_port open_http_port(caf::actor_system& system, const cluster& config, const credentials& secrets, http_port_options options);

/// Returns how many descriptors a port uses at most, if its node may have `open_files`.
uint64_t descriptors_of_http_port(uint64_t open_files);

} // namespace synod
