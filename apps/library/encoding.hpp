// The binary encoding of plain structs.
#pragma once

#include "synod/actors/role/machine/snapshot_sink.hpp"
#include "synod/apps/library/errors.hpp"
#include "synod/apps/library/type_checks.hpp"
#include "synod/apps/library/type_facts.hpp"

#include <bit>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <string>
#include <string_view>
#include <utility>

/// Encodes values so that equal values give equal bytes on every host. Supported are integers, `bool`, enums, `float`, `double`,
/// `std::string`, durations and time points, `array`, `vector`, `deque`, `list`, sets, maps, `optional`, `variant`, `expected`,
/// `pair`, `tuple`, and structs of up to 20 such public fields. Any other class can use `SYNOD_FIELDS`, or specialize `codec`.
///
/// Numbers are varints (LEB128). A struct is its number of fields, followed by the fields. Fields at its end that have their
/// initial values are left out, so appending a field changes no bytes until the field is set.
///
/// Notifications and binary results are *tagged*. A struct then starts with its size in bytes, so that clients can skip appended
/// fields. Each field starts with a hash of its definition, so that clients notice other changes.
namespace synod::encoding {

/// Appends values to `bytes`.
struct writer {
  std::string bytes;
  bool is_tagged = false;
  snapshot_sink* sink = nullptr; ///< if set, full chunks move there from `bytes`

  void number(uint64_t value);
  void text(std::string_view value);
  /// Inserts the size of the bytes from `start` on before them.
  void insert_size(size_t start);
  /// Moves `bytes` to the `sink`.
  void flush();
  /// Appends `count` elements of an unordered container, in the order of their keys' bytes. `next_key` writes the key of the next
  /// element, and returns that element. `write_rest` appends what follows the key.
  void sorted(size_t count, const std::function<const void*(writer&)>& next_key,
              void (*write_rest)(writer&, const void* element));
};

/// Consumes values. Each function throws `decode_error` if the bytes are malformed or exceed a limit.
class reader {
public:
  /// Limits for commands, so that no command can exhaust the memory or the stack of every replica.
  static constexpr size_t max_command_bytes = 64u << 20; ///< estimated memory for the elements of one argument
  static constexpr size_t max_command_depth = 64;

  explicit reader(std::string_view bytes, bool is_command = false)
    : rest_{bytes},
      bytes_left_{is_command ? max_command_bytes : SIZE_MAX},
      depth_left_{is_command ? max_command_depth : SIZE_MAX} {}

  uint64_t number(uint64_t max = UINT64_MAX);
  std::string_view text();
  /// Starts a container, and returns its number of elements, each of which needs about `element_bytes` of memory. Call `leave`
  /// after the last one.
  size_t enter(size_t element_bytes);
  void leave() { ++depth_left_; }
  void expect_end();
  std::string_view rest() const { return rest_; }

  /// \cond
  bool is_tagged = false;
  known_fields known; // for commands

  /// The further bytes of a snapshot.
  struct chunk_source {
    const std::function<std::string()>& read; // returns an empty string at the end
    std::vector<std::vector<char>> buffers{};
    size_t running_codecs = 0; // They may keep the results of `text`, so the buffers stay.
    bool has_ended = false;
  };
  chunk_source* source = nullptr;

  /// Reads the number of the following elements or bytes.
  size_t size() { return number(source ? SIZE_MAX : rest_.size()); }
  /// Consumes at least one byte, and at most `max`.
  std::string_view some_bytes(size_t max);
  bool is_command() const { return depth_left_ <= max_command_depth; }
  /// Reads the number of fields of a struct.
  size_t field_count(const type_facts& owner);
  void expect_tag(uint16_t tag, const type_facts& owner, size_t index);
  /// \endcond

private:
  void refill(size_t wanted_bytes);

