// The acceptor's role definition: options, startup, verification and restore.
#pragma once

#include "synod/actors/acceptor/acceptor.hpp"
#include "synod/actors/role/definition.hpp"

namespace synod {

role_definition acceptor_role();

/// Returns the built-in acceptor's options. Variants of the role use this, too.
acceptor::options acceptor_options(const role_context& context);
/// Opens and replays the log. Returns the recovered state, or an error if the log is unusable. Blocks.
caf::expected<acceptor::memory> acceptor_memory(const role_context& context);

} // namespace synod
