// The limits of the key-value state machine that an operator can set.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

namespace synod::redis {

struct store_limits {
  static constexpr size_t max_script_bytes = size_t{2} << 30;
  static constexpr size_t max_bulk_bytes = 32u << 20; ///< the default of a gateway's `command-limit`

  size_t value_bytes = 8u << 20;        ///< the option `value-limit`
  size_t store_bytes = size_t{4} << 30; ///< for keys, values and overhead; above it, commands that add data fail
  /// For a script, transaction or long command; about 2 s. With 5 s, clients would time out and send an endless script again.
  uint64_t script_work = 2'000'000'000;
  /// For Lua's heap, again for the changes of a script or transaction, and for the result of a long command.
  size_t script_bytes = 512u << 20;
  std::optional<size_t> bulk_bytes{}; ///< set by CONFIG SET proto-max-bulk-len
  /// The memory from which the defaults of `store_bytes` and `script_bytes` follow. With 0, the defaults are those above.
  uint64_t memory_bytes = 0;

  /// Returns the maximum size of a value or element, also after APPEND and SETRANGE.
  size_t max_value_bytes() const { return bulk_bytes.value_or(value_bytes); }
};

/// The work and the memory that one script, transaction or long command has used, with their limits.
struct limit_use {
  uint64_t work = 0;
  uint64_t max_work = 0;
  uint64_t bytes = 0;
  uint64_t max_bytes = 0;

  bool is_near_limit() const { return work >= max_work / 2 || bytes >= max_bytes / 2; }
};

} // namespace synod::redis
