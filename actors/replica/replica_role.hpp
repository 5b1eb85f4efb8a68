// The definition of the replica role for the registry.
#pragma once

#include "synod/actors/replica/replica.hpp"
#include "synod/actors/role/definition.hpp"

namespace synod {

role_definition replica_role();

// These steps of the built-in role are exposed for variants of it.
replica::options replica_options(const role_context& context);
/// Reads the headers of the snapshots, and the stored digest. Blocks.
caf::expected<replica::recovered> recover_replica(environment& here, const replica::options& options);

} // namespace synod
