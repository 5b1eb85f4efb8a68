#include "synod/apps/store/import/server_info.hpp"

#include <cstdio>
#include <cstdlib>
#include <sstream>

namespace synod::ctl {

namespace {

/// Servers add a counter to a database's line for each new feature, so an unknown counter above 0 is a finding too.
std::string unsupported_in(const std::string& line) {
  std::string all;
  std::istringstream counters{line.substr(0, line.find('\r')).substr(line.find(':') + 1)};
  for (std::string counter; std::getline(counters, counter, ',');) {
    auto name = counter.substr(0, counter.find('='));
    if (name == "keys" || name == "expires" || name == "avg_ttl" || counter.ends_with("=0"))
      continue;
    auto is_field_expiry = name == "subexpiry" || name == "keys_with_volatile_items"; // of Redis and of Valkey
    all.append(all.empty() ? "" : ", and ")
      .append(is_field_expiry ? "the expiry of hash fields" : "an unknown feature")
      .append(" (" + counter + " in INFO keyspace)");
  }
  return all;
}

} // namespace

std::map<uint32_t, database_summary> databases_in(const std::string& info) {
  std::map<uint32_t, database_summary> all;
  std::istringstream lines{info};
  for (std::string line; std::getline(lines, line);) {
    uint32_t number = 0;
    unsigned long long keys = 0, expiring = 0;
    if (std::sscanf(line.c_str(), "db%u:keys=%llu,expires=%llu", &number, &keys, &expiring) >= 2)
      all[number] = {keys, expiring, unsupported_in(line)};
  }
  return all;
}

std::string info_field(const std::string& info, const std::string& name) {
  auto label = "\n" + name + ":";
  auto start = info.find(label);
  if (start == info.npos)
    return "";
  start += label.size();
  return info.substr(start, info.find('\r', start) - start);
}

long long info_number(const std::string& info, const std::string& name) {
  return std::strtoll(info_field(info, name).c_str(), nullptr, 10);
}

} // namespace synod::ctl
