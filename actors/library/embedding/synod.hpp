// Everything that a program needs to embed Synod: <synod/synod.hpp>. Includes no header of CAF.
#pragma once

#include "synod/actors/library/embedding/connect.hpp"
#include "synod/actors/library/embedding/local_cluster.hpp"
#include "synod/actors/library/embedding/node.hpp"
#include "synod/actors/library/machine.hpp"
#include "synod/actors/library/map.hpp"
#include "synod/actors/library/typed_client.hpp"
