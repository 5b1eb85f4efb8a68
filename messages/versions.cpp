#include "synod/messages/versions.hpp"

namespace synod {

const char* const release_version = SYNOD_VERSION;

std::string to_string(cluster_version version) {
  return std::to_string(version.machine) + " (rules " + std::to_string(version.rules) + ")";
}

} // namespace synod
