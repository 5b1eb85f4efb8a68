#include "synod/actors/node/config/cluster_file.hpp"

#include "synod/actors/node/config/config_files.hpp"
#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/transport/tcp.hpp"

// Bad input is an error here, never an abort: the library asserts on some of it in builds without NDEBUG.
#define TOML_ASSERT(expression) static_cast<void>(0)
#define TOML_HEADER_ONLY 0 // The library is linked.
#include <spdlog/fmt/fmt.h>
#include <toml++/toml.h>

#include <algorithm>
#include <charconv>
#include <sstream>

namespace synod {

namespace {

constexpr size_t max_nodes = 64;
constexpr size_t max_name_bytes = 64;

bool is_name(const std::string& text) {
  return !text.empty() && text.size() <= max_name_bytes && std::all_of(text.begin(), text.end(), [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.';
  });
}

bool is_toml_value(const std::string& text) {
  try {
    return !toml::parse("key = " + text).empty();
  } catch (const toml::parse_error&) {
    return false;
  }
}

/// Returns an addition to a syntax error in this line if its value lacks quotes, as in `timeout = 500ms`, or an empty string.
std::string advice_on_quotes(std::string_view text, size_t number) {
  std::istringstream lines{std::string{text}};
  std::string line;
  while (number-- > 0)
    std::getline(lines, line);
  line = line.substr(0, line.find('#'));
  line.erase(line.find_last_not_of(" \t\r") + 1);
  auto start = line.contains('=') ? line.find_first_not_of(" \t", line.find('=') + 1) : line.npos;
  if (start == line.npos || line.find_first_of("\"'{") != line.npos || is_toml_value(line.substr(start)))
    return {};
  auto value = line.substr(start);
  auto is_plain = value.front() != '[' && std::ranges::all_of(value, [](char letter) { return letter >= ' ' && letter <= '~'; });
  return "; a text, a size or a duration needs straight quotes" + (is_plain ? ": \"" + value + '"' : std::string{});
}

/// Parses one cluster file and stops at the first error.
class reader {
public:
  reader(std::string file, const registry& known, std::filesystem::path secret_file)
    : file_{std::move(file)}, known_{known}, secret_file_{std::move(secret_file)} {
    result_.state_machine = known.default_machine();
  }

  reader(const registry& known, program_input given) : reader{"", known, std::move(given.secret_file)} {
    field_in_line_ = std::move(given.field_in_line);
    result_.secrets = std::move(given.secrets);
    result_.is_from_program = true;
  }

  caf::expected<cluster> read(std::string_view text) {
    try {
      if (text.find_first_not_of(" \t\r\n") == text.npos)
        refuse({}, "is empty: expected cluster = \"NAME\" and [[node]] tables");
      auto document = toml::parse(text, file_);
      if (!secret_file_.empty())
        read_secret({}, "--secret-file", secret_file_, false);
      collect_port_keys();
      read_document(document);
      check();
      check_contradictions(document, result_);
      check_groups(document);
      return std::move(result_);
    } catch (const toml::parse_error& problem) {
      return error(problem.source(), std::string{problem.description()} + advice_on_quotes(text, problem.source().begin.line));
    } catch (const caf::error& problem) {
      return problem;
    }
  }

private:
  std::string location_of(const toml::source_region& where) const {
    auto line = where.begin.line ? ":" + std::to_string(where.begin.line) : std::string{};
    return field_in_line_ ? field_in_line_(where.begin.line) : file_ + line;
  }

  caf::error error(const toml::source_region& where, const std::string& what) const {
    return invalid_input(location_of(where) + ": " + what);
  }

  std::string name_of_line(toml::source_index line) const {
    return field_in_line_ ? field_in_line_(line) : fmt::format("line {}", line);
  }

  [[noreturn]] void refuse(const toml::source_region& where, const std::string& what) const { throw error(where, what); }

  static std::string type_of(const toml::node& value) {
    std::ostringstream text;
    text << value.type();
    return text.str();
  }

  std::string text(const toml::node& item, const std::string& key) const {
    if (auto* value = item.as_string())
      return value->get();
    refuse(item.source(), "key '" + key + "': expected a string, found a value of type " + type_of(item));
  }

  bool flag(const toml::node& item, const std::string& key) const {
    if (auto* value = item.as_boolean())
      return value->get();
    refuse(item.source(), "key '" + key + "': expected true or false, found a value of type " + type_of(item));
  }

