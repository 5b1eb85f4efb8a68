// A key with its value.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/apps/store/collections/trees.hpp"
#include "synod/apps/store/protocol/store_contract.hpp"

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
/// Layout: a header of 10 bytes, the deadline (6 bytes, optional), the key, the value. The value of a collection is its `tree`.
/// An entry with a long key, a large string or a late deadline is *wide*: the header is followed by `wide_fields` instead of the
/// deadline. Its string has an allocation of its own, which copies of the entry share. RENAME, EXPIRE and snapshots therefore
/// copy no large value.
class entry {
public:
  /// An entry stores 48 bits of the version.
  static constexpr uint64_t max_version = (uint64_t{1} << 48) - 1;
  static constexpr size_t max_value_bytes = (1u << 29) - 1;
  static constexpr auto& max_narrow_value_bytes = shrinkable<"store: bytes of a string within its entry", 4096, 4>();

  /// Returns an entry with an empty value. A deadline of 0 means none. Throws `std::bad_alloc`.
  static entry_ptr make(std::string_view key, size_t value_capacity, int64_t deadline_ms);
  /// Returns an entry with an empty collection.
  static entry_ptr make(std::string_view key, value_type type, int64_t deadline_ms);
  /// Returns an entry with the same value and version, which shares a tree or a large string.
  entry_ptr copy(std::string_view key, int64_t deadline_ms) const;
  entry_ptr copy() const { return copy(key(), expires()); }
  /// Returns how many bytes of a string `copy` copies.
  size_t copied_bytes() const { return is_wide_ && value().size() > max_narrow_value_bytes ? 0 : value().size(); }
  entry(const entry&) = delete;
  entry& operator=(const entry&) = delete;

  std::string_view key() const { return {bytes() + key_offset(), key_size()}; }
  value_type type() const { return static_cast<value_type>(type_); }
  bool is_string() const { return type() == value_type::string; }
  /// Returns the value of a string. The result is empty for a collection.
  std::string_view value() const {
    return is_wide_ ? std::string_view{wide().value.get(), wide().value_size}
                    : std::string_view{bytes() + value_offset(), value_size_};
  }
  /// Both functions require a collection.
  const tree& items() const { return *std::launder(reinterpret_cast<const tree*>(bytes() + tree_offset())); }
  tree& items() { return *std::launder(reinterpret_cast<tree*>(bytes() + tree_offset())); }
  uint64_t version() const { return version_.get(); }
  /// Returns the deadline in log time (milliseconds since 1970), or 0 if the key never expires.
  int64_t expires() const {
    return !may_expire_ ? 0 : is_wide_ ? wide().deadline_ms : static_cast<int64_t>(narrow_deadline().get());
  }

  bool may_expire() const { return may_expire_; }
  /// Returns whether the next change of the string must copy it.
  bool shares_value() const { return is_wide_ && wide().value.use_count() > 1; }
  /// Returns whether the fields of this entry can store this deadline.
  bool has_fields_for(int64_t deadline_ms) const {
    return is_wide_ || (may_expire_ == (deadline_ms != 0) && deadline_ms >> 48 == 0);
  }
  /// Returns the size up to which the string can grow in place.
  size_t value_capacity() const;
  /// Returns the bytes that the entry needs with a value of this size.
  size_t size_with(size_t value_bytes) const { return value_offset() + value_bytes; }
  /// Returns the usable size of the allocations, including a shared one.
  size_t held_bytes() const;

  void version(uint64_t new_version) { version_.set(new_version); }
  /// Sets the deadline. Requires `has_fields_for`.
  void expires(int64_t deadline_ms);
  /// Sets the size of a string that is not shared, up to `value_capacity`. Returns its address. Added bytes are uninitialized.
  char* resize(size_t value_bytes) {
    if (is_wide_) {
      wide().value_size = static_cast<uint32_t>(value_bytes);
      return wide().value.get();
    }
    value_size_ = static_cast<uint16_t>(value_bytes);
    return bytes() + value_offset();
  }

private:
  friend entry_deleter;

  struct [[gnu::packed]] uint48 {
    uint32_t low;
    uint16_t high;

    uint64_t get() const { return low | uint64_t{high} << 32; }
    void set(uint64_t number) { *this = {static_cast<uint32_t>(number), static_cast<uint16_t>(number >> 32)}; }
  };
  struct wide_fields {
    uint32_t key_size = 0;
    uint32_t value_size = 0;
    int64_t deadline_ms = 0;
    size_t capacity = 0;
    std::shared_ptr<char[]> value{}; // NOLINT(modernize-avoid-c-arrays): the size is known only at run time.
  };
  static constexpr size_t wide_offset = 16;

  entry() = default;
  ~entry() = default;

  static entry_ptr allocate(std::string_view key, bool is_wide, size_t inner_bytes, int64_t deadline_ms);
  const char* bytes() const { return reinterpret_cast<const char*>(this); }
  char* bytes() { return reinterpret_cast<char*>(this); }
  template <class Fields, size_t Offset>
  Fields& fields_at() const {
    return *std::launder(reinterpret_cast<Fields*>(const_cast<char*>(bytes()) + Offset));
  }
  uint48& narrow_deadline() const { return fields_at<uint48, sizeof(entry)>(); }
  wide_fields& wide() const { return fields_at<wide_fields, wide_offset>(); }
  size_t key_size() const { return is_wide_ ? wide().key_size : key_size_; }
  size_t key_offset() const {
    return is_wide_ ? wide_offset + sizeof(wide_fields) : sizeof(entry) + may_expire_ * sizeof(uint48);
  }
  size_t value_offset() const { return key_offset() + key_size(); }
  size_t tree_offset() const { return (value_offset() + alignof(tree) - 1) / alignof(tree) * alignof(tree); }

  uint48 version_{};
  uint16_t value_size_ = 0; // unless wide
  uint8_t key_size_ = 0;    // likewise
  bool may_expire_ : 1 = false;
  bool is_wide_ : 1 = false;
  uint8_t type_ : 3 = 0;
};

} // namespace synod::redis
