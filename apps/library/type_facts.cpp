#include "synod/apps/library/type_facts.hpp"

#include "synod/actors/role/machine/state_machine.hpp"
#include "synod/apps/library/command_encoding.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod::encoding {

namespace {

/// Returns the identifier before the closing brackets of a text, or an empty text if something else is there.
std::string last_identifier(std::string_view text) {
  text = text.substr(0, text.find_last_not_of("])} ") + 1);
  text.remove_prefix(text.find_last_of(".:>)' ") + 1);
  return std::string{text.find_first_of("-0123456789") == 0 ? "" : text};
}

std::string name_or_number(const type_facts& owner, size_t field) {
  auto name = owner.name_of(field);
  return name.empty() ? fmt::format("field {}", field + 1) : name;
}

std::string initial_value_text(const type_facts& facts, const std::string& bytes) {
  using kind = type_facts::kind;
  if (bytes.size() == 1 && bytes[0] == 0)
    return "";
  if (facts.what == kind::signed_integer)
    return fmt::format(" = {}", decode<int64_t>(bytes));
  if (facts.what == kind::unsigned_integer || facts.what == kind::boolean)
    return fmt::format(" = {}", decode<uint64_t>(bytes));
  return fmt::format(" = (hash {:016x})", hash_for_digest(bytes));
}

} // namespace

std::string type_facts::name_of(size_t index) const {
  if (signatures)
    return last_identifier(signatures[index]);
  std::string_view names = declared_names ? declared_names : "";
  for (; index > 0; --index)
    names.remove_prefix(names.find(',') + 1);
  return last_identifier(names.substr(0, names.find(',')));
}

std::string type_facts::shape() const {
  // Releases compare these texts, so they must never change.
  constexpr const char* names[] = {"codec",    "bool",    "int",   "uint",  "float",  "enum", "bytes", "duration", "time",
                                   "optional", "variant", "array", "tuple", "struct", "list", "set",   "multiset"};
  std::string text = names[static_cast<size_t>(what)];
  if (size > 0 && what != kind::boolean)
    text += std::to_string(size);
  if (divisor > 0)
    text += fmt::format("/{}", divisor);
  if (clock) // Its namespace depends on the standard library.
    text += " of " + last_identifier(type_name(*clock));
  if (what == kind::structure || part_count == 0)
    return text;
  for (size_t i = 0; i < part_count; ++i)
    text.append(i == 0 ? "(" : " ").append(parts[i]().shape());
  return text + ")";
}

std::vector<std::string> type_facts::field_definitions(bool with_initial_values) const {
  std::vector<std::string> all(part_count);
  if (with_initial_values && part_count > 0)
    encode_initial_fields(all.data());
  for (size_t i = 0; i < part_count; ++i)
    all[i] = fmt::format("{}: {}{}", name_or_number(*this, i), parts[i]().shape(),
                         with_initial_values ? initial_value_text(parts[i](), all[i]) : "");
  return all;
}

const uint16_t* type_facts::make_field_tags() const {
  auto definitions = field_definitions();
  auto* tags = new uint16_t[part_count];
  std::ranges::transform(definitions, tags, [](auto& text) { return static_cast<uint16_t>(hash_for_digest(text) >> 50); });
  return tags;
}

const std::string* type_facts::make_field_names() const {
  auto* names = new std::string[part_count];
  for (size_t i = 0; i < part_count; ++i)
    names[i] = name_or_number(*this, i);
  return names;
}

void type_facts::throw_other_field(size_t index) const {
  throw decode_error{"the type " + type_name(*type) + " has \"" + field_definitions()[index]
                     + "\" where the sender has another field; fields can only be appended"};
}

size_t known_fields::count(const std::type_info& owner, size_t all) const {
  if (appended)
    for (auto& field : *appended)
      if (field.since > version && *field.owner == owner)
        all = std::min(all, field.index);
  return all;
}

size_t known_fields::weight(const type_facts& facts) const {
  using enum type_facts::kind;
  auto what = facts.what;
  if (what == codec || what == bytes || what == list || what == set || what == multiset)
    return 48;
  if (facts.part_count == 0)
    return what == structure || what == tuple ? 8 : facts.size / 8;
  size_t sum = 0;
  for (auto i = count(*facts.type, facts.part_count); i > 0; --i)
    sum += weight(facts.parts[i - 1]());
  return what == enumeration ? sum : 8 + sum * (what == array ? facts.size : 1);
}

} // namespace synod::encoding
