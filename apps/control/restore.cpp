#include "synod/apps/control/restore.hpp"

#include "synod/apps/control/table.hpp"

#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/system_random.hpp"
#include "synod/apps/library/admin/node_connection.hpp"
#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/apps/library/command_line/terminal_progress.hpp"

#include <nlohmann/json.hpp>
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <deque>
#include <iostream>

namespace synod::ctl {

namespace fs = std::filesystem;

namespace {

struct local_tools {
  explicit local_tools(const registry& all) : known{all} {}

  const registry& known;
  local_disk files;
  terminal_progress shown;
  std::deque<directory_lock> locks;
  restore_tools tools{known, files, system_random, [this](const std::string& label) { return shown.of(label); },
                      [this](const fs::path& directory) { return locks.emplace_back().acquire(directory); }};
};

void print_created(const fs::path& directory, const cluster& file, const std::string& source) {
  std::cout << fmt::format("{}: node {} of cluster '{}' was restored from {}\n", directory.string(), file.bootstrap_node().name,
                           file.name, source);
  if (file.nodes.size() > 1)
    std::cout << fmt::format(
      "It is the only member. Stop the other nodes, move {} aside, and keep that. Then start all nodes, and "
      "run synod-ctl apply.\n",
      file.group ? fmt::format("only the subdirectory {} of their data", *file.group) : "their data")
              << (file.nodes_with("acceptor").size() > 1 ? "It refuses writes until apply has added a second acceptor.\n" : "");
}

/// Prints what an operator must know before using the new cluster.
void print_report(const survivor_report& report, bool past_gaps, bool fails_slots) {
  if (report.snapshot.empty())
    std::cout << "no snapshot: only the logs are restored\n";
  else
    std::cout << "snapshot " << report.snapshot.string() << ": every slot below " << report.slot_out << "\n";
  std::cout << report.accepted << " accepted slots from " << report.slot_out << " on";
  if (report.accepted > 0)
    std::cout << ", the last one is " << report.end - 1;
  std::cout << "\n";
  for (auto& gap : report.gaps)
    std::cout << "GAP: " << gap.text << "\n";
  std::cout << fmt::format("{} new cluster will perform {} commands of these slots, and skip {} that are duplicates or whose "
                           "session had ended.\n",
                           report.gaps.empty() || past_gaps ? "The" : "With --past-gaps, the", report.performed, report.skipped);
  if (report.failed > 0)
    std::cout << report.failed
              << (fails_slots ? " other commands will fail without an effect, because of --fail-slot. Later commands will run on "
                                "other data than before.\n"
                              : " other commands were never performed in the old cluster, and will have no effect either.\n");
  else if (fails_slots)
    std::cout << "WARNING: --fail-slot has no effect, because the named slots have no commands.\n";
  for (auto& command : report.failed_commands)
    std::cout << "FAILS: " << command << "\n";
  if (report.failed > report.failed_commands.size())
    std::cout << "FAILS: " << report.failed - report.failed_commands.size() << " further commands\n";
  std::cout
    << (!report.has_majority
          ? "Acknowledged writes may be missing, because too few logs survive to prove which values were decided."
        : !report.gaps.empty() ? "Acknowledged writes may be missing, because of the gaps."
        : fails_slots && report.failed > 0
          ? "The failed commands may have been acknowledged. The logs of a majority were read, so no other acknowledged write is "
            "missing, unless these directories are older copies."
          : "The logs of a majority were read, so no acknowledged write is missing, unless these directories are older copies.")
    << " Writes that were never acknowledged may be present." << std::endl;
}

nlohmann::json json_of(const survivor_report& report) {
  auto gaps = nlohmann::json::array();
  for (auto& gap : report.gaps)
    gaps.push_back(
      {{"kind", name_of(gap.what)}, {"text", gap.text}, {"first", gap.first}, {"last", gap.last}, {"session", gap.session}});
  return {{"snapshot", report.snapshot.string()},
          {"slot_out", report.slot_out},
          {"accepted", report.accepted},
          {"end", report.end},
          {"gaps", gaps},
          {"performed", report.performed},
          {"skipped", report.skipped},
          {"failed", report.failed},
          {"failed_commands", report.failed_commands},
          {"has_majority", report.has_majority},
          {"warnings", report.warnings}};
}

bool is_within(const fs::path& path, const fs::path& parent) {
  std::error_code none;
  auto relative = fs::weakly_canonical(path, none).lexically_relative(fs::weakly_canonical(parent, none));
  return !relative.empty() && *relative.begin() != "..";
}

} // namespace

int restore_backup(const registry& known, const cluster& file, const fs::path& backup, const fs::path& directory, bool json) try {
  local_tools local{known};
  auto restored = restore_from_backup(local.tools, file, backup, directory);
  local.shown.clear();
  auto& info = restored.info;
  if (hash_slot_range::of_cluster(restored.origin.cluster) != hash_slot_range::of_cluster(file.name))
    print_warning(fmt::format("'{}' also has the foreign keys of other groups, because the backup is of '{}'; delete them with a "
                              "command of the application, or sums over all groups count them several times",
                              file.name, restored.origin.cluster));
  if (restored.version != restored.old_version)
    print_warning(
      fmt::format("the backup has version {}, and the new cluster has version {}{}{}. To keep the version, set "
                  "replica.hold-version, and restore into an empty directory again",
                  to_string(restored.old_version), to_string(restored.version),
                  restored.changes.empty() ? "" : ", in which these results change: ", fmt::join(restored.changes, "; ")));
  if (json)
    std::cout << json_text(nlohmann::json{{"node", file.bootstrap_node().name},
                                          {"directory", directory.string()},
                                          {"slot_out", info.slot_out},
                                          {"changed_results", restored.changes}})
              << std::endl;
  else
    print_created(
      directory, file,
      fmt::format("backup {:016x} of cluster '{}', every slot below {}", info.token, restored.origin.cluster, info.slot_out));
  return exit_status::clean;
} catch (const start_error& why) {
  return failure(why.what());
}

int restore_survivors(const registry& known, const cluster& file, const survivor_options& options, const fs::path& directory,
                      bool json) {
  for (auto& source : options.directories) {
    if (is_within(directory, source))
      return failure(directory.string() + ": is within " + source.string() + ", which must not change");
    std::error_code none;
    if (std::ranges::count_if(options.directories, [&](auto& other) { return fs::equivalent(source, other, none); }) > 1)
      return bad_arguments(source.string() + ": is named twice");
  }
  local_tools local{known};
  nlohmann::json summary;
  std::optional<std::string> refusal;
  try {
    synod::restore_survivors(local.tools, file, options, directory, [&](const survivor_report& report) {
      local.shown.clear();
      for (auto& warning : report.warnings)
        std::cerr << "warning: " << warning << std::endl;
      summary = json_of(report);
      if (!json)
        print_report(report, options.past_gaps, !options.failed_slots.empty());
    });
  } catch (const start_error& why) {
    refusal = why.what();
  }
  local.shown.clear();
  if (!refusal)
    summary.update({{"node", file.bootstrap_node().name}, {"directory", directory.string()}});
  if (json && !summary.is_null()) // A program needs the gaps that have stopped the restore.
    std::cout << json_text(summary) << std::endl;
  if (refusal)
    return failure(*refusal);
  if (!json)
    print_created(directory, file, "surviving data");
  return exit_status::clean;
}

} // namespace synod::ctl
