#include "synod/actors/redis/store/extended_float.hpp"

#include "synod/actors/role/command_table.hpp"

#include <boost/multiprecision/cpp_int.hpp>

#include <algorithm>
#include <optional>

namespace synod::key_value {

namespace {

using big_integer = boost::multiprecision::number<boost::multiprecision::cpp_int_backend<>, boost::multiprecision::et_off>;

/// `digits * 2^exponent`, with at most 64 significant bits. Boost's `cpp_bin_float` rounds some differences wrongly in
/// release 1.74, so replicas with different releases could diverge. Exact integers are rounded here instead.
struct extended {
  big_integer digits = 0; ///< never negative
  int exponent = 0;
  bool is_negative = false;
  bool is_infinite = false;
};

constexpr size_t max_float_text_bytes = 5 * 1024 - 1;
constexpr unsigned printed_decimals = 17;

/// Removes a leading sign, and returns whether it is a minus.
bool take_sign(std::string_view& text) {
  auto is_negative = text.starts_with('-');
  text.remove_prefix(is_negative || text.starts_with('+'));
  return is_negative;
}

/// Returns the number, limited to a value beyond every valid exponent, or `nullopt` if it is malformed.
std::optional<int> parse_exponent(std::string_view text) {
  auto is_negative = take_sign(text);
  if (text.empty() || text.find_first_not_of("0123456789") != text.npos)
    return std::nullopt;
  auto number = 0;
  for (auto digit : text)
    number = std::min(number * 10 + (digit - '0'), 1'000'000);
  return is_negative ? -number : number;
}

/// Returns `number / 2^bits`, rounded to the nearest integer, or to the even one of two.
big_integer shift_rounded(const big_integer& number, unsigned bits) {
  big_integer whole = number >> bits;
  auto is_half_or_more = bits > 0 && bit_test(number, bits - 1);
  return is_half_or_more && (lsb(number) < bits - 1 || bit_test(whole, 0)) ? whole + 1 : whole;
}

/// Rounds to the precision and the range of x86-64.
extended rounded(const big_integer& digits, int exponent, bool is_negative) {
  constexpr int min_exponent = -16445, max_magnitude = 16383;
  if (digits == 0)
    return {};
  auto excess = std::max({static_cast<int>(msb(digits)) - 63, min_exponent - exponent, 0});
  auto kept = shift_rounded(digits, static_cast<unsigned>(excess));
  return {kept, exponent + excess, is_negative, kept != 0 && static_cast<int>(msb(kept)) + exponent + excess > max_magnitude};
}

extended sum_of(const extended& first, const extended& second) {
  auto exponent = std::min(first.exponent, second.exponent);
  auto aligned = [&](const extended& each) {
    return (each.digits << static_cast<unsigned>(each.exponent - exponent)) * (each.is_negative ? -1 : 1);
  };
  auto exact = aligned(first) + aligned(second);
  return rounded(abs(exact), exponent, exact < 0);
}

/// Returns `digits * 10^decimal * 2^binary`, correctly rounded, or `nullopt` if that is infinite or 0 on x86-64.
std::optional<extended> scale(big_integer digits, int decimal, int binary, bool is_negative) {
  auto magnitude = static_cast<int64_t>(msb(digits)) + binary + int64_t{decimal} * 3322 / 1000;
  if (std::abs(magnitude) > 16500)
    return std::nullopt;
  auto power = pow(big_integer{10}, static_cast<unsigned>(std::abs(decimal)));
  if (decimal < 0) {
    auto shift = static_cast<unsigned>(msb(power)) + 68; // The quotient needs more than 64 bits.
    big_integer quotient, remainder;
    divide_qr(digits << shift, power, quotient, remainder);
    digits = quotient << 1 | (remainder != 0 ? 1 : 0);
    binary -= static_cast<int>(shift) + 1;
  } else {
    digits *= power;
  }
  auto number = rounded(digits, binary, is_negative);
  return number.is_infinite || number.digits == 0 ? std::nullopt : std::optional{number};
}

std::optional<extended> parse_extended(std::string_view given) {
  if (given.size() > max_float_text_bytes)
    return std::nullopt;
  auto lower = lower_case(given);
  std::string_view text = lower;
  auto is_negative = take_sign(text);
  if (text == "inf" || text == "infinity")
    return extended{.is_infinite = true};
  auto is_hex = text.starts_with("0x");
  text.remove_prefix(is_hex ? 2 : 0);
  auto marker = text.find(is_hex ? 'p' : 'e');
  auto exponent = marker == text.npos ? 0 : parse_exponent(text.substr(marker + 1));
  std::string mantissa{text.substr(0, marker)};
  auto point = std::min(mantissa.find('.'), mantissa.size());
  auto places = static_cast<int>(mantissa.erase(point, 1).size() - point);
  if (!exponent || mantissa.empty() || mantissa.find_first_not_of(is_hex ? "0123456789abcdef" : "0123456789") != mantissa.npos)
    return std::nullopt;
  mantissa.erase(0, mantissa.find_first_not_of('0')); // A leading zero would mean octal.
  if (mantissa.empty())
    return extended{};
  return is_hex ? scale(big_integer{"0x" + mantissa}, 0, *exponent - 4 * places, is_negative)
                : scale(big_integer{mantissa}, *exponent - places, 0, is_negative);
}

std::string format_extended(const extended& number) {
  auto exponent = number.exponent;
  auto digits = number.digits * pow(big_integer{10}, printed_decimals);
  digits = exponent >= 0 ? digits << static_cast<unsigned>(exponent) : shift_rounded(digits, static_cast<unsigned>(-exponent));
  auto text = digits.str();
  text.insert(0, printed_decimals + 1 - std::min<size_t>(text.size(), printed_decimals + 1), '0');
  text.insert(text.size() - printed_decimals, 1, '.');
  text.erase(text.find_last_not_of('0') + 1);
  if (text.ends_with('.'))
    text.pop_back();
  return number.is_negative && digits != 0 ? '-' + text : text;
}

} // namespace

float_sum add_floats(std::string_view value, std::string_view increment) {
  using outcome = float_sum::outcome;
  auto first = parse_extended(value), second = parse_extended(increment);
  if (!first || !second)
    return {second ? outcome::bad_value : outcome::bad_increment};
  auto sum = sum_of(*first, *second);
  if (first->is_infinite || second->is_infinite || sum.is_infinite)
    return {outcome::not_finite};
  return {outcome::valid, format_extended(sum)};
}

size_t float_cost(std::string_view operand) {
  auto is_simple = operand.size() <= 40 && operand.find_first_of("eEpP") == operand.npos;
  return is_simple ? 2048 : 256 * 1024;
}

} // namespace synod::key_value
