// Classifies the types that encoding.hpp supports, and finds the fields of a struct.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

namespace synod::encoding {

/// Specialize this for your own encoding, with `static void write(writer&, const T&)` and `static void read(reader&, T&)`. A
/// value must take at least one byte, and the single byte 0 must be readable.
template <class T>
struct codec;

/// \cond
namespace internal {

template <class T, template <class...> class Template>
constexpr bool is_a = false;
template <template <class...> class Template, class... Ts>
constexpr bool is_a<Template<Ts...>, Template> = true;

template <class T>
constexpr bool is_array = false;
template <class T, size_t Size>
constexpr bool is_array<std::array<T, Size>> = true;

template <class T>
concept has_codec = requires {
  sizeof(codec<T>);
};
template <class T>
concept is_container = requires(T all, typename T::value_type one) {
  all.insert(all.end(), std::move(one));
};
template <class T>
constexpr bool is_bytes =
  std::is_same_v<
    T,
    std::
      string> || std::is_same_v<T, std::vector<char>> || std::is_same_v<T, std::vector<uint8_t>> || std::is_same_v<T, std::vector<std::byte>>;
template <class T>
concept has_fields = requires(T value) {
  std::tuple_size<decltype(value.fields())>::value;
};
template <class T>
constexpr bool is_struct =
  !has_codec<
    T> && !is_array<T> && std::is_class_v<T> && (has_fields<T> || is_a<T, std::tuple> || is_a<T, std::pair> || std::is_aggregate_v<T>);

struct any_field {
  template <class T>
  operator T() const;
};

template <class T, class... Fields>
constexpr size_t count_fields() {
  if constexpr (requires { T{Fields{}..., any_field{}}; })
    return count_fields<T, Fields..., any_field>();
  else
    return sizeof...(Fields);
}

// clang-format off
#define SYNOD_TIE(COUNT, ...) else if constexpr (count == COUNT) { auto& [__VA_ARGS__] = value; return std::tie(__VA_ARGS__); }
template <class T>
auto tie_aggregate([[maybe_unused]] T& value) {
  constexpr auto count = count_fields<T>();
  static_assert(count <= 20, "Synod encodes structs of at most 20 fields. Nest some, or define fields().");
  if constexpr (count == 0 || count > 20) { return std::tuple{}; }
  SYNOD_TIE(1, a)
  SYNOD_TIE(2, a, b)
  SYNOD_TIE(3, a, b, c)
  SYNOD_TIE(4, a, b, c, d)
  SYNOD_TIE(5, a, b, c, d, e)
  SYNOD_TIE(6, a, b, c, d, e, f)
  SYNOD_TIE(7, a, b, c, d, e, f, g)
  SYNOD_TIE(8, a, b, c, d, e, f, g, h)
  SYNOD_TIE(9, a, b, c, d, e, f, g, h, i)
  SYNOD_TIE(10, a, b, c, d, e, f, g, h, i, j)
  SYNOD_TIE(11, a, b, c, d, e, f, g, h, i, j, k)
  SYNOD_TIE(12, a, b, c, d, e, f, g, h, i, j, k, l)
  SYNOD_TIE(13, a, b, c, d, e, f, g, h, i, j, k, l, m)
  SYNOD_TIE(14, a, b, c, d, e, f, g, h, i, j, k, l, m, n)
  SYNOD_TIE(15, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o)
  SYNOD_TIE(16, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p)
  SYNOD_TIE(17, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q)
  SYNOD_TIE(18, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r)
  SYNOD_TIE(19, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s)
  SYNOD_TIE(20, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t)
}
#undef SYNOD_TIE
// clang-format on

/// Returns references to the fields. A caller with a constant value only reads them.
template <class T>
auto fields_of(const T& constant) {
  auto& value = const_cast<T&>(constant);
  if constexpr (has_fields<T>)
    return value.fields();
  else if constexpr (is_a<T, std::tuple> || is_a<T, std::pair>)
    return std::apply([](auto&... fields) { return std::tie(fields...); }, value);
  else
    return tie_aggregate(value);
}

/// Returns a tuple of null pointers to the direct parts of a type: its fields, alternatives or element.
template <class T>
constexpr auto parts_of() {
  if constexpr (is_struct<T>)
    return []<class... Ts>(std::tuple<Ts...>*) {
      return std::tuple<std::remove_cvref_t<Ts>*...>{};
    }(static_cast<decltype(fields_of(std::declval<T>()))*>(nullptr));
  else if constexpr (is_a<T, std::variant>)
    return []<class... Ts>(std::variant<Ts...>*) { return std::tuple<Ts*...>{}; }(static_cast<T*>(nullptr));
  else if constexpr (!has_codec<T> && !is_bytes<T> && (is_container<T> || is_array<T> || is_a<T, std::optional>) )
    return std::tuple<typename T::value_type*>{};
  else
    return std::tuple{};
}

template <class T>
constexpr bool is_supported =
  has_codec<
    T> || std::is_integral_v<T> || std::is_enum_v<T> || std::is_same_v<T, float> || std::is_same_v<T, double> || is_a<T, std::chrono::duration> || is_a<T, std::chrono::time_point> || is_a<T, std::optional> || is_a<T, std::variant> || is_array<T> || is_struct<T> || is_container<T>;

/// Returns a null pointer to the first type within `Ts` that has no encoding, or `nullptr`. Searches a few levels.
template <int Levels, class... Ts>
constexpr auto find_unsupported(std::tuple<Ts*...>) {
  if constexpr (sizeof...(Ts) == 0 || Levels == 0)
    return nullptr;
  else
    return []<class First, class... Rest>(First*, Rest*...) {
      if constexpr (!is_supported<First>)
        return static_cast<First*>(nullptr);
      else if constexpr (auto inner = find_unsupported<Levels - 1>(parts_of<First>()); !std::is_null_pointer_v<decltype(inner)>)
        return inner;
      else
        return find_unsupported<Levels>(std::tuple<Rest*...>{});
    }(static_cast<Ts*>(nullptr)...);
}

template <class Type>
constexpr bool report_unsupported(Type*) {
  static_assert(sizeof(Type*) == 0,
                "Synod cannot encode this type. Use numbers, std::string, std::vector, std::map and plain structs, "
                "or give the class a function fields(). Pointers and views cannot be replicated.");
  return false;
}

/// Reports a type without an encoding before any code uses it, which keeps the compiler's message short.
template <class T>
constexpr bool check_type() {
  if constexpr (std::is_void_v<T>)
    return true;
  else if constexpr (constexpr auto found = find_unsupported<6>(std::tuple<T*>{}); std::is_null_pointer_v<decltype(found)>)
    return true;
  else
    return report_unsupported(found);
}

/// Estimates `sizeof(T)`. Unlike that, the result is the same on every host.
template <class T>
constexpr size_t weight() {
  if constexpr (std::is_scalar_v<T>) {
    return sizeof(T);
  } else if constexpr (has_codec<T> || is_container<T>) {
    return 48;
  } else {
    auto sum = std::apply([]<class... Ts>(Ts*...) { return (size_t{0} + ... + weight<Ts>()); }, parts_of<T>());
    if constexpr (is_array<T>)
      sum *= std::tuple_size_v<T>;
    return 8 + sum;
  }
}

} // namespace internal
/// \endcond

} // namespace synod::encoding
