#include "synod/actors/role/machine/layout.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <charconv>
#include <map>

namespace synod {

namespace {

constexpr std::string_view notification_path = "notification ";
constexpr auto how_to_append =
  "Fields can only be appended, with a new version: add .field<TYPE>(\"NAME\", synod::since{VERSION}) to the machine";
constexpr auto how_to_change = "Released fields, enumerators and the list of a variant's alternatives must stay as they are: "
                               "undo the change, and append a field or add a command instead";

std::string_view take_column(std::string_view& text, char separator) {
  auto column = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(text.size(), column.size() + 1));
  return column;
}

bool take_version(std::string_view& text, char separator, uint32_t& version) {
  auto column = take_column(text, separator);
  return std::from_chars(column.data(), column.data() + column.size(), version).ec == std::errc{};
}

bool is_in_scope(std::string_view path, layout::scope compared) {
  using enum layout::scope;
  if (path.starts_with(layout::options_path))
    return compared == all || compared == stored;
  if (path.starts_with("state"))
    return compared != calls;
  return compared == all || compared == calls || path.starts_with("write ") || path.starts_with(notification_path);
}

std::optional<std::string> first_unmatched_entry(const layout& first, std::string_view first_name, const layout& second,
                                                 std::string_view second_name, layout::scope compared) {
  std::map<std::string_view, std::string_view> definitions;
  for (auto& entry : second.entries)
    definitions.emplace(entry.path, entry.definition);
  for (auto& entry : first.entries) {
    const std::string_view path = entry.path;
    auto match = definitions.find(path);
    auto is_missing = match == definitions.end();
    auto is_required = entry.since <= second.version && definitions.contains(path.substr(0, path.rfind('/')));
    if (!is_in_scope(path, compared) || (is_missing ? !is_required : match->second == entry.definition))
      continue;
    if (path.starts_with(layout::options_path))
      return fmt::format("the option {} is \"{}\" in {}, but {} in {}. It changes the results of commands, so undo the change; "
                         "another value needs a backup and a restore",
                         entry.owner, entry.definition, first_name, is_missing ? "not set" : fmt::format("\"{}\"", match->second),
                         second_name);
    if (path == layout::deadlines_path)
      return fmt::format("{} (version {}) has {}, unlike {} (version {}). Released deadlines must stay, and new ones need "
                         ".deadlines(synod::since{{VERSION}}) with a new version",
                         first_name, first.version, entry.definition, second_name, second.version);
    if (path.starts_with(layout::functions_path))
      return fmt::format(
        "{} (version {}) has the {}, but {} (version {}) lacks it. A released function or collation must stay, and "
        "a new one needs synod::since{{VERSION}} with a new version",
        first_name, first.version, entry.owner, second_name, second.version);
    return fmt::format("the type {} ({}) has \"{}\" in {} (version {}), but {} in {} (version {}). {}", entry.owner,
                       path.substr(0, path.find('/')), entry.definition, first_name, first.version,
                       is_missing ? "no such field" : fmt::format("\"{}\"", match->second), second_name, second.version,
                       is_missing ? how_to_append : how_to_change);
  }
  return std::nullopt;
}

/// Returns the first notification that only `first` declares, or null.
const layout::entry* extra_notification(const layout& first, const layout& second) {
  auto found = std::ranges::find_if(first.entries, [&](auto& entry) {
    return entry.path.starts_with(notification_path) && !entry.path.contains('/')
           && !std::ranges::contains(second.entries, entry.path, &layout::entry::path);
  });
  return found == first.entries.end() ? nullptr : &*found;
}

} // namespace

std::string layout::text() const {
  auto line = fmt::format("layout {}\t", version);
  for (auto& next : entries)
    line += fmt::format("{}|{}|{}|{}\t", next.path, next.since, next.definition, next.owner);
  return line;
}

std::optional<layout> layout::parse(std::string_view text) {
  layout parsed;
  if (!text.ends_with('\t') || take_column(text, ' ') != "layout" || !take_version(text, '\t', parsed.version))
    return std::nullopt;
  while (!text.empty()) {
    auto row = take_column(text, '\t');
    auto& next = parsed.entries.emplace_back();
    next.path = take_column(row, '|');
    if (!take_version(row, '|', next.since))
      return std::nullopt;
    next.definition = take_column(row, '|');
    next.owner = row;
  }
  return parsed;
}

std::optional<std::string> layout_conflict(std::string_view own, std::string_view other, std::string_view other_name,
                                           layout::scope compared) {
  if (own.empty() || other.empty() || own == other)
    return std::nullopt;
  auto here = layout::parse(own), there = layout::parse(other);
  if (!here || !there)
    return fmt::format("the description of the types in {} is malformed", here ? other_name : "this program");
  auto *only_here = extra_notification(*here, *there), *only_there = extra_notification(*there, *here);
  if (compared == layout::scope::calls && only_here
      && here->version <= there->version) // The node may emit it without declaring it.
    return fmt::format("the machine of {} lacks .notification<{}>()", other_name, only_here->owner);
  // Any release may add a declaration, so only two different ones show that a name has changed.
  if (compared != layout::scope::calls && only_here && only_there)
    return fmt::format(
      "this program declares the notification \"{}\", but {} has \"{}\" instead. A released notification must keep "
      "its name, which includes its namespace: in the later release, give the type the member static constexpr auto "
      "notification_name with the earlier name. If both names have been released, declare both types, with their fields",
      only_here->path.substr(notification_path.size()), other_name, only_there->path.substr(notification_path.size()));
  auto problem = first_unmatched_entry(*here, "this program", *there, other_name, compared);
  return problem ? problem : first_unmatched_entry(*there, other_name, *here, "this program", compared);
}

} // namespace synod
