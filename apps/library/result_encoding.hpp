// Typed results as replies, which Redis clients can read too.
#pragma once

#include "synod/apps/library/command_encoding.hpp"
#include "synod/messages/packed_reply.hpp"

#include <utility>

namespace synod {

/// A reply of a state machine, in the forms of Redis. Commands without types return it.
struct reply_value {
  enum class kind : uint8_t { nil, status, error, integer, bulk, array };
  /// Selects a more specific type of RESP3, see `Reply.Shape` in client.capnp. Programs always receive `plain` replies.
  enum class meaning : uint8_t { plain, decimal, map, pairs, encoded, big_number, packed, refusal };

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

/// The part of `to_packed_reply` that does not depend on types. Counts the size that the reply has without packing.
class result_writer {
public:
  explicit result_writer(const known_fields& fields) : known_{fields} {}

  void text(std::string_view bytes);
  void real(double value);
  /// Returns false if the reply has become too large.
  bool array(size_t size, packed_reply::kind what = packed_reply::kind::array);
  /// Starts a struct with `all` fields. Returns how many of them must follow.
  size_t record(const std::type_info& type, const std::string* names, size_t all);
  /// Returns the reply, or `nullopt` if it is an array that is too large.
  std::optional<reply_value> finish() &&;

  packed_reply::writer values;

private:
  struct definition {
    const std::string* names;
    size_t fields;
    size_t bytes; // of a struct without its values
  };

  const known_fields& known_;
  std::vector<definition> definitions_; // like those of `values`
  size_t bytes_ = 0;                    // without the texts of reals
  size_t reals_ = 0;
};

/// The part of `from_reply` that does not depend on types. Each function throws `decode_error` if the reply does not match.
class result_reader {
public:
  /// `reply` must outlive the reader.
  explicit result_reader(const reply_value& reply);
  result_reader(const result_reader&) = delete;

