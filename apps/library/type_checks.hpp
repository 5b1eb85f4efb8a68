// Explains at compile time why a type cannot be encoded.
#pragma once

#include "synod/apps/library/encoded_types.hpp"

/// \cond
namespace synod::encoding::internal {

enum class flaw {
  none,
  unknown_type,
  wide_number,
  no_constructor,
  base_class,
  c_array,
  field_count,
  bit_field,
  read_only,
  comparator
};

template <class Derived>
struct any_base {
  template <class T, class = std::enable_if_t<std::is_base_of_v<T, Derived> && !std::is_same_v<T, Derived>>>
  operator T() const;
};

/// Braces initialize a whole array, so fewer values can follow them than `count_fields` has counted.
template <class T, size_t... Before, size_t... After>
constexpr bool is_array_between(std::index_sequence<Before...>, std::index_sequence<After...>) {
  if constexpr (requires { T{any_field<Before>{}..., {}, any_field<After>{}...}; })
    return false;
  else
    return requires { T{any_field<Before>{}..., {}}; };
}

template <class T, size_t... Is>
constexpr bool has_c_array(std::index_sequence<Is...>) {
  return (is_array_between<T>(std::make_index_sequence<Is>{}, std::make_index_sequence<sizeof...(Is) - Is - 1>{}) || ...);
}

template <class Member, class Class>
Class class_of(Member Class::*);

/// Returns whether a base would decide the encoding, which would skip the class's own fields.
template <class T>
constexpr bool inherits_encoding() {
  if constexpr (has_fields<T>)
    return requires { requires !std::is_same_v<decltype(class_of(&T::fields)), T>; };
  else
    return requires { requires sizeof(decltype(class_of(&T::size))) < sizeof(T); };
}

template <class References>
constexpr flaw flaw_of_fields = flaw::read_only;
template <class... Ts>
constexpr flaw flaw_of_fields<std::tuple<Ts&...>> = (std::is_const_v<Ts> || ...) ? flaw::read_only : flaw::none;

template <class T>
constexpr flaw flaw_of_struct() {
  if constexpr (!std::is_default_constructible_v<T> && !requires { T{}; })
    return flaw::no_constructor;
  else if constexpr (has_fields<T> || is_tuple<T>)
    return inherits_encoding<T>() ? flaw::base_class : flaw_of_fields<field_references<T>>;
  else if constexpr (requires { T{any_base<T>{}}; })
    return flaw::base_class;
  else if constexpr (has_c_array<T>(std::make_index_sequence<count_fields<T>()>{}))
    return flaw::c_array;
  else if constexpr (count_fields<T>() > max_fields || (count_fields<T>() == 0 && !std::is_empty_v<T>) )
    return flaw::field_count;
  else if constexpr (!std::is_empty_v<T> && !requires { typename std::bool_constant<tie_aggregate<true>(specimen<T>.value)>; })
    return flaw::bit_field; // Reading the specimen is no constant expression.
  else
    return flaw_of_fields<field_references<T>>;
}

template <class T>
concept has_comparator_with_state = (!std::is_empty_v<typename T::key_compare>) || (!std::is_empty_v<typename T::key_equal>);

/// Does not examine the parts.
template <class T>
constexpr flaw flaw_of() {
  if constexpr (std::is_const_v<T>)
    return flaw::read_only;
  else if constexpr (has_codec<T> || std::is_void_v<T> || std::is_enum_v<T> || is_time<T> || is_array<T> || is_a<T, std::optional>
                     || is_a<T, std::variant> || is_a<T, std::expected>)
    return flaw::none;
  else if constexpr (std::is_array_v<T>)
    return flaw::c_array;
  else if constexpr (is_struct<T>)
    return flaw_of_struct<T>();
  else if constexpr (has_comparator_with_state<T>)
    return flaw::comparator;
  else if constexpr (is_container<T>)
    return inherits_encoding<T>() ? flaw::base_class : flaw::none;
  else if constexpr (!std::is_class_v<T> && !std::is_union_v<T> && sizeof(T) > sizeof(uint64_t))
    return flaw::wide_number;
  else // The sign of `wchar_t` differs between CPUs.
    return is_real<T> || (std::is_integral_v<T> && !std::is_same_v<T, wchar_t>) ? flaw::none : flaw::unknown_type;
}

/// A type and its flaw. `|` selects the first operand that has one.
template <class T = void, flaw Flaw = flaw::none>
struct verdict {
  template <class Other>
  std::conditional_t<Flaw == flaw::none, Other, verdict> operator|(Other);
};

/// `Outer` are the enclosing structs, which end the search in a recursive type.
template <class T, class... Outer>
auto find_flaw() {
  if constexpr (flaw_of<T>() != flaw::none || (std::is_same_v<T, Outer> || ...))
    return verdict<T, flaw_of<T>()>{};
  else
    return decltype(find_flaw_in(parts_of<T>(),
                                 std::conditional_t<is_struct<T>, type_list<T, Outer...>, type_list<Outer...>>{})){};
}

template <class... Parts, class... Outer>
auto find_flaw_in(type_list<Parts...>, type_list<Outer...>) {
  return decltype((verdict<>{} | ... | find_flaw<Parts, Outer...>())){};
}

template <class Type, flaw Flaw>
void report_flaw(verdict<Type, Flaw>) {
  static_assert(Flaw != flaw::unknown_type,
                "Synod cannot encode this type: use numbers, durations, time points, std::string, vector, deque, list, sets, "
                "maps, plain structs or a class with SYNOD_FIELDS, and no pointers or views.");
  static_assert(Flaw != flaw::wide_number, "Synod cannot encode a number of more than 64 bits: split it into two fields.");
  static_assert(Flaw != flaw::no_constructor, "Synod cannot encode a type without a default constructor, or a reference.");
  static_assert(Flaw != flaw::base_class,
                "Synod cannot encode a type with a base class, unless its own SYNOD_FIELDS lists all fields.");
  static_assert(Flaw != flaw::comparator, "Synod cannot encode the comparator of this container: use a struct without fields.");
  static_assert(Flaw != flaw::c_array, "Synod cannot encode a C array: use std::array.");
  static_assert(Flaw != flaw::field_count, "Synod cannot encode this struct: use at most 20 plain fields, or SYNOD_FIELDS.");
  static_assert(Flaw != flaw::bit_field, "Synod cannot encode a bit-field or a packed field: use a plain integer.");
  static_assert(Flaw != flaw::read_only, "Synod cannot encode a const field, or a fields() that returns copies or is const.");
}

template <class Verdict>
constexpr bool is_flawless = false;
template <class Type>
constexpr bool is_flawless<verdict<Type, flaw::none>> = true;

/// Reports a type without an encoding before any code uses it, which keeps the compiler's message short.
template <class T>
constexpr bool check_type() {
  using result = decltype(find_flaw<T>());
  if constexpr (!is_flawless<result>)
    if !consteval { // Only instantiates the function. A failed evaluation would add further errors.
      report_flaw(result{});
    }
  return is_flawless<result>;
}

} // namespace synod::encoding::internal
/// \endcond
