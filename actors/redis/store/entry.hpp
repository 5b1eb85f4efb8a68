// A key with its value.
#pragma once

#include "synod/actors/redis/collections/trees.hpp"
#include "synod/actors/redis/protocol/store_contract.hpp"

#include <cstdint>
#include <memory>
#include <new>
#include <string_view>

namespace synod::redis {

/// Returns the name that TYPE reports.
const char* name_of(value_type type);

class entry;
struct entry_deleter {
  void operator()(entry* allocated) const;
};
using entry_ptr = std::unique_ptr<entry, entry_deleter>;

/// A key, its value, version and deadline in one allocation. Each further allocation would add a cache miss to a lookup.
///
/// Layout: a header of 12 bytes, the size of a long key (4 bytes, optional), the deadline (8 bytes, optional), the key, the
/// value. The value of a collection is its `tree`.
class entry {
public:
  /// An entry stores 48 bits of the version.
  static constexpr uint64_t max_version = (uint64_t{1} << 48) - 1;

  /// Returns an entry with an empty value. `may_expire` reserves space for a deadline. Throws `std::bad_alloc`.
  static entry_ptr make(std::string_view key, size_t value_capacity, bool may_expire);
  /// Returns an entry with an empty collection.
  static entry_ptr make(std::string_view key, value_type type, bool may_expire);
  /// Returns a copy with space for `value_capacity` bytes of a string. A longer string is cut. The deadline is not copied.
  entry_ptr copy(size_t value_capacity, bool may_expire) const;
  /// Returns an equal entry.
  entry_ptr copy() const;
  entry(const entry&) = delete;
  entry& operator=(const entry&) = delete;

  std::string_view key() const { return {bytes() + key_offset(), key_size()}; }
  value_type type() const { return static_cast<value_type>(type_); }
  bool is_string() const { return type() == value_type::string; }
  /// Returns the value of a string. The result is empty for a collection.
  std::string_view value() const { return {bytes() + value_offset(), value_size_}; }
  /// Both functions require a collection.
  const tree& items() const { return *std::launder(reinterpret_cast<const tree*>(bytes() + tree_offset())); }
  tree& items() { return *std::launder(reinterpret_cast<tree*>(bytes() + tree_offset())); }
  uint64_t version() const { return version_low_ | uint64_t{rest_ & version_bits} << 32; }
  /// Returns the deadline in log time (milliseconds since 1970), or 0 if the key never expires.
  int64_t expires() const;

  bool may_expire() const { return (rest_ & expiry_bit) != 0; }
  /// Returns the bytes that the entry needs with a value of this size.
  size_t size_with(size_t value_bytes) const { return value_offset() + value_bytes; }
  /// Returns the usable size of the allocation.
  size_t held_bytes() const;

  void version(uint64_t new_version);
  /// Sets the deadline. Requires `may_expire`.
  void expires(int64_t deadline_ms);
  /// Sets the size of the value, which must fit into the allocation, and returns its address. Added bytes are uninitialized.
  char* resize(size_t value_bytes) {
    value_size_ = value_bytes & max_value_bytes;
    return bytes() + value_offset();
  }

private:
  // Layout of `rest_`: bits 0-15 are the version's upper bits, 16-30 the key size or `long_key`, and bit 31 is `may_expire`.
  static constexpr uint32_t version_bits = 0xffff;
  static constexpr uint32_t key_shift = 16;
  static constexpr uint32_t long_key = 0x7fff;
  static constexpr uint32_t max_value_bytes = (1u << 29) - 1;
  static constexpr uint32_t expiry_bit = uint32_t{1} << 31;

  entry(uint32_t rest) : rest_{rest} {}
  ~entry() = default;

  const char* bytes() const { return reinterpret_cast<const char*>(this); }
  char* bytes() { return reinterpret_cast<char*>(this); }
  uint32_t short_key_size() const { return rest_ >> key_shift & long_key; }
  size_t key_size() const;
  size_t expiry_offset() const { return sizeof(entry) + (short_key_size() == long_key ? sizeof(uint32_t) : 0); }
  size_t key_offset() const { return expiry_offset() + (may_expire() ? sizeof(int64_t) : 0); }
  size_t value_offset() const { return key_offset() + key_size(); }
  size_t tree_offset() const { return (value_offset() + alignof(tree) - 1) / alignof(tree) * alignof(tree); }

  uint32_t version_low_ = 0;
  uint32_t rest_;
  uint32_t value_size_ : 29 = 0;
  uint32_t type_ : 3 = 0;
};

} // namespace synod::redis
