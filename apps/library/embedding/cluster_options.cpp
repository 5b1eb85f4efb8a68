#include "synod/apps/library/embedding/cluster_options.hpp"

#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/config/config_files.hpp"
#include "synod/apps/library/embedding/cluster_source.hpp"
#include "synod/apps/library/start_errors.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

namespace {

/// The result has no line break, so each field stays on its line.
std::string toml_string(const std::string& text) {
  std::string escaped = "\"";
  for (auto letter : text)
    if (auto byte = static_cast<unsigned char>(letter); byte < ' ' || byte == 0x7f || letter == '"' || letter == '\\')
      escaped += fmt::format("\\u{:04x}", byte);
    else
      escaped += letter;
  return escaped + '"';
}

/// Returns the field from which `to_string` has written this line.
std::string field_in_line(const cluster_options& options, size_t line) {
  size_t first_node = options.node_tls ? 4 : 3;
  if (options.node_tls && line == 2)
    return "cluster_options::node_tls";
  auto end_of_nodes = first_node + options.nodes.size();
  if (line == 1)
    return "cluster_options::name";
  if (line >= first_node && line < end_of_nodes)
    return fmt::format("cluster_options::nodes[{}]", line - first_node);
  return line > end_of_nodes ? fmt::format("cluster_options::settings, line {}", line - end_of_nodes) : "cluster_options";
}

std::vector<endpoint> parse_seeds(const cluster_options& options, bool has_secret) {
  constexpr size_t max_seeds = 64;
  if (options.seeds.size() > max_seeds)
    throw bad_input(
      fmt::format("cluster_options::seeds: expected at most {} addresses, found {}", max_seeds, options.seeds.size()));
  std::vector<endpoint> all;
  for (auto& text : options.seeds) {
    auto field = fmt::format("cluster_options::seeds[{}]", all.size());
    auto seed = parse_endpoint(text);
    if (!seed || seed->port == 0)
      throw bad_input(fmt::format("{}: expected HOST:PORT, found {}", field, toml_string(text)));
    if (!has_secret && !is_loopback(seed->host))
      throw bad_input(field + ": the cluster has no secret: expected a loopback address, or cluster_options::secrets");
    all.push_back(std::move(*seed));
  }
  return all;
}

} // namespace

// The settings come last, so that a mistake in them cannot change the meaning of the other fields.
std::string to_string(const cluster_options& options) {
  auto text = "cluster = " + toml_string(options.name) + "\n";
  if (auto& tls = options.node_tls)
    text += fmt::format("node-tls = {{ certificate = {}, key = {}, authorities = {} }}\n", toml_string(tls->certificate),
                        toml_string(tls->key), toml_string(tls->authorities));
  text += "node = [\n";
  for (auto& node : options.nodes) {
    std::string roles;
    for (auto& role : node.roles)
      roles += (roles.empty() ? "" : ", ") + toml_string(role);
    text += fmt::format("  {{ name = {}, address = {}, roles = [{}]{} }},\n", toml_string(node.name), toml_string(node.address),
                        roles, node.listen.empty() ? "" : ", listen = " + toml_string(node.listen));
  }
  return text + "]\n" + options.settings + "\n";
}

cluster cluster_of(const cluster_options& options, const registry& known, const std::filesystem::path& secret_file) {
  if (options.nodes.empty())
    throw bad_input("cluster_options::nodes: is empty; expected at least one node");
  if (!options.secrets.empty() && !secret_file.empty())
    throw bad_input("cluster_options::secrets: expected either this field or secret_file, found both");
  throw_if(check_secrets(options.secrets, "cluster_options::secrets"));
  auto config = value_or_throw(
    parse_cluster(to_string(options), known, {options.secrets, secret_file, std::bind_front(field_in_line, std::cref(options))}));
  config.seeds = parse_seeds(options, !config.secrets.empty() || config.node_tls);
  if (std::ranges::any_of(config.seeds, [&](auto& seed) { return seed.port + config.group_count - 1 > UINT16_MAX; }))
    throw bad_input("cluster_options::seeds: expected ports that leave a further one for each group");
  // A list may name only the node itself, which would then form a second cluster after a loss of its disk.
  if (config.auto_bootstrap)
    throw bad_input("cluster_options::settings: auto-bootstrap is not allowed; call bootstrap() instead");
  std::ranges::sort(config.nodes, {}, &node_description::name); // All nodes of a bootstrap must agree on the first one.
  return config;
}

} // namespace synod
