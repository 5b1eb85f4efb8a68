// Completes <kj/string.h> of Cap'n Proto 0.9, which Debian 12 has. The build puts this directory on the include path only if needed.
#pragma once
#pragma GCC system_header // `include_next` is an extension.

#include_next <kj/string.h>

namespace kj {

// <capnp/blob.h> expects the compiler to reverse the members of `StringPtr`. The standard no longer allows that (P2468).
inline bool operator==(const char* first, const StringPtr& second) {
  return second.operator==(StringPtr{first});
}

inline bool operator!=(const char* first, const StringPtr& second) {
  return second.operator!=(StringPtr{first});
}

} // namespace kj