  [[noreturn]] void unknown_key(const toml::source_region& where, const std::string& key, const std::string& in,
                                const std::vector<std::string>& known) const {
    std::string list;
    for (auto& entry : known)
      list += (list.empty() ? "" : ", ") + entry;
    auto* hint = in.starts_with('[') ? ". Keys for the whole cluster belong above the first table" : "";
    refuse(where, "unknown key '" + key + "' in " + in + "; expected one of: " + (list.empty() ? "(no keys)" : list) + hint);
  }

  void collect_port_keys() {
    for (auto& [name, role] : known_.roles())
      for (auto& port : role.ports)
        add_port_key(name, port);
  }

  void add_port_key(const std::string& role, const port_spec& port) {
    for (auto& key : {port.key, port.key + "-listen"}) {
      if (is_node_key(key))
        refuse({}, fmt::format("role '{}' of this program asks for the key '{}', which is in use; rename its port", role, key));
      node_keys_.push_back(key);
    }
    ports_.emplace_back(role, port);
  }

  bool is_node_key(const std::string& key) const { return std::ranges::contains(node_keys_, key); }

  void read_document(const toml::table& document) {
    std::vector<std::string> tables{
      "cluster",      "allow-plain-traffic", "secret-file", "users-file",   "[resp-tls]",       "[node-tls]",    "http-tls",
      "metrics-open", "auto-bootstrap",      "drain-time",  "self-healing", "healing-interval", "state-machine", "groups",
      "node"};
    for (auto& [name, role] : known_.roles()) {
      tables.push_back("[" + name + "]");
      result_.role_options.emplace(name, option_values{role.options});
    }
    for (auto&& [key, value] : document) {
      std::string name{key.str()};
      if (name == "cluster")
        result_.name = text(value, name);
      else if (name == "allow-plain-traffic")
        result_.allow_plain_traffic = flag(value, name);
      else if (name == "http-tls")
        result_.http_tls = flag(value, name);
      else if (name == "auto-bootstrap")
        result_.auto_bootstrap = flag(value, name);
      else if (name == "metrics-open")
        result_.metrics_open = flag(value, name);
      else if (name == "drain-time")
        result_.drain_time = read_duration(value, name, std::chrono::minutes{10});
      else if (name == "self-healing")
        result_.self_healing = flag(value, name);
      else if (name == "healing-interval")
        result_.healing_interval = read_duration(value, name, std::chrono::hours{24});
      else if (name == "secret-file")
        read_named_secret(value);
      else if (name == "users-file")
        result_.users_file = path_in(value, name);
      else if (name == "resp-tls")
        read_resp_tls(value);
      else if (name == "node-tls")
        read_node_tls(value);
      else if (name == "state-machine")
        read_state_machine(value);
      else if (name == "groups" && !value.is_table()) // A user's role may have this name.
        result_.group_count = read_number(value, name, 2, max_groups);
      else if (name == "node")
        read_nodes(value);
      else if (auto* role = known_.role(name))
        read_options(value, name, role->options, result_.role_options[name], {});
      else if (!known_.accepts_unknown() || !value.is_table())
        unknown_key(key.source(), name, "the cluster file", tables);
    }
    if (!document.contains("state-machine"))
      choose_machine({}, result_.state_machine);
    if (result_.http_tls && !result_.resp_tls)
      refuse(document.get("http-tls")->source(),
             "key 'http-tls': expected also the table [resp-tls], which names the certificate");
    if (result_.node_tls && result_.resp_tls && !result_.resp_tls->authorities.empty()
        && result_.node_tls->authorities == std::filesystem::absolute(result_.resp_tls->authorities))
      refuse(document.get("node-tls")->source(),
             "[node-tls]: expected other authorities than 'client-authorities' of [resp-tls], "
             "because each of their certificates may read and change all data and members");
    if (!document.contains("cluster"))
      refuse({}, "key 'cluster' is missing: expected the name of the cluster");
    if (!is_name(result_.name))
      refuse(document.get("cluster")->source(), "key 'cluster': expected a name of letters, digits, '-', '_' and '.', at most "
                                                  + std::to_string(max_name_bytes) + " bytes, found '" + result_.name + "'");
  }

