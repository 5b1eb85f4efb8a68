#include "synod/actors/redis/with_gateway.hpp"

#include "synod/actors/redis/gateway/gateway_role.hpp"

namespace synod {

registry with_gateway(registry known) {
  known.add(gateway_role());
  return known;
}

} // namespace synod