  const packed_reply::token& first() const { return first_; }
  packed_reply::token next() { return values_.next(); }
  /// Returns the number of fields that the sender has.
  size_t begin_struct(const packed_reply::token& found, const type_facts& owner, const std::string* names);
  /// Returns the value of the next field. Only a struct that is no record has the name there.
  packed_reply::token next_field(const packed_reply::token& found, const type_facts& owner, size_t index,
                                 const std::string& name);
  void skip_fields(const packed_reply::token& found, size_t count) {
    values_.skip(found.what == packed_reply::kind::record ? count : 2 * count);
  }

private:
  std::string repacked_;
  packed_reply::reader values_;
  packed_reply::token first_;
  std::vector<const std::string*> checked_; // for each definition, the names that it has matched last
};

[[noreturn]] void throw_other_type();
inline void expect_type(bool is_expected) {
  if (!is_expected)
    throw_other_type();
}
/// `size` is that of the array, or `SIZE_MAX` for any size.
inline void expect_array(const packed_reply::token& found, size_t size = SIZE_MAX) {
  expect_type(found.has_values() && found.what != packed_reply::kind::record && (size == SIZE_MAX || found.size == size));
}
void expect_range(bool is_within);

template <class T>
const std::string* field_names() {
  static const auto* const names = facts_of<T>().make_field_names(); // Never freed, like the tags.
  return names;
}

template <class T>
constexpr bool is_opaque = has_codec<T>;
template <class T>
constexpr bool is_opaque<std::optional<std::optional<T>>> = true; // nil would have two meanings.
template <class T>
constexpr bool is_map = requires { typename T::mapped_type; };

template <class T>
void write_result(result_writer& out, const T& value, size_t depth);
template <class T>
void read_result(result_reader& in, const packed_reply::token& found, T& value, size_t depth);

template <class T, size_t... Is>
void write_fields(result_writer& out, const T& value, [[maybe_unused]] size_t depth, std::index_sequence<Is...>) {
  [[maybe_unused]] auto all = internal::fields_of(value);
  [[maybe_unused]] size_t count = 0;
  if constexpr (is_tuple<T>)
    count = out.array(sizeof...(Is)) ? sizeof...(Is) : 0;
  else
    count = out.record(typeid(T), field_names<T>(), sizeof...(Is));
  ((Is < count ? internal::write_result(out, std::get<Is>(all), depth) : void()), ...);
}

template <class T>
void write_elements(result_writer& out, const T& all, size_t depth) {
  auto what = packed_reply::kind::array;
  if constexpr (is_map<T>) { // Clients turn a map into a hash table, which needs simple and unique keys.
    using key = typename T::key_type;
    constexpr bool is_simple = (std::is_scalar_v<key> || is_bytes<key>) && kind_of<T>() == type_facts::kind::set;
    what = is_simple ? packed_reply::kind::map : packed_reply::kind::pairs;
  }
  if (!out.array((is_map<T> ? 2 : 1) * all.size(), what))
    return;
  std::vector<size_t> unordered;
  for (const typename T::value_type& element : all) {
    if constexpr (requires { typename T::hasher; })
      unordered.push_back(out.values.values().size());
    if constexpr (is_map<T>) {
      internal::write_result(out, element.first, depth);
      internal::write_result(out, element.second, depth);
    } else {
      internal::write_result(out, element, depth);
    }
  }
  if (!unordered.empty())
    out.values.sort(unordered); // All replicas need the same order.
}

template <class T>
void write_result(result_writer& out, const T& value, [[maybe_unused]] size_t depth) {
  if constexpr (is_opaque<T>) { // NOLINT(bugprone-branch-clone): the depth, which is no constant, concerns only arrays.
    out.text(encoding::to_argument(value, false));
  } else if constexpr (is_bytes<T>) {
    out.text({reinterpret_cast<const char*>(value.data()), value.size()});
  } else if constexpr (is_real<T>) {
    out.real(value);
  } else if constexpr (std::is_same_v<T, char>) { // Its sign differs between CPUs.
    out.values.integer(static_cast<unsigned char>(value));
  } else if constexpr (std::is_integral_v<T>) {
    auto number = static_cast<int64_t>(value); // NOLINT(bugprone-signed-char-misuse): an int8_t keeps its sign.
    out.values.integer(number,
                       std::is_unsigned_v<T> && number < 0 ? packed_reply::kind::big_number : packed_reply::kind::integer);
  } else if constexpr (std::is_enum_v<T>) {
    internal::write_result(out, std::to_underlying(value), depth);
  } else if constexpr (is_a<T, std::chrono::duration>) {
    internal::write_result(out, value.count(), depth);
  } else if constexpr (is_a<T, std::chrono::time_point>) {
    internal::write_result(out, value.time_since_epoch(), depth);
  } else if constexpr (is_a<T, std::optional>) {
    if (value)
      internal::write_result(out, *value, depth);
    else
      out.values.nil();
  } else if (depth >= packed_reply::max_depth) { // Each array takes two of the 32 levels of a message.
    out.text(encoding::to_argument(value, false));
  } else if constexpr (is_a<T, std::variant> || is_a<T, std::expected>) {
    if (!out.array(2))
      return;
    auto write_held = [&]<class Held>(const Held& held) {
      if constexpr (std::is_same_v<Held, std::monostate>)
        out.values.nil();
      else
        internal::write_result(out, held, depth + 1);
    };
    if constexpr (is_a<T, std::variant>) {
      internal::write_result(out, value.index(), depth);
      std::visit(write_held, value);
    } else {
      internal::write_result(out, !value, depth);
      internal::visit_expected(value, write_held);
    }
  } else if constexpr (is_struct<T>) {
    internal::write_fields(out, value, depth + 1, field_indices<T>{});
  } else {
    internal::write_elements(out, value, depth + 1);
  }
}

template <class T, size_t... Is>
void read_fields(result_reader& in, const packed_reply::token& found, T& value, [[maybe_unused]] size_t depth,
                 std::index_sequence<Is...>) {
  [[maybe_unused]] auto all = internal::fields_of(value);
  if constexpr (is_tuple<T>) {
    expect_array(found, sizeof...(Is));
    (internal::read_result(in, in.next(), std::get<Is>(all), depth), ...);
  } else {
    auto* names = field_names<T>();
    auto count = in.begin_struct(found, facts_of<T>(), names);
    ((Is < count ? internal::read_result(in, in.next_field(found, facts_of<T>(), Is, names[Is]), std::get<Is>(all), depth)
                 : void()),
     ...);
    if (count > sizeof...(Is))
      in.skip_fields(found, count - sizeof...(Is));
  }
}

template <class T>
T result_in(result_reader& in, const packed_reply::token& found, size_t depth) {
  T value{};
  internal::read_result(in, found, value, depth);
  return value;
}

template <class T, size_t... Is>
void read_alternative(result_reader& in, const packed_reply::token& found, T& value, size_t depth, std::index_sequence<Is...>) {
  expect_array(found, 2);
  auto index = internal::result_in<size_t>(in, in.next(), depth);
  expect_range(index < sizeof...(Is));
  ((Is == index ? internal::read_result(in, in.next(), value.template emplace<Is>(), depth) : void()), ...);
}

template <class T>
void read_elements(result_reader& in, const packed_reply::token& found, T& all, size_t depth) {
  expect_array(found, is_map<T> ? found.size / 2 * 2 : SIZE_MAX);
  all.clear();
  auto count = found.size / (is_map<T> ? 2 : 1);
  if constexpr (is_a<T, std::vector>)
    all.reserve(count);
  for (; count > 0; --count)
    if constexpr (is_map<T>) {
      std::pair<typename T::key_type, typename T::mapped_type> entry{};
      internal::read_result(in, in.next(), entry.first, depth);
      internal::read_result(in, in.next(), entry.second, depth);
      all.insert(all.end(), std::move(entry));
    } else {
      typename T::value_type element{};
      internal::read_result(in, in.next(), element, depth);
      all.insert(all.end(), std::move(element));
    }
}

template <class T>
void read_result(result_reader& in, const packed_reply::token& found, T& value, [[maybe_unused]] size_t depth) {
  if constexpr (is_opaque<T> || is_bytes<T>) {
    expect_type(found.what == packed_reply::kind::text);
    value = encoding::from_argument<T>(found.text, false);
  } else if constexpr (is_real<T>) {
    expect_type(found.what == packed_reply::kind::real || found.what == packed_reply::kind::text);
    value = static_cast<T>(found.what == packed_reply::kind::real ? found.real() : parse_double(found.text));
  } else if constexpr (std::is_same_v<T, char>) {
    value = static_cast<char>(internal::result_in<unsigned char>(in, found, depth));
  } else if constexpr (std::is_integral_v<T>) {
    expect_type(found.what == packed_reply::kind::integer || found.what == packed_reply::kind::big_number);
    value = static_cast<T>(found.integer);
    expect_range(static_cast<int64_t>(value) == found.integer);
  } else if constexpr (std::is_enum_v<T>) {
    value = static_cast<T>(internal::result_in<std::underlying_type_t<T>>(in, found, depth));
  } else if constexpr (is_a<T, std::chrono::duration>) {
    value = T{internal::result_in<typename T::rep>(in, found, depth)};
  } else if constexpr (is_a<T, std::chrono::time_point>) {
    value = T{internal::result_in<typename T::duration>(in, found, depth)};
  } else if constexpr (is_a<T, std::optional>) {
    if (found.what == packed_reply::kind::nil)
      value.reset();
    else
      internal::read_result(in, found, value.emplace(), depth);
  } else if (found.what == packed_reply::kind::text) { // The value was too deep or too large.
    reader bytes{found.text};
    bytes.is_tagged = true;
    encoding::read(bytes, value);
    bytes.expect_end();
  } else if constexpr (std::is_same_v<T, std::monostate>) {
    in.skip_fields(found, found.what == packed_reply::kind::record ? found.size : found.size / 2);
  } else if (depth >= packed_reply::max_depth) {
    throw_other_type();
  } else if constexpr (is_a<T, std::variant>) {
    internal::read_alternative(in, found, value, depth + 1, std::make_index_sequence<std::variant_size_v<T>>{});
  } else if constexpr (is_a<T, std::expected>) {
    expect_array(found, 2);
    value = internal::initial_alternative<T>(internal::result_in<bool>(in, in.next(), depth));
    internal::visit_expected(value, [&](auto& held) { internal::read_result(in, in.next(), held, depth + 1); });
  } else if constexpr (is_array<T>) {
    expect_array(found, value.size());
    for (auto& element : value)
      internal::read_result(in, in.next(), element, depth + 1);
  } else if constexpr (is_struct<T>) {
    internal::read_fields(in, found, value, depth + 1, field_indices<T>{});
  } else {
    internal::read_elements(in, found, value, depth + 1);
  }
}

/// Returns an array of the shape `refusal`, with the text of an error for Redis clients, and the reply for the error's value.
reply_value refusal_of(const reply_value& error);

} // namespace internal

/// Like `to_reply`, but an array has the shape `packed`. `IsWhole` is false for the value or the error of a `std::expected`.
template <class T, bool IsWhole = true>
reply_value to_packed_reply(const T& value, const known_fields& known = {}) {
  if constexpr (IsWhole && internal::is_a<T, std::expected> && !internal::has_codec<T>) {
    if (!value)
      return internal::refusal_of(encoding::to_packed_reply<typename T::error_type, false>(value.error(), known));
    if constexpr (std::is_void_v<typename T::value_type>)
      return {reply_value::kind::status, 0, "OK"};
    else
      return encoding::to_packed_reply<typename T::value_type, false>(*value, known);
  } else if constexpr (internal::is_bytes<T>) { // Saves a copy.
    return {reply_value::kind::bulk, 0, encoding::to_argument(value, false)};
  } else if constexpr (std::is_integral_v<T> && !std::is_same_v<T, char> && !internal::has_codec<T>) {
    // Packing would add 5 % to the instructions of a small call.
    auto number = static_cast<int64_t>(value); // NOLINT(bugprone-signed-char-misuse): an int8_t keeps its sign.
    auto shape = std::is_unsigned_v<T> && number < 0 ? reply_value::meaning::big_number : reply_value::meaning::plain;
    return {.type = reply_value::kind::integer, .integer = number, .shape = shape};
  } else {
    auto write = [&](size_t depth) {
      internal::result_writer out{known};
      internal::write_result(out, value, depth);
      return std::move(out).finish();
    };
    if (auto whole = write(0))
      return std::move(*whole);
    auto encoded = *write(packed_reply::max_depth);
    encoded.shape = reply_value::meaning::encoded;
    return encoded;
  }
}

/// Returns the reply with arrays in place of its packed parts. Without `has_shapes`, those arrays are `plain` throughout.
reply_value unpacked(const reply_value& reply, bool has_shapes);
/// \endcond

/// Returns the reply for a result. Sequences, sets and tuples become arrays. Maps become maps, and so do structs, with the names
/// of the fields that are `known`. An optional is nil or its value, and a variant is its index and its value. Enums and times are
/// numbers. A whole result of the type `std::expected` is its value, or an error for Redis clients. Elsewhere it is like a
/// variant.
///
/// Codecs, nested optionals and all that lies within 8 arrays have the binary encoding. So does a whole result whose arrays would
/// exceed the size of a reply. Sessions keep replies, so these rules must never change.
template <class T>
reply_value to_reply(const T& value, const known_fields& known = {}) {
  return encoding::unpacked(encoding::to_packed_reply(value, known), true);
}

/// Returns the result in a reply. Skips appended fields, and leaves missing ones at their initial values. Throws `decode_error`.
template <class T, bool IsWhole = true>
T from_reply(const reply_value& reply) {
  if constexpr (IsWhole && internal::is_a<T, std::expected> && !internal::has_codec<T>) {
    if (reply.shape == reply_value::meaning::refusal) {
      internal::expect_type(reply.elements.size() == 2);
      return T{std::unexpect, encoding::from_reply<typename T::error_type, false>(reply.elements[1])};
    }
    if constexpr (std::is_void_v<typename T::value_type>) {
      internal::expect_type(reply.type == reply_value::kind::status);
      return T{};
    } else {
      return T{std::in_place, encoding::from_reply<typename T::value_type, false>(reply)};
    }
  } else {
    internal::result_reader in{reply};
    return internal::result_in<T>(in, in.first(), 0);
  }
}

} // namespace synod::encoding
