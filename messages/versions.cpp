#include "synod/messages/versions.hpp"

namespace synod {

const char* const release_version = SYNOD_VERSION;

std::string changes_of_rules(uint16_t version, bool has_engine) {
  static_assert(rules_versions.newest == 3, "Describe the new version.");
  if (version == 2)
    return std::string{"a write fails after replica.command-time-limit; KEYS and SCAN may have another order"}
           + (has_engine ? "; with SQLite, a write of over 8 s needs allow_time, and 'localtime' means UTC" : "");
  return version == 3 && has_engine ? "with SQLite, some harmful statements are refused" : "";
}

std::string to_string(cluster_version version) {
  return std::to_string(version.machine) + " (rules " + std::to_string(version.rules) + ")";
}

std::string engine_text(engine_version version) {
  return std::to_string(version / 1'000'000) + "." + std::to_string(version / 1000 % 1000) + "." + std::to_string(version % 1000);
}

} // namespace synod
