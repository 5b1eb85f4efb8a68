#include "synod/actors/node/storage/shared_settings.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <charconv>
#include <set>
#include <sstream>
#include <string_view>

namespace synod {

namespace {

// Data directories store these lines and peers compare them, so their wording must never change.
constexpr std::string_view option_line_begin = "state machine's ";
constexpr std::string_view machine_line_begin = "state machine ";
constexpr std::string_view first_node_line_begin = "the first node is ";

std::string option_line_start(const std::string& name) {
  return fmt::format("{}{} ", option_line_begin, name);
}

std::set<std::string> lines_of(const std::string& text) {
  std::set<std::string> all;
  std::istringstream in{text};
  for (std::string line; std::getline(in, line);)
    all.insert(std::move(line));
  return all;
}

std::string rest_of_line(const std::string& text, std::string_view begin) {
  for (auto& line : lines_of(text))
    if (line.starts_with(begin))
      return line.substr(begin.size());
  return {};
}

/// Returns the first line of `all` that `others` lacks, or a placeholder.
std::string first_extra_line(const std::set<std::string>& all, const std::set<std::string>& others) {
  auto found = std::find_if(all.begin(), all.end(), [&](auto& line) { return !others.contains(line); });
  return found == all.end() ? "(not set)" : *found;
}

std::set<std::string> all_lines(const cluster& config) {
  std::set<std::string> lines{
    "cluster '" + config.name + "'",
    "WINDOW " + std::to_string(config.options_of("replica").number("window")),
    std::string{machine_line_begin} + config.state_machine,
    "session-lifetime " + std::to_string(config.options_of("replica").duration("session-lifetime").count()) + " ms",
  };
  auto& leader = config.options_of("leader");
  if (auto lease = leader.duration("lease"); lease.count() > 0)
    lines.insert(fmt::format("lease {} ms, clocks {} millionths wrong", lease.count(), leader.number("lease-clock-drift")));
  for (auto& [name, value] : config.machine_options.all())
    lines.insert(option_line_start(name) + value);
  return lines;
}

/// Removes the state machine's options that `others` lacks. A release may add an option, and nodes may go back to the previous
/// release. Such an option takes effect with a new version, which the previous release does not perform.
void drop_unknown_options(std::set<std::string>& lines, const std::set<std::string>& others) {
  std::erase_if(lines, [&](const std::string& line) {
    if (!line.starts_with(option_line_begin))
      return false;
    auto option = line.substr(0, line.find(' ', option_line_begin.size()) + 1);
    return std::none_of(others.begin(), others.end(), [&](auto& entry) { return entry.starts_with(option); });
  });
}

std::string joined(const std::set<std::string>& lines) {
  std::string text;
  for (auto& line : lines)
    text.append(line).append("\n");
  return text;
}

} // namespace

std::string shared_settings_of(const cluster& config) {
  return joined(all_lines(config));
}

std::string bootstrap_terms_of(const cluster& file) {
  auto lines = all_lines(file);
  lines.insert(std::string{first_node_line_begin} + file.bootstrap_node().name);
  for (auto& node : file.nodes)
    for (auto* role : {"acceptor", "leader", "replica"})
      if (node.has(role))
        lines.insert(fmt::format("node {} has role {}", node.name, role));
  return joined(lines);
}

std::string bootstrap_node_in(const std::string& bootstrap_terms) {
  return rest_of_line(bootstrap_terms, first_node_line_begin);
}

std::set<std::string> bootstrap_nodes_in(const std::string& bootstrap_terms) {
  constexpr std::string_view begin = "node ";
  std::set<std::string> names;
  for (auto& line : lines_of(bootstrap_terms))
    if (line.starts_with(begin))
      names.insert(line.substr(begin.size(), line.find(' ', begin.size()) - begin.size()));
  return names;
}

std::string machine_in(const std::string& shared_settings) {
  return rest_of_line(shared_settings, machine_line_begin);
}

void adopt_first_values(cluster& file, const std::string& shared_settings) {
  for (auto& line : lines_of(shared_settings))
    for (auto& name : file.machine_options.first_values()) {
      auto begin = option_line_start(name);
      int64_t value = 0;
      if (!line.starts_with(begin)
          || std::from_chars(line.data() + begin.size(), line.data() + line.size(), value).ec != std::errc{})
        continue;
      file.ignored_machine_options.try_emplace(name, file.machine_options.number(name));
      file.machine_options.adopt(name, value);
    }
}

std::optional<std::pair<std::string, std::string>> disagreement(const std::string& here, const std::string& there) {
  auto first = lines_of(here), second = lines_of(there);
  drop_unknown_options(first, second);
  drop_unknown_options(second, first);
  if (first == second)
    return std::nullopt;
  return std::pair{first_extra_line(first, second), first_extra_line(second, first)};
}

} // namespace synod
