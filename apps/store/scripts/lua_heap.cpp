#include "synod/apps/store/scripts/lua_heap.hpp"

#include "synod/apps/store/state/store_limits.hpp"

#include <sys/mman.h>

#include <algorithm>
#include <cstdint>
#include <new>
#include <utility>

namespace synod::redis::scripts {

constexpr size_t mapped_bytes = store_limits::max_script_bytes;

lua_heap::lua_heap() {
  constexpr size_t alignment = size_t{1} << 32;
  auto* space = mmap(nullptr, alignment + mapped_bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (space == MAP_FAILED)
    throw std::bad_alloc{};
  auto skipped = -reinterpret_cast<uintptr_t>(space) % alignment;
  start_ = static_cast<char*>(space) + skipped;
  munmap(space, skipped);
  munmap(start_ + mapped_bytes, alignment - skipped);
  if (mprotect(start_, writable_bytes_, PROT_READ | PROT_WRITE) != 0) {
    munmap(start_, mapped_bytes);
    throw std::bad_alloc{};
  }
}

lua_heap::~lua_heap() {
  munmap(start_, mapped_bytes);
}

void* lua_heap::grow(void* block, size_t old_bytes, size_t bytes) {
  auto aligned = [](size_t size) { return (size + 7) / 8 * 8; };
  auto* old = static_cast<char*>(block);
  auto is_last = old && old + aligned(old_bytes) == start_ + used_;
  auto offset = is_last ? used_ - aligned(old_bytes) : used_;
  if (offset + bytes + outside_bytes_ > limit_bytes_)
    return nullptr;
  used_ = offset + aligned(bytes);
  if (old && !is_last)
    std::copy_n(old, old_bytes, start_ + offset);
  return start_ + offset;
}

void lua_heap::reset(std::string_view image, size_t limit_bytes) {
  if (limit_bytes > writable_bytes_ && mprotect(start_, limit_bytes, PROT_READ | PROT_WRITE) != 0)
    throw std::bad_alloc{};
  writable_bytes_ = std::max(writable_bytes_, limit_bytes);
  limit_bytes_ = limit_bytes;
  used_ = image.size();
  image.copy(start_, std::exchange(needs_full_reset_, false) ? skipped_end_ : skipped_start_);
  image.copy(start_ + skipped_end_, used_ - skipped_end_, skipped_end_);
}

void lua_heap::skip_in_resets(size_t offset) {
  skipped_start_ = offset;
  skipped_end_ = used_;
}

void lua_heap::release() {
  if (used_ > kept_bytes)
    madvise(start_ + kept_bytes, used_ - kept_bytes, MADV_DONTNEED);
  used_ = outside_bytes_ = 0;
}

} // namespace synod::redis::scripts
