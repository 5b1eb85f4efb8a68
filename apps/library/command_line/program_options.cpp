#include "synod/apps/library/command_line/program_options.hpp"

#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/messages/versions.hpp"

#include <CLI/CLI.hpp>

#include <filesystem>

namespace synod {

namespace {

void add_log_options(CLI::App& app, common_program_options& options) {
  app
    .add_option(
      "--log-level", options.log_level,
      "Minimum level of the log on standard error. info shows starts, stops and elections; debug adds each message that a role "
      "ignores, refuses or "
      "delays, with the reason, and each change of a role's state; in synod-dev, trace adds the steps that the web UI shows")
    ->check(CLI::IsMember({"trace", "debug", "info", "warn", "error", "off"}))
    ->capture_default_str();
  app.add_flag("--log-json", options.log_json, "Log one JSON object per line");
}

void add_group_option(CLI::App& app, common_program_options& options) {
  app.add_option("--group", options.group, "Run only this group of a cluster file with the key groups")->check(CLI::Range(0, 63));
}

void add_common(CLI::App& app, common_program_options& options) {
  add_log_options(app, options);
  app.add_flag("--core-dumps", options.allows_core_dumps,
               "Allow core dumps, which contain the secret, private keys and the data");
  app.set_version_flag("--version", release_version);
}

void add_node_options(CLI::App& app, node_program_options& options) {
  app.add_option("--config-file", options.config_file, "The cluster file")->type_name("PATH");
  app.add_option("--node", options.node, "This node's name in the cluster file");
  app.add_option("--data-dir", options.data_directory, "Directory for this node's durable state")->type_name("PATH")->required();
  add_group_option(app, options);
  app
    .add_option("--secret-file", options.secret_file,
                "Overrides secret-file of the cluster file, unless the given file has no content")
    ->type_name("PATH");
  app.add_flag("--export-state", options.exports_state,
               "Only add a snapshot of the node's database to its data directory, for synod-ctl restore");
}

} // namespace

caf::error parse_options(node_program_options& options, const std::string& footer, int argc, char** argv) {
  CLI::App app{"Runs one node of a Synod cluster until SIGTERM or SIGINT. SIGHUP reloads the secret, the users and the "
               "certificates.",
               argc > 0 ? std::filesystem::path{argv[0]}.filename() : "synod-node"};
  add_node_options(app, options);
  for (auto* name : {"--config-file", "--node"})
    app.get_option(name)->required();
  add_common(app, options);
  app.footer(footer);
  return parse_command_line(app, argc, argv);
}

caf::error parse_embedding_options(node_program_options& options, int argc, char** argv) {
  CLI::App app{"Runs one node of a replicated state machine.", argc > 0 ? std::filesystem::path{argv[0]}.filename() : "program"};
  add_node_options(app, options);
  app.get_option("--config-file")->description("The cluster file (default: a cluster of one node)")->needs("--node");
  options.log_level.clear();
  add_log_options(app, options);
  return parse_command_line(app, argc, argv);
}

caf::error parse_options(dev_program_options& options, int argc, char** argv) {
  CLI::App app{"Runs a whole Synod cluster in one process, for development and experiments.", "synod-dev"};
  app.add_option("--nodes", options.nodes, "Number of nodes")->check(CLI::Range(1, 9))->capture_default_str();
  app
    .add_option("--data-dir", options.data_directory,
                "Where the nodes keep their data (default: a temporary directory, deleted at exit)")
    ->type_name("PATH");
  app.add_option("--resp-port", options.first_port, "Redis port of the first node; the other nodes use the following ports")
    ->check(CLI::Range(1, 65527))
    ->capture_default_str();
  app
    .add_option(
      "--http-port", options.http_port,
      "Port for the web UI, and for the health checks and metrics of all nodes (default: one below the first Redis port)")
    ->check(CLI::Range(0, 65535));
  app.add_option("--config-file", options.config_file, "Run the nodes of this cluster file (default: every node has every role)")
    ->type_name("PATH");
  add_group_option(app, options);
  app.add_flag(
    "--in-container", options.in_container,
    "The Redis ports and the web UI listen on every address, and the web UI needs no login. Publish these ports only on "
    "the host's loopback, with the same numbers");
  options.log_level = "warn"; // A healthy start shows only the banner.
  add_common(app, options);
  return parse_command_line(app, argc, argv);
}

} // namespace synod
