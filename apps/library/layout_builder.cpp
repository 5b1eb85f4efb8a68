#include "synod/apps/library/layout_builder.hpp"

#include "synod/apps/library/command_encoding.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

using encoding::type_facts;

namespace {

std::string without_separators(std::string_view name) {
  std::string escaped;
  for (auto letter : name)
    escaped += std::string_view{"%/|\t\n"}.find(letter) == name.npos ? std::string{letter} : fmt::format("%{:02x}", int{letter});
  return escaped;
}

/// Returns the names of the outermost types whose shapes do not identify them, each after a space.
std::string own_types_in(const type_facts& facts) {
  using enum type_facts::kind;
  if (facts.what == structure || facts.what == enumeration || facts.what == codec)
    return " " + encoding::type_name(*facts.type);
  std::string all;
  for (size_t i = 0; i < facts.part_count; ++i)
    all += own_types_in(facts.parts[i]());
  return all;
}

} // namespace

void layout_builder::add_state(const type_facts* facts) {
  add_root("state", facts, built_.version);
}

void layout_builder::add_deadlines(uint16_t since) {
  built_.entries.push_back({std::string{layout::deadlines_path}, since, fmt::format("on_deadline since {}", since), "the state"});
}

void layout_builder::add_command(const std::string& name, bool is_read, const type_facts& command, const type_facts* result) {
  add_root((is_read ? "read " : "write ") + without_separators(name), &command, std::nullopt);
  auto root = built_.entries.size();
  add_root("result " + without_separators(name), result, built_.version + 1);
  // Only as a whole result does an expected differ from a variant.
  if (auto& entry = built_.entries[root]; entry.owner.starts_with("std::expected<"))
    entry.definition = "expected as " + entry.definition;
}

void layout_builder::add_notification(const std::string& name, const type_facts& facts) {
  add_root("notification " + without_separators(name), &facts, built_.version + 1);
}

void layout_builder::add_stored_value(const type_facts& facts) {
  add_root("value", &facts, built_.version + 1);
}

void layout_builder::add_root(const std::string& path, const type_facts* facts, std::optional<uint32_t> since) {
  built_.entries.push_back({path, layout::never_required, facts ? facts->shape() : "no encoding",
                            facts ? encoding::type_name(*facts->type) : "of the machine"});
  if (facts)
    add_parts(path, *facts, since);
}

void layout_builder::add_parts(const std::string& path, const type_facts& facts, std::optional<uint32_t> since) {
  if (built_.entries.size() > max_entries)
    throw std::invalid_argument{fmt::format("the state, the commands and the results have more than {} fields", max_entries)};
  if (facts.what == type_facts::kind::structure) {
    if (auto outer = std::ranges::find(enclosing_, &facts); outer != enclosing_.end())
      return built_.entries.push_back(
        {path + "/0", 0, fmt::format("recursion to level {}", outer - enclosing_.begin()), encoding::type_name(*facts.type)});
    add_fields(path, facts, since);
  }
  add_names(path, facts);
  enclosing_.push_back(&facts);
  for (size_t i = 0; i < facts.part_count; ++i)
    add_parts(fmt::format("{}/{}", path, i), facts.parts[i](), since);
  enclosing_.pop_back();
}

void layout_builder::add_fields(const std::string& path, const type_facts& facts, std::optional<uint32_t> since) {
  auto owner = encoding::type_name(*facts.type);
  auto definitions = facts.field_definitions(), repeated = facts.field_definitions(), plain = facts.field_definitions(false);
  // The fields need a parent, also in a container.
  if (!enclosing_.empty() && enclosing_.back()->what != type_facts::kind::structure)
    built_.entries.push_back({path, layout::never_required, "struct", owner});
  uint16_t declared = 0;
  for (size_t i = 0; i < facts.part_count; ++i) {
    for (auto& field : appended_)
      if (!since && field.index == i && *field.owner == *facts.type)
        declared = std::max(declared, field.since);
    if (!since && declared == 0 && enclosing_.empty()) // Clients always send this argument, so its initial value may change.
      definitions[i] = plain[i];
    else if (definitions[i] != repeated[i])
      throw std::invalid_argument{fmt::format("the field \"{}\" of {} needs a constant initial value", plain[i], owner)};
    if (declared > 0)
      definitions[i] += fmt::format(", since {}", declared);
    built_.entries.push_back({fmt::format("{}/{}", path, i), since.value_or(declared), definitions[i], owner});
  }
}

/// Enumerators and alternatives are stored as numbers, so a name that two releases have must have the same number in both.
void layout_builder::add_names(const std::string& path, const type_facts& facts) {
  std::vector<std::string> names;
  for (size_t i = 0; facts.what == type_facts::kind::enumeration && i < type_facts::named_enumerators; ++i)
    names.push_back(facts.name_of(i));
  for (size_t i = 0; (facts.what == type_facts::kind::variant || facts.what == type_facts::kind::tuple) && i < facts.part_count;
       ++i)
    if (auto own = own_types_in(facts.parts[i]()); own.empty())
      names.emplace_back();
    else
      names.push_back(without_separators(facts.parts[i]().shape() + own));
  for (size_t i = 0; i < names.size(); ++i)
    if (!names[i].empty() && std::ranges::count(names, names[i]) == 1)
      built_.entries.push_back({fmt::format("{}/{}", path, names[i]), layout::never_required, fmt::format("{} = {}", names[i], i),
                                encoding::type_name(*facts.type)});
}

} // namespace synod
