// Typed results as replies, which Redis clients can read too.
#pragma once

#include "synod/actors/library/command_encoding.hpp"

#include <utility>

namespace synod {

/// A reply of a state machine, in the forms of Redis. Commands without types return it.
struct reply_value {
  enum class kind : uint8_t { nil, status, error, integer, bulk, array };
  /// Selects a more specific type of RESP3, see `Reply.Shape` in client.capnp. Received replies are always `plain`.
  enum class meaning : uint8_t { plain, decimal, map, pairs, encoded, big_number };

  kind type = kind::nil;
  int64_t integer = 0; ///< with an error, Synod's own `Reply.ErrorKind`
  std::string text{};  ///< of a status, an error or a bulk string
  std::vector<reply_value> elements{};
  meaning shape = meaning::plain;
};

} // namespace synod

namespace synod::encoding {

/// \cond
namespace internal {

/// The part of `to_reply` that does not depend on types.
class result_writer {
public:
  static constexpr size_t max_depth = 8; // Each array takes two of the 32 levels of a message.

  explicit result_writer(const known_fields& fields) : known{fields} {}

  void text(reply_value& to, std::string bytes);
  /// Makes `to` an array. Returns false if the reply has become too large.
  bool array(reply_value& to, size_t size, reply_value::meaning shape = {});
  bool is_too_large() const;
  /// Gives the elements of an unordered container the same order on all replicas. `stride` is 2 for a map.
  static void sort(reply_value& all, size_t stride);

