// Texts that an outsider can choose against an unkeyed hash.
#pragma once

#include <spdlog/fmt/fmt.h>

#include <string>

namespace synod::test {

/// Returns 32 bytes whose XXH3 is the same for every number. The first eight cancel the start of XXH3's secret.
inline std::string colliding_key(size_t number) {
  return fmt::format("\xb8\xfe\x6c\x39\x23\xa4\x4b\xbe{:08}, and a fixed end", number).substr(0, 32);
}

} // namespace synod::test
