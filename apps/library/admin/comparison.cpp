#include "synod/apps/library/admin/comparison.hpp"

#include "synod/actors/node/health/cluster_status.hpp"
#include "synod/actors/transport/system_config.hpp"
#include "synod/apps/library/admin/status_request.hpp"
#include "synod/messages/facts.hpp"
#include "synod/messages/roles.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <map>
#include <set>

namespace synod::ctl {

namespace {

constexpr std::chrono::seconds comparison_idle_limit{15}; // while no replica writes its snapshot
constexpr std::chrono::milliseconds comparison_poll_interval{200};
constexpr std::chrono::seconds comparison_note_interval{5};
constexpr int max_comparisons = 3; // A replica misses a comparison if it fetches a snapshot or cannot write one.

using replica_reports = std::vector<node_report>;

replica_reports ask_replicas(const cluster& file) {
  auto reports = ask_nodes(file, "");
  std::erase_if(reports, [](auto& report) { return !report.node.has("replica"); });
  return reports;
}

schema::ReplicaFacts::Comparison::Reader comparison_of(const node_report& report) {
  return report.replica().getComparison();
}

bool takes_part(const node_report& report) {
  return report.answers("replica") && !report.is_quarantined();
}

/// Asks for a comparison above `start`, and waits until each running replica has its digest or none makes progress.
replica_reports await_digests(const cluster& file, replica_reports reports, slot_number start, const goal_options& options) {
  using steady = std::chrono::steady_clock;
  system_config settings;
  caf::actor_system system{settings};
  caf::scoped_actor self{system};
  std::map<std::string, node_connection> connections;
  auto all = [&](auto holds) {
    return std::all_of(reports.begin(), reports.end(), [&](auto& report) { return !takes_part(report) || holds(report); });
  };
  auto above = start;
  auto comparisons = 1;
  auto next_note = steady::now() + comparison_note_interval;
  for (auto active_at = steady::now(); steady::now() - active_at < comparison_idle_limit && !options.is_cancelled();
       reports = ask_replicas(file)) {
    auto slot = highest(reports, [](auto& report) { return comparison_of(report).getSlot(); });
    if (all([&](auto& report) { return slot > start && comparison_of(report).getDigestSlot() == slot; }))
      break;
    if (!all([](auto& report) { return !comparison_of(report).getIsRunning(); })) {
      active_at = steady::now();
      if (active_at >= next_note) {
        next_note = active_at + comparison_note_interval;
        for (auto& report : reports)
          if (comparison_of(report).getIsRunning())
            options.on_wait("waiting for node " + report.node.name + " to write its snapshot");
      }
    } else if (slot > above && all([&](auto& report) { return report.replica().getSlotOut() >= slot; })) {
      if (++comparisons > max_comparisons)
        break;
      above = slot;
    }
    builder<schema::Compare> request;
    request->setAbove(above);
    auto built = request.finish();
    for (auto& report : reports)
      if (takes_part(report) && slot <= above)
        if (auto& to = connections.try_emplace(report.node.name, self, file, report.node.address).first->second; to.node())
          self->send(caf::actor_cast<node_actor>(to.node()), built);
    self->receive([] {}, caf::after(comparison_poll_interval) >> [] {});
  }
  return reports;
}

} // namespace

comparison_report compare_replicas(const cluster& file, const goal_options& options) {
  auto reports = ask_replicas(file);
  auto start = highest_slot_out(reports);
  reports = await_digests(file, reports, start, options);
  auto slot = highest(reports, [](auto& report) { return comparison_of(report).getDigestSlot(); });
  comparison_report result;
  auto& problems = result.problems;
  std::map<std::string, std::set<std::string>> digests; // by format
  for (auto& report : reports) {
    auto& name = report.node.name;
    auto has_digest = slot > start && comparison_of(report).getDigestSlot() == slot;
    if (has_digest) {
      auto digest = digest_text(comparison_of(report)), format = digest_format_text(comparison_of(report));
      digests[format].insert(digest);
      result.replicas.push_back({name, digest, format});
      result.slot_out = slot;
    }
    if (!report.answers("replica"))
      problems.push_back(fmt::format("the replica of node {} does not answer, so it was not compared", name));
    else if (!takes_part(report))
      problems.push_back(fmt::format("the replica of node {} is quarantined, because it differs from a majority", name));
    else if (!has_digest)
      problems.push_back(fmt::format("the replica of node {} has delivered no digest; check its status and its log", name));
  }
  if (std::any_of(digests.begin(), digests.end(), [](auto& entry) { return entry.second.size() > 1; }))
    problems.push_back(fmt::format("the states before slot {} differ; see the cluster's status and the runbook", slot));
  if (reports.empty())
    problems.push_back("the cluster has no replica");
  return result;
}

} // namespace synod::ctl
