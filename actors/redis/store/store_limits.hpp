// The limits of the key-value state machine that an operator can set.
#pragma once

#include <cstddef>
#include <cstdint>

namespace synod::redis {

struct store_limits {
  static constexpr size_t max_script_bytes = size_t{2} << 30;

  size_t value_bytes = 8u << 20;        ///< maximum size of a value or element, also after APPEND and SETRANGE
  size_t store_bytes = size_t{4} << 30; ///< for keys, values and overhead; above it, commands that add data fail
  /// For a script or transaction; about 2 s. With 5 s, clients would time out and send an endless script again.
  uint64_t script_work = 2'000'000'000;
  /// For Lua's heap, and again for the changes of a script or transaction.
  size_t script_bytes = 512u << 20;
};

} // namespace synod::redis
