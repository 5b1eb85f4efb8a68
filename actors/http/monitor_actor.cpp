#include "synod/actors/http/monitor_actor.hpp"

#include "synod/actors/http/metrics_text.hpp"
#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/hosting/error_handlers.hpp"
#include "synod/actors/role/machine/command_table.hpp"
#include "synod/actors/role/timing.hpp"
#include "synod/messages/facts.hpp"

#include <openssl/evp.h>
#include <spdlog/fmt/ranges.h>
#include <spdlog/spdlog.h>

#include <algorithm>

namespace synod::http {

namespace {

constexpr std::chrono::milliseconds monitor_tick_interval{500};

/// Returns the user and the password of Basic authentication, or `nullopt` if the header has another form.
std::optional<std::pair<std::string, std::string>> basic_credentials(std::string_view header) {
  constexpr std::string_view scheme = "basic ";
  if (lower_case(header.substr(0, scheme.size())) != scheme)
    return std::nullopt;
  auto encoded = header.substr(scheme.size());
  std::string plain(encoded.size(), '\0');
  auto size = ::EVP_DecodeBlock(reinterpret_cast<unsigned char*>(plain.data()),
                                reinterpret_cast<const unsigned char*>(encoded.data()), static_cast<int>(encoded.size()));
  size -= encoded.ends_with("==") ? 2 : encoded.ends_with('=') ? 1 : 0; // OpenSSL counts the padding.
  plain.resize(static_cast<size_t>(std::max(size, 0)));
  auto colon = plain.find(':');
  return colon == plain.npos ? std::nullopt : std::optional{std::pair{plain.substr(0, colon), plain.substr(colon + 1)}};
}

/// Stands in for the status of a node whose roles do not run.
message<schema::NodeStatus> status_of_absent(const std::string& name) {
  builder<schema::NodeStatus> status;
  status->setNode(name);
  status->setVersion(release_version);
  status_entries{}.flag("ready", false, "Whether this node can serve reads now (/readyz)").write("node", status->initOwn(1)[0]);
  return status.finish();
}

} // namespace

monitor_actor::monitor_actor(caf::actor_config& config, std::shared_ptr<sockets> clients, options opts)
  : caf::event_based_actor{config},
    sockets_{std::move(clients)},
    options_{std::move(opts)},
    server_{*sockets_, options_.max_logins, [this] { return clock().now(); },
            [this](uint64_t client, const http::request& received) { on_request(client, received); }},
    warnings_{[this](const std::string& line) { options_.log->warn("{}", line); }} {}

caf::behavior monitor_actor::make_behavior() {
  install_error_handlers(*this, options_.fatal);
  delayed_send(this, monitor_tick_interval, tick_atom_v);
  return {
    [this](caf::add_atom, const std::string& name, const caf::actor& node) {
      started_[name] = caf::actor_cast<node_actor>(node);
    },
    [this](health_atom) { start_checks(); },
    [this](status_atom) { start_scrapes(); },
    [this](wake_atom) { serve_web_ui_requests(); },
    [this](tick_atom) {
      delayed_send(this, monitor_tick_interval, tick_atom_v);
      server_.on_tick();
      if (options_.web_ui)
        options_.web_ui->on_tick({*this, started_});
      warnings_.flush(clock().now());
    },
  };
}

/// Clears the context, because socket events arrive between calls of `resume`, outside of any execution unit.
caf::resumable::resume_result monitor_actor::resume(caf::execution_unit* unit, size_t max_messages) {
  auto result = caf::event_based_actor::resume(unit, max_messages);
  context(nullptr);
  return result;
}

void monitor_actor::on_exit() {
  sockets_->stop();
  started_.clear();
}

// -- requests -------------------------------------------------------------------

void monitor_actor::on_request(uint64_t client, const http::request& received) {
  auto& path = received.path;
  auto is_probe = path == "/livez" || path == "/readyz";
  if (options_.web_ui && (path.starts_with("/data/") || options_.web_ui->file(path)))
    return on_web_ui_request(client, received);
  if (options_.nodes.empty() || (!is_probe && path != "/metrics"))
    return server_.respond(
      client,
      plain_response(404, options_.nodes.empty() ? "not found; this port serves the web UI at /"
                          : options_.web_ui
                            ? "not found; this port serves /, /livez, /readyz and /metrics"
                            : "not found; this port serves /livez, /readyz and /metrics; synod::with_web_ui adds the web UI"));
  // OPTIONS is the default method of HAProxy's checks.
  if (received.method != "GET" && received.method != "HEAD" && !(is_probe && received.method == "OPTIONS"))
    return server_.respond(client, plain_response(405, "expected GET or HEAD", "Allow: GET, HEAD\r\n"));
  auto nodes = options_.nodes;
  if (auto only = received.parameters.find("node"); only != received.parameters.end())
    std::erase_if(nodes, [&](auto& name) { return name != only->second; });
  if (nodes.empty())
    server_.respond(client,
                    plain_response(404, fmt::format("unknown node; this port serves {}", fmt::join(options_.nodes, ", "))));
  else if (path == "/livez")
    server_.respond(client, plain_response(200, "ok"));
  else if (path == "/readyz")
    on_readiness_request(client, received, std::move(nodes));
  else
    on_metrics_request(client, received, std::move(nodes));
}

/// Sends `question` to the nodes that have started. The result lacks the other nodes, and those that do not answer.
template <class Schema, class Request>
void monitor_actor::ask_nodes(const names& nodes, Request question,
                              std::function<void(const std::map<std::string, message<Schema>>&)> then) {
  struct gathered {
    std::map<std::string, message<Schema>> replies;
    size_t missing = 1; // this call itself
  };
  auto all = std::make_shared<gathered>();
  auto finish_one = [all, then = std::move(then)] {
    if (--all->missing == 0)
      then(all->replies);
  };
  for (auto& name : nodes) {
    auto found = started_.find(name);
    if (found == started_.end() || !found->second)
      continue;
    ++all->missing;
    event_based_actor::request(found->second, timing::status_timeout + std::chrono::seconds{1}, question)
      .then(
        [all, finish_one, name](const message<Schema>& reply) {
          all->replies[name] = reply;
          finish_one();
        },
        [finish_one](const caf::error&) { finish_one(); });
  }
  finish_one();
}

// -- /readyz --------------------------------------------------------------------

/// Refuses unknown parameters, because a misspelled one would silently weaken the check.
void monitor_actor::on_readiness_request(uint64_t client, const http::request& received, names nodes) {
  readiness_check check{client, std::move(nodes)};
  for (auto& [name, value] : received.parameters)
    if (name == "write" && (value.empty() || value == "1" || value == "true"))
      check.for_writes = true;
    else if (name == "stopping" && value == "404")
      check.status_when_stopping = 404;
    else if (name != "node")
      return server_.respond(client, plain_response(400, "unknown parameter; expected write, node=NAME or stopping=404"));
  checks_.push_back(std::move(check));
  if (checks_.size() == 1)
    send(this, health_atom_v); // Requests must start in a message handler.
}

void monitor_actor::start_checks() {
  auto checks = std::exchange(checks_, {});
  ask_nodes<schema::Health>(options_.nodes, health_atom_v, [this, checks](auto& healths) {
    for (auto& check : checks) {
      http::response verdict;
      for (auto& name : check.nodes) {
        auto found = healths.find(name);
        std::string reason = !started_.contains(name) ? "starting: the node reads its data directory"
                             : started_.at(name)      ? "stopping: the node does not answer"
                                                      : "stopped: start the node in the web UI";
        if (found != healths.end())
          reason = why_unready(*found->second, check.for_writes);
        if (reason.empty())
          continue;
        verdict.status = found != healths.end() && found->second->getIsStopping() ? check.status_when_stopping : 503;
        verdict.body += check.nodes.size() > 1 ? fmt::format("node {}: {}\n", name, reason) : reason + "\n";
      }
      server_.respond(check.client, verdict.body.empty() ? plain_response(200, "ok") : verdict);
    }
  });
}

// -- /metrics -------------------------------------------------------------------

bool monitor_actor::is_trusted(const http::request& received) const {
  auto from = parse_endpoint(received.remote);
  return options_.trusted == trusted_clients::all
         || (options_.trusted == trusted_clients::loopback && from && is_loopback(from->host));
}

/// A web site can make its own name resolve to 127.0.0.1. The browser then sends that name.
bool monitor_actor::names_loopback(const std::string& host) {
  auto named = parse_endpoint(host.ends_with(']') || host.find(':') == host.npos ? host + ":80" : host);
  return named && is_loopback(named->host);
}

/// Returns the refusal, or `nullopt` if the client may read the metrics. A request without a host name comes from no browser.
std::optional<response> monitor_actor::check_scraper(uint64_t client, const http::request& received) {
  if (options_.metrics_open || (is_trusted(received) && (received.host.empty() || names_loopback(received.host))))
    return std::nullopt;
  if (is_trusted(received) && received.authorization.empty())
    return plain_response(
      403, "without a login or metrics-open = true, the metrics are served only under the names localhost and 127.0.0.1");
  return check_login(client, received);
}

/// Returns the refusal, or `nullopt` if the client has the right monitor.
std::optional<response> monitor_actor::check_login(uint64_t client, const http::request& received) {
  auto users = options_.users();
  if (!users)
    return plain_response(
      403, "this port needs a user with the right monitor in the users-file; for /metrics, metrics-open = true suffices");
  if (!options_.accepts_passwords)
    return plain_response(
      403, "passwords are not encrypted: expected http-tls = true, or allow-plain-traffic = true on a trusted network");
  auto challenge = plain_response(401, "log in as a user with the right monitor", "WWW-Authenticate: Basic realm=\"Synod\"\r\n");
  if (received.authorization.empty())
    return challenge;
  auto given = basic_credentials(received.authorization);
  auto login = given ? users->authenticate(given->first, user_table::hash(given->second)) : std::nullopt;
  if (login && login->rights.monitor) {
    server_.trust(client);
    return std::nullopt;
  }
  ++failed_logins_;
  auto cause = login ? "user=" + login->user + " lacks the right monitor" : "the user name or the password is wrong";
  warnings_.log(cause,
                fmt::format("refused a request for the {}: {}; address={}", received.path == "/metrics" ? "metrics" : "web UI",
                            cause, received.remote),
                clock().now());
  auto refusal = login ? plain_response(403, "this user lacks the right monitor") : challenge;
  refusal.closes = true; // Each further guess then needs a connection, and the sockets limit those.
  return refusal;
}

void monitor_actor::on_metrics_request(uint64_t client, const http::request& received, names nodes) {
  if (auto refusal = check_scraper(client, received))
    return server_.respond(client, *refusal);
  auto host = received.remote.substr(0, received.remote.rfind(':'));
  auto of_host = std::count_if(waiting_.begin(), waiting_.end(), [&](auto& other) { return other.host == host; });
  if (waiting_.size() >= max_waiting_scrapes || static_cast<size_t>(of_host) >= max_scrapes_of_host) {
    ++refused_scrapes_;
    return server_.respond(client, plain_response(429, "too many requests for the metrics", "Retry-After: 1\r\n"));
  }
  waiting_.push_back({client, host, std::move(nodes)});
  schedule_scrapes();
}

void monitor_actor::schedule_scrapes() {
  if (!waiting_.empty() && gathering_.empty() && !std::exchange(is_scrape_scheduled_, true))
    delayed_send(this, std::max(next_scrape_ - clock().now(), server::time_point::duration{0}), status_atom_v);
}

void monitor_actor::start_scrapes() {
  is_scrape_scheduled_ = false;
  next_scrape_ = clock().now() + scrape_interval;
  gathering_ = std::exchange(waiting_, {});
  ask_nodes<schema::NodeStatus>(options_.nodes, status_atom_v, [this](auto& statuses) { finish_scrapes(statuses); });
}

void monitor_actor::finish_scrapes(const std::map<std::string, message<schema::NodeStatus>>& statuses) {
  scrapes_ += gathering_.size();
  auto own = status();
  std::map<names, http::response> responses;
  for (auto& [client, host, nodes] : std::exchange(gathering_, {})) {
    auto [entry, fresh] = responses.try_emplace(nodes);
    if (fresh) {
      metrics_text metrics;
      for (auto& name : nodes)
        metrics.add(options_.cluster, *(statuses.contains(name) ? statuses.at(name) : status_of_absent(name)), *own);
      entry->second = {.body = metrics.text(), .content_type = metrics_text::content_type};
    }
    server_.respond(client, entry->second);
  }
  schedule_scrapes();
}

message<schema::RoleStatus> monitor_actor::status() const {
  status_entries all;
  all.gauge("connections", server_.connections(), "Open connections at the HTTP port")
    .gauge("connections limit", options_.max_connections, "Above it, the oldest connection without a login is closed")
    .gauge("start timestamp ms", std::chrono::floor<std::chrono::milliseconds>(opened_at_.time_since_epoch()),
           "When the process opened this port, since 1970")
    .counter("bad requests", server_.bad_requests(), "Requests that were malformed, too large or too slow")
    .counter("scrapes", scrapes_, "Answered requests for the metrics")
    .counter("refused scrapes", refused_scrapes_, "Requests for the metrics that exceeded the limit")
    .counter("failed logins", failed_logins_, "Requests with a wrong password or without the right monitor");
  return role_status("http", all);
}

} // namespace synod::http
