// The registry of most tests.
#pragma once

#include "synod/actors/redis/with_gateway.hpp"
#include "synod/actors/redis/with_store.hpp"
#include "synod/actors/role/definition.hpp"

namespace synod::test {

inline registry with_redis() {
  return with_gateway(with_store());
}

} // namespace synod::test
