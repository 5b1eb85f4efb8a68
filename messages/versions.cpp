#include "synod/messages/versions.hpp"

namespace synod {

const char* const release_version = SYNOD_VERSION;

std::string to_string(cluster_version version) {
  return std::to_string(version.machine) + " (rules " + std::to_string(version.rules) + ")";
}

std::string engine_text(engine_version version) {
  return std::to_string(version / 1'000'000) + "." + std::to_string(version / 1000 % 1000) + "." + std::to_string(version % 1000);
}

} // namespace synod
