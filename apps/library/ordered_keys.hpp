// Encodes the keys of a `map`, so that their bytes have the order of the keys.
#pragma once

#include "synod/apps/library/encoded_types.hpp"

#include <string_view>
#include <utility>

/// \cond
/// These bytes exist only in memory, so the reader trusts them. No key is a prefix of another key of its type.
namespace synod::encoding::internal {

void write_key_text(std::string& to, std::string_view text);
std::string read_key_text(std::string_view& from);

/// Flipping the sign puts negative numbers first. The sign of `char` differs between CPUs.
template <class T>
constexpr uint64_t key_sign = std::is_signed_v<T> && !std::is_same_v<T, char> ? uint64_t{1} << (8 * sizeof(T) - 1) : 0;

template <class T>
void write_key(std::string& to, const T& key) {
  if constexpr (std::is_integral_v<T> && sizeof(T) <= sizeof(uint64_t)) {
    for (auto i = sizeof(T); i-- > 0;)
      to += static_cast<char>((static_cast<uint64_t>(key) ^ key_sign<T>) >> 8 * i);
  } else if constexpr (std::is_enum_v<T>) {
    internal::write_key(to, std::to_underlying(key));
  } else if constexpr (std::is_same_v<T, std::string>) {
    write_key_text(to, key);
  } else if constexpr (is_a<T, std::chrono::duration>) {
    internal::write_key(to, key.count());
  } else if constexpr (is_a<T, std::chrono::time_point>) {
    internal::write_key(to, key.time_since_epoch());
  } else if constexpr (is_array<T>) {
    for (auto& element : key)
      internal::write_key(to, element);
  } else if constexpr (is_a<T, std::vector>) {
    for (const typename T::value_type& element : key)
      internal::write_key(to += '\1', element);
    to += '\0';
  } else if constexpr (is_struct<T>) {
    std::apply([&](auto&... fields) { (internal::write_key(to, fields), ...); }, fields_of(key));
  } else {
    static_assert(sizeof(T) == 0,
                  "A key of synod::map consists of integers, enums, strings, times, arrays, vectors, tuples and structs.");
  }
}

template <class T>
T read_key([[maybe_unused]] std::string_view& from) {
  T key{};
  if constexpr (std::is_integral_v<T> && sizeof(T) <= sizeof(uint64_t)) {
    uint64_t bits = 0;
    for (auto digit : from.substr(0, sizeof(T)))
      bits = bits << 8 | static_cast<uint8_t>(digit);
    from.remove_prefix(sizeof(T));
    key = static_cast<T>(bits ^ key_sign<T>);
  } else if constexpr (std::is_enum_v<T>) {
    key = static_cast<T>(read_key<std::underlying_type_t<T>>(from));
  } else if constexpr (std::is_same_v<T, std::string>) {
    key = read_key_text(from);
  } else if constexpr (is_a<T, std::chrono::duration>) {
    key = T{read_key<typename T::rep>(from)};
  } else if constexpr (is_a<T, std::chrono::time_point>) {
    key = T{read_key<typename T::duration>(from)};
  } else if constexpr (is_array<T>) {
    for (auto& element : key)
      element = read_key<typename T::value_type>(from);
  } else if constexpr (is_a<T, std::vector>) {
    while (read_key<bool>(from))
      key.push_back(read_key<typename T::value_type>(from));
  } else if constexpr (is_struct<T>) {
    std::apply([&]<class... Fields>(Fields&... fields) { ((fields = read_key<Fields>(from)), ...); }, fields_of(key));
  } // `write_key` reports any other type.
  return key;
}

} // namespace synod::encoding::internal
/// \endcond
