// Typed state machines, nodes and clients. Link `synod::synod`. Includes no header of CAF.
#pragma once

#include "synod/messages/cpp_standard.hpp"

#if defined(CAF_VERSION) && CAF_VERSION != 1706
#error "This source includes another version of CAF than 0.17.6. Synod needs that one, and a program cannot contain two."
#endif

#include "synod/apps/library/type_checks.hpp" // First, which shortens the compiler's message about a type without an encoding.

#include "synod/actors/role/machine/snapshot_source.hpp"
#include "synod/apps/library/embedding/connect.hpp"
#include "synod/apps/library/embedding/formats.hpp"
#include "synod/apps/library/embedding/local_cluster.hpp"
#include "synod/apps/library/embedding/local_groups.hpp"
#include "synod/apps/library/embedding/node.hpp"
#include "synod/apps/library/embedding/node_groups.hpp"
#include "synod/apps/library/embedding/restore.hpp"
#include "synod/apps/library/embedding/run.hpp"
#include "synod/apps/library/machine.hpp"
#include "synod/apps/library/map.hpp"
#include "synod/apps/library/process/built_in.hpp"
#include "synod/apps/library/roles/relay.hpp"
#include "synod/apps/library/typed_client.hpp"
