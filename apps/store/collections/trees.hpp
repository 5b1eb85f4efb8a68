// The container behind all collection types.
#pragma once

#include "synod/apps/library/trees/tree.hpp"

namespace synod::redis {

using trees::item, trees::tree, trees::tree_garbage;

} // namespace synod::redis
