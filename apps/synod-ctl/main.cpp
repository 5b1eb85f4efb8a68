// synod-ctl: looks at a running cluster, and at data directories; changes its members.
#include "asking.hpp"
#include "backup.hpp"
#include "changes.hpp"
#include "explain.hpp"
#include "restore.hpp"
#include "secrets.hpp"
#include "status.hpp"

#include "synod/actors/node/process/built_in.hpp"
#include "synod/actors/node/process/cluster_file.hpp"
#include "synod/actors/node/process/command_line.hpp"
#include "synod/actors/node/process/terminal_progress.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/node/storage/verify.hpp"
#include "synod/actors/role/internal/error_text.hpp"

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <iostream>
#include <limits>

namespace {

/// Prints the status of the nodes; 1 when there is a problem.
int show_status(const synod::cluster& config, const std::string& only, bool json) {
  auto answers = synod::ctl::ask_nodes(config, only);
  if (answers.empty())
    return synod::bad_arguments("unknown node '" + only + "'");
  auto window = static_cast<uint64_t>(config.options_of("replica").number("window"));
  if (json)
    std::cout << synod::ctl::status_json(answers, window, only.empty()).dump(2) << std::endl;
  else
    std::cout << synod::ctl::status_text(answers, window, only.empty()) << std::flush;
  return synod::ctl::problems_of(answers, window, only.empty()).empty() ? synod::exit_status::clean : synod::exit_status::failed;
}

/// Prints what became of a slot; 1 when a node was not reached.
int show_slot(const synod::cluster& config, const std::string& only, uint64_t slot, bool json) {
  auto answers = synod::ctl::ask_nodes(config, only, slot);
  if (answers.empty())
    return synod::bad_arguments("unknown node '" + only + "'");
  if (json)
    std::cout << synod::ctl::explain_json(slot, answers).dump(2) << std::endl;
  else
    std::cout << synod::ctl::explain_text(slot, answers) << std::flush;
  return all_reached(answers) ? synod::exit_status::clean : synod::exit_status::failed;
}

/// Prints what is found in a data directory, as it is found; 1 when something is wrong.
int show_directory(const std::string& directory, bool json) {
  synod::local_disk files;
  auto all = nlohmann::json::array();
  synod::terminal_progress progress;
  auto tell = [&](const synod::finding& x) {
    progress.clear();
    if (json)
      all.push_back({{"part", x.part}, {"text", x.text}, {"problem", x.is_problem}});
    else
      std::cout << (x.is_problem ? "PROBLEM: " : "") << x.part << ": " << x.text << std::endl;
  };
  auto good = synod::verify_data_directory(synod::built_in(), files, directory, tell,
                                           [&](const std::string& what) { return progress.of("reading " + what); });
  progress.clear();
  if (json)
    std::cout << nlohmann::json{{"directory", directory}, {"good", good}, {"findings", all}}.dump(2) << std::endl;
  else
    std::cout << directory << (good ? ": nothing is wrong" : ": something is wrong") << std::endl;
  return good ? synod::exit_status::clean : synod::exit_status::failed;
}

/// `paths`: a backup or data directories, then the directory to create.
int restore_from(const synod::cluster& config, const std::string& node, const std::vector<std::string>& paths,
                 synod::ctl::survivor_options& options, bool json) {
  options.directories.assign(paths.begin(), paths.end() - 1);
  std::error_code none;
  if (!std::filesystem::is_directory(options.directories.front(), none)) {
    if (options.directories.size() > 1 || options.past_gaps || options.failed_slot)
      return synod::bad_arguments(options.directories.front().string()
                                  + ": is not a data directory, and restore takes one backup at a time");
    return synod::ctl::restore_backup(config, node, options.directories.front(), paths.back(), json);
  }
  if (node.empty())
    return synod::bad_arguments("--node is required: the first node of the new cluster");
  for (auto* role : {"acceptor", "leader", "replica"})
    if (!config.find(node)->has(role))
      return synod::bad_arguments("node '" + node + "' has no role " + role + ": the first node of a new cluster needs it");
  return synod::ctl::restore_survivors(config, node, options, paths.back(), json);
}

int run(int argc, char** argv) {
  std::signal(SIGXFSZ, SIG_IGN); // A file size limit is an error of the write, told like a full disk.
  std::string config_file, node, directory, file, name, by, address;
  bool json = false;
  uint64_t slot = 0;
  CLI::App app{"Looks at a Synod cluster, and at what its nodes have stored, and changes its members.", "synod-ctl"};
  app.add_option("--config-file", config_file, "The cluster file (not for verify, make-secret and hash-password)");
  app.add_option("--node", node, "Only this node");
  app.add_flag("--json", json, "Print JSON");
  app.set_version_flag("--version", std::string{SYNOD_VERSION});
  auto* status = app.add_subcommand(
    "status", "Who leads, ballots, slot_in and slot_out of every replica, connections, problems; status 1 if there is a problem");
  auto* explain =
    app.add_subcommand("explain", "What became of a slot: who proposed it, in which ballot it was chosen, who accepted"
                                  " and performed it when, as far as nodes remember");
  explain->add_option("SLOT", slot, "The slot's number")
    ->required()
    ->check(CLI::Range(uint64_t{1}, uint64_t{std::numeric_limits<int64_t>::max()}, "UINT")); // It takes -1 for the largest one.
  auto* verify =
    app.add_subcommand("verify", "Reads a node's data directory while the node does not run, or a backup, changes nothing, and"
                                 " says what is there and what is wrong with it");
  verify->add_option("DIR", directory, "The data directory, or the backup's file")->required();
  auto* backup =
    app.add_subcommand("backup", "Writes all that the cluster holds to a file, consistent at one slot, while it runs");
  backup->add_option("FILE", file, "The file, which is not there yet")->required();
  auto* restore = app.add_subcommand(
    "restore", "Creates the data directories of a new cluster that starts with a backup: for --node, or for all nodes of the "
               "cluster file in DIR/NAME. After the loss of a majority of disks, give the surviving data directories instead of "
               "a backup: the new cluster then has --node as its only member");
  std::vector<std::string> paths;
  restore
    ->add_option("PATH", paths,
                 "The backup or the surviving data directories, then the new data directory (without --node, its parent)")
    ->required()
    ->expected(-1);
  synod::ctl::survivor_options survivors;
  restore->add_flag("--past-gaps", survivors.past_gaps,
                    "With surviving data directories: continue after slots that none of them has");
  restore
    ->add_option("--fail-slot", survivors.failed_slot,
                 "With surviving data directories: all commands of this slot count as failed")
    ->check(CLI::Range(uint64_t{1}, uint64_t{std::numeric_limits<int64_t>::max()}, "UINT"));
  auto* add =
    app.add_subcommand("add-node", "Makes a node a member: it was started with --join, gets the state first, and counts then");
  auto* remove = app.add_subcommand("remove-node", "A node is to be no member any more; it ends by itself when it is not needed");
  auto* replace = app.add_subcommand("replace-node", "Both in one step: NAME goes, and BY, which has joined, takes its place");
  auto* move = app.add_subcommand("set-address", "Where other nodes find it from now on");
  auto* lead = app.add_subcommand("move-leader", "The leader of that node becomes the active one");
  for (auto* each : {add, remove, replace, move, lead})
    each->add_option("NAME", name, "The node")->required();
  replace->add_option("BY", by, "The node that takes its place")->required();
  move->add_option("ADDRESS", address, "HOST:PORT")->required();
  auto* secret = app.add_subcommand("make-secret", "Prints a random line for the cluster's secret-file");
  auto* hash = app.add_subcommand("hash-password", "Prints a random password for a client, and its hash for the users-file");
  bool own_password = false;
  hash->add_flag("--stdin", own_password, "Reads the password from standard input instead: at least 16 random characters");
  app.require_subcommand(1);
  for (auto* each : {status, explain, verify, backup, restore, add, remove, replace, move, lead, secret, hash})
    each->fallthrough(); // Options may stand behind it, too.
  if (auto exit = synod::parse_command_line(app, argc, argv))
    return *exit;
  if (secret->parsed())
    return synod::ctl::make_secret(json);
  if (hash->parsed())
    return synod::ctl::hash_password(own_password, json);
  std::error_code none;
  if (verify->parsed())
    return std::filesystem::is_regular_file(directory, none) ? synod::ctl::verify_backup(directory, json)
                                                             : show_directory(directory, json);
  if (config_file.empty())
    return synod::bad_arguments("--config-file is required");
  auto config = synod::read_cluster(config_file, synod::built_in().accept_unknown());
  if (!config)
    return synod::bad_arguments(synod::text_of(config.error()));
  if (restore->parsed() && !node.empty() && !config->find(node)) // Others may have been decided.
    return synod::bad_arguments("unknown node '" + node + "'");
  if (backup->parsed())
    return synod::ctl::backup(*config, node, file, json);
  if (restore->parsed() && paths.size() < 2)
    return synod::bad_arguments("restore: expected a backup or data directories, and the directory to create");
  if (restore->parsed())
    return restore_from(*config, node, paths, survivors, json);
  if (status->parsed())
    return show_status(*config, node, json);
  if (explain->parsed())
    return show_slot(*config, node, slot, json);
  if (lead->parsed())
    return synod::ctl::move_leader(*config, name, json);
  synod::builder<synod::schema::Change> change{1024};
  if (add->parsed())
    change->setAddNode(name);
  if (remove->parsed())
    change->setRemoveNode(name);
  if (replace->parsed()) {
    change->initReplaceNode().setNode(name);
    change->getReplaceNode().setBy(by);
  }
  if (move->parsed()) {
    auto where = synod::parse_endpoint(address);
    if (!where)
      return synod::bad_arguments("expected an address HOST:PORT, found '" + address + "'");
    change->initSetAddress().setNode(name);
    change->getSetAddress().setHost(where->host);
    change->getSetAddress().setPort(where->port);
  }
  return synod::ctl::change_members(*config, node, change, json);
}

} // namespace

int main(int argc, char** argv) {
  auto status = run(argc, argv);
  if (!std::cout.flush() && status == synod::exit_status::clean)
    status = synod::exit_status::failed;
  // Threads of detached actors may be about to end yet: they would meet objects that the process has destroyed.
  ::_exit(status);
}
