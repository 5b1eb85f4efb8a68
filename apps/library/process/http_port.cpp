#include "synod/apps/library/process/http_port.hpp"

#include "synod/actors/http/monitor_actor.hpp"
#include "synod/actors/transport/socket_server.hpp"
#include "synod/apps/library/start_errors.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

/// The limits of a port. They are those of a client port whose node has an eighth of the descriptors.
struct http_limits {
  explicit http_limits(uint64_t of_node) : open_files{std::min<uint64_t>(of_node / 8, 2048)} {}

  uint64_t open_files;
  size_t logins = std::clamp<uint64_t>(open_files / 32, 2, 64);
  size_t connections = logins + socket_server::spare_sockets_for(open_files);
};

} // namespace

uint64_t descriptors_of_http_port(uint64_t open_files) {
  constexpr uint64_t of_listener = 3;
  http_limits limits{open_files};
  return of_listener + limits.connections + socket_server::max_arriving_for(limits.open_files);
}

http_port open_http_port(caf::actor_system& system, const cluster& config, const credentials& secrets,
                         http_port_options options) {
  http_limits limits{options.open_files};
  auto clients = socket_server::make(
    system, options.log, [&secrets] { return secrets.http_tls(); }, limits.open_files, limits.logins,
    socket_server::port_kind::http);
  if (auto problem = clients->listen(options.where.host, options.where.port))
    throw_if(with_context("HTTP port", problem));
  auto accepts_passwords = config.http_tls || config.allow_plain_traffic;
  auto trusted = is_loopback(clients->bound().host) ? http::trusted_clients::loopback : http::trusted_clients::none;
  if (options.waives_login) {
    trusted = http::trusted_clients::all;
    options.log->warn(
      "the web UI needs no login, so everybody who reaches this port can read the data and stop nodes; publish it "
      "only on the host's loopback; address={}",
      to_string(clients->bound()));
  }
  if (trusted == http::trusted_clients::none && !config.metrics_open && (config.users_file.empty() || !accepts_passwords))
    options.log->warn(
      "clients can use /livez and /readyz, but not /metrics; set metrics-open, or users-file and http-tls; address={}",
      to_string(clients->bound()));
  auto actor =
    system.spawn<http::monitor_actor>(clients, http::monitor_actor::options{.cluster = config.name,
                                                                            .nodes = options.nodes,
                                                                            .max_logins = limits.logins,
                                                                            .max_connections = limits.connections,
                                                                            .metrics_open = config.metrics_open,
                                                                            .accepts_passwords = accepts_passwords,
                                                                            .users = [&secrets] { return secrets.users(); },
                                                                            .log = options.log,
                                                                            .fatal = std::move(options.fatal),
                                                                            .web_ui = std::move(options.web_ui),
                                                                            .trusted = trusted});
  clients->start();
  return http_port{actor, clients->bound(), std::move(options.nodes)};
}

} // namespace synod
