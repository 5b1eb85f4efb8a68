#include "synod/actors/redis/store/entry.hpp"

#include <malloc.h>

#include <cstdlib>
#include <cstring>
#include <new>

namespace synod::redis {

void entry_deleter::operator()(entry* allocated) const {
  if (!allocated->is_string())
    allocated->items().~tree();
  std::free(allocated);
}

const char* name_of(value_type type) {
  constexpr const char* names[] = {"string", "list", "set", "zset", "hash", "stream"};
  return names[static_cast<size_t>(type)];
}

entry_ptr entry::make(std::string_view key, size_t value_capacity, bool may_expire) {
  auto is_long = key.size() >= long_key;
  auto rest = (is_long ? long_key : static_cast<uint32_t>(key.size())) << key_shift | (may_expire ? expiry_bit : 0);
  auto before = sizeof(entry) + (is_long ? sizeof(uint32_t) : 0) + (may_expire ? sizeof(int64_t) : 0);
  auto* memory = std::malloc(before + key.size() + value_capacity);
  if (!memory)
    throw std::bad_alloc{};
  entry_ptr made{new (memory) entry{rest}};
  auto long_size = static_cast<uint32_t>(key.size());
  if (is_long)
    std::memcpy(made->bytes() + sizeof(entry), &long_size, sizeof long_size);
  if (may_expire)
    made->expires(0);
  std::memcpy(made->bytes() + before, key.data(), key.size());
  return made;
}

entry_ptr entry::make(std::string_view key, value_type type, bool may_expire) {
  auto made = make(key, alignof(tree) - 1 + sizeof(tree), may_expire);
  new (made->bytes() + made->tree_offset()) tree;
  made->type_ = static_cast<uint32_t>(type) & 7;
  return made;
}

entry_ptr entry::copy(size_t value_capacity, bool may_expire) const {
  auto made = is_string() ? make(key(), value_capacity, may_expire) : make(key(), type(), may_expire);
  auto kept = value().substr(0, value_capacity);
  kept.copy(made->resize(kept.size()), kept.size());
  if (!is_string())
    made->items() = items();
  made->version(version());
  return made;
}

entry_ptr entry::copy() const {
  auto made = copy(value().size(), may_expire());
  if (may_expire())
    made->expires(expires());
  return made;
}

size_t entry::key_size() const {
  if (auto size = short_key_size(); size != long_key)
    return size;
  uint32_t size = 0;
  std::memcpy(&size, bytes() + sizeof(entry), sizeof size);
  return size;
}

int64_t entry::expires() const {
  int64_t number = 0;
  if (may_expire())
    std::memcpy(&number, bytes() + expiry_offset(), sizeof number);
  return number;
}

size_t entry::held_bytes() const {
  return ::malloc_usable_size(const_cast<entry*>(this));
}

void entry::version(uint64_t new_version) {
  version_low_ = static_cast<uint32_t>(new_version);
  rest_ = (rest_ & ~version_bits) | static_cast<uint32_t>(new_version >> 32 & version_bits);
}

void entry::expires(int64_t deadline_ms) {
  std::memcpy(bytes() + expiry_offset(), &deadline_ms, sizeof deadline_ms);
}

} // namespace synod::redis
