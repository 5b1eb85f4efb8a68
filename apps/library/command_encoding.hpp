// Typed commands as lists of arguments.
#pragma once

#include "synod/apps/library/encoding.hpp"

#include <span>
#include <typeinfo>
#include <utility>

/// Each field of a command is one argument. Numbers and strings stay text, so `add{5}` is also the Redis command `ADD 5`. Other
/// fields have the binary encoding. An optional string or number is also accepted as text, unless that starts with the byte 0
/// or 1. An empty text means no number.
namespace synod::encoding {

/// The next three functions throw `decode_error` unless the whole text is a number within the range.
int64_t parse_signed(std::string_view text, int64_t min, int64_t max);
uint64_t parse_unsigned(std::string_view text, uint64_t max);
double parse_double(std::string_view text);
/// Returns the shortest text that `parse_double` turns into `value`.
std::string double_text(double value);
/// Returns the name of a type with its namespaces.
std::string type_name(const std::type_info& type);

/// \cond
namespace internal {

template <class T>
constexpr bool is_integer = !has_codec<T> && std::is_integral_v<T> && !std::is_same_v<T, char>;
/// A codec may provide the bytes of a whole argument.
template <class T>
concept has_own_argument = has_codec<T> && requires(const T& value) { codec<T>::to_argument(value); };
template <class T>
constexpr bool is_optional_text = false;
template <class T>
constexpr bool is_optional_text<std::optional<T>> =
  !has_codec<T>
  && (is_integer<T> || is_real<T> || std::is_enum_v<T> || is_a<T, std::chrono::duration> || std::is_same_v<T, std::string>);

} // namespace internal
/// \endcond

template <class T>
std::string to_argument(const T& value, bool is_command = true) {
  using namespace internal;
  if constexpr (has_own_argument<T>)
    return codec<T>::to_argument(value);
  else if constexpr (is_integer<T>)
    return std::to_string(value);
  else if constexpr (std::is_enum_v<T>)
    return encoding::to_argument(std::to_underlying(value));
  else if constexpr (is_a<T, std::chrono::duration>)
    return encoding::to_argument(value.count());
  else if constexpr (is_real<T>)
    return double_text(value);
  else if constexpr (is_bytes<T>)
    return {reinterpret_cast<const char*>(value.data()), value.size()};
  else {
    writer to;
    to.is_tagged = !is_command;
    encoding::write(to, value);
    return std::move(to.bytes);
  }
}

/// Throws `decode_error`.
template <class T>
T from_argument(std::string_view text, bool is_command = true, const known_fields& known = {}) {
  using namespace internal;
  if constexpr (has_own_argument<T>)
    return codec<T>::from_argument(text);
  else if constexpr (is_integer<T> && std::is_unsigned_v<T>)
    return static_cast<T>(parse_unsigned(text, std::numeric_limits<T>::max()));
  else if constexpr (is_integer<T>)
    return static_cast<T>(parse_signed(text, std::numeric_limits<T>::min(), std::numeric_limits<T>::max()));
  else if constexpr (std::is_enum_v<T>)
    return static_cast<T>(encoding::from_argument<std::underlying_type_t<T>>(text));
  else if constexpr (is_a<T, std::chrono::duration>)
    return T{encoding::from_argument<typename T::rep>(text)};
  else if constexpr (is_real<T>)
    return static_cast<T>(parse_double(text));
  else if constexpr (is_bytes<T>) {
    auto* first = reinterpret_cast<const typename T::value_type*>(text.data());
    return T(first, first + text.size());
  } else {
    if constexpr (is_optional_text<T>) {
      using value = typename T::value_type;
      if (text.empty() && !is_bytes<value>)
        return std::nullopt;
      if (!text.starts_with('\0') && !text.starts_with('\1')) // The binary encoding starts with one of these bytes.
        return encoding::from_argument<value>(text);
    }
    reader from{text, is_command};
    from.is_tagged = !is_command;
    from.known = known;
    return encoding::decode<T>(from);
  }
}

/// Returns references to the values that become the arguments of a command.
template <class Command>
auto arguments_of(const Command& command) {
  if constexpr (internal::is_struct<Command>)
    return internal::fields_of(command);
  else
    return std::tie(const_cast<Command&>(command));
}

/// Returns the name and the arguments of a command.
template <class Command>
std::vector<std::string> to_words(const std::string& name, const Command& command) {
  return std::apply(
    [&](auto&... fields) {
      std::vector<std::string> words;
      words.reserve(1 + sizeof...(fields));
      words.push_back(name);
      (words.push_back(encoding::to_argument(fields)), ...);
      return words;
    },
    arguments_of(command));
}

/// Returns the command whose name and arguments are `words`. Further fields keep their initial values. Throws `decode_error`.
template <class Command>
Command from_words(std::span<const std::string_view> words, const known_fields& known = {}) {
  Command command{};
  size_t index = 0;
  try {
    std::apply(
      [&]<class... Ts>(Ts&... fields) {
        ((++index < words.size() ? void(fields = from_argument<Ts>(words[index], true, known)) : void()), ...);
      },
      arguments_of(command));
  } catch (const decode_error& why) {
    throw decode_error{"argument " + std::to_string(index) + ": " + why.what()};
  }
  return command;
}

/// Returns the name that precedes each notification of this type: `Notification::notification_name`, or else the type's own name.
template <class Notification>
const std::string& notification_name() {
  static const auto* const name = new std::string{[] { // Never freed, because a node may still run while the process exits.
    if constexpr (requires { Notification::notification_name; })
      return std::string{Notification::notification_name};
    else
      return type_name(typeid(Notification));
  }()};
  return *name;
}

} // namespace synod::encoding
