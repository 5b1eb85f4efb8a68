// Replaces the functions of the C library whose results differ between hosts, and charges for the slow ones. See lua.cmake.
#include "synod/apps/store/scripts/lua.hpp"

#include <mpfr.h>

#include <bit>
#include <cctype>
#include <charconv>
#include <cmath>
#include <cstdarg>
#include <cstring>
#include <limits>
#include <optional>

namespace synod::redis::scripts {

namespace {

/// Returns the `double` that is nearest to the exact value, or `nullopt` if the error of `precise` leaves that open. About one
/// result in fifty is open. glibc treats an error above 9 units in the last place as a bug, and this function allows 16.
std::optional<double> certain_rounding(long double precise) {
  static_assert(std::numeric_limits<long double>::digits >= 64);
  auto margin = precise * (16 * std::numeric_limits<long double>::epsilon());
  auto low = static_cast<double>(precise - margin), high = static_cast<double>(precise + margin);
  auto is_extended = precise + margin != precise; // An emulator or a program can lower the precision of x87.
  return is_extended && low == high && std::isnormal(low) ? std::optional{low} : std::nullopt;
}

/// Returns the correctly rounded result, on which all hosts agree. The C library's `double` functions give other results on a CPU
/// with FMA. MPFR's `function` always rounds correctly, but takes ten to fifty times as long as the `estimate`.
template <class Function>
double rounded_correctly(double first, double second, long double estimate, Function function) {
  constexpr int precision = std::numeric_limits<double>::digits;
  constexpr auto price_of_estimate = price::math_function / 16;
  if (!running->budget.try_deduct(price::math_function - price_of_estimate)) // Only the work that is done leads to pauses.
    stop(running->budget.limit_error());
  charge(price_of_estimate);
  if (auto rounded = certain_rounding(estimate))
    return *rounded;
  running->budget.count(price::math_function);
  MPFR_DECL_INIT(left, precision);
  MPFR_DECL_INIT(right, precision);
  mpfr_set_d(left, first, MPFR_RNDN);
  mpfr_set_d(right, second, MPFR_RNDN);
  if constexpr (std::is_invocable_v<Function, mpfr_ptr, mpfr_ptr, mpfr_rnd_t>)
    function(left, left, MPFR_RNDN);
  else
    function(left, left, right, MPFR_RNDN);
  return with_plain_nan(mpfr_get_d(left, MPFR_RNDN));
}

/// Each format of Lua and cjson has one conversion, at its end.
int format_one(char* to, size_t space, const char* format, va_list values) {
  auto conversion = format[std::strlen(format) - 1];
  if (conversion == 'p') // Only the offset in the heap is equal on all replicas.
    return charge(price::float_text),
           std::snprintf(to, space, "0x%08x", static_cast<uint32_t>(reinterpret_cast<uintptr_t>(va_arg(values, void*))));
  if (!std::strchr("eEfgG", conversion))
    return charge(price::float_text), std::vsnprintf(to, space, format, values);
  auto number = with_plain_nan(va_arg(values, double));
  auto is_short_integer = std::abs(number) < 1e14 && number == std::trunc(number) && !(number == 0 && std::signbit(number));
  if (is_short_integer && std::strcmp(format, LUA_NUMBER_FMT) == 0) {
    charge(price::integer_text);
    auto* end = std::to_chars(to, to + space - 1, static_cast<int64_t>(number)).ptr;
    *end = 0;
    return static_cast<int>(end - to);
  }
  auto size = std::snprintf(to, space, format, number);
  auto exponent = std::isnormal(number) ? std::abs(std::ilogb(number)) : number == 0 ? 0 : 1024;
  charge(price::float_text + static_cast<uint64_t>(size + exponent / 16) * price::lookup * 2);
  return size;
}

template <double (*Function)(double, double)>
int call_with_two_numbers(lua_State* lua) {
  auto second = luaL_checknumber(lua, 2);
  lua_pushnumber(lua, Function(luaL_checknumber(lua, 1), second));
  return 1;
}

double times_power_of_two(double number, double exponent) {
  return std::ldexp(number, static_cast<int>(to_integer(exponent)));
}

} // namespace

extern "C" {

int synod_metered_sprintf_chk(char* to, int, size_t space, const char* format, ...) {
  va_list values;
  va_start(values, format);
  constexpr size_t largest_buffer_bytes = 512; // `space` is the maximum if Lua's compiler did not know it.
  auto size = format_one(to, std::min(space, largest_buffer_bytes), format, values);
  va_end(values);
  return size;
}

int synod_metered_snprintf_chk(char* to, size_t space, int, size_t, const char* format, ...) {
  va_list values;
  va_start(values, format);
  auto size = format_one(to, space, format, values);
  va_end(values);
  return size;
}

double synod_metered_strtod(const char* text, char** end) {
  size_t size = 0, digits = 0;
  for (unsigned char each; (each = static_cast<unsigned char>(text[size])) != 0; ++size) {
    if (!std::isalnum(each) && !std::isspace(each) && !std::strchr("+-._(", each))
      break;
    digits += std::isdigit(each) != 0;
  }
  charge((digits == size ? price::integer_text : price::float_text) + size * price::lookup);
  return with_plain_nan(std::strtod(text, end));
}

/// Follows C17, in which "0b" is no prefix. With glibc 2.38 or later, `std::strtoul` follows C23.
unsigned long synod_metered_strtoul(const char* text, char** end, int base) {
  auto* digits = text + std::strspn(text, " \f\n\r\t\v+-");
  auto has_binary_prefix = (base == 0 || base == 2) && digits[0] == '0' && (digits[1] == 'b' || digits[1] == 'B');
  return std::strtoul(text, end, has_binary_prefix ? 10 : base); // A decimal number ends before the letter.
}

lua_Integer synod_metered_lua_tointeger(lua_State* lua, int index) {
  charge_if_hardened(price::instruction); // string.char converts thousands of arguments.
  return to_integer(lua_tonumber(lua, index));
}

double synod_metered_fmod(double dividend, double divisor) {
  int high = 0, low = 0;
  if (std::isfinite(dividend) && std::isfinite(divisor)) {
    std::frexp(dividend, &high);
    std::frexp(divisor, &low);
  }
  charge(static_cast<uint64_t>(std::max(high - low, 0)) * price::collision); // The result is exact, and takes one step per bit.
  return std::fmod(dividend, divisor);
}

double synod_metered_pow(double base, double exponent) {
  if (base == 2 && std::abs(exponent) < 1000 && exponent == std::trunc(exponent))
    return std::ldexp(1, static_cast<int>(exponent));
  if (base == 10 && exponent >= 0 && exponent <= 22 && exponent == std::trunc(exponent)) { // These powers are exact.
    double power = 1;
    for (; exponent > 0; --exponent)
      power *= 10;
    charge(price::call);
    return power;
  }
  return exponent == 2 ? base * base : rounded_correctly(base, exponent, powl(base, exponent), mpfr_pow);
}

double synod_metered_atan2(double y, double x) {
  return rounded_correctly(y, x, atan2l(y, x), mpfr_atan2);
}

#define SYNOD_METERED(name)                                                                                                      \
  double synod_metered_##name(double x) {                                                                                        \
    return rounded_correctly(x, 0, name##l(x), mpfr_##name);                                                                     \
  }
SYNOD_METERED(acos)
SYNOD_METERED(asin)
SYNOD_METERED(atan)
SYNOD_METERED(cos)
SYNOD_METERED(cosh)
SYNOD_METERED(exp)
SYNOD_METERED(log)
SYNOD_METERED(log10)
SYNOD_METERED(sin)
SYNOD_METERED(sinh)
SYNOD_METERED(tan)
SYNOD_METERED(tanh)
#undef SYNOD_METERED

} // extern "C"

void fix_argument_order(lua_State* lua) {
  static constexpr luaL_Reg functions[] = {{"atan2", call_with_two_numbers<synod_metered_atan2>},
                                           {"fmod", call_with_two_numbers<synod_metered_fmod>},
                                           {"ldexp", call_with_two_numbers<times_power_of_two>},
                                           {"pow", call_with_two_numbers<synod_metered_pow>}};
  for (auto& [name, function] : functions) { // Changes the closures in place, because `math.mod` shares that of `fmod`.
    lua_getfield(lua, -1, name);
    std::bit_cast<layout::native_closure*>(lua_topointer(lua, -1))->function = function;
    lua_pop(lua, 1);
  }
}

} // namespace synod::redis::scripts
