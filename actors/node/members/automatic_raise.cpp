#include "synod/actors/node/members/automatic_raise.hpp"

#include "synod/actors/role/records/durable_message.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

void release_start::continue_stored(disk& files, const std::filesystem::path& directory) {
  auto stored = read_message<schema::ReleaseStart>(files, directory / file_name);
  if (!stored || cluster_version::of(**stored) != target)
    return;
  risk = (*stored)->getRisk().cStr();
  if ((*stored)->getIncarnation() + 1 == incarnation)
    time_ms -= (*stored)->getTime();
}

std::function<caf::error()> release_start::store(disk& files, const std::filesystem::path& directory, int64_t now_ms) const {
  builder<schema::ReleaseStart> built;
  target.write(*built);
  built->setIncarnation(incarnation);
  built->setTime(std::max<int64_t>(0, now_ms - time_ms));
  built->setRisk(risk);
  return
    [&files, path = directory / file_name, content = built.finish().content()] { return write_in_place(files, path, content); };
}

bool automatic_raise::note_risk(std::string_view risk) {
  if (risk.empty() || !start_.risk.empty())
    return false;
  start_.risk = risk;
  return true;
}

void automatic_raise::report(schema::RaiseReport::Builder to, int64_t wall_clock_ms, time_point now) {
  auto left = std::chrono::ceil<std::chrono::seconds>(trial_time - std::chrono::milliseconds{wall_clock_ms - start_.time_ms});
  start_.target.write(to);
  to.setWaitSeconds(static_cast<uint32_t>(std::clamp<int64_t>(left.count(), 0, UINT32_MAX)));
  to.setIsHeld(is_held_);
  if (!start_.risk.empty())
    to.setRisk(start_.risk);
  on_report(self_, to, now);
  std::erase_if(reports_, [now](auto& entry) { return now - entry.second.received > max_report_age; });
}

void automatic_raise::on_report(node_id node, schema::RaiseReport::Reader report, time_point now) {
  reports_[node] = {cluster_version::of(report), std::chrono::seconds{report.getWaitSeconds()}, report.getIsHeld(),
                    report.getRisk().cStr(), now};
}

automatic_raise::outlook automatic_raise::judge(cluster_version in_use, const configuration& members, time_point now) const {
  using enum outlook::kind;
  if (!in_use.is_set() || in_use.includes(start_.target))
    return {};
  outlook found{planned};
  for (const auto& member : members.nodes()) {
    auto known = reports_.find(member.id);
    if (known == reports_.end() || now - known->second.received > max_report_age)
      return {unready, fmt::format("node {} does not answer", member.name)};
    const auto& report = known->second;
    if (report.target != start_.target)
      return {unready, fmt::format("node {} runs another release", member.name)};
    if (report.is_held)
      found = {held, fmt::format("node {} has the option replica.hold-version", member.name)};
    else if (!report.risk.empty() && found.what == planned)
      found = {risky, fmt::format("at node {}, {}", member.name, report.risk)};
    found.wait = std::max(found.wait, report.wait);
  }
  return found;
}

} // namespace synod
