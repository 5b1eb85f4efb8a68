// The binary encoding of plain structs.
#pragma once

#include "synod/actors/library/encoded_types.hpp"
#include "synod/actors/library/errors.hpp"

#include <bit>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <string_view>

/// Encodes values so that equal values give equal bytes on every host. Supported are integers, `bool`, enums, `float`, `double`,
/// `std::string`, durations and time points, the standard containers, `optional`, `variant`, `pair`, `tuple`, and structs of up
/// to 20 such public fields. Any other class can define `auto fields() { return std::tie(first_, second_); }`, or specialize
/// `codec`.
///
/// Numbers are varints (LEB128). A struct is its number of fields, followed by the fields. Fields at its end that are zero or
/// empty are left out. A later release may therefore add fields at the end, if their initial value is zero or empty.
namespace synod::encoding {

/// Appends values to `bytes`.
struct writer {
  std::string bytes;

  void number(uint64_t value);
  void text(std::string_view value);
  /// Returns whether the bytes from `start` on encode zero or an empty value.
  bool is_zero(size_t start) const { return bytes.size() == start + 1 && bytes[start] == 0; }
  /// Appends the encoded elements of an unordered container, in the order of their bytes.
  void sorted(std::vector<std::string> elements);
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
  void expect_end() const;
  std::string_view rest() const { return rest_; }

private:
  std::string_view rest_;
  size_t bytes_left_;
  size_t depth_left_;
};

template <class T>
void write(writer& to, const T& value) {
  using namespace internal;
  [[maybe_unused]] auto start = to.bytes.size();
  if constexpr (has_codec<T>) {
    codec<T>::write(to, value);
  } else if constexpr (std::is_same_v<T, char>) { // Its sign differs between processors.
    to.number(static_cast<unsigned char>(value));
  } else if constexpr (std::is_unsigned_v<T>) {
    to.number(value);
  } else if constexpr (std::is_integral_v<T>) {
    to.number(static_cast<uint64_t>(value) << 1 ^ (value < 0 ? UINT64_MAX : 0));
  } else if constexpr (std::is_enum_v<T>) {
    encoding::write(to, static_cast<std::underlying_type_t<T>>(value));
  } else if constexpr (std::is_same_v<T, float> || std::is_same_v<T, double>) {
    // The sign and payload of a NaN differ between processors. The low bytes of most numbers are zero.
    to.number(
      __builtin_bswap64(std::bit_cast<uint64_t>(value == value ? double{value} : std::numeric_limits<double>::quiet_NaN())));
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
    to.number(value.index() + 1);
    std::visit([&](auto& held) { encoding::write(to, held); }, value);
    if (value.index() == 0 && to.is_zero(start + 1))
      to.bytes.erase(start, 1);
  } else if constexpr (is_array<T>) {
    to.number(1);
    for (auto& element : value)
      encoding::write(to, element);
    if (to.bytes.find_first_not_of('\0', start + 1) == to.bytes.npos)
      to.bytes.replace(start, to.bytes.npos, 1, '\0');
  } else if constexpr (is_struct<T>) {
    to.number(0);
    char count = 0;
    auto end = to.bytes.size(); // of the last field that is not zero
    [[maybe_unused]] auto write_field = [&](auto& field) {
      auto before = to.bytes.size();
      encoding::write(to, field);
      if (++count; !to.is_zero(before))
        std::tie(to.bytes[start], end) = std::pair{count, to.bytes.size()};
    };
    std::apply([&](auto&... fields) { (write_field(fields), ...); }, fields_of(value));
    to.bytes.resize(end);
  } else if constexpr (is_container<T> && requires { typename T::hasher; }) {
    std::vector<std::string> elements;
    for (auto& element : value) {
      writer one;
      encoding::write(one, element);
      elements.push_back(std::move(one.bytes));
    }
    to.sorted(std::move(elements));
  } else if constexpr (is_container<T>) {
    to.number(value.size());
    for (const typename T::value_type& element : value)
      encoding::write(to, element);
  } else {
    report_unsupported(static_cast<T*>(nullptr));
  }
}

template <class T>
void read(reader& from, T& value) {
  using namespace internal;
  [[maybe_unused]] auto read_or_zero = [&from](bool is_present, auto& into) {
    reader zero{{"\0", 1}};
    encoding::read(is_present ? from : zero, into);
  };
  if constexpr (has_codec<T>) {
    codec<T>::read(from, value);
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
    value = static_cast<T>(std::bit_cast<double>(__builtin_bswap64(from.number())));
  } else if constexpr (is_bytes<T>) {
    auto bytes = from.text();
    auto* first = reinterpret_cast<const typename T::value_type*>(bytes.data());
    value.assign(first, first + bytes.size());
  } else if constexpr (is_a<T, std::chrono::duration>) {
    typename T::rep count{};
    encoding::read(from, count);
    value = T{count};
  } else if constexpr (is_a<T, std::chrono::time_point>) {
    typename T::duration since{};
    encoding::read(from, since);
    value = T{since};
  } else if constexpr (is_a<T, std::optional>) {
    from.number(1) == 1 ? encoding::read(from, value.emplace()) : value.reset();
  } else if constexpr (is_a<T, std::variant>) {
    auto tag = from.number(std::variant_size_v<T>);
    [&]<size_t... Is>(std::index_sequence<Is...>) {
      ((Is == (tag > 0 ? tag - 1 : 0) ? read_or_zero(tag > 0, value.template emplace<Is>()) : void()), ...);
    }
    (std::make_index_sequence<std::variant_size_v<T>>{});
  } else if constexpr (is_array<T>) {
    auto is_present = from.number(1) == 1;
    for (auto& element : value)
      read_or_zero(is_present, element);
  } else if constexpr (is_struct<T>) {
    auto all = fields_of(value);
    [[maybe_unused]] auto left = static_cast<int64_t>(from.number(std::tuple_size_v<decltype(all)>));
    std::apply([&](auto&... fields) { (read_or_zero(left-- > 0, fields), ...); }, all);
  } else if constexpr (is_container<T>) {
    value.clear();
    for (auto left = from.enter(32 + weight<typename T::value_type>()); left > 0; --left) {
      auto element = [] {
        if constexpr (requires { typename T::mapped_type; })
          return std::pair<typename T::key_type, typename T::mapped_type>{};
        else
          return typename T::value_type{};
      }();
      encoding::read(from, element);
      value.insert(value.end(), std::move(element));
    }
    from.leave();
  } // `write` reports any other type.
}

/// Returns a text that changes if the fields of a type change, down to a few levels.
template <class T, int Levels = 5>
std::string shape_of() {
  using namespace internal;
  if constexpr (std::is_enum_v<T>) {
    return shape_of<std::underlying_type_t<T>>();
  } else if constexpr (std::is_arithmetic_v<T>) {
    auto is_unsigned = std::is_unsigned_v<T> || std::is_same_v<T, char>;
    return (std::is_floating_point_v<T> ? "f" : is_unsigned ? "u" : "i") + std::to_string(8 * sizeof(T));
  } else if constexpr (is_a<T, std::chrono::duration> || is_a<T, std::chrono::time_point>) {
    return "time/" + std::to_string(T::period::num) + "/" + std::to_string(T::period::den);
  } else if constexpr (is_bytes<T> || has_codec<T> || Levels == 0) {
    return "bytes";
  } else {
    std::string text = is_struct<T> ? "struct" : is_container<T> ? "list" : is_a<T, std::variant> ? "variant" : "optional";
    if constexpr (is_array<T>)
      text = "array" + std::to_string(std::tuple_size_v<T>);
    text += "(";
    std::apply([&]<class... Ts>(Ts*...) { ((text += (text.back() == '(' ? "" : " ") + shape_of<Ts, Levels - 1>()), ...); },
               parts_of<T>());
    return text + ")";
  }
}

/// Returns the bytes of a value.
template <class T>
std::string encode(const T& value) {
  writer to;
  encoding::write(to, value);
  return std::move(to.bytes);
}

/// Returns the value in the output of `encode`. Throws `decode_error`.
template <class T>
T decode(std::string_view bytes, bool is_command = false) {
  reader from{bytes, is_command};
  T value{};
  encoding::read(from, value);
  from.expect_end();
  return value;
}

} // namespace synod::encoding