  unsigned read_number(const toml::node& value, const std::string& key, unsigned min, unsigned max) const {
    auto number = value.value_exact<int64_t>();
    if (!number || *number < min || *number > max)
      refuse(value.source(), fmt::format("key '{}': expected a number from {} to {}, found {}", key, min, max,
                                         number ? std::to_string(*number) : "a value of type " + type_of(value)));
    return static_cast<unsigned>(*number);
  }

  std::chrono::milliseconds read_duration(const toml::node& value, const std::string& key, std::chrono::milliseconds max) const {
    const option_spec spec{key, option_spec::kind::duration, "", "", 0, max.count()};
    std::variant<int64_t, std::string> parsed;
    auto given = value.is_integer() ? std::to_string(value.as_integer()->get()) : text(value, key);
    if (auto problem = option_values::parse(spec, given, parsed))
      refuse(value.source(), "key '" + key + "': " + *problem);
    return std::chrono::milliseconds{std::get<int64_t>(parsed)};
  }

  /// A relative path starts at the directory of the cluster file.
  std::filesystem::path path_in(const toml::node& value, const std::string& key) const {
    if (text(value, key).empty())
      refuse(value.source(), "key '" + key + "': expected the path of a file, found an empty string");
    auto directory = std::filesystem::path{file_}.parent_path();
    auto path = expand_home(text(value, key), directory);
    if (!path)
      refuse(value.source(), "key '" + key + "': " + text_of(path.error()));
    return directory / *path;
  }

  void read_named_secret(const toml::node& value) {
    auto path = path_in(value, "secret-file");
    if (result_.secrets.empty()) // Otherwise --secret-file replaces this file, which may not be readable here.
      read_secret(value.source(), "key 'secret-file'", path, true);
  }

  void read_secret(const toml::source_region& where, const std::string& named_by, const std::filesystem::path& path,
                   bool is_required) {
    auto secrets = read_secrets(path, !is_required);
    if (!secrets)
      throw with_context(location_of(where) + ": " + named_by, secrets.error());
    result_.secrets = std::move(*secrets);
    if (!result_.secrets.empty())
      result_.secret_file = path;
  }

  void read_resp_tls(const toml::node& value) {
    auto* table = value.as_table();
    if (!table)
      refuse(value.source(),
             "key 'resp-tls': expected a table with 'certificate' and 'key', found a value of type " + type_of(value));
    tls_files files;
    for (auto&& [key, setting] : *table) {
      std::string name{key.str()};
      if (name == "certificate")
        files.certificate = path_in(setting, name);
      else if (name == "key")
        files.key = path_in(setting, name);
      else if (name == "client-authorities")
        files.authorities = path_in(setting, name);
      else if (name == "min-version")
        files.requires_tls_1_3 = is_tls_1_3(setting);
      else
        unknown_key(key.source(), name, "[resp-tls]", {"certificate", "key", "client-authorities", "min-version"});
    }
    if (files.certificate.empty() || files.key.empty())
      refuse(value.source(), "[resp-tls]: expected both 'certificate' and 'key'");
    result_.resp_tls = std::move(files);
  }

  void read_node_tls(const toml::node& value) {
    const std::vector<std::string> names{"certificate", "key", "authorities"};
    auto* table = value.as_table();
    for (auto&& [key, setting] : table ? *table : toml::table{})
      if (std::string name{key.str()}; !std::ranges::contains(names, name))
        unknown_key(value.source(), name, "[node-tls]", names);
    auto path_of = [&](const std::string& name) {
      if (!table || !table->contains(name))
        refuse(value.source(), "[node-tls]: expected the keys 'certificate', 'key' and 'authorities', found no '" + name + "'");
      return std::filesystem::absolute(path_in(*table->get(name), name)); // A program may change its working directory.
    };
    result_.node_tls = tls_files{path_of(names[0]), path_of(names[1]), path_of(names[2]), true};
  }

  bool is_tls_1_3(const toml::node& value) const {
    auto version = value.value_exact<std::string>();
    if (version != "1.2" && version != "1.3")
      refuse(value.source(), R"(key 'min-version': expected "1.2" or "1.3")");
    return version == "1.3";
  }

