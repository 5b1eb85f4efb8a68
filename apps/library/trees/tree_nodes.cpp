#include "synod/apps/library/trees/tree_nodes.hpp"

#include <endian.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <new>

namespace synod::trees::tree_nodes {

// -- leaves -------------------------------------------------------------------

leaf* leaf::make(size_t capacity) {
  capacity = (sizeof(leaf) + capacity + 15) / 16 * 16 - sizeof(leaf); // Allocators round up anyway.
  auto* memory = std::malloc(sizeof(leaf) + capacity);
  if (!memory)
    throw std::bad_alloc{};
  auto* made = new (memory) leaf;
  made->is_leaf = true;
  made->capacity = static_cast<uint32_t>(capacity);
  return made;
}

leaf* leaf::make(std::span<const uint16_t> offsets, std::string_view items, size_t content) {
  auto* made = make(offsets.size_bytes() + items.size());
  made->count = static_cast<uint16_t>(offsets.size());
  made->used = static_cast<uint32_t>(offsets.size_bytes() + items.size());
  made->content = static_cast<uint32_t>(content);
  std::copy(offsets.begin(), offsets.end(), made->offsets());
  std::copy(items.begin(), items.end(), made->items());
  return made;
}

size_t leaf::content_of(size_t first, size_t last) const {
  size_t sum = 0;
  for (auto i = first; i < last; ++i)
    sum += at(i).size();
  return sum;
}

void leaf::insert(size_t index, item added) {
  auto bytes = space_for(added) - sizeof(uint16_t);
  auto start = offset(index), end = offset(count);
  auto* before = items();
  std::memmove(before + 2 + start + bytes, before + start, end - start);
  std::memmove(before + 2, before, start);
  for (size_t i = count; i > index; --i)
    offsets()[i] = static_cast<uint16_t>(offsets()[i - 1] + bytes);
  offsets()[index] = static_cast<uint16_t>(start);
  ++count;
  pack(added, items() + start);
  used += static_cast<uint32_t>(bytes + sizeof(uint16_t));
  content += static_cast<uint32_t>(added.size());
}

void leaf::append(const leaf& from, size_t first, size_t last) {
  auto end = offset(count), start = from.offset(first);
  std::memmove(items() + 2 * (last - first), items(), end);
  for (auto i = first; i < last; ++i)
    offsets()[count++] = static_cast<uint16_t>(end + from.offset(i) - start);
  std::memcpy(items() + end, from.items() + start, from.offset(last) - start);
  used += static_cast<uint32_t>(from.space_of(first, last));
  content += static_cast<uint32_t>(last - first == from.count ? from.content : from.content_of(first, last));
}

void leaf::erase(size_t first, size_t last) {
  auto removed = last - first, space = space_of(first, last);
  auto start = offset(first), stop = offset(last), end = offset(count);
  content -= static_cast<uint32_t>(content_of(first, last));
  auto* before = items();
  for (auto i = last; i < count; ++i)
    offsets()[i - removed] = static_cast<uint16_t>(offsets()[i] - (stop - start));
  count = static_cast<uint16_t>(count - removed);
  std::memmove(items(), before, start);
  std::memmove(items() + start, before + stop, end - stop);
  used -= static_cast<uint32_t>(space);
}

// -- branches -----------------------------------------------------------------

prefix prefix_of(std::string_view key) {
  std::array<uint64_t, 2> padded{};
  key.copy(reinterpret_cast<char*>(padded.data()), sizeof padded);
  return {be64toh(padded[0]), be64toh(padded[1])};
}

child child_of(node* to) {
  return {to, items_of(to), bytes_of(to), to->is_leaf ? prefix_of(as_leaf(to).at(0).key) : as_branch(to).slots[0].first};
}

size_t branch::locate(size_t& rank) const {
  if (auto before_last = items - slots[count - 1].items; rank >= before_last) { // Queues and streams work at the end.
    rank -= before_last;
    return count - 1;
  }
  size_t index = 0;
  for (; rank >= slots[index].items; ++index)
    rank -= slots[index].items;
  return index;
}

void branch::replace(size_t first, size_t last, std::span<const child> added) {
  for (auto& removed : children().subspan(first, last - first)) {
    items -= removed.items;
    bytes -= removed.bytes;
  }
  auto *rest = slots.data() + last, *end = slots.data() + count;
  if (added.size() < last - first)
    std::copy(rest, end, slots.data() + first + added.size());
  else if (added.size() > last - first)
    std::copy_backward(rest, end, end + (added.size() - (last - first)));
  count = static_cast<uint16_t>(count - (last - first) + added.size());
  for (auto& subtree : added) {
    slots[first++] = subtree;
    items += subtree.items;
    bytes += subtree.bytes;
  }
}

// -- both ---------------------------------------------------------------------

size_t items_of(const node* any) {
  return any->is_leaf ? any->count : as_branch(any).items;
}

size_t bytes_of(const node* any) {
  return any->is_leaf ? as_leaf(any).content + any->count * tree::item_overhead_bytes : as_branch(any).bytes;
}

void release(node* any) {
  if (--any->references > 0)
    return;
  if (any->is_leaf)
    return std::free(any);
  for (auto& subtree : as_branch(any).children())
    release(subtree.to);
  delete &as_branch(any);
}

} // namespace synod::trees::tree_nodes
