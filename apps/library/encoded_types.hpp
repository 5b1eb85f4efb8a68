// Classifies the types that encoding.hpp supports, and finds the fields of a struct.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

/// Lists the replicated fields of a class, including those of its bases: `SYNOD_FIELDS(first_, second_)`. Put it in a public
/// section, after these fields. A plain struct does not need it. Other fields are not replicated, and have their initial
/// values after a snapshot is restored. They suit caches, on which no result depends.
#define SYNOD_FIELDS(...)                                                                                                        \
  static constexpr const char* synod_field_names() {                                                                             \
    return #__VA_ARGS__;                                                                                                         \
  }                                                                                                                              \
  auto fields() {                                                                                                                \
    return std::tie(__VA_ARGS__);                                                                                                \
  }

namespace synod::encoding {

/// Specialize this for your own encoding, with `static void write(writer&, const T&)` and `static void read(reader&, T&)`. A
/// value must take at least one byte. Synod cannot notice changes of this encoding.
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
concept has_codec = requires { sizeof(codec<T>); };
template <class T>
concept is_container =
  !is_a<T, std::expected> && requires(T all, typename T::value_type one) { all.insert(all.end(), std::move(one)); };
template <class T>
constexpr bool is_bytes = std::is_same_v<T, std::string> || std::is_same_v<T, std::vector<char>>
                          || std::is_same_v<T, std::vector<uint8_t>> || std::is_same_v<T, std::vector<std::byte>>;
template <class T>
concept has_fields = requires(T value) { std::tuple_size<decltype(value.fields())>::value; };
template <class T>
constexpr bool is_tuple = is_a<T, std::tuple> || is_a<T, std::pair>;
template <class T>
constexpr bool is_time = is_a<T, std::chrono::duration> || is_a<T, std::chrono::time_point>;
template <class T>
constexpr bool is_real = std::is_same_v<T, float> || std::is_same_v<T, double>;
template <class T>
concept is_struct =
  std::is_class_v<T> && !has_codec<T> && !is_array<T> && (is_tuple<T> || has_fields<T> || std::is_aggregate_v<T>);

template <class... Ts>
struct type_list {};

template <size_t>
struct any_field {
  template <class T>
  operator T() const;
};

/// Has the addresses of a `T` at compile time, without constructing it.
template <class T>
union unconstructed {
  constexpr unconstructed() : unused{} {}
  constexpr ~unconstructed() {}
  char unused;
  T value;
};
template <class T>
inline unconstructed<T> specimen;

constexpr size_t max_fields = 20;

/// Counts up to `max_fields` + 1. Each base and each element of a C array counts too.
template <class T, size_t... Is>
constexpr size_t count_fields() {
  if constexpr (sizeof...(Is) <= max_fields && requires { T{any_field<Is>{}..., any_field<0>{}}; })
    return count_fields<T, Is..., 0>();
  else
    return sizeof...(Is);
}

constexpr bool bind_as_constants(const auto&...) {
  return true;
}

// clang-format off
#define SYNOD_TIE(COUNT, ...) else if constexpr (count == COUNT) { auto& [__VA_ARGS__] = value; \
  if constexpr (OnlyBinds) return bind_as_constants(__VA_ARGS__); else return std::tie(__VA_ARGS__); }
/// With `OnlyBinds`, this compiles for bit-fields too, but reads them.
template <bool OnlyBinds = false, class T>
constexpr auto tie_aggregate([[maybe_unused]] T& value) {
  constexpr auto count = count_fields<T>();
  if constexpr (count == 0) { return std::tuple{}; }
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
  else if constexpr (is_tuple<T>)
    return std::apply([](auto&... fields) { return std::tie(fields...); }, value);
  else
    return tie_aggregate(value);
}

template <class T>
using field_references = decltype(internal::fields_of(std::declval<T&>()));

template <template <class...> class Template, class... Ts>
type_list<std::remove_cvref_t<Ts>...> plain_arguments(Template<Ts...>*);

/// Calls `use` with the error or the value of a `std::expected`. A `void` value is a `std::monostate`, as in a variant.
template <class Expected>
void visit_expected(Expected& either, const auto& use) {
  if (!either)
    use(either.error());
  else if constexpr (std::monostate none; std::is_void_v<typename Expected::value_type>)
    use(none);
  else
    use(*either);
}

/// Returns a `std::expected` with the initial value of its error if `index` is 1, and otherwise of its value.
template <class Expected>
Expected initial_alternative(uint64_t index) {
  return index == 1 ? Expected{std::unexpect} : Expected{};
}

/// Returns a `type_list` of the direct parts of a type: its fields, alternatives, element or representation.
template <class T>
constexpr auto parts_of() {
  if constexpr (has_codec<T> || is_bytes<T>)
    return type_list<>{};
  else if constexpr (is_tuple<T> || is_a<T, std::variant>)
    return decltype(plain_arguments(std::declval<T*>())){};
  else if constexpr (is_a<T, std::expected>)
    return type_list<std::conditional_t<std::is_void_v<typename T::value_type>, std::monostate, typename T::value_type>,
                     typename T::error_type>{};
  else if constexpr (is_struct<T>)
    return decltype(plain_arguments(std::declval<field_references<T>*>())){};
  else if constexpr (std::is_enum_v<T>)
    return type_list<std::underlying_type_t<T>>{};
  else if constexpr (is_time<T>)
    return type_list<typename T::rep>{};
  else if constexpr (is_container<T> && requires { typename T::mapped_type; })
    return type_list<std::pair<typename T::key_type, typename T::mapped_type>>{};
  else if constexpr (is_container<T> || is_array<T> || is_a<T, std::optional>)
    return type_list<typename T::value_type>{};
  else
    return type_list<>{};
}

} // namespace internal
/// \endcond

} // namespace synod::encoding