  const state_machine_definition* choose_machine(const toml::source_region& where, const std::string& name) {
    auto* found = known_.machine(name);
    if (!found && known_.accepts_unknown()) {
      result_.state_machine = name;
      return nullptr;
    }
    if (!found) {
      std::string list;
      for (auto& [machine, definition] : known_.machines())
        list += (list.empty() ? "" : ", ") + machine;
      refuse(where,
             "unknown state machine '" + name + "'; expected one of: " + (list.empty() ? "(none)" : list)
               + (name == cluster{}.state_machine ? ". This name is the default, so set the key 'state-machine'. Otherwise, a "
                                                    "program gets this one from synod::with_store (link synod::store)"
                                                  : ""));
    }
    result_.state_machine = name;
    result_.machine_options = option_values{found->options};
    return found;
  }

  void read_state_machine(const toml::node& value) {
    auto* table = value.as_table();
    if (!table) {
      choose_machine(value.source(), text(value, "state-machine"));
      return;
    }
    auto* name = table->get("name");
    auto* machine = choose_machine(name ? name->source() : value.source(), name ? text(*name, "name") : result_.state_machine);
    if (machine)
      read_options(value, "state-machine", machine->options, result_.machine_options, {"name"});
  }

  void check_contradictions(const toml::table& document, const cluster& config) const {
    for (auto& [name, role] : known_.roles()) {
      auto problem = role.check_options ? role.check_options(config) : std::nullopt;
      if (!problem)
        continue;
      auto* table = document.get(name);
      refuse(table ? table->source() : toml::source_region{}, "[" + name + "]: " + *problem);
    }
  }

  void read_options(const toml::node& value, const std::string& table_name, const std::vector<option_spec>& specs,
                    option_values& into, const std::vector<std::string>& others) {
    auto* table = value.as_table();
    if (!table)
      refuse(value.source(), "key '" + table_name + "': expected a table of options, found a value of type " + type_of(value));
    for (auto&& [key, node] : *table) {
      std::string name{key.str()};
      if (std::find(others.begin(), others.end(), name) != others.end())
        continue;
      auto spec = std::find_if(specs.begin(), specs.end(), [&](auto& declared) { return declared.name == name; });
      if (spec == specs.end()) {
        auto names = others;
        for (auto& option : specs)
          names.push_back(option.name);
        unknown_key(key.source(), name, "[" + table_name + "]", names);
      }
      read_option(node, table_name, *spec, into);
    }
  }

  void read_option(const toml::node& node, const std::string& table_name, const option_spec& spec, option_values& into) {
    std::string as_text;
    auto is_plain_number = spec.type == option_spec::kind::number || spec.type == option_spec::kind::bytes;
    if (node.is_integer() && (is_plain_number || spec.type == option_spec::kind::duration))
      as_text = std::to_string(node.as_integer()->get());
    else if (node.is_boolean() && spec.type == option_spec::kind::flag)
      as_text = node.as_boolean()->get() ? "true" : "false";
    else if (node.is_string() && spec.type != option_spec::kind::number && spec.type != option_spec::kind::flag)
      as_text = node.as_string()->get();
    else
      refuse(node.source(),
             "key '" + spec.name + "' in [" + table_name + "]: the value has the wrong type (" + type_of(node)
               + "); the default is "
               + (is_plain_number || spec.type == option_spec::kind::flag ? spec.initial : "\"" + spec.initial + "\""));
    std::variant<int64_t, std::string> value;
    if (auto problem = option_values::parse(spec, as_text, value))
      refuse(node.source(), "key '" + spec.name + "' in [" + table_name + "]: " + *problem);
    into.set(spec.name, std::move(value));
  }

  void read_nodes(const toml::node& value) {
    auto* list = value.as_array();
    if (!list || !list->is_array_of_tables())
      refuse(value.source(), "key 'node': expected [[node]] tables");
    if (list->size() > max_nodes)
      refuse(value.source(), "more than " + std::to_string(max_nodes) + " nodes");
    for (auto&& element : *list)
      read_node(*element.as_table());
  }

