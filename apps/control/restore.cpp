#include "synod/apps/control/restore.hpp"

#include "synod/apps/control/table.hpp"

#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/apps/library/command_line/terminal_progress.hpp"

#include <nlohmann/json.hpp>
#include <spdlog/fmt/fmt.h>

#include <iostream>

namespace synod::ctl {

namespace fs = std::filesystem;

namespace {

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
void print_report(const restore_report& report, bool past_gaps, bool fails_slots) {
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

nlohmann::json json_of(const restore_report& report) {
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

} // namespace

int restore(const registry& known, const cluster& file, const std::string& node, const std::vector<std::string>& paths,
            const restore_options& options, bool json) {
  auto& first = file.bootstrap_node().name;
  if (!node.empty() && node != first)
    return bad_arguments("restore creates only node '" + first
                         + "', the first of the cluster file; the other nodes get the data from it, with synod-ctl apply");
  std::optional<local_restore> planned;
  terminal_progress shown;
  nlohmann::json summary;
  auto show = [&](const restore_report& report) {
    shown.clear();
    std::ranges::for_each(report.warnings, print_warning);
    if (!report.backup.empty())
      summary = {{"slot_out", report.slot_out}, {"changed_results", report.changed_results}};
    else if (summary = json_of(report); !json)
      print_report(report, options.past_gaps, !options.fail_slots.empty());
  };
  try {
    planned.emplace(file, std::vector<fs::path>{paths.begin(), paths.end() - 1}, paths.back(), options);
    auto report = planned->run(known, show, [&](const std::string& label) { return shown.of(label); });
    if (shown.clear(); !report.backup.empty())
      show(report);
    summary.update({{"node", first}, {"directory", planned->target().string()}});
    if (json)
      std::cout << json_text(summary) << std::endl;
    else
      print_created(planned->target(), file, report.backup.empty() ? "surviving data" : report.backup);
    return exit_status::clean;
  } catch (const start_error& why) {
    if (shown.clear(); json && !summary.is_null()) // A program needs the gaps that have stopped the restore.
      std::cout << json_text(summary) << std::endl;
    return planned ? failure(why.what()) : report_error(why);
  }
}

} // namespace synod::ctl
