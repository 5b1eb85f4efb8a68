// The layouts in Lua 5.1.5, whose private headers Debian does not ship.
#pragma once

#include <cstddef>
#include <cstdint>

namespace synod::redis::scripts::layout {

struct value {
  uint64_t bits; // a number or an address
  int type;
};
struct node {
  value content;
  value key;
  const node* next;
};
struct table {
  void* next_object;
  uint8_t type, marks, flags, node_bits;
  table* metatable;
  value* array;
  node* nodes;
  node* last_free;
  void* next_gray;
  int array_size;

  size_t node_count() const { return size_t{1} << node_bits; }
};
struct string {
  const string* next_in_bucket;
  uint8_t type, marks, reserved;
  uint32_t hash;
  size_t size; // The bytes follow, and then a zero.
};
struct string_table {
  const string** buckets;
  uint32_t strings, bucket_count;
};
struct state {
  void* next_object;
  uint8_t type, marks, status;
  value *top, *base;
  string_table* strings; // the first member of the global state
};

} // namespace synod::redis::scripts::layout
