// Static objects that outlive every node.
#pragma once

#include <utility>

namespace synod {

/// Returns a copy that is never destroyed, for a `static auto&`. Use it for each static object with a destructor, because a node
/// can be a global variable, or still run during `exit`.
template <class T>
T& never_destroyed(T value) {
  return *new T(std::move(value));
}

} // namespace synod
