#include "synod/apps/store/import/import.hpp"

#include "synod/actors/node/config/config_files.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/transport/certificates.hpp"
#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/apps/store/import/key_copier.hpp"
#include "synod/apps/store/import/server_info.hpp"
#include "synod/apps/store/import/source_follower.hpp"
#include "synod/apps/store/import/source_probes.hpp"

namespace synod::ctl {

namespace {

/// Everything that is needed to connect to a server.
struct server_access {
  redis_url url;
  tls_context tls{};
};

/// Completes `url` from the options, and from the environment `variable` with the password. Returns an error for a bad file.
caf::expected<server_access> access_to(redis_url url, const import_options::login& options, const char* variable) {
  if (!options.user.empty())
    url.user = options.user;
  if (!options.password_file.empty()) {
    auto text = read_password(options.password_file);
    if (!text)
      return text.error();
    url.password = *text;
  } else if (auto* password = std::getenv(variable); password && url.password.empty()) {
    url.password = password;
  }
  if (!url.uses_tls && !(options.authorities + options.certificate).empty())
    return invalid_input("TLS options are given for " + to_string(url.address) + ", which needs rediss:// or [resp-tls] for TLS");
  if (!url.uses_tls)
    return server_access{url};
  auto tls = load_certificates(tls_side::connects, {options.certificate, options.key, options.authorities});
  if (!tls)
    return tls.error();
  return server_access{url, *tls};
}

/// Returns the gateways that may receive the keys, in the order in which to try them.
caf::expected<std::vector<server_access>> gateways_for(const import_options& options, const cluster* config,
                                                       const std::string& node) {
  std::vector<redis_url> urls;
  if (config) {
    for (auto& gateway : config->nodes)
      if (auto* resp = gateway.port("resp"); resp && (node.empty() || gateway.name == node))
        urls.push_back({resp->address, config->resp_tls.has_value()});
    if (urls.empty())
      return invalid_input("the cluster file has no node " + (node.empty() ? "" : "'" + node + "' ") + "with a gateway");
  } else {
    auto url = parse_redis_url((options.target_url.contains("://") ? "" : "redis://") + options.target_url);
    if (!url || url->database || !node.empty())
      return invalid_input("--target: expected HOST:PORT or a URL without a database, and no --node");
    urls.push_back(*url);
  }
  std::vector<server_access> gateways;
  for (auto& url : urls) {
    auto gateway = access_to(url, options.target, "SYNOD_PASSWORD");
    if (!gateway)
      return gateway.error();
    gateways.push_back(*gateway);
  }
  return gateways;
}

std::unique_ptr<redis_client> first_serving(const std::vector<server_access>& gateways, std::chrono::seconds timeout) {
  std::string failures;
  for (auto& gateway : gateways) {
    try {
      auto client = std::make_unique<redis_client>("Synod", gateway.url, gateway.tls, timeout);
      client->require({"DBSIZE"}); // Unlike PING, this needs a majority.
      return client;
    } catch (const import_failure& failure) {
      failures.append(failures.empty() ? "" : "\n").append(failure.what());
    }
  }
  throw import_failure{failures};
}

void require_current_data(redis_client& source) {
  if (source.require({"INFO", "replication"}).text.contains("master_link_status:down"))
    throw import_failure{"the source is a replica that has lost its master, so its data may be old; import from the master"};
}

/// A mistaken port, or a replica that lags without knowing it, would delete the wrong keys.
void require_authority_to_delete(redis_client& source) {
  auto info = source.require({"INFO"}).text;
  if (databases_in(info).empty())
    throw import_failure{"the source is empty, so --extra-keys=delete would delete all keys; use FLUSHALL if you mean that"};
  if (info.find("role:slave") != info.npos && info.find("synod_ready:") == info.npos)
    throw import_failure{"the source is a replica, which may lag; --extra-keys=delete needs its master"};
}

/// Returns the databases to copy. Reports everything that the import leaves out as a whole.
std::vector<uint32_t> survey(redis_client& source, const std::string& info, std::optional<uint32_t> only, import_report& report) {
  if (!info.contains("# Keyspace"))
    throw import_failure{"the source's INFO has no section Keyspace, so its databases are unknown; connect without a proxy"};
  if (info.find("cluster_enabled:1") != info.npos)
    print_warning("the source is one node of a Redis Cluster; import each of the other primaries too");
  report_data_outside_keys(source, info, report);
  std::vector<uint32_t> wanted;
  for (auto& [number, summary] : databases_in(info)) {
    if (only && number != *only) {
      print_warning("database " + std::to_string(number) + " has keys, but the URL names another database");
      continue;
    }
    report.expected += summary.keys;
    if (number >= synod_databases) {
      report.not_copied += summary.keys;
      report.skip(number, "all " + std::to_string(summary.keys) + " keys, because Synod has only the databases 0 to 15");
      continue;
    }
    if (!summary.unsupported.empty())
      report.skip(number, summary.unsupported + ", which Synod lacks");
    wanted.push_back(number);
  }
  return wanted;
}

} // namespace

int import_redis(const import_options& options, const cluster* config, const std::string& node, bool json) {
  auto url = parse_redis_url(options.source_url);
  if (!url) // The error omits the URL, which may contain a password.
    return bad_arguments(std::string{"import: expected a URL of the form "} + redis_url_form);
  if (options.follows && options.extra_keys == "keep")
    return bad_arguments("import: --follow makes an exact copy, so it excludes --extra-keys=keep");
  auto origin = access_to(*url, options.source, "SYNOD_SOURCE_PASSWORD");
  if (!origin)
    return report_error(origin.error());
  auto gateways = gateways_for(options, config, node);
  if (!gateways)
    return report_error(gateways.error());
  std::chrono::seconds timeout{options.timeout_seconds};
  import_report report{json, options.allows_unchecked};
  try {
    redis_client source{"the source", origin->url, origin->tls, timeout};
    source.require({"DBSIZE"}); // A Sentinel, or a server that is loading its data, would otherwise seem empty.
    require_current_data(source);
    auto info = source.require({"INFO", "all"}).text;
    if (!options.allows_sentinels)
      refuse_sentinels(source, info, report);
    auto databases = survey(source, info, url->database, report);
    if (options.extra_keys == "delete")
      require_authority_to_delete(source);
    auto target = first_serving(*gateways, timeout);
    if (options.follows) {
      auto connect = [&](const std::string& name) {
        return std::make_unique<redis_client>(name, origin->url, origin->tls, timeout);
      };
      auto may_overwrite = options.replaces && options.extra_keys == "delete";
      source_follower follower{source, *target, report, {connect, url->database, may_overwrite, timeout}};
      if (report.has_problems())
        throw import_failure{"the listed findings prevent an exact copy"};
      follower.run();
      return report.finish("");
    }
    key_copier copier{source, *target, report, options.replaces ? key_copier::mode::replace : key_copier::mode::keep};
    for (auto& entry : databases_in(target->require({"INFO", "keyspace"}).text))
      copier.delete_leftovers(entry.first);
    for (auto database : databases)
      copier.copy_database(database);
    require_current_data(source);
    for (auto& entry : databases_in(target->require({"INFO", "keyspace"}).text))
      if (options.extra_keys != "keep" && entry.first == url->database.value_or(entry.first))
        copier.check_extra_keys(entry.first, options.extra_keys == "delete");
    report_changes(source, info, timeout, report);
  } catch (const import_failure& failure) {
    return report.finish(failure.what());
  }
  return report.finish("");
}

} // namespace synod::ctl
