// Typed state machines, nodes and clients. Link `synod::synod`. Includes no header of CAF.
#pragma once

#include "synod/messages/cpp_standard.hpp"

#if defined(CAF_VERSION) && CAF_VERSION != 1706
#error "This source includes another version of CAF than 0.17.6. Synod needs that one, and a program cannot contain two."
#endif

#include "synod/actors/library/type_checks.hpp" // First, which shortens the compiler's message about a type without an encoding.

#include "synod/actors/library/embedding/connect.hpp"
#include "synod/actors/library/embedding/local_cluster.hpp"
#include "synod/actors/library/embedding/local_groups.hpp"
#include "synod/actors/library/embedding/node.hpp"
#include "synod/actors/library/embedding/node_groups.hpp"
#include "synod/actors/library/embedding/run.hpp"
#include "synod/actors/library/machine.hpp"
#include "synod/actors/library/map.hpp"
#include "synod/actors/library/roles/relay.hpp"
#include "synod/actors/library/typed_client.hpp"
#include "synod/actors/node/process/built_in.hpp"
#include "synod/actors/role/machine/snapshot_source.hpp"
