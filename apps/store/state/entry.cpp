#include "synod/apps/store/state/entry.hpp"

#include <malloc.h>

#include <algorithm>
#include <cstdlib>
#include <new>

namespace synod::redis {

void entry_deleter::operator()(entry* allocated) const {
  if (!allocated->is_string())
    allocated->items().~tree();
  if (allocated->is_wide_)
    std::destroy_at(&allocated->wide());
  std::free(allocated);
}

const char* name_of(value_type type) {
  constexpr const char* names[] = {"string", "list", "set", "zset", "hash", "stream"};
  return names[static_cast<size_t>(type)];
}

namespace {

bool needs_wide_fields(std::string_view key, int64_t deadline_ms) {
  return key.size() > UINT8_MAX || deadline_ms >> 48 != 0;
}

} // namespace

entry_ptr entry::allocate(std::string_view key, bool is_wide, size_t inner_bytes, int64_t deadline_ms) {
  auto before = is_wide ? wide_offset + sizeof(wide_fields) : sizeof(entry) + (deadline_ms != 0 ? sizeof(uint48) : 0);
  auto* memory = std::malloc(before + key.size() + inner_bytes);
  if (!memory)
    throw std::bad_alloc{};
  entry_ptr made{new (memory) entry};
  made->key_size_ = static_cast<uint8_t>(key.size());
  made->is_wide_ = is_wide;
  if (is_wide)
    new (made->bytes() + wide_offset) wide_fields{static_cast<uint32_t>(key.size())};
  made->expires(deadline_ms);
  key.copy(made->bytes() + before, key.size());
  return made;
}

entry_ptr entry::make(std::string_view key, size_t value_capacity, int64_t deadline_ms) {
  if (value_capacity <= max_narrow_value_bytes && !needs_wide_fields(key, deadline_ms))
    return allocate(key, false, value_capacity, deadline_ms);
  auto made = allocate(key, true, 0, deadline_ms);
  made->wide().value = std::make_shared_for_overwrite<char[]>(value_capacity);
  made->wide().capacity = value_capacity;
  return made;
}

entry_ptr entry::make(std::string_view key, value_type type, int64_t deadline_ms) {
  auto made = allocate(key, needs_wide_fields(key, deadline_ms), alignof(tree) - 1 + sizeof(tree), deadline_ms);
  new (made->bytes() + made->tree_offset()) tree;
  made->type_ = static_cast<uint8_t>(type) & 7;
  return made;
}

entry_ptr entry::copy(std::string_view key, int64_t deadline_ms) const {
  entry_ptr made;
  if (!is_string()) {
    made = make(key, type(), deadline_ms);
    made->items() = items();
  } else if (copied_bytes() < value().size()) {
    made = allocate(key, true, 0, deadline_ms);
    made->wide() = {made->wide().key_size, wide().value_size, deadline_ms, wide().capacity, wide().value};
  } else {
    made = make(key, value().size(), deadline_ms);
    value().copy(made->resize(value().size()), value().size());
  }
  made->version(version());
  return made;
}

size_t entry::value_capacity() const {
  return is_wide_ ? wide().capacity : std::min<size_t>(held_bytes() - value_offset(), UINT16_MAX);
}

size_t entry::held_bytes() const {
  return ::malloc_usable_size(const_cast<entry*>(this)) + (is_wide_ ? wide().capacity : 0);
}

void entry::expires(int64_t deadline_ms) {
  may_expire_ = deadline_ms != 0;
  if (is_wide_)
    wide().deadline_ms = deadline_ms;
  else if (may_expire_)
    narrow_deadline().set(static_cast<uint64_t>(deadline_ms));
}

} // namespace synod::redis
