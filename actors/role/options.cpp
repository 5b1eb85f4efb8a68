#include "synod/actors/role/options.hpp"

#include "synod/actors/role/units.hpp"

#include <algorithm>
#include <charconv>
#include <stdexcept>
#include <utility>

namespace synod {

namespace {

/// Ten years in milliseconds. Adding this to a clock cannot overflow, even in nanoseconds.
constexpr int64_t max_duration = int64_t{10} * 365 * 24 * 3'600'000;

std::optional<int64_t> parse_whole_number(const std::string& text) {
  int64_t number = 0;
  auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), number);
  return failure == std::errc{} && end == text.data() + text.size() ? std::optional{number} : std::nullopt;
}

int64_t max_of(const option_spec& spec) {
  return spec.type == option_spec::kind::duration ? std::min(spec.max_value, max_duration) : spec.max_value;
}

std::string range(const option_spec& spec) {
  auto max_value = max_of(spec) == INT64_MAX ? std::string{"no limit"} : std::to_string(max_of(spec));
  return std::to_string(spec.min_value) + " to " + max_value;
}

} // namespace

option_values::option_values(const std::vector<option_spec>& specs) {
  for (auto& spec : specs) {
    std::variant<int64_t, std::string> value;
    if (auto problem = parse(spec, spec.initial, value))
      throw std::invalid_argument{"the default of the option '" + spec.name + "': " + *problem};
    values_[spec.name] = std::move(value);
    if (spec.is_first_value)
      first_values_.push_back(spec.name);
    if (spec.default_for_memory)
      defaults_for_memory_[spec.name] = spec.default_for_memory;
  }
}

void option_values::set(const std::string& name, std::variant<int64_t, std::string> value) {
  values_[name] = std::move(value);
  given_.insert(name);
}

void option_values::fit_into(uint64_t memory_bytes) {
  for (auto& [name, default_for] : defaults_for_memory_)
    if (memory_bytes > 0 && !is_given(name))
      adopt(name, static_cast<int64_t>(default_for(memory_bytes)));
}

std::optional<std::string> option_values::parse(const option_spec& spec, const std::string& text,
                                                std::variant<int64_t, std::string>& value) {
  std::optional<int64_t> number;
  std::string expected;
  switch (spec.type) {
    case option_spec::kind::text:
      value = text;
      return std::nullopt;
    case option_spec::kind::duration:
      number = parse_duration(text).transform([](auto time) { return int64_t{time.count()}; });
      expected = duration_examples;
      break;
    case option_spec::kind::bytes:
      number = parse_size(text);
      expected = size_examples;
      break;
    case option_spec::kind::number:
      number = parse_whole_number(text);
      expected = "a whole number";
      break;
    case option_spec::kind::flag:
      number = text == "true" ? std::optional<int64_t>{1} : text == "false" ? std::optional<int64_t>{0} : std::nullopt;
      expected = "true or false";
      break;
  }
  if (!number)
    return "expected " + expected + ", found '" + text + "'";
  if (*number < spec.min_value || *number > max_of(spec))
    return "'" + text + "' is out of range (" + range(spec) + (spec.type == option_spec::kind::duration ? " ms)" : ")");
  value = *number;
  return std::nullopt;
}

template <class Value>
const Value& option_values::get(const std::string& name) const {
  auto found = values_.find(name);
  if (found == values_.end())
    throw std::out_of_range{"the option '" + name + "' is read, but was not declared"};
  if (!std::holds_alternative<Value>(found->second))
    throw std::logic_error{"the option '" + name + "' is read as another kind than it was declared with"};
  return std::get<Value>(found->second);
}

int64_t option_values::number(const std::string& name) const {
  return get<int64_t>(name);
}

const std::string& option_values::text(const std::string& name) const {
  return get<std::string>(name);
}

std::map<std::string, std::string> option_values::all() const {
  std::map<std::string, std::string> texts;
  for (auto& [name, value] : values_)
    texts[name] =
      std::holds_alternative<int64_t>(value) ? std::to_string(std::get<int64_t>(value)) : std::get<std::string>(value);
  return texts;
}

} // namespace synod