  void read_node(const toml::table& table) {
    node_description node;
    for (auto&& [key, value] : table) {
      std::string name{key.str()};
      if (name == "name") {
        node.name = text(value, name);
        if (!is_name(node.name))
          refuse(value.source(), fmt::format("key 'name': expected 1 to {} letters, digits, '-', '_' and '.', found '{}'",
                                             max_name_bytes, node.name));
        if (node.name == "." || node.name == "..")
          refuse(value.source(), "key 'name': '" + node.name + "' cannot be the name of a data directory");
      } else if (name == "address") {
        auto where = parse_endpoint(text(value, name));
        if (!where || where->port == 0)
          refuse(value.source(), "key 'address': expected \"HOST:PORT\", found '" + text(value, name) + "'");
        if (is_any_address(where->host))
          refuse(value.source(), "key 'address': expected an address at which other nodes reach this one, found '"
                                   + text(value, name) + "', which is a wildcard address; the key 'listen' accepts one");
        node.address = *where;
      } else if (name == "http") {
        node.http = read_client_address(value, name);
      } else if (name == "roles") {
        read_roles(value, node);
      } else if (name == "groups") {
        read_groups(value, node);
      } else if (name == "leads") {
        if (!value.is_array())
          refuse(value.source(), "key 'leads': expected a list of the groups that this node should lead, such as [0, 1] or []");
        node.leads = read_group_numbers(*value.as_array(), "leads");
      }
    }
    // A tool cannot know the ports of a role that it lacks.
    auto knows_roles = std::ranges::all_of(node.roles, [this](auto& role) { return known_.role(role) != nullptr; });
    for (auto&& [key, value] : table)
      if (std::string name{key.str()}; knows_roles && !is_node_key(name))
        unknown_key(key.source(), name, "[[node]]", node_keys_);
    for (auto* needed : {"name", "address", "roles"})
      if (!table.contains(needed))
        refuse(table.source(), std::string{"a [[node]] without '"} + needed + "'");
    auto line_of = [this](const node_description& known) {
      return name_of_line(node_lines_[static_cast<size_t>(&known - result_.nodes.data())].begin.line);
    };
    if (auto* other = result_.find(node.name))
      refuse(table.source(), "node '" + node.name + "' is a duplicate: first defined in " + line_of(*other));
    node.id = id_of_name(node.name);
    while (result_.find(node.id))
      ++node.id;
    if (auto* given = table.get("listen"))
      node.listen = read_listen(*given, "listen", node.address);
    register_addresses(table, node);
    for (auto& [role, port] : ports_)
      read_port(table, role, port, node);
    node_lines_.push_back(table.source());
    result_.nodes.push_back(std::move(node));
  }

  void read_port(const toml::table& table, const std::string& role, const port_spec& spec, node_description& node) {
    auto listen_key = spec.key + "-listen";
    auto* address = table.get(spec.key);
    auto* to_bind = table.get(listen_key);
    if (!address && node.has(role) && !spec.is_optional)
      refuse(table.source(), fmt::format("node '{0}' has the role '{1}', but no key '{2}': expected {2} = \"HOST:PORT\"",
                                         node.name, role, spec.key));
    if (!address && to_bind)
      refuse(to_bind->source(), fmt::format("key '{}': expected also the key '{}'", listen_key, spec.key));
    if (!address)
      return;
    client_port port{spec.key, role, read_client_address(*address, spec.key)};
    if (to_bind)
      port.listen = read_listen(*to_bind, listen_key, port.address);
    register_address(*address, spec.key, node, port.address);
    note_exposed("clients", table, to_bind ? listen_key : spec.key, node, port.to_bind());
    if (node.has(role))
      node.ports.push_back(std::move(port));
    else
      refuse(address->source(), fmt::format("key '{}': expected also the role '{}' on node '{}'", spec.key, role, node.name));
  }

  endpoint read_client_address(const toml::node& value, const std::string& key) const {
    auto where = parse_endpoint(text(value, key), "127.0.0.1");
    if (!where)
      refuse(value.source(), "key '" + key + "': expected \"HOST:PORT\" or \"PORT\", found '" + text(value, key) + "'");
    if (where->host == "localhost")
      where->host = "127.0.0.1";
    return *where;
  }

  /// Reads "HOST" or "HOST:PORT". The default port is the announced one.
  endpoint read_listen(const toml::node& value, const std::string& key, const endpoint& announced) const {
    auto given = text(value, key);
    auto where = is_ip_address(given) ? endpoint{given, announced.port} : parse_endpoint(given);
    if (!where && given.find_first_not_of("0123456789") != given.npos) // A bare number would be resolved as an IPv4 address.
      where = parse_endpoint(given + ":" + std::to_string(announced.port));
    if (!where || (where->port == 0 && announced.port != 0))
      refuse(value.source(), "key '" + key + "': expected \"HOST\" or \"HOST:PORT\", found '" + given + "'");
    return {plain_host(where->host), where->port};
  }

