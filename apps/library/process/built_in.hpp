// The roles of Paxos.
#pragma once

#include "synod/actors/role/registry.hpp"

namespace synod {

/// Returns a registry with replica, leader and acceptor. A program adds its own roles and state machines, or calls
/// `with_gateway`, `with_store` or `with_web_ui`.
registry built_in();

} // namespace synod
