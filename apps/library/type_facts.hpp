// Describes types at run time, with the names of their fields.
#pragma once

#include "synod/apps/library/encoded_types.hpp"

#include <typeinfo>

/// \cond
namespace synod::encoding {

template <class T>
std::string encode(const T& value);

/// Everything that gives the bytes of a type their meaning. Consists of constants, which compile quickly.
struct type_facts {
  // clang-format off
  enum class kind : uint8_t { codec, boolean, signed_integer, unsigned_integer, real, enumeration, bytes, duration, time_point,
                              optional, variant, array, tuple, structure, list, set, multiset };
  // clang-format on
  using getter = const type_facts& (*) ();
  /// Only enumerators with values from 0 to below this one have names.
  static constexpr size_t named_enumerators = 64;

  const std::type_info* type;
  const getter* parts; ///< see `parts_of`
  size_t part_count;
  kind what = kind::codec;
  uint64_t size = 0;                       ///< bits of a number, elements of an array, or the numerator of a unit of time
  uint64_t divisor = 0;                    ///< of a unit of time
  const std::type_info* clock = nullptr;   ///< of a time point
  const char* const* signatures = nullptr; ///< texts of the compiler, each of which ends with a field or an enumerator
  const char* declared_names = nullptr;    ///< the arguments of `SYNOD_FIELDS`
  void (*encode_initial_fields)(std::string* to) = nullptr; ///< fills `part_count` strings from a new struct

  /// Returns the name of a field or of an enumerator's value, or an empty text if it has none. Equal with GCC and Clang.
  std::string name_of(size_t index) const;
  /// Returns a text such as "list(int64)". It omits the fields of structs, so appending one does not change it.
  std::string shape() const;
  /// Returns the name, the shape and optionally the initial value of each field of a struct: "limit: int64 = 500".
  std::vector<std::string> field_definitions(bool with_initial_values = true) const;
  /// Returns a hash of 14 bits for each of the `field_definitions`. The caller owns the array.
  const uint16_t* make_field_tags() const;
  /// Returns the name of each field of a struct, or else a text such as "field 1". The caller owns the array.
  const std::string* make_field_names() const;
  /// Throws the `decode_error` for a sender that has another field at this index.
  [[noreturn]] void throw_other_field(size_t index) const;
};

/// A field that a later version has appended to a struct.
struct appended_field {
  const std::type_info* owner;
  size_t index;
  uint16_t since;
};

/// The fields that commands may have in a version. All releases must accept and refuse the same commands in that version.
struct known_fields {
  const std::vector<appended_field>* appended = nullptr;
  uint16_t version = 0;

  /// Returns how many of the first `all` fields of a struct exist in the version.
  size_t count(const std::type_info& owner, size_t all) const;
  /// Estimates the `sizeof` of a type. Unlike that, the result is the same on every host and in every release.
  size_t weight(const type_facts& facts) const;
};

template <class T>
const type_facts& facts_of();

namespace internal {

/// Clang accepts the address of a field as a template argument only within a struct.
struct field_address {
  const void* address;
};

template <class T, auto Value>
constexpr const char* signature() {
  return __PRETTY_FUNCTION__;
}

template <class T, size_t Index>
constexpr const char* signature_of() {
  if constexpr (std::is_enum_v<T>) { // A plain cast is no constant outside the range of an enum without a fixed type.
    if constexpr (requires { typename std::integral_constant<T, __builtin_bit_cast(T, std::underlying_type_t<T>(Index))>; })
      return std::underlying_type_t<T>(Index) + size_t{0} == Index
               ? signature<T, __builtin_bit_cast(T, std::underlying_type_t<T>(Index))>()
               : "";
    else
      return "";
  } else {
    return signature<T, field_address{&std::get<Index>(internal::tie_aggregate(specimen<T>.value))}>();
  }
}

template <class T, class Indices>
constexpr const char* signatures[1] = {};
template <class T, size_t... Is>
constexpr const char* signatures<T, std::index_sequence<Is...>>[sizeof...(Is)] = {signature_of<T, Is>()...};

template <class... Parts>
constexpr type_facts::getter getters[sizeof...(Parts) + 1] = {&facts_of<Parts>...};

/// Owns a new `T`, which may be too large for the stack. Compiles faster than `std::unique_ptr`.
template <class T>
struct on_heap {
  T* const value = new T{};
  ~on_heap() { delete value; }
};

template <class T, size_t... Is>
constexpr auto initial_fields_encoder(std::index_sequence<Is...>) {
  return [](std::string* to) {
    const on_heap<T> fresh;
    ((to[Is] = encoding::encode(std::get<Is>(internal::fields_of(*fresh.value)))), ...);
  };
}

template <class T>
constexpr type_facts::kind kind_of() {
  using kind = type_facts::kind;
  if constexpr (has_codec<T>)
    return kind::codec;
  else if constexpr (std::is_same_v<T, bool>)
    return kind::boolean;
  else if constexpr (std::is_integral_v<T>)
    return std::is_unsigned_v<T> || std::is_same_v<T, char> ? kind::unsigned_integer : kind::signed_integer;
  else if constexpr (std::is_scalar_v<T>)
    return is_real<T> ? kind::real : kind::enumeration;
  else if constexpr (is_time<T>)
    return is_a<T, std::chrono::duration> ? kind::duration : kind::time_point;
  else if constexpr (is_struct<T>)
    return is_tuple<T> ? kind::tuple : kind::structure;
  else if constexpr (!is_container<T>)
    return is_array<T> ? kind::array : is_a<T, std::optional> ? kind::optional : kind::variant;
  else if constexpr (!requires { typename T::key_type; })
    return is_bytes<T> ? kind::bytes : kind::list;
  else
    return requires(T all, typename T::value_type one) { *all.insert(std::move(one)); } ? kind::multiset : kind::set;
}

template <class T, class... Parts>
constexpr type_facts make_facts(type_list<Parts...>) {
  using kind = type_facts::kind;
  constexpr auto what = kind_of<T>();
  type_facts facts{&typeid(T), getters<Parts...>, sizeof...(Parts), what};
  if constexpr (std::is_arithmetic_v<T>) {
    facts.size = 8 * sizeof(T);
  } else if constexpr (is_array<T>) {
    facts.size = std::tuple_size_v<T>;
  } else if constexpr (is_time<T>) {
    facts.size = T::period::num;
    facts.divisor = T::period::den;
    if constexpr (what == kind::time_point)
      facts.clock = &typeid(typename T::clock);
  } else if constexpr (what == kind::enumeration) {
    facts.signatures = signatures<T, std::make_index_sequence<type_facts::named_enumerators>>;
  } else if constexpr (what == kind::structure && sizeof...(Parts) > 0) {
    facts.encode_initial_fields = initial_fields_encoder<T>(std::index_sequence_for<Parts...>{});
    if constexpr (requires { T::synod_field_names(); })
      facts.declared_names = T::synod_field_names();
    else if constexpr (!has_fields<T>)
      facts.signatures = signatures<T, std::index_sequence_for<Parts...>>;
  }
  return facts;
}

} // namespace internal

template <class T>
const type_facts& facts_of() {
  static constexpr type_facts facts = internal::make_facts<T>(internal::parts_of<T>());
  return facts;
}

} // namespace synod::encoding
/// \endcond