  const known_fields& known;

private:
  size_t bytes_ = 0;
};

/// These functions throw `decode_error` if the reply does not match. `size` is that of an array, or `SIZE_MAX` for any size.
void expect_kind(const reply_value& found, reply_value::kind expected, size_t size = SIZE_MAX);
void expect_range(bool is_within);
/// Returns the value of a struct's field, or null if the sender has fewer fields.
const reply_value* field_in(const reply_value& found, const type_facts& owner, size_t index, const std::string& name);

template <class T>
const std::string& field_name(size_t index) {
  static const auto* const names = facts_of<T>().make_field_names(); // Never freed, like the tags.
  return names[index];
}

template <class T>
constexpr bool is_opaque = has_codec<T>;
template <class T>
constexpr bool is_opaque<std::optional<std::optional<T>>> = true; // nil would have two meanings.
template <class T>
constexpr bool is_map = requires { typename T::mapped_type; };

template <class T>
void write_result(result_writer& out, reply_value& to, const T& value, size_t depth);
template <class T>
void read_result(const reply_value& from, T& value);

template <class T, size_t... Is>
void write_fields(result_writer& out, reply_value& to, const T& value, [[maybe_unused]] size_t depth,
                  std::index_sequence<Is...>) {
  [[maybe_unused]] auto all = internal::fields_of(value);
  if constexpr (is_tuple<T>) {
    if (out.array(to, sizeof...(Is)))
      (internal::write_result(out, to.elements[Is], std::get<Is>(all), depth), ...);
  } else if (auto count = out.known.count(typeid(T), sizeof...(Is)); out.array(to, 2 * count, reply_value::meaning::map)) {
    for (size_t i = 0; i < count; ++i)
      out.text(to.elements[2 * i], field_name<T>(i));
    ((Is < count ? internal::write_result(out, to.elements[2 * Is + 1], std::get<Is>(all), depth) : void()), ...);
  }
}

template <class T>
void write_elements(result_writer& out, reply_value& to, const T& all, size_t depth) {
  constexpr size_t stride = is_map<T> ? 2 : 1;
  auto shape = reply_value::meaning::plain;
  if constexpr (is_map<T>) { // Clients turn a map into a hash table, which needs simple and unique keys.
    using key = typename T::key_type;
    constexpr bool is_simple = (std::is_scalar_v<key> || is_bytes<key>) && kind_of<T>() == type_facts::kind::set;
    shape = is_simple ? reply_value::meaning::map : reply_value::meaning::pairs;
  }
  if (!out.array(to, stride * all.size(), shape))
    return;
  for (auto* next = to.elements.data(); const typename T::value_type& element : all)
    if constexpr (is_map<T>) {
      internal::write_result(out, *next++, element.first, depth);
      internal::write_result(out, *next++, element.second, depth);
    } else {
      internal::write_result(out, *next++, element, depth);
    }
  if constexpr (requires { typename T::hasher; })
    result_writer::sort(to, stride);
}

template <class T>
void write_result(result_writer& out, reply_value& to, const T& value, [[maybe_unused]] size_t depth) {
  if constexpr (is_opaque<T> || is_bytes<T> || is_real<T>) {
    out.text(to, encoding::to_argument(value, false));
    to.shape = is_real<T> ? reply_value::meaning::decimal : reply_value::meaning::plain;
  } else if constexpr (std::is_same_v<T, char>) { // Its sign differs between CPUs.
    internal::write_result(out, to, static_cast<unsigned char>(value), depth);
  } else if constexpr (std::is_integral_v<T>) {
    to.type = reply_value::kind::integer;
    to.integer = static_cast<int64_t>(value); // NOLINT(bugprone-signed-char-misuse): an int8_t keeps its sign.
    if (std::is_unsigned_v<T> && to.integer < 0)
      to.shape = reply_value::meaning::big_number;
  } else if constexpr (std::is_enum_v<T>) {
    internal::write_result(out, to, std::to_underlying(value), depth);
  } else if constexpr (is_a<T, std::chrono::duration>) {
    internal::write_result(out, to, value.count(), depth);
  } else if constexpr (is_a<T, std::chrono::time_point>) {
    internal::write_result(out, to, value.time_since_epoch(), depth);
  } else if constexpr (is_a<T, std::optional>) {
    if (value)
      internal::write_result(out, to, *value, depth);
  } else if (depth >= result_writer::max_depth) {
    out.text(to, encoding::to_argument(value, false));
  } else if constexpr (is_a<T, std::variant>) {
    if (!out.array(to, 2))
      return;
    internal::write_result(out, to.elements[0], value.index(), depth);
    auto write_held = [&]<class Held>(const Held& held) {
      if constexpr (!std::is_same_v<Held, std::monostate>)
        internal::write_result(out, to.elements[1], held, depth + 1);
    };
    std::visit(write_held, value);
  } else if constexpr (is_struct<T>) {
    internal::write_fields(out, to, value, depth + 1, field_indices<T>{});
  } else {
    internal::write_elements(out, to, value, depth + 1);
  }
}

template <class T, size_t... Is>
void read_fields(const reply_value& from, T& value, std::index_sequence<Is...>) {
  expect_kind(from, reply_value::kind::array, is_tuple<T> ? sizeof...(Is) : SIZE_MAX);
  [[maybe_unused]] auto all = internal::fields_of(value);
  [[maybe_unused]] auto read = [&](size_t index, auto& field) {
    if constexpr (is_tuple<T>)
      internal::read_result(from.elements[index], field);
    else if (auto* found = field_in(from, facts_of<T>(), index, field_name<T>(index)))
      internal::read_result(*found, field);
  };
  (read(Is, std::get<Is>(all)), ...);
}

template <class T, size_t... Is>
void read_alternative(const reply_value& from, T& value, std::index_sequence<Is...>) {
  expect_kind(from, reply_value::kind::array, 2);
  size_t index = 0;
  internal::read_result(from.elements[0], index);
  expect_range(index < sizeof...(Is));
  ((Is == index ? internal::read_result(from.elements[1], value.template emplace<Is>()) : void()), ...);
}

template <class T>
void read_elements(const reply_value& from, T& all) {
  expect_kind(from, reply_value::kind::array, is_map<T> ? from.elements.size() / 2 * 2 : SIZE_MAX);
  all.clear();
  for (auto next = from.elements.begin(); next != from.elements.end();)
    if constexpr (is_map<T>) {
      std::pair<typename T::key_type, typename T::mapped_type> entry{};
      internal::read_result(*next++, entry.first);
      internal::read_result(*next++, entry.second);
      all.insert(all.end(), std::move(entry));
    } else {
      typename T::value_type element{};
      internal::read_result(*next++, element);
      all.insert(all.end(), std::move(element));
    }
}

template <class T>
T result_in(const reply_value& from) {
  T value{};
  internal::read_result(from, value);
  return value;
}

template <class T>
void read_result(const reply_value& from, T& value) {
  if constexpr (is_opaque<T> || is_bytes<T> || is_real<T>) {
    expect_kind(from, reply_value::kind::bulk);
    value = encoding::from_argument<T>(from.text, false);
  } else if constexpr (std::is_same_v<T, char>) {
    value = static_cast<char>(result_in<unsigned char>(from));
  } else if constexpr (std::is_integral_v<T>) {
    expect_kind(from, reply_value::kind::integer);
    value = static_cast<T>(from.integer);
    expect_range(static_cast<int64_t>(value) == from.integer);
  } else if constexpr (std::is_enum_v<T>) {
    value = static_cast<T>(result_in<std::underlying_type_t<T>>(from));
  } else if constexpr (is_a<T, std::chrono::duration>) {
    value = T{result_in<typename T::rep>(from)};
  } else if constexpr (is_a<T, std::chrono::time_point>) {
    value = T{result_in<typename T::duration>(from)};
  } else if constexpr (is_a<T, std::optional>) {
    if (from.type == reply_value::kind::nil)
      value.reset();
    else
      internal::read_result(from, value.emplace());
  } else if (from.type == reply_value::kind::bulk) { // The value was too deep or too large.
    reader bytes{from.text};
    bytes.is_tagged = true;
    encoding::read(bytes, value);
    bytes.expect_end();
  } else if constexpr (is_a<T, std::variant>) {
    internal::read_alternative(from, value, std::make_index_sequence<std::variant_size_v<T>>{});
  } else if constexpr (is_array<T>) {
    expect_kind(from, reply_value::kind::array, value.size());
    for (auto* next = from.elements.data(); auto& element : value)
      internal::read_result(*next++, element);
  } else if constexpr (!is_struct<T>) {
    internal::read_elements(from, value);
  } else if constexpr (!std::is_same_v<T, std::monostate>) {
    internal::read_fields(from, value, field_indices<T>{});
  }
}

} // namespace internal
/// \endcond

/// Returns the reply for a result. Sequences, sets and tuples become arrays. Maps become maps, and so do structs, with the names
/// of the fields that are `known`. An optional is nil or its value, and a variant is its index and its value. Enums and times are
/// numbers.
///
/// Codecs, nested optionals and all that lies within 8 arrays have the binary encoding. So does a whole result whose arrays would
/// exceed the size of a reply. Sessions keep replies, so these rules must never change.
template <class T>
reply_value to_reply(const T& value, const known_fields& known = {}) {
  internal::result_writer out{known};
  reply_value result;
  internal::write_result(out, result, value, 0);
  if constexpr (!std::is_scalar_v<T>)
    if (out.is_too_large() && result.type == reply_value::kind::array) {
      result = {};
      internal::write_result(out, result, value, internal::result_writer::max_depth);
      result.shape = reply_value::meaning::encoded;
    }
  return result;
}

/// Returns the result in a reply. Skips appended fields, and leaves missing ones at their initial values. Throws `decode_error`.
template <class T>
T from_reply(const reply_value& reply) {
  return internal::result_in<T>(reply);
}

} // namespace synod::encoding
