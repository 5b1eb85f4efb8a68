#include "synod/apps/control/run_control.hpp"

#include "synod/apps/control/backup.hpp"
#include "synod/apps/control/changes.hpp"
#include "synod/apps/control/compare.hpp"
#include "synod/apps/control/each_group.hpp"
#include "synod/apps/control/explain.hpp"
#include "synod/apps/control/ok_to_stop.hpp"
#include "synod/apps/control/restore.hpp"
#include "synod/apps/control/secrets.hpp"
#include "synod/apps/control/status.hpp"
#include "synod/apps/control/table.hpp"
#include "synod/apps/library/admin/status_request.hpp"
#include "synod/apps/library/restore/group_paths.hpp"
#include "synod/apps/store/import/import.hpp"

#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/config/config_files.hpp"
#include "synod/actors/node/config/credentials.hpp"
#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/node/storage/verify.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/apps/library/command_line/terminal_progress.hpp"
#include "synod/messages/versions.hpp"

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>
#include <spdlog/fmt/ranges.h>

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <iostream>
#include <limits>

namespace {

/// Prints the status of the nodes, for each group if the file has groups. Returns exit status 1 if there is a problem.
int show_status(const synod::cluster& file, const std::string& only, bool json, bool with_tables) {
  using namespace synod::ctl;
  auto groups = synod::groups_of(file);
  auto answers = ask_each(groups, [&](const synod::cluster& group) { return ask_nodes(group, only); });
  if (std::ranges::all_of(answers, [](auto& reports) { return reports.empty(); }))
    return synod::bad_arguments("unknown node '" + only + "'");
  auto window = static_cast<uint64_t>(file.options_of("replica").number("window"));
  auto objects = nlohmann::json::array();
  std::string text;
  auto is_good = true;
  auto is_brief = synod::has_groups(file) && !with_tables && only.empty();
  auto summaries = is_brief ? summarize_groups(answers, window) : group_summaries{};
  for (unsigned group = 0; auto& reports : answers) {
    auto title = synod::has_groups(file) ? "group " + std::to_string(group++) + ": " : "";
    objects.push_back(reports.empty() ? nlohmann::json::array() : status_json(reports, window, only.empty()));
    if (reports.empty())
      continue;
    auto is_group_good = status_problems(reports, window, only.empty()).empty();
    is_good &= is_group_good;
    auto summary = is_brief ? summaries.lines[group - 1] : std::nullopt;
    auto details = status_text(reports, window, only.empty()) + (with_tables ? status_tables(reports) : "");
    if (auto number = synod::has_groups(file) ? group - 1 : file.group; number && !is_group_good)
      details += fmt::format("\nThis advice concerns only group {0}. Its data directories are the subdirectories {0}, and its "
                             "commands need --group={0}. Leave the other groups as they are.\n",
                             *number);
    if (summary)
      text += fmt::format("{}{}\n", title, *summary);
    else
      text += title.empty() ? details : fmt::format("{}{}{}\n", title, only.empty() ? "" : "\n", details);
  }
  text += summaries.shared_problems;
  if (auto lost = synod::has_groups(file) && only.empty() ? describe_lost_groups(answers) : std::nullopt)
    text += "PROBLEM: " + *lost + " [waiting]\n";
  std::cout << (json ? json_text(synod::has_groups(file) ? objects : objects.front()) + "\n" : text) << std::flush;
  return is_good ? synod::exit_status::clean : synod::exit_status::failed;
}

/// Prints the history of a slot. Returns exit status 1 if a node is unreachable.
int show_slot(const synod::cluster& config, const std::string& only, uint64_t slot, bool json) {
  auto reports = synod::ctl::ask_nodes(config, only, slot);
  if (reports.empty())
    return synod::bad_arguments("unknown node '" + only + "'");
  if (json)
    std::cout << synod::ctl::json_text(synod::ctl::explain_json(slot, reports)) << std::endl;
  else
    std::cout << synod::ctl::explain_text(slot, reports) << std::flush;
  return synod::ctl::all_reached(reports) ? synod::exit_status::clean : synod::exit_status::failed;
}

/// Verifies a data directory and prints the findings. Returns exit status 1 if there is a problem.
int show_directory(const synod::registry& known, const std::string& directory, bool json) {
  synod::local_disk files;
  auto all = nlohmann::json::array();
  synod::terminal_progress progress;
  auto print_finding = [&](const synod::finding& finding) {
    progress.clear();
    if (json)
      all.push_back({{"part", finding.part}, {"text", finding.text}, {"problem", finding.is_problem}});
    else
      std::cout << (finding.is_problem ? "PROBLEM: " : "") << finding.part << ": " << finding.text << std::endl;
  };
  auto good = synod::verify_data_directory(known, files, directory, print_finding,
                                           [&](const std::string& what) { return progress.of("reading " + what); });
  progress.clear();
  if (json)
    std::cout << synod::ctl::json_text(nlohmann::json{{"directory", directory}, {"good", good}, {"findings", all}}) << std::endl;
  else
    std::cout << directory << (good ? ": no problems found" : ": verification failed; see the PROBLEM lines above") << std::endl;
  return good ? synod::exit_status::clean : synod::exit_status::failed;
}

/// Verifies a backup, a data directory, or a directory with one of these for each group.
int verify_path(const synod::registry& known, const std::string& path, std::optional<unsigned> group, bool json) {
  std::error_code none;
  if (path == "-" || std::filesystem::is_other(path, none))
    return synod::bad_arguments(path + ": expected a data directory or a regular file; store a piped backup in a file first");
  auto verify_one = [&](const std::filesystem::path& one) {
    return std::filesystem::is_regular_file(one, none) ? synod::ctl::verify_backup(one, json) : show_directory(known, one, json);
  };
  auto parts = synod::parts_of_groups(path);
  if (parts.empty())
    return verify_one(path);
  if (group)
    return parts.contains(*group) ? verify_one(parts.find(*group)->second)
                                  : synod::failure(path + ": has no data of group " + std::to_string(*group));
  std::vector<unsigned> groups;
  for (auto& [number, part] : parts)
    groups.push_back(number);
  auto worst =
    synod::ctl::run_for_each(groups, json, [&, next = parts.begin()](unsigned) mutable { return verify_one(next++->second); });
  auto missing = synod::find_missing_backup(parts);
  return missing ? std::max(worst, synod::failure(*missing)) : worst;
}

/// Restores each group whose first node is `node`, or all groups if that is empty. Checks the paths of all groups first.
int restore_groups(const synod::registry& known, const synod::cluster& file, const std::string& node,
                   const std::vector<std::string>& paths, const synod::restore_options& options, bool json) {
  using namespace synod::ctl;
  if (!options.fail_slots.empty())
    return synod::bad_arguments("--fail-slot applies to one group: select it with --group");
  std::map<std::string, std::vector<unsigned>> by_node;
  for (auto group : all_groups(file))
    by_node[synod::group_of(file, group).bootstrap_node().name].push_back(group);
  auto own = node.empty() && by_node.size() == 1 ? by_node.extract(by_node.begin()) : by_node.extract(node);
  std::vector<std::string> others;
  others.reserve(by_node.size());
  for (auto& [name, groups] : by_node)
    others.push_back(fmt::format("with --node={} on that node's host, for the groups {}", name, fmt::join(groups, ", ")));
  if (!own)
    return synod::bad_arguments(
      fmt::format("each group is restored on its first node: run restore {}", fmt::join(others, "; and ")));
  auto is_done = [&](unsigned group) {
    return synod::is_unused_restore(directory_of(synod::group_of(file, group), paths.back()));
  };
  if (auto& groups = own.mapped(); !std::ranges::all_of(groups, is_done)) // An earlier run was interrupted.
    std::erase_if(groups, [&](unsigned group) {
      if (is_done(group))
        synod::print_warning(fmt::format("group {} keeps the data of an earlier restore; check that it had this source", group));
      return is_done(group);
    });
  std::map<unsigned, std::vector<std::string>> resolved;
  for (auto group : own.mapped())
    try {
      resolved[group] = paths_for_restore(synod::group_of(file, group), paths);
    } catch (const synod::start_error& why) {
      throw synod::start_error{fmt::format("nothing was restored, because of group {}: {}", group, why.what()),
                               why.is_bad_input()};
    }
  auto worst = run_for_each(own.mapped(), json, [&](unsigned group) {
    return synod::ctl::restore(known, synod::group_of(file, group), node, resolved.at(group), options, json);
  });
  if (worst != synod::exit_status::clean)
    return synod::failure("some groups were not restored; repeat the command, and do not run init");
  if (!others.empty())
    synod::print_warning(fmt::format("the other groups need a restore too: run it {}", fmt::join(others, "; and ")));
  return worst;
}

/// Adds the options for logging in at one server of `import`. Their names start with `prefix`.
void add_login_options(CLI::App& command, const std::string& prefix, const std::string& server, const std::string& variable,
                       synod::ctl::import_options::login& into) {
  command.add_option(prefix + "user", into.user, "The user at " + server);
  command
    .add_option(prefix + "password-file", into.password_file,
                "File with that user's password in its first line (default: $" + variable + ")")
    ->type_name("PATH");
  command
    .add_option(prefix + "tls-authorities", into.authorities,
                "PEM file with the authorities that are trusted for " + server + " (default: the system's)")
    ->type_name("PATH");
  auto* certificate =
    command.add_option(prefix + "tls-certificate", into.certificate, "PEM file with a client certificate for " + server)
      ->type_name("PATH");
  certificate->needs(
    command.add_option(prefix + "tls-key", into.key, "PEM file with its key")->type_name("PATH")->needs(certificate));
}

CLI::App* add_import_command(CLI::App& app, synod::ctl::import_options& into) {
  auto* command =
    app.add_subcommand("import", "Copies the keys of a running Redis with their expiry, and lists what it could not "
                                 "copy; can be repeated; exits with 1 if something was not copied");
  command
    ->add_option("URL", into.source_url,
                 "The source: redis://[USER[:PASSWORD]@]HOST[:PORT][/DATABASE], or rediss:// for TLS (default: all databases)")
    ->required();
  command->add_flag("--follow", into.follows,
                    "Keeps copying while applications write; after the line \"pause\" on standard input, pauses the source's "
                    "writes and copies the rest");
  command->add_flag("--replace", into.replaces, "Overwrites keys that exist in Synod");
  command->add_flag("--allow-sentinels", into.allows_sentinels, "Accepts a source with sentinels; prevent their failover first");
  command->add_flag("--allow-unchecked", into.allows_unchecked, "Only warns if the source does not answer a check");
  command->add_option("--extra-keys", into.extra_keys, "What to do with keys in Synod that the source does not have")
    ->check(CLI::IsMember({"fail", "delete", "keep"}))
    ->capture_default_str();
  command->add_option("--target", into.target_url, "HOST:PORT or URL of a gateway, instead of those in the cluster file");
  command
    ->add_option("--timeout", into.timeout_seconds,
                 "Stops if a server is silent, or the last round of --follow lasts, for this many seconds")
    ->type_name("SECONDS")
    ->check(CLI::Range(1, 86'400))
    ->capture_default_str();
  add_login_options(*command, "--source-", "the source", "SYNOD_SOURCE_PASSWORD", into.source);
  add_login_options(*command, "--", "Synod", "SYNOD_PASSWORD", into.target);
  return command;
}

/// Returns the groups that remove-node or move-leader concerns.
std::vector<unsigned> groups_with(const synod::cluster& file, const std::string& name, bool includes_unlisted) {
  auto has_node = synod::ctl::ask_each(synod::groups_of(file), [&](const synod::cluster& group) {
    return includes_unlisted ? synod::ctl::may_have_member(group, name) : group.find(name) != nullptr;
  });
  auto all = synod::ctl::all_groups(file);
  std::erase_if(all, [&](unsigned group) { return !has_node[group]; });
  return all;
}

int run(const synod::registry& known, int argc, char** argv) {
  std::signal(SIGXFSZ, SIG_IGN); // A write beyond the file size limit then returns an error, like on a full disk.
  synod::forbid_core_dumps();
  if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) { // Each group needs its own links.
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
  }
  std::string config_file = "/etc/synod/cluster.conf", node, directory, file, name;
  bool json = false;
  uint64_t slot = 0;
  CLI::App app{
    "Bootstraps and inspects a Synod cluster, verifies data directories, makes and restores backups, imports from Redis, and "
    "changes the members.",
    "synod-ctl"};
  auto* config_option =
    app.add_option("--config-file", config_file, "The cluster file (not for verify, make-secret and hash-password)")
      ->type_name("PATH")
      ->capture_default_str();
  app.add_option("--node", node, "Use only the node with this name");
  std::optional<unsigned> group;
  app.add_option("--group", group, "Use only this group of a cluster file with the key groups (default: all groups)")
    ->check(CLI::Range(0u, synod::max_groups - 1));
  std::string certificate, key;
  auto* certificate_option =
    app.add_option("--certificate", certificate, "Replaces the certificate of [node-tls], usually by that of a client")
      ->type_name("PATH");
  certificate_option->needs(
    app.add_option("--key", key, "The private key of that certificate")->type_name("PATH")->needs(certificate_option));
  app.add_flag("--json", json, "Print JSON");
  app.set_version_flag("--version", synod::release_version);
  auto* status = app.add_subcommand(
    "status", "Shows whether the cluster serves, each node, and the cause of each problem; exits with 1 if there is a problem");
  auto with_tables = false;
  status->add_flag("--tables", with_tables, "Also prints the figures of each role");
  auto* init =
    app.add_subcommand("init", "Bootstraps a new, empty cluster; start all nodes of the cluster file first; changes nothing "
                               "if the cluster exists");
  auto may_be_lost = false;
  init->add_flag("--without-keys", may_be_lost,
                 "With --group: starts the group empty, although other groups are in use or restored");
  int64_t init_seconds = 60;
  init->add_option("--timeout", init_seconds, "Gives up after this many seconds")
    ->type_name("SECONDS")
    ->check(CLI::Range(1, 86'400))
    ->capture_default_str();
  auto* explain =
    app.add_subcommand("explain", "Shows the history of a slot: its proposer, the ballot of its decision, and when each node "
                                  "accepted and performed it");
  explain->add_option("SLOT", slot, "The slot's number")
    ->required()
    ->check(CLI::Range(uint64_t{1}, uint64_t{std::numeric_limits<int64_t>::max()}, "UINT")); // CLI11 reads -1 as UINT64_MAX.
  auto* compare = app.add_subcommand("compare-states", "Makes all replicas take a snapshot at the same slot, and compares their "
                                                       "states; exits with 1 if they differ or a replica is missing");
  auto* verify =
    app.add_subcommand("verify", "Checks the data directory of a stopped node, or a backup, for damage; changes nothing");
  verify->add_option("DIR", directory, "The data directory or the backup file")->type_name("PATH")->required();
  auto* backup = app.add_subcommand("backup", "Writes a consistent snapshot of the running cluster to a file");
  backup
    ->add_option("FILE", file,
                 "The file to create; it must not exist. With -, the backup is verified in TMPDIR (default: /var/tmp) and then "
                 "written to standard output. For all groups, the directory to create")
    ->type_name("PATH")
    ->required();
  auto* restore = app.add_subcommand(
    "restore", "Creates a new cluster from a backup, or from the data directories that have survived the loss of a majority. "
               "Its only member is the first node of the cluster file; apply adds the others. With groups, restores each one");
  std::vector<std::string> paths;
  restore->add_option("PATH", paths, "The backup or the surviving data directories, then the new data directory")
    ->type_name("PATH")
    ->required()
    ->expected(-1);
  synod::restore_options survivors;
  restore->add_flag("--past-gaps", survivors.past_gaps,
                    "With surviving data directories: continue after lost slots, lost commands and damage");
  restore
    ->add_option("--fail-slot", survivors.fail_slots,
                 "With surviving data directories: the commands of this slot count as failed, except those before one that has "
                 "stopped a replica; may be repeated")
    ->allow_extra_args(false)
    ->check(CLI::Range(uint64_t{1}, uint64_t{std::numeric_limits<int64_t>::max()}, "UINT"));
  synod::ctl::import_options import_options;
  auto* import_command = add_import_command(app, import_options);
  auto* apply = app.add_subcommand("apply", "Adds, replaces and moves members until all nodes of the cluster file are members; "
                                            "start these nodes first; never removes a member");
  bool is_dry_run = false;
  apply->add_flag("--dry-run", is_dry_run, "Only prints the changes");
  auto* remove = app.add_subcommand("remove-node", "Removes a member, and waits until its host may be destroyed");
  auto* lead =
    app.add_subcommand("move-leader", "Makes the leader of the node NAME the active leader, or that of any other ready node");
  lead->add_option("NAME", name, "The name of the node");
  auto* spare =
    app.add_subcommand("ok-to-stop", "Says whether the cluster can spare the node NAME now; exits with 1 if it cannot");
  int64_t wait_seconds = 0;
  spare
    ->add_flag("--wait{600}", wait_seconds, "Waits until the node may stop, for at most 600 s, or as long as --wait=SECONDS says")
    ->type_name("SECONDS")
    ->multi_option_policy(CLI::MultiOptionPolicy::TakeLast)
    ->check(CLI::Range(0, 86'400))
    ->option_text("[=SECONDS]");
  for (auto* subcommand : {remove, spare})
    subcommand->add_option("NAME", name, "The name of the node")->required();
  auto* raise = app.add_subcommand("raise-version", "Starts to use the newest version that all replicas support; afterwards no "
                                                    "node can go back to a release without that version");
  auto* release = app.add_subcommand("release-engine", "Refuses writes until raise-version, so that the nodes can restart with "
                                                       "another version of SQLite");
  auto* secret = app.add_subcommand("make-secret", "Prints a random line for the cluster's secret-file");
  auto* hash = app.add_subcommand("hash-password", "Prints a random password for a client, and its hash for the users-file");
  bool own_password = false;
  hash->add_flag("--stdin", own_password, "Reads the password from standard input instead: at least 16 random characters");
  app.require_subcommand(1);
  for (auto* subcommand : {status, init, explain, compare, verify, backup, restore, import_command, apply, remove, lead, spare,
                           raise, release, secret, hash})
    subcommand->fallthrough(); // Global options may also follow the subcommand.
  if (auto problem = synod::parse_command_line(app, argc, argv))
    return synod::report_error(problem);
  if (secret->parsed())
    return synod::ctl::make_secret(json);
  if (hash->parsed())
    return synod::ctl::hash_password(own_password, json);
  std::error_code none;
  if (verify->parsed())
    return verify_path(known, directory, group, json);
  if (import_command->parsed() && !import_options.target_url.empty())
    return synod::ctl::import_redis(import_options, nullptr, node, json);
  if (config_option->empty() && !std::filesystem::exists(config_file, none) && !none)
    return synod::bad_arguments("--config-file is required, because " + config_file + " does not exist");
  auto config = synod::read_cluster(config_file, synod::registry{known}.accept_unknown());
  if (!config)
    return synod::report_error(config.error());
  if (auto problem = synod::use_own_certificate(*config, certificate, key, "--certificate"))
    return synod::report_error(problem);
  if (auto keys = synod::load_client_keys(*config); !keys && !restore->parsed() && !import_command->parsed())
    return synod::report_error(keys.error());
  if (init->parsed() && !node.empty())
    return synod::bad_arguments("init always needs all nodes: omit --node");
  if (may_be_lost && !group)
    return synod::bad_arguments("--without-keys applies to one group: select it with --group");
  if (init->parsed() && synod::has_groups(*config) && !may_be_lost)
    if (auto refusal = synod::ctl::why_not_init_groups(*config, std::chrono::seconds{init_seconds}, !group))
      return synod::failure(*refusal);
  if (group || explain->parsed() || import_command->parsed()) {
    if (!group && synod::has_groups(*config))
      return synod::bad_arguments(app.get_subcommands().front()->get_name() + " applies to one group: select it with --group");
    if (config = synod::select_group(*config, group); !config)
      return synod::report_error(config.error());
  }
  if (import_command->parsed())
    return synod::ctl::import_redis(import_options, &*config, node, json);
  if (backup->parsed())
    return (synod::has_groups(*config) ? synod::ctl::backup_groups : synod::ctl::backup)(*config, node, file, json);
  if (restore->parsed() && paths.size() < 2)
    return synod::bad_arguments("restore: expected a backup or data directories, and the directory to create");
  if (restore->parsed())
    return synod::has_groups(*config) ? restore_groups(known, *config, node, paths, survivors, json)
                                      : synod::ctl::restore(known, *config, node, paths, survivors, json);
  if (status->parsed())
    return show_status(*config, node, json, with_tables);
  if (explain->parsed())
    return show_slot(*config, node, slot, json);
  if (compare->parsed() && !node.empty())
    return synod::bad_arguments("compare-states always compares all replicas: omit --node");
  if (spare->parsed())
    return node.empty() ? synod::ctl::ok_to_stop(known, *config, name, std::chrono::seconds{wait_seconds}, json)
                        : synod::bad_arguments("ok-to-stop always asks all nodes: omit --node");
  synod::builder<synod::schema::Change> change{1024};
  change->setIsDryRun(is_dry_run);
  if (apply->parsed())
    change->initApply();
  if (raise->parsed())
    change->setRaiseVersion();
  if (release->parsed())
    change->setReleaseEngine();
  if (remove->parsed())
    change->setRemoveNode(name);
  auto run_in = [&](const synod::cluster& one) {
    return compare->parsed() ? synod::ctl::compare_states(one, json)
           : init->parsed()  ? synod::ctl::init_cluster(one, std::chrono::seconds{init_seconds}, json)
           : lead->parsed()  ? synod::ctl::move_leader(one, name, json)
                             : synod::ctl::change_members(one, node, change->asReader(), json);
  };
  if (!synod::has_groups(*config))
    return run_in(*config);
  auto groups = !name.empty() ? groups_with(*config, name, remove->parsed()) : synod::ctl::all_groups(*config);
  if (groups.empty())
    return synod::bad_arguments("unknown node '" + name + "'");
  return synod::ctl::run_for_each(groups, json, [&](unsigned number) { return run_in(synod::group_of(*config, number)); });
}

} // namespace

void synod::run_control(const registry& known, int argc, char** argv) {
  if (::fcntl(STDOUT_FILENO, F_GETFD) < 0) // A backup or a secret would be lost.
    ::_exit(synod::bad_arguments("standard output is closed"));
  synod::hold_standard_descriptors();
  int status = synod::exit_status::failed;
  try {
    status = run(known, argc, argv);
  } catch (const std::filesystem::filesystem_error& problem) { // For example, the working directory was deleted.
    status = synod::failure(problem.what());
  } catch (const synod::start_error& why) {
    status = synod::report_error(why);
  }
  if (!std::cout.flush() && status == synod::exit_status::clean)
    status = synod::failure("cannot write to standard output");
  // Skips static destructors, because threads of detached actors may still be running.
  ::_exit(status);
}
