// Configures mimalloc, the allocator of the server programs.
#include "synod/apps/library/process/memory_limits.hpp"

#include <mimalloc.h>

namespace {

#if MI_MALLOC_VERSION < 210
constexpr auto purge_delay_option = mi_option_decommit_delay;
#else
constexpr auto purge_delay_option = mi_option_purge_delay;
#endif

[[maybe_unused]] const auto settings = [] {
  auto limit = synod::memory_limits{}.lowest().value_or(UINT64_MAX);
#if MI_MALLOC_VERSION < 210
  if (limit <= uint64_t{1} << 30) // The cache of freed segments would keep one more copy of a large reply.
    mi_option_set(mi_option_segment_decommit_delay, 0);
#endif
  // Both settings trade memory for speed. With 256 MiB of large values, they raised the peak from 840 to 1,280 MiB.
  if (limit <= uint64_t{4} << 30)
    return false;
  // Use huge pages if the kernel offers them. On a virtual machine, a store of a few hundred megabytes then loads several times
  // faster after a start.
  mi_option_enable(mi_option_large_os_pages);
  // Keep freed pages for 5,000 ms. The next batch needs them again, and returning them to the kernel in between is expensive.
  mi_option_set(purge_delay_option, 5000);
  return true;
}();

} // namespace
