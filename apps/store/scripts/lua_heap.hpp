// The memory of a script.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <string_view>

namespace synod::redis::scripts {

/// Allocates consecutive blocks, and frees them only all at once. Lua's collector never runs, so neither weak tables nor the
/// count of bytes depend on earlier scripts. The heap starts at a multiple of 4 GiB, because Lua hashes the low 32 bits of an
/// address. The order of `pairs` is therefore the same in every process.
class lua_heap {
public:
  static constexpr size_t max_block_bytes = 128u << 20; ///< Lua fills a block without a pause.
  static constexpr size_t kept_bytes = 4u << 20;        ///< by `release`

  /// Reserves addresses, not memory. Throws `std::bad_alloc`.
  lua_heap();
  lua_heap(const lua_heap&) = delete;
  ~lua_heap();

  /// Returns a larger block with the content of `block`, which may be null. Returns null at the limit.
  void* grow(void* block, size_t old_bytes, size_t bytes);

  /// Counts memory outside of the heap towards the limit, until `release`. Returns false at the limit.
  bool try_reserve(size_t bytes) {
    if (bytes > free_bytes())
      return false;
    outside_bytes_ += bytes;
    return true;
  }
  size_t free_bytes() const { return limit_bytes_ - std::min(limit_bytes_, used_ + outside_bytes_); }
  size_t reserved_bytes() const { return outside_bytes_; }

  /// Returns all allocated bytes. They contain addresses, so they are valid only for `reset` of this object.
  std::string_view image() const { return {start_, used_}; }
  /// Restores an image, and sets the limit, which is at most `store_limits::max_script_bytes`. Throws `std::bad_alloc`.
  void reset(std::string_view image, size_t limit_bytes);
  /// Makes `reset` skip the bytes from this offset to the present end, which must be equal in all later images. Call
  /// `before_change` for each change of them. Skipping the libraries saves 4 % of the CPU time of a lock.
  void skip_in_resets(size_t offset);
  /// Makes the next `reset` restore all bytes if this object was allocated before `skip_in_resets`.
  void before_change(const void* object) { needs_full_reset_ |= std::less<const void*>{}(object, start_ + skipped_end_); }
  /// Returns the pages of a large script to the operating system, and empties the heap.
  void release();

private:
  char* start_;
  size_t used_ = 0;
  size_t outside_bytes_ = 0;
  size_t skipped_start_ = 0;
  size_t skipped_end_ = 0;
  bool needs_full_reset_ = false;
  size_t limit_bytes_ = max_block_bytes;
  size_t writable_bytes_ = max_block_bytes;
};

} // namespace synod::redis::scripts
