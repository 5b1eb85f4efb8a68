#include "synod/apps/library/embedding/cluster_source.hpp"

#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/config/config_files.hpp"
#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/storage/group_directories.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/apps/library/start_errors.hpp"

#include <spdlog/fmt/ranges.h>

namespace synod {

namespace {

std::string source_of(const cluster& config) {
  return config.path.empty() ? "cluster_options::nodes" : config.path.string();
}

cluster with_own_machine(const program_registry& program, cluster config) {
  if (program.described && config.state_machine != program.described->name())
    throw bad_input(fmt::format("the node's settings select the state machine '{}', but this program has '{}'",
                                config.state_machine, program.described->name()));
  return config;
}

/// Returns a cluster of `size` nodes with the Paxos roles and `roles`.
cluster without_ports(const program_registry& program, size_t size, const std::vector<std::string>& roles,
                      const std::string& settings) {
  constexpr size_t max_size = 9;
  if (size < 1 || size > max_size)
    throw bad_input(fmt::format("expected 1 to {} nodes, found {}", max_size, size));
  auto text = "cluster = \"local\"\n" + settings + "\n";
  for (size_t i = 0; i < size; ++i)
    text += fmt::format(
      "[[node]]\nname = \"{}\"\naddress = \"127.0.0.1:{}\"\nroles = [\"replica\", \"leader\", \"acceptor\"{}]\n",
      static_cast<char>('a' + i), i * max_groups + 1, roles.empty() ? "" : fmt::format(", \"{}\"", fmt::join(roles, "\", \"")));
  auto config = with_own_machine(program, value_or_throw(parse_cluster(text, "the settings of the cluster", program.known)));
  config.auto_bootstrap = true;
  for (auto& node : config.nodes)
    node.address.port = 0;
  return config;
}

} // namespace

std::filesystem::path absolute_or_empty(const std::filesystem::path& path) {
  auto expanded = expand_home(path);
  if (!expanded)
    throw bad_input(text_of(expanded.error()));
  return path.empty() ? path : std::filesystem::absolute(*expanded);
}

node_options with_absolute_paths(node_options options) {
  for (auto* path : {&options.config_file, &options.data_directory, &options.secret_file})
    *path = absolute_or_empty(*path);
  return options;
}

local_cluster_options with_absolute_paths(local_cluster_options options) {
  for (auto* path : {&options.config_file, &options.data_directory})
    *path = absolute_or_empty(*path);
  return options;
}

cluster read_cluster_file(const program_registry& program, const std::filesystem::path& file,
                          const std::filesystem::path& secret_file) {
  return with_own_machine(program, value_or_throw(read_cluster(file, program.known, secret_file)));
}

cluster cluster_of(const program_registry& program, const node_options& options) {
  if (options.cluster && !options.config_file.empty())
    throw bad_input("node_options: expected either `cluster` or `config_file`, found both");
  auto file = is_alone(options) ? without_ports(program, 1, {}, {})
              : options.cluster ? with_own_machine(program, cluster_of(*options.cluster, program.known, options.secret_file))
                                : read_cluster_file(program, options.config_file, options.secret_file);
  if (is_alone(options) && !options.name.empty())
    file.nodes.front().name = options.name;
  check_node(file, is_alone(options) ? file.nodes.front().name : options.name, options.data_directory);
  return file;
}

cluster cluster_of(const program_registry& program, const local_cluster_options& options, size_t size) {
  auto file = options.config_file.empty() ? without_ports(program, size, options.roles, options.settings)
                                          : read_cluster_file(program, options.config_file);
  if (!options.data_directory.empty())
    for (auto& node : file.nodes)
      check_node(file, node.name, options.data_directory / node.name);
  return file;
}

cluster group_of_node(const cluster& file, const std::string& node, std::optional<unsigned> group) {
  auto config = value_or_throw(select_group(file, group));
  if (config.group && !config.find(node))
    throw bad_input(fmt::format("{} does not give group {} to node '{}'", source_of(file), *config.group, node));
  return config;
}

void check_node(const cluster& file, const std::string& node, const std::filesystem::path& directory) try {
  if (directory.empty())
    throw bad_input("node_options::data_directory is empty: a node needs a directory for its durable state");
  if (!file.find(node)) {
    std::string names;
    for (auto& other : file.nodes)
      names += (names.empty() ? "" : ", ") + other.name;
    throw bad_input("unknown node '" + node + "': " + source_of(file) + " has " + (names.empty() ? "none" : names));
  }
  local_disk files;
  throw_if(forget_other_group_count(files, file, node, directory));
  throw_if(check_group_directories(files, file, node, directory));
} catch (const std::system_error&) { // There are no threads for the disk.
  throw host_failure(text_of(std::current_exception()));
}

} // namespace synod
