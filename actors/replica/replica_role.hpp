// The definition of the replica role for the registry.
#pragma once

#include "synod/actors/replica/replica.hpp"
#include "synod/actors/role/definition.hpp"

namespace synod {

role_definition replica_role();

// These steps of the built-in role are exposed for variants of it.
replica::options replica_options(const role_context& context);
/// Restores the latest intact snapshot and logs damaged ones. Blocks.
caf::expected<restored_snapshots> restored_state(const role_context& context, const replica::options& options);

} // namespace synod
