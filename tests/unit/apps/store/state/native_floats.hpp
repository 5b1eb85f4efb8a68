// INCRBYFLOAT with the CPU's own `long double`.
#pragma once

#include "synod/apps/store/state/extended_float.hpp"

#include <cerrno>
#include <cmath>
#include <cstdio>
#include <optional>

namespace synod::test {

constexpr size_t float_bytes = 5u << 10; // Enough for the largest long double and its decimals.

inline std::optional<long double> parse_float(std::string_view text) {
  if (text.empty() || text.size() >= float_bytes || std::isspace(static_cast<unsigned char>(text[0])))
    return std::nullopt;
  std::string copy{text};
  char* end = nullptr;
  errno = 0;
  auto number = std::strtold(copy.c_str(), &end);
  auto out_of_range = errno == ERANGE && (std::isinf(number) || number == 0);
  if (end != copy.c_str() + copy.size() || out_of_range || std::isnan(number))
    return std::nullopt;
  return number;
}

inline std::string format_float(long double number) {
  char buffer[float_bytes];
  auto size = std::snprintf(buffer, sizeof buffer, "%.17Lf", number);
  std::string text{buffer, static_cast<size_t>(size)};
  if (text.contains('.')) {
    text.erase(text.find_last_not_of('0') + 1);
    if (text.ends_with('.'))
      text.pop_back();
  }
  return text == "-0" ? "0" : text;
}

inline redis::float_sum add_native_floats(std::string_view value, std::string_view increment) {
  using redis::float_sum;
  using outcome = float_sum::outcome;
  auto first = parse_float(value), second = parse_float(increment);
  if (!first || !second)
    return {second ? outcome::bad_value : outcome::bad_increment};
  return std::isfinite(*first + *second) ? float_sum{outcome::valid, format_float(*first + *second)}
                                         : float_sum{outcome::not_finite};
}

} // namespace synod::test
