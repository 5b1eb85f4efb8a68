#include "synod/actors/node/config/key_tables.hpp"

#include "synod/actors/role/definition.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

namespace {

described_key with_default(const option_spec& option) {
  constexpr const char* types[]{"duration", "size", "number", "boolean", "string"}; // by `option_spec::kind`
  auto is_bare = option.type == option_spec::kind::number || option.type == option_spec::kind::flag;
  return {option.name, types[static_cast<int>(option.type)], is_bare ? option.initial : '"' + option.initial + '"', true,
          option.help};
}

described_key with_example(std::string name, std::string type, const std::string& example, std::string help) {
  return {std::move(name), std::move(type), '"' + example + '"', false, std::move(help)};
}

key_table with_options(key_table table, const std::vector<option_spec>& options) {
  for (auto& option : options)
    if (!option.help.empty())
      table.keys.push_back(with_default(option));
  return table;
}

key_table cluster_keys_table() {
  using enum option_spec::kind;
  return with_options(
    {"",
     "the keys above the first table",
     {with_example("cluster", "string", "production", "the cluster's name; required"),
      with_example("secret-file", "path", "synod.secret",
                   "authenticates the nodes; required without [node-tls], unless all of them use loopback"),
      with_example("users-file", "path", "users", "the logins and rights of clients"),
      {"groups", "number", "6", false, "describes 2 to 64 independent clusters, among which an application divides its keys"}}},
    {{"allow-plain-traffic", flag, "false", "clients on other hosts may connect without TLS or without a password"},
     {"drain-time", duration, "2s",
      "after SIGTERM, a node is unready and keeps serving for this time; without the key http, the default is 0"},
     {"auto-bootstrap", flag, "false", "empty nodes bootstrap a new cluster without synod-ctl init; only for testing"},
     {"self-healing", flag, "true", "a node with an empty or outdated data directory becomes a member again by itself"},
     {"healing-interval", duration, "10min", "minimum time between two such replacements of one node"},
     {"http-tls", flag, "false", "the HTTP ports use the certificate of [resp-tls]"},
     {"metrics-open", flag, "false", "other hosts may read /metrics without a login"}});
}

key_table node_keys_table(const registry& known) {
  std::vector<described_key> keys{
    with_example("name", "string", "a", "for --node; required"),
    {"roles", "list", R"(["replica", "leader", "acceptor"])", false, "the roles that the node runs; required"},
    with_example("address", "address", "10.0.0.1:7301", "where other nodes connect; required"),
    with_example("listen", "address", "0.0.0.0", "the address to bind, if it differs from address"),
    with_example("http", "address", "127.0.0.1:7401", "serves health checks, metrics and the web UI"),
    {"groups", "list", "[0, 1, 2]", false, "the groups that the node runs; without this key, all of them"},
    {"leads", "list", "[0]", false,
     "the groups that prefer this node as their leader; may be empty; without this key, an even share"}};
  for (auto& [name, role] : known.roles())
    for (auto& port : role.ports) {
      auto* need = port.is_optional ? "optional" : "required with that role";
      keys.push_back(with_example(port.key, "address", "HOST:PORT",
                                  fmt::format("where the role {} serves its {} clients; {}", name, port.key, need)));
      keys.push_back(
        with_example(port.key + "-listen", "address", "0.0.0.0", "the address to bind, if it differs from " + port.key));
    }
  return {"[[node]]", "one table for each node", std::move(keys)};
}

key_table node_tls_keys_table() {
  return {
    "[node-tls]",
    "certificates between nodes, instead of the secret or in addition to it",
    {with_example("certificate", "path", "node.crt", "this host's certificate chain, as PEM, which names its node; required"),
     with_example("key", "path", "node.key", "the private key of that certificate; required"),
     with_example("authorities", "path", "ca.crt", "the cluster's own authorities, and their revocation lists; required")}};
}

key_table tls_keys_table() {
  return {"[resp-tls]",
          "TLS for clients; without this table, they use plain TCP",
          {with_example("certificate", "path", "node.crt", "the node's certificate chain, as PEM; required"),
           with_example("key", "path", "node.key", "the private key of that certificate; required"),
           with_example("client-authorities", "path", "clients.crt", "clients need a certificate from one of these authorities"),
           with_default({"min-version", option_spec::kind::text, "1.2", "the oldest version of TLS: 1.2 or 1.3"})}};
}

} // namespace

std::vector<key_table> key_tables(const registry& known) {
  std::vector tables{cluster_keys_table(), node_keys_table(known), node_tls_keys_table(), tls_keys_table()};
  for (auto& [name, role] : known.roles())
    tables.push_back(with_options({"[" + name + "]", role.help, {}}, role.options));
  for (auto& [name, machine] : known.machines()) {
    auto selection = with_example("name", "string", name, "selects the state machine");
    selection.has_default = name == known.default_machine();
    tables.push_back(with_options({"[state-machine]", machine.help, {selection}}, machine.options));
  }
  return tables;
}

std::string cluster_file_help(const registry& known) {
  std::string text = "Keys of the cluster file, with their defaults or an example:\n";
  for (auto& [header, help, keys] : key_tables(known)) {
    if (!header.empty())
      text += fmt::format("{}  # {}\n", header, help);
    for (auto& key : keys)
      text += fmt::format("{}{} = {}  # {}{}\n", header.empty() ? "" : "  ", key.name, key.value,
                          key.has_default ? "" : "(example) ", key.help);
  }
  return text;
}

} // namespace synod
