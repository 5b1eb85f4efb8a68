// The registry of most tests.
#pragma once

#include "synod/actors/redis/with_gateway.hpp"
#include "synod/actors/redis/with_store.hpp"

namespace synod::test {

inline registry with_redis() {
  return with_gateway(with_store());
}

} // namespace synod::test
