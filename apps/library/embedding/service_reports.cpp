#include "synod/apps/library/embedding/service_reports.hpp"

#include <spdlog/fmt/ranges.h>

namespace synod {

service_hooks service_reports::add(unsigned group) {
  groups_[group];
  return {.leave = [this, group] { note_left(group); },
          .report_status = [this, group](const std::string& text) { note_status(group, text); },
          .report_alive = [this, group] { note_alive(group); }};
}

void service_reports::note_status(unsigned group, const std::string& text) {
  std::lock_guard guard{mutex_};
  if (!groups_.contains(group))
    return;
  groups_[group].status = text;
  std::map<std::string, std::vector<unsigned>> by_text;
  for (auto& [number, state] : groups_)
    by_text[state.status.empty() ? "starting" : state.status].push_back(number);
  std::vector<std::string> parts;
  parts.reserve(by_text.size());
  for (auto& [status, numbers] : by_text)
    parts.push_back(fmt::format("groups {}: {}", fmt::join(numbers, ", "), status));
  of_process_.report_status(parts.size() == 1 ? text : fmt::format("{}", fmt::join(parts, "; ")));
}

void service_reports::note_alive(unsigned group) {
  std::lock_guard guard{mutex_};
  if (groups_.contains(group))
    groups_[group].is_alive = true;
  if (!std::ranges::all_of(groups_, [](auto& entry) { return entry.second.is_alive; }))
    return;
  for (auto& [number, state] : groups_)
    state.is_alive = false;
  of_process_.report_alive();
}

void service_reports::note_left(unsigned group) {
  std::lock_guard guard{mutex_};
  if (groups_.erase(group) > 0 && groups_.empty())
    of_process_.leave();
}

} // namespace synod