  /// Refuses duplicate announced addresses, and records the addresses that other hosts can reach.
  void register_addresses(const toml::table& table, const node_description& node) {
    register_address(*table.get("address"), "address", node, node.address);
    note_exposed("address", table, "address", node, node.address);
    if (node.listen)
      note_exposed("address", table, "listen", node, *node.listen);
    if (node.http)
      register_address(*table.get("http"), "http", node, *node.http);
  }

  void note_exposed(const std::string& port, const toml::table& table, const std::string& key, const node_description& node,
                    const endpoint& where) {
    if (!is_loopback(where.host))
      exposed_.try_emplace(port, table.get(key)->source(),
                           fmt::format("key '{}': node '{}': others can reach {}", key, node.name, to_string(where)));
  }

  /// Returns the key for detecting duplicates. Equal loopback or wildcard addresses on different hosts do not conflict.
  static std::string address_key(const node_description& node, const endpoint& where) {
    auto text = to_string(endpoint{plain_host(where.host), where.port});
    auto is_everywhere = is_loopback(where.host) || is_any_address(where.host);
    return is_everywhere && !is_loopback(node.address.host) ? text + " of " + plain_host(node.address.host) : text;
  }

  void register_address(const toml::node& value, const std::string& key, const node_description& description,
                        const endpoint& where) {
    auto& node = description.name;
    auto line = value.source().begin.line;
    auto [taken, fresh] = used_addresses_.try_emplace(address_key(description, where), address_use{node, key, line});
    if (!fresh && where.port != 0) // Port 0 selects any free port.
      refuse(value.source(),
             fmt::format("key '{}': node '{}' has the {} of node '{}' in {}, {}: expected a unique address", key, node,
                         taken->second.key, taken->second.node, name_of_line(taken->second.line), taken->first));
  }

  void read_roles(const toml::node& value, node_description& node) {
    auto* list = value.as_array();
    if (!list || list->empty())
      refuse(value.source(), "key 'roles': expected a list of role names");
    for (auto&& element : *list) {
      auto role = text(element, "roles");
      if (!known_.role(role) && !known_.accepts_unknown()) {
        std::string names;
        for (auto& [name, definition] : known_.roles())
          names.append(names.empty() ? "" : ", ").append(name);
        refuse(element.source(),
               fmt::format("unknown role '{}'; expected one of: {}{}", role, names,
                           role == "gateway" ? ". A program gets this role from synod::with_gateway (link synod::gateway)" : ""));
      }
      if (node.has(role))
        refuse(element.source(), "role '" + role + "' is named twice");
      if (auto* first = known_.interceptor_among(node.roles); first && known_.interceptor_among({role}))
        refuse(element.source(),
               fmt::format("the roles '{}' and '{}' are both interceptors: expected at most one on a node", first->name, role));
      node.roles.push_back(role);
    }
  }

  void read_groups(const toml::node& value, node_description& node) const {
    auto* list = value.as_array();
    if (!list || list->empty())
      refuse(value.source(), "key 'groups': expected a list of the groups that this node runs, such as [0, 1], or no such key "
                             "for all groups. The number of groups belongs above the first table");
    node.groups = read_group_numbers(*list, "groups");
  }

  std::vector<unsigned> read_group_numbers(const toml::array& list, const std::string& key) const {
    std::vector<unsigned> numbers;
    for (auto&& element : list) {
      numbers.push_back(read_number(element, key, 0, max_groups - 1));
      if (std::ranges::count(numbers, numbers.back()) > 1)
        refuse(element.source(), fmt::format("group {} is named twice", numbers.back()));
    }
    return numbers;
  }

