// Reads the replies to INFO.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace synod::ctl {

constexpr uint32_t synod_databases = 16;

struct database_summary {
  unsigned long long keys = 0;
  unsigned long long expiring_keys = 0;
  std::string unsupported{}; ///< a feature that the database uses and Synod lacks, or empty
};

/// Returns the databases that a reply to INFO lists.
std::map<uint32_t, database_summary> databases_in(const std::string& info);

/// Returns the value of a field in a reply to INFO, or an empty string if the field is missing.
std::string info_field(const std::string& info, const std::string& name);

/// Returns the value of a numeric field, or 0 if the field is missing.
long long info_number(const std::string& info, const std::string& name);

} // namespace synod::ctl