  std::string_view rest_;
  size_t bytes_left_;
  size_t depth_left_;
};

template <class T>
void write(writer& to, const T& value);
template <class T>
void read(reader& from, T& value);

/// \cond
namespace internal {

template <class T>
using field_indices = std::make_index_sequence<std::tuple_size_v<field_references<T>>>;

// The next two values are never freed, because a node may still run while the process exits.
template <class T>
const T& initial_value() {
  static const T* const value = new T{};
  return *value;
}
template <class T>
uint16_t field_tag(size_t index) {
  static const auto* const tags = facts_of<T>().make_field_tags();
  return tags[index];
}

template <class T>
bool has_same_bytes(const T& value, const T& initial);

/// Returns the number of fields up to the last one that differs.
template <class T, size_t... Is>
size_t count_set_fields(const T& value, const T& initial, std::index_sequence<Is...>) {
  constexpr auto all = sizeof...(Is);
  [[maybe_unused]] auto first = internal::fields_of(value), second = internal::fields_of(initial);
  auto count = all;
  static_cast<void>(
    ((internal::has_same_bytes(std::get<all - 1 - Is>(first), std::get<all - 1 - Is>(second)) && --count) && ...));
  return count;
}

/// Avoids encoding `value`, which may be most of the state.
template <class T>
bool has_same_bytes(const T& value, const T& initial) {
  if constexpr (has_codec<T> || is_real<T> || is_time<T> || is_a<T, std::expected>) {
    return encoding::encode(value) == encoding::encode(initial);
  } else if constexpr (std::is_scalar_v<T> || is_bytes<T>) {
    return value == initial;
  } else if constexpr (is_struct<T>) {
    return internal::count_set_fields(value, initial, field_indices<T>{}) == 0;
  } else if constexpr (is_a<T, std::optional>) {
    return value && initial ? internal::has_same_bytes(*value, *initial) : !value && !initial;
  } else if constexpr (is_a<T, std::variant>) {
    auto compare = [&]<size_t... Is>(std::index_sequence<Is...>) {
      return ((value.index() == Is && internal::has_same_bytes(std::get<Is>(value), std::get<Is>(initial))) || ...);
    };
    return value.index() == initial.index() && compare(std::make_index_sequence<std::variant_size_v<T>>{});
  } else if constexpr (requires { typename T::hasher; }) {
    return value.size() == initial.size() && encoding::encode(value) == encoding::encode(initial);
  } else {
    if (value.size() != initial.size())
      return false;
    for (auto first = value.begin(), second = initial.begin(); first != value.end(); ++first, ++second)
      if (!internal::has_same_bytes<typename T::value_type>(*first, *second))
        return false;
    return true;
  }
}

template <class T, size_t... Is>
void write_struct(writer& to, const T& value, std::index_sequence<Is...> indices) {
  [[maybe_unused]] auto all = internal::fields_of(value);
  if constexpr (is_tuple<T> && sizeof...(Is) > 0) {
    (encoding::write(to, std::get<Is>(all)), ...);
  } else {
    auto count = internal::count_set_fields(value, initial_value<T>(), indices);
    auto start = to.bytes.size();
    if (!to.is_tagged)
      to.number(count);
    ((Is < count ? (to.is_tagged ? to.number(field_tag<T>(Is)) : void(), encoding::write(to, std::get<Is>(all))) : void()), ...);
    if (to.is_tagged)
      to.insert_size(start);
  }
}

/// Values are only copied for sorting if their keys can be equal.
template <class T>
void write_unordered(writer& to, const T& all) {
  static constexpr bool has_unique_keys = requires(typename T::key_type key) { all.at(key); };
  auto next_key = [next = all.begin()](writer& key) mutable {
    if constexpr (has_unique_keys)
      encoding::write(key, next->first);
    else
      encoding::write(key, *next);
    return std::addressof(*next++);
  };
  to.sorted(all.size(), next_key, []([[maybe_unused]] writer& rest, [[maybe_unused]] const void* element) {
    if constexpr (has_unique_keys)
      encoding::write(rest, static_cast<const typename T::value_type*>(element)->second);
  });
}

template <class Owner, class Field>
void read_field(reader& from, size_t index, size_t count, Field& field, const Field& initial) {
  if (from.is_tagged ? !from.rest().empty() : index < count) {
    if (from.is_tagged)
      from.expect_tag(field_tag<Owner>(index), facts_of<Owner>(), index);
    encoding::read(from, field);
  } else if (!internal::has_same_bytes(field, initial)) { // An enclosing struct has initialized the field differently.
    auto bytes = encoding::encode(initial);               // The type need not be copyable.
    reader copy{bytes};
    encoding::read(copy, field);
  }
}

template <class T, size_t... Is>
void read_struct(reader& from, T& value, std::index_sequence<Is...>) {
  [[maybe_unused]] auto all = internal::fields_of(value);
  if constexpr (is_tuple<T> && sizeof...(Is) > 0) {
    (encoding::read(from, std::get<Is>(all)), ...);
  } else {
    reader tagged{from.is_tagged ? from.text() : std::string_view{}};
    tagged.is_tagged = true;
    [[maybe_unused]] auto count = from.is_tagged ? 0 : from.field_count(facts_of<T>());
    [[maybe_unused]] auto initial = internal::fields_of(initial_value<T>());
    (internal::read_field<T>(from.is_tagged ? tagged : from, Is, count, std::get<Is>(all), std::get<Is>(initial)), ...);
  }
}

} // namespace internal
/// \endcond

template <class T>
void write(writer& to, const T& value) {
  using namespace internal;
  if constexpr (has_codec<T>) {
    codec<T>::write(to, value);
  } else if constexpr (!is_tuple<T> && flaw_of<T>() != flaw::none) {
    check_type<T>();
  } else if constexpr (std::is_same_v<T, char>) { // Its sign differs between CPUs.
    to.number(static_cast<unsigned char>(value));
  } else if constexpr (std::is_unsigned_v<T>) {
    to.number(value);
  } else if constexpr (std::is_integral_v<T>) {
    to.number(static_cast<uint64_t>(value) << 1 ^ (value < 0 ? UINT64_MAX : 0));
  } else if constexpr (std::is_enum_v<T>) {
    encoding::write(to, std::to_underlying(value));
  } else if constexpr (std::is_same_v<T, float> || std::is_same_v<T, double>) {
    // The sign and payload of a NaN differ between CPUs. The low bytes of most numbers are zero.
    to.number(std::byteswap(std::bit_cast<uint64_t>(value == value ? double{value} : std::numeric_limits<double>::quiet_NaN())));
  } else if constexpr (is_bytes<T>) {
    to.text({reinterpret_cast<const char*>(value.data()), value.size()});
  } else if constexpr (is_a<T, std::chrono::duration>) {
    encoding::write(to, value.count());
  } else if constexpr (is_a<T, std::chrono::time_point>) {
    encoding::write(to, value.time_since_epoch());
  } else if constexpr (is_a<T, std::optional>) {
    to.number(value.has_value());
    if (value)
      encoding::write(to, *value);
  } else if constexpr (is_a<T, std::variant>) {
    to.number(value.index());
    std::visit([&](auto& held) { encoding::write(to, held); }, value);
  } else if constexpr (is_a<T, std::expected>) { // Like a variant of the value and the error.
    to.number(!value);
    internal::visit_expected(value, [&](auto& held) { encoding::write(to, held); });
  } else if constexpr (is_array<T>) {
    to.number(0); // Even an empty array needs a byte.
    for (auto& element : value)
      encoding::write(to, element);
  } else if constexpr (is_struct<T>) {
    internal::write_struct(to, value, field_indices<T>{});
  } else if constexpr (is_container<T> && requires { typename T::hasher; }) {
    internal::write_unordered(to, value);
  } else if constexpr (is_container<T>) {
    to.number(value.size());
    if constexpr (requires { value.copy_for_snapshot(); })
      if (auto copied = to.sink ? value.copy_for_snapshot() : nullptr) {
        to.flush();
        return to.sink->write_later(std::move(copied));
      }
    for (const typename T::value_type& element : value)
      encoding::write(to, element);
  }
}

template <class T>
void read(reader& from, T& value) {
  using namespace internal;
  if constexpr (has_codec<T>) {
    if (from.source)
      ++from.source->running_codecs;
    codec<T>::read(from, value);
    if (from.source)
      --from.source->running_codecs;
  } else if constexpr (flaw_of<T>() != flaw::none) {
    check_type<T>();
  } else if constexpr (std::is_same_v<T, char>) {
    value = static_cast<char>(from.number(UINT8_MAX));
  } else if constexpr (std::is_unsigned_v<T>) {
    value = static_cast<T>(from.number(std::numeric_limits<T>::max()));
  } else if constexpr (std::is_integral_v<T>) {
    auto bits = from.number(std::numeric_limits<std::make_unsigned_t<T>>::max());
    value = static_cast<T>(bits >> 1 ^ (bits % 2 == 1 ? UINT64_MAX : 0));
  } else if constexpr (std::is_enum_v<T>) {
    std::underlying_type_t<T> number{};
    encoding::read(from, number);
    value = static_cast<T>(number);
  } else if constexpr (std::is_same_v<T, float> || std::is_same_v<T, double>) {
    value = static_cast<T>(std::bit_cast<double>(std::byteswap(from.number())));
  } else if constexpr (is_bytes<T>) {
    auto size = from.size();
    value.clear();
    for (value.reserve(size); value.size() < size;) {
      auto bytes = from.some_bytes(size - value.size());
      auto* first = reinterpret_cast<const typename T::value_type*>(bytes.data());
      value.insert(value.end(), first, first + bytes.size());
    }
  } else if constexpr (is_a<T, std::chrono::duration>) {
    typename T::rep count{};
    encoding::read(from, count);
    value = T{count};
  } else if constexpr (is_a<T, std::chrono::time_point>) {
    typename T::duration since{};
    encoding::read(from, since);
    value = T{since};
  } else if constexpr (is_a<T, std::optional>) {
    if (from.number(1) == 1)
      encoding::read(from, value.emplace());
    else
      value.reset();
  } else if constexpr (is_a<T, std::variant>) {
    auto index = from.number(std::variant_size_v<T> - 1);
    [&]<size_t... Is>(std::index_sequence<Is...>) {
      ((Is == index ? encoding::read(from, value.template emplace<Is>()) : void()), ...);
    }(std::make_index_sequence<std::variant_size_v<T>>{});
  } else if constexpr (is_a<T, std::expected>) {
    value = internal::initial_alternative<T>(from.number(1));
    internal::visit_expected(value, [&](auto& held) { encoding::read(from, held); });
  } else if constexpr (is_array<T>) {
    from.number(0);
    for (auto& element : value)
      encoding::read(from, element);
  } else if constexpr (is_struct<T>) {
    internal::read_struct(from, value, field_indices<T>{});
  } else if constexpr (is_container<T>) {
    value.clear();
    auto weight = from.is_command() ? from.known.weight(facts_of<T>().parts[0]()) : 0;
    auto count = from.enter(32 + weight), left = count;
    if constexpr (requires { value.read_entries(from, left); })
      value.read_entries(from, std::exchange(left, 0));
    if constexpr (is_a<T, std::vector>)
      value.reserve(from.source ? left : 0); // Growing would need the memory twice.
    for (; left > 0; --left) {
      auto element = [] {
        if constexpr (requires { typename T::mapped_type; })
          return std::pair<typename T::key_type, typename T::mapped_type>{};
        else
          return typename T::value_type{};
      }();
      encoding::read(from, element);
      value.insert(value.end(), std::move(element));
    }
    if (value.size() != count && !from.is_command() && !from.is_tagged)
      throw decode_error{"two keys of a container are equal; their comparison must not change"};
    from.leave();
  }
}

/// Returns the bytes of a value.
template <class T>
std::string encode(const T& value) {
  writer to;
  encoding::write(to, value);
  return std::move(to.bytes);
}

/// Returns the value in all remaining bytes. Throws `decode_error`.
template <class T>
T decode(reader& from) {
  T value{};
  encoding::read(from, value);
  from.expect_end();
  return value;
}

/// Returns the value in the output of `encode`. Throws `decode_error`.
template <class T>
T decode(std::string_view bytes, bool is_command = false) {
  reader from{bytes, is_command};
  return encoding::decode<T>(from);
}

} // namespace synod::encoding