  void check_groups(const toml::table& document) const {
    auto count = result_.group_count;
    for (size_t i = 0; auto& node : result_.nodes) {
      auto& where = node_lines_[i++];
      if (!node.groups.empty() && count == 1)
        refuse(where, fmt::format("node '{}' has the key 'groups': expected also groups = N above the first table", node.name));
      if (auto highest = std::ranges::max_element(node.groups); highest != node.groups.end() && *highest >= count)
        refuse(where, fmt::format("node '{}' has the group {}: expected groups from 0 to {}", node.name, *highest, count - 1));
      if (auto problem = find_wrong_leads(result_, node))
        refuse(where, fmt::format("key 'leads' of node '{}': {}", node.name, *problem));
    }
    if (count == 1)
      return;
    auto& where = document.get("groups")->source();
    if (auto conflict = find_port_conflict(result_))
      refuse(where, fmt::format("with {} groups, {}", count, *conflict));
    for (auto& group : groups_of(result_)) {
      if (!is_name(group.name))
        refuse(where,
               fmt::format("the name '{}' of a group has over {} bytes: shorten the key 'cluster'", group.name, max_name_bytes));
      for (auto* role : {"acceptor", "leader", "replica"})
        if (group.nodes_with(role).empty())
          refuse(where, fmt::format("no node of group {} has the role '{}'", *group.group, role));
      check_contradictions(document, group);
    }
  }

  /// Checks the rules that concern the file as a whole.
  void check() const {
    if (result_.nodes.empty())
      refuse({}, "no node: expected [[node]] tables");
    for (auto* role : {"acceptor", "leader", "replica"})
      if (result_.nodes_with(role).empty() && !result_.is_from_program) // A program's list needs all roles only for a bootstrap.
        refuse({}, std::string{"no node has the role '"} + role + "': "
                     + (role == std::string{"acceptor"} ? "there would be no majority of acceptors"
                                                        : "nothing would be decided or performed"));
    if (result_.secrets.empty() && !result_.node_tls)
      refuse_if_exposed("address", std::string{"the cluster has no secret: expected a loopback address, or "}
                                     + (field_in_line_ ? "cluster_options::secrets, or node_tls"
                                                       : "a secret-file (synod-ctl make-secret), or [node-tls]"));
    if (!result_.allow_plain_traffic && (result_.users_file.empty() || !result_.resp_tls))
      refuse_if_exposed("clients",
                        std::string{result_.users_file.empty() ? "clients need no password" : "passwords are not encrypted"}
                          + ": expected a loopback address, or both users-file and [resp-tls], or allow-plain-traffic = true"
                            " on a trusted network");
  }

  void refuse_if_exposed(const std::string& key, const std::string& why) const {
    if (auto first = exposed_.find(key); first != exposed_.end())
      refuse(first->second.first, first->second.second + ", and " + why);
  }

  struct address_use {
    std::string node;
    std::string key;
    toml::source_index line;
  };

  std::string file_;
  const registry& known_;
  std::filesystem::path secret_file_;                     // overrides the key `secret-file`; may be empty
  std::function<std::string(size_t line)> field_in_line_; // empty for a file
  std::vector<std::string> node_keys_{"name", "address", "listen", "http", "roles", "groups", "leads"};
  std::vector<std::pair<std::string, port_spec>> ports_; // with the names of their roles
  cluster result_;
  std::vector<toml::source_region> node_lines_;
  std::map<std::string, address_use> used_addresses_;
  std::map<std::string, std::pair<toml::source_region, std::string>> exposed_; // by port: the first address that is not loopback
};

} // namespace

caf::expected<cluster> parse_cluster(std::string_view text, const std::string& name, const registry& known) {
  return reader{name, known, {}}.read(text);
}

caf::expected<cluster> parse_cluster(std::string_view text, const registry& known, program_input given) {
  return reader{known, std::move(given)}.read(text);
}

caf::expected<cluster> read_cluster(const std::filesystem::path& file, const registry& known,
                                    const std::filesystem::path& secret_file) {
  auto text = read_config_file(file, others_may::read);
  if (!text)
    return text.error();
  auto config = reader{file.string(), known, secret_file}.read(*text);
  if (config)
    config->path = file;
  return config;
}

cluster dev_cluster(size_t count, uint16_t first_port, const registry& known) {
  cluster result;
  result.name = "dev";
  result.state_machine = known.default_machine();
  for (size_t i = 0; i < count; ++i)
    result.nodes.push_back({std::string(1, static_cast<char>('a' + i)),
                            static_cast<node_id>(i + 1),
                            {"127.0.0.1", 0},
                            {client_port{"resp", "gateway", {"127.0.0.1", static_cast<uint16_t>(first_port + i)}}},
                            {"replica", "leader", "acceptor", "gateway"}});
  for (auto& [name, role] : known.roles())
    result.role_options.emplace(name, option_values{role.options});
  result.machine_options = option_values{known.machine(result.state_machine)->options};
  return result;
}

} // namespace synod
