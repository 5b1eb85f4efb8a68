// The versions that this release supports. Each range must include the newest version of the previous release.
#pragma once

#include <cstdint>

namespace synod {

/// The version of this release of Synod, such as "0.1.0".
extern const char* const release_version;

/// Both ends are included. Versions start at 1.
struct version_range {
  uint16_t oldest;
  uint16_t newest;
};

/// Versions of the protocol between processes. Two processes connect if their ranges overlap.
constexpr version_range protocol_versions{10, 10};

/// Versions of the rules by which a replica performs commands. Each batch carries its version, so that every replica gets the
/// same result. actors/replica/common_rules.hpp chooses the version of a new batch.
constexpr version_range rules_versions{1, 1};

} // namespace synod
