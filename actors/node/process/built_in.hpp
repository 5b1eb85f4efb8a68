// The roles and state machines that come with Synod.
#pragma once

#include "synod/actors/role/registry.hpp"

namespace synod {

/// Returns a registry with replica, leader, acceptor, gateway and the key-value state machine. A program can add its own.
registry built_in();

} // namespace synod
