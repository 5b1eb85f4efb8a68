#include "synod/apps/control/backup.hpp"

#include "synod/actors/role/diagnostics/system_errors.hpp"
#include "synod/apps/control/each_group.hpp"
#include "synod/apps/control/table.hpp"
#include "synod/apps/library/admin/status_request.hpp"
#include "synod/apps/library/restore/group_paths.hpp"

#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/health/cluster_status.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/node/storage/local_file.hpp"
#include "synod/actors/replica/snapshots/snapshot_file.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/system_random.hpp"
#include "synod/actors/transport/system_config.hpp"
#include "synod/apps/library/admin/snapshot_fetch.hpp"
#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/apps/library/command_line/terminal_progress.hpp"

#include <nlohmann/json.hpp>
#include <spdlog/fmt/fmt.h>

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstring>
#include <fstream>
#include <iostream>

namespace synod::ctl {

namespace {

constexpr const char* standard_output = "-";

/// Reads the whole backup. Returns its description, or an error if it is unreadable or damaged.
caf::expected<snapshot_description> check_backup(disk& files, const std::filesystem::path& path, terminal_progress& shown) {
  auto head = describe_snapshot(files, path);
  if (!head)
    return head;
  auto whole = check_snapshot(files, path, {}, shown.of("reading " + path.string()));
  shown.clear();
  return whole ? head : caf::expected<snapshot_description>{whole.error()};
}

/// Returns the reachable nodes that have a replica which is neither quarantined nor loading. The active leader's node is last.
std::vector<node_report> sources(std::vector<node_report> found) {
  std::erase_if(found, [](auto& report) { return !report.answers("replica") || report.is_quarantined() || report.is_loading(); });
  std::stable_partition(found.begin(), found.end(), [](auto& report) { return !report.leads(); });
  return found;
}

/// Returns "; node NAME at ADDRESS: WHY" for each node that has not answered.
std::string connection_problems(const std::vector<node_report>& reports) {
  std::string text;
  for (auto& report : reports)
    if (!report.status)
      text += fmt::format("; node {} at {}: {}", report.node.name, to_string(report.node.address), report.problem);
  return text;
}

/// A verified backup, and the nodes that have answered before it.
struct written_backup {
  snapshot_description description;
  std::vector<node_report> reports;
};

/// A node that misses this report keeps an earlier time, which is harmless: alerts use the latest time of any node.
void report_backup(const cluster& file, const written_backup& written) {
  system_config settings;
  caf::actor_system system{settings};
  caf::scoped_actor self{system};
  for (auto& report : written.reports)
    if (report.status)
      if (node_connection node{self, file, report.node.address}; !node.problem())
        node.report_backup();
}

int show(std::ostream& out, const std::filesystem::path& path, const snapshot_description& description, const char* done,
         bool json) {
  if (json)
    out << json_text(nlohmann::json{{"file", path.string()},
                                    {"cluster", description.origin.cluster},
                                    {"state machine", description.origin.machine},
                                    {"slot_out", description.info.slot_out},
                                    {"log time ms", description.log_time},
                                    {"bytes", description.info.bytes},
                                    {"token", fmt::format("{:016x}", description.info.token)}})
        << std::endl;
  else
    out << fmt::format("{}: {}: backup {:016x} of cluster '{}', state machine {}, every slot below {}, log time {} UTC, "
                       "{} bytes",
                       path.string(), done, description.info.token, description.origin.cluster, description.origin.machine,
                       description.info.slot_out, time_text(description.log_time), description.info.bytes)
        << std::endl;
  return exit_status::clean;
}

/// Copies a file to standard output. Removes the file first, because the reader may end this process.
fetch_result print_and_discard(unfinished_file& temporary, const std::filesystem::path& path, uint64_t bytes) {
  std::ifstream content{path, std::ios::binary};
  temporary.discard();
  std::vector<char> chunk(1u << 20);
  while (bytes > 0 && std::cout
         && content.read(chunk.data(), static_cast<std::streamsize>(std::min<uint64_t>(bytes, chunk.size())))) {
    std::cout.write(chunk.data(), content.gcount());
    bytes -= static_cast<uint64_t>(content.gcount());
  }
  if (bytes > 0 || !std::cout.flush())
    return {std::string{"cannot copy the backup to standard output: "} + std::strerror(errno), true};
  return {};
}

/// Returns the path next to which the download is stored.
std::filesystem::path download_path(const std::filesystem::path& to) {
  if (to != standard_output)
    return std::filesystem::absolute(to);
  auto* directory = std::getenv("TMPDIR");
  return std::filesystem::absolute(directory && *directory ? directory : "/var/tmp") / "synod-backup";
}

/// Removes these files and empty directories before a signal ends the process, because a download can have gigabytes. Call it
/// only once.
void remove_at_signal(std::vector<std::string> paths) {
  static const auto* const removed = new auto{std::move(paths)}; // A signal can arrive after static destructors.
  auto remove_and_exit = [](int number) {
    for (auto& path : *removed)
      if (::unlink(path.c_str()) != 0)
        ::rmdir(path.c_str());
    std::signal(number, SIG_DFL);
    std::raise(number);
  };
  for (auto number : {SIGHUP, SIGINT, SIGTERM})
    if (std::signal(number, remove_and_exit) == SIG_IGN) // for example under nohup
      std::signal(number, SIG_IGN);
}

/// Returns an error unless it is certain that the backup would replace nothing.
caf::error check_new_name(const std::filesystem::path& to, const char* if_existing) {
  auto exists = path_exists(to);
  if (!exists)
    return exists.error();
  return *exists ? runtime_failure(to.string() + ": " + if_existing) : caf::error{};
}

/// Renames or prints the verified temporary file.
fetch_result finish(unfinished_file& temporary, const std::filesystem::path& to, uint64_t bytes) {
  if (to == standard_output) {
    auto path = temporary.flush();
    return path ? print_and_discard(temporary, *path, bytes) : fetch_result{synod::text_of(path.error()), true};
  }
  if (auto problem = check_new_name(to, "was created by another process during the backup"))
    return {synod::text_of(problem), true};
  if (auto failure = temporary.finish())
    return {synod::text_of(failure), true};
  return {};
}

/// Concurrent backups use different temporary files.
std::string random_suffix() {
  return fmt::format(".{:016x}", system_random());
}

/// The temporary file is `download_path(to)`, followed by `suffix` and `unfinished_suffix`.
caf::expected<written_backup> write_backup(const cluster& file, const std::string& only, const std::filesystem::path& to,
                                           const std::string& suffix) {
  terminal_progress shown;
  system_config settings;
  caf::actor_system system{settings};
  caf::scoped_actor self{system};
  local_disk files;
  written_backup written{{}, ask_nodes(file, only)};
  auto from = sources(written.reports);
  if (from.empty() && !only.empty() && !file.find(only))
    return invalid_input("unknown node '" + only + "'");
  if (from.empty())
    return runtime_failure((only.empty() ? "no reachable node has a replica that is neither loading nor quarantined"
                                         : "node " + only + " is unreachable, or its replica is missing, loading or quarantined")
                           + connection_problems(written.reports));
  if (different_clusters(from))
    return runtime_failure("the nodes belong to more than one cluster; see synod-ctl status, and choose a node with --node");
  auto rate = file.options_of("replica").bytes("snapshot-rate");
  std::string problems;
  for (auto& source : from) {
    unfinished_file unfinished{files, download_path(to), suffix.c_str()};
    node_connection node{self, file, source.node.address};
    fetch_options how{rate, [&](auto& activity) { shown.show("node " + source.node.name + ": " + activity); },
                      shown.of("copying from node " + source.node.name), shown.of("verifying the backup")};
    auto end = node.problem() ? fetch_result{synod::text_of(node.problem())} : fetch_backup(node, files, unfinished, how);
    shown.clear();
    written.description = end.description;
    if (!end.problem)
      end = finish(unfinished, to, end.description.info.bytes);
    if (!end.problem)
      return written;
    unfinished.discard();
    problems += (problems.empty() ? "node " : "; node ") + source.node.name + ": " + *end.problem;
    if (end.is_local)
      break;
  }
  return runtime_failure("backup failed: " + problems);
}

/// Fills the directory `temporary`, and renames it to `to`. Returns the backups in the order of `groups`.
caf::expected<std::vector<written_backup>> write_backups(disk& files, const std::vector<cluster>& groups, const std::string& only,
                                                         const std::filesystem::path& temporary,
                                                         const std::filesystem::path& to) {
  if (::mkdir(temporary.c_str(), 0700) != 0)
    return file_problem(temporary, "cannot create");
  std::vector<written_backup> all;
  for (auto& group : groups) {
    auto written = write_backup(group, group.find(only) ? only : "", temporary / (group.name + backup_suffix), "");
    if (!written)
      return with_context(fmt::format("no backup was kept; --group saves a single group; group {}", *group.group),
                          written.error());
    all.push_back(std::move(*written));
  }
  auto problem = files.rename(temporary, to);
  if (!problem)
    problem = files.sync_directory(to.parent_path());
  return problem ? caf::expected<std::vector<written_backup>>{problem} : all;
}

} // namespace

int backup(const cluster& file, const std::string& only, const std::filesystem::path& to, bool json) {
  if (to == standard_output && ::isatty(STDOUT_FILENO) == 1)
    return bad_arguments("standard output is a terminal: expected a pipe or a file for the backup");
  if (auto problem = to != standard_output ? check_new_name(to, "already exists; choose a new file name") : caf::error{})
    return report_error(problem);
  auto suffix = random_suffix();
  remove_at_signal({download_path(to).string() + suffix + unfinished_suffix});
  auto written = write_backup(file, only, to, suffix);
  if (!written)
    return report_error(written.error());
  show(to == standard_output ? std::cerr : std::cout, to, written->description, "written", json);
  report_backup(file, *written);
  return exit_status::clean;
}

int backup_groups(const cluster& file, const std::string& only, const std::filesystem::path& to, bool json) {
  if (to == standard_output)
    return bad_arguments("standard output can carry the backup of only one group: select it with --group, or name a directory");
  if (auto problem = check_new_name(to, "already exists; choose a new name for the directory"))
    return report_error(problem);
  if (!only.empty() && !file.find(only))
    return bad_arguments("unknown node '" + only + "'");
  auto target = std::filesystem::absolute(to.has_filename() ? to : to.parent_path());
  const std::filesystem::path temporary = target.string() + random_suffix() + unfinished_suffix;
  auto groups = groups_of(file);
  std::vector<std::string> paths;
  for (auto& group : groups)
    for (auto* suffix : {"", unfinished_suffix})
      paths.push_back(temporary / (group.name + backup_suffix + suffix));
  paths.push_back(temporary);
  remove_at_signal(paths);
  local_disk files;
  auto written = write_backups(files, groups, only, temporary, target);
  if (std::error_code none; !written) {
    std::filesystem::remove_all(temporary, none);
    return report_error(written.error());
  }
  return run_for_each(all_groups(file), json, [&](unsigned group) {
    report_backup(groups[group], written->at(group));
    return show(std::cout, to / (groups[group].name + backup_suffix), written->at(group).description, "written", json);
  });
}

int verify_backup(const std::filesystem::path& file, bool json) {
  terminal_progress shown;
  local_disk files;
  auto found = check_backup(files, file, shown);
  return found ? show(std::cout, file, *found, "is intact", json) : failure(synod::text_of(found.error()));
}

} // namespace synod::ctl
