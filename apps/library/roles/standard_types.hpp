// Lets `std::optional` and `std::variant` travel in the messages of roles. CAF 0.17 predates both.
#pragma once

#include <caf/all.hpp>

#include <optional>
#include <variant>

/// \cond
namespace synod::internal {

template <class Type, template <class...> class Template>
inline constexpr bool is_instance_of = false;
template <template <class...> class Template, class... Arguments>
inline constexpr bool is_instance_of<Template<Arguments...>, Template> = true;

/// Makes the variant hold a default value of the type with this index. Returns false if there is no such type.
template <class Variant, size_t... Indexes>
bool select_alternative(Variant& value, size_t index, std::index_sequence<Indexes...>) {
  return ((index == Indexes && (value.template emplace<Indexes>(), true)) || ...);
}

} // namespace synod::internal

// The inspector's namespace makes these functions visible. A program's own overloads are more specialized, and take precedence.
namespace caf {

template <class Inspector, class Optional>
std::enable_if_t<synod::internal::is_instance_of<Optional, std::optional>, typename Inspector::result_type>
inspect(Inspector& visit, Optional& value) {
  auto is_set = value.has_value();
  if constexpr (Inspector::writes_state) {
    value.reset();
    auto problem = visit(is_set);
    return problem || !is_set ? problem : visit(value.emplace());
  } else {
    return is_set ? visit(is_set, *value) : visit(is_set);
  }
}

template <class Inspector, class Variant>
std::enable_if_t<synod::internal::is_instance_of<Variant, std::variant>, typename Inspector::result_type>
inspect(Inspector& visit, Variant& value) {
  auto index = static_cast<uint16_t>(value.index());
  if constexpr (Inspector::writes_state) {
    if (auto problem = visit(index))
      return problem;
    if (!synod::internal::select_alternative(value, index, std::make_index_sequence<std::variant_size_v<Variant>>{}))
      return sec::invalid_argument;
    return std::visit([&](auto& alternative) { return visit(alternative); }, value);
  } else {
    return std::visit([&](auto& alternative) { return visit(index, alternative); }, value);
  }
}

// The inspector that prints messages has its own namespace.
namespace detail {

template <class T>
void inspect(stringification_inspector& print, std::optional<T>& value) {
  if (value)
    print(*value);
  else
    print(none);
}

template <class... Ts>
void inspect(stringification_inspector& print, std::variant<Ts...>& value) {
  std::visit(print, value);
}

} // namespace detail

} // namespace caf
/// \endcond
