// Static objects that outlive every node.
#pragma once

#include <utility>

namespace synod {

/// Returns a copy that is never destroyed, for a `static auto&`. Use it for each static object with a destructor, because a node
/// can be a global variable, or still run during `exit`.
template <class T>
#if __has_cpp_attribute(gnu::no_dangling)
[[gnu::no_dangling]] // GCC would assume that the result refers to the argument.
#endif
T& never_destroyed(T value) {
  return *new T(std::move(value));
}

} // namespace synod
