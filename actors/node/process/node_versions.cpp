// The part of the node actor that raises the version in use, and keeps replicas of earlier releases from becoming members.
#include "synod/actors/node/process/node_manager.hpp"

#include <spdlog/fmt/ranges.h>
#include <spdlog/spdlog.h>

#include <algorithm>

namespace synod {

/// Returns the version in use, as far as the local replica has performed the log.
cluster_version node_manager::version_in_use() const {
  return last_report_ ? cluster_version::of(*last_report_) : cluster_version{};
}

/// Returns a text that names a new replica whose release cannot perform the version in use, or `nullopt`.
std::optional<std::string> node_manager::outdated_replica(const configuration& next) const {
  for (auto& [other, link] : links_)
    if (link.other && next.replicas().contains(other) && !options_.members.is_member(other)
        && !link.newest.includes(version_in_use()))
      return fmt::format("node {} supports up to version {}, but version {} is in use: upgrade that node first", link.name,
                         to_string(link.newest), to_string(version_in_use()));
  return std::nullopt;
}

/// Raises the version to the newest one that all replicas support. Joining replicas count too, because they may be added at any
/// moment. Every poll repeats the checks, so that a replica that goes back meanwhile stops further proposals.
void node_manager::raise_version(pending_change& pending) {
  using outcome = schema::ChangeState::Outcome;
  auto finish = [&](outcome result, std::string text) {
    pending.outcome = result;
    pending.text = std::move(text);
  };
  if (!role("replica") || !options_.members.is_member(options_.self))
    return finish(outcome::REFUSED, "this node is not a member with a replica: choose another node (--node)");
  auto& members = options_.members.all().latest();
  auto in_use = version_in_use();
  if (pending.raised_to.is_set() && in_use.includes(pending.raised_to))
    return finish(outcome::DONE, fmt::format("version {} is in use", to_string(in_use)));

  std::map<std::string, cluster_version> supported{{self().name, options_.own_release.newest()}};
  std::vector<std::string> obstacles;
  // A connected node may be frozen, so count only nodes that have sent something recently.
  auto responding = reachable(std::max(pending.started_at, clock().now() - change_grace_period));
  for (auto& [other, link] : links_)
    if (members.replicas().contains(other) && !responding.contains(other))
      obstacles.push_back(fmt::format("node {} does not answer", link.name));
    else if (link.other && std::count(link.roles.begin(), link.roles.end(), "replica") > 0)
      supported[link.name] = link.newest;
  auto is_temporary = !obstacles.empty();
  auto common = options_.own_release.newest(), newest = common;
  for (auto& [name, version] : supported) {
    common = cluster_version::lower(common, version);
    newest = cluster_version::higher(newest, version);
  }
  if (in_use.includes(newest) && obstacles.empty())
    return finish(outcome::DONE,
                  fmt::format("version {} is already in use, and no replica supports a later one", to_string(in_use)));
  for (auto& [name, version] : supported)
    if (!version.includes(in_use) || (in_use.includes(common) && version != newest))
      obstacles.push_back(fmt::format("node {} supports only up to version {}", name, to_string(version)));
  if (!obstacles.empty()) {
    // After a proposal, a refusal could be untrue, because the proposal may still be decided.
    auto waits = pending.raised_to.is_set() || (is_temporary && clock().now() - pending.started_at < change_grace_period);
    if (waits && clock().now() - pending.started_at < change_grace_period)
      return finish(outcome::WAITS, "checking that the replicas respond");
    return finish(waits ? outcome::WAITS : outcome::REFUSED,
                  fmt::format("every replica must run and support the new version: {}", fmt::join(obstacles, "; ")));
  }

  if (std::exchange(pending.raised_to, common) != common)
    options_.log->info("proposing version {} at the request of synod-ctl", to_string(common));
  pending.text = fmt::format("version {} is proposed", to_string(common));
  builder<schema::Raise> raise;
  common.write(*raise);
  raise->setConfiguration(members.number());
  caf::anon_send(caf::actor_cast<replica_actor>(role("replica")), raise.finish());
}

} // namespace synod
