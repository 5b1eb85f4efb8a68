#include "synod/actors/role/units.hpp"

#include "synod/actors/role/machine/command_table.hpp"

#include <algorithm>
#include <charconv>
#include <span>
#include <string>

namespace synod {

namespace {

struct named_unit {
  std::string_view names; // each between two spaces
  int64_t factor;
};

constexpr named_unit size_units[]{
  {" b byte bytes ", 1},      {" k ", 1000},          {" kb ki kib ", 1ll << 10}, {" m ", 1'000'000},
  {" mb mi mib ", 1ll << 20}, {" g ", 1'000'000'000}, {" gb gi gib ", 1ll << 30}, {" t ", 1'000'000'000'000},
  {" tb ti tib ", 1ll << 40}};
constexpr named_unit duration_units[]{{" ms msec millisecond milliseconds ", 1},
                                      {" s sec secs second seconds ", 1000},
                                      {" m min mins minute minutes ", 60'000},
                                      {" h hr hour hours ", 3'600'000},
                                      {" d day days ", 86'400'000}};

struct measure {
  int64_t value; // in the smallest unit, rounded towards 0
  bool is_exact;
  int64_t factor; // of its unit; 0 without a unit
};

std::string_view without_blanks(std::string_view text) {
  text.remove_prefix(std::min(text.size(), text.find_first_not_of(" \t")));
  return text.substr(0, text.find_last_not_of(" \t") + 1);
}

/// Uses no floating point, so that all replicas get the same result.
std::optional<measure> parse_measure(std::string_view text, std::span<const named_unit> units) {
  constexpr size_t max_text_bytes = 64, max_decimals = 6; // A fraction times any factor then fits into 63 bits.
  if (text.size() > max_text_bytes)
    return std::nullopt;
  text = without_blanks(text);
  auto digits = std::string{text.substr(0, text.find_first_not_of("-.0123456789"))};
  auto name = lower_case(without_blanks(text.substr(digits.size())));
  auto named = std::ranges::find_if(units, [&](auto& known) { return known.names.contains(' ' + name + ' '); });
  if (name.contains(' ') || (!name.empty() && named == units.end()))
    return std::nullopt;
  int64_t divisor = 1;
  if (auto point = digits.find('.'); point != digits.npos) {
    auto decimals = digits.size() - point - 1;
    if (decimals > max_decimals || digits.find('-', point) != digits.npos)
      return std::nullopt;
    while (decimals-- > 0)
      divisor *= 10;
    digits.erase(point, 1);
  }
  int64_t number = 0, whole = 0, factor = name.empty() ? 1 : named->factor;
  auto [end, failure] = std::from_chars(digits.data(), digits.data() + digits.size(), number);
  auto fraction = number % divisor * factor;
  if (failure != std::errc{} || end != digits.data() + digits.size() || __builtin_mul_overflow(number / divisor, factor, &whole)
      || __builtin_add_overflow(whole, fraction / divisor, &whole))
    return std::nullopt;
  return measure{whole, fraction % divisor == 0, name.empty() ? 0 : factor};
}

} // namespace

std::optional<int64_t> parse_size(std::string_view text) {
  auto size = parse_measure(text, size_units);
  if (!size || (size->factor <= 1 && text.contains('.'))) // "1.5" lacks its unit, and "4.000" may mean 4000.
    return std::nullopt;
  return size->value;
}

std::optional<std::chrono::milliseconds> parse_duration(std::string_view text) {
  auto time = parse_measure(text, duration_units);
  if (!time || !time->is_exact || (time->factor == 0 && time->value != 0))
    return std::nullopt;
  return std::chrono::milliseconds{time->value};
}

} // namespace synod
