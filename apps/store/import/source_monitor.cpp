#include "synod/apps/store/import/source_monitor.hpp"

#include "synod/apps/store/import/server_info.hpp"
#include "synod/apps/store/import/source_probes.hpp"

#include <cstdlib>
#include <utility>

namespace synod::ctl {

source_monitor::source_monitor(redis_client& source, std::optional<uint32_t> only)
  : source_{source}, only_{only}, info_{source.require({"INFO", "all"}).text} {
  constexpr double min_version = 6.2; // for CLIENT PAUSE WRITE
  if (std::strtod(info_field(info_, "redis_version").c_str(), nullptr) < min_version || info_number(info_, "cluster_enabled") != 0
      || !info_field(info_, "synod_ready").empty())
    throw import_failure{"--follow needs Redis 6.2 or later as the source, and no Redis Cluster"};
  check();
}

void source_monitor::check() {
  auto earlier = std::exchange(info_, source_.require({"INFO", "all"}).text);
  if (info_field(info_, "role") != "master")
    throw import_failure{"the source is a replica; --follow needs the master"};
  if (info_number(info_, "total_commands_processed") < info_number(earlier, "total_commands_processed"))
    throw import_failure{"CONFIG RESETSTAT has reset the source's statistics, which may hide a swap of databases"};
  if (info_field(info_, "cmdstat_swapdb") != info_field(earlier, "cmdstat_swapdb"))
    throw import_failure{"SWAPDB has swapped databases of the source"};
  if (has_functions(source_, info_).value_or(false)) // The start of the import has reported a refusal.
    throw import_failure{"the source has functions, which Synod lacks"};
  check_databases();
}

void source_monitor::check_databases() {
  for (auto& [number, summary] : databases_in(info_)) {
    if (!follows(number))
      continue;
    if (number >= synod_databases)
      throw import_failure{"the source uses database " + std::to_string(number) + ", but Synod has only the databases 0 to 15"};
    if (!summary.unsupported.empty())
      throw import_failure{"the source uses " + summary.unsupported + ", which Synod lacks"};
    databases_.insert(number);
  }
}

bool source_monitor::is_source(redis_client& connection) const {
  return info_field(connection.require({"INFO", "server"}).text, "run_id") == info_field(info_, "run_id");
}

bool source_monitor::has_replicas() const {
  return info_number(info_, "connected_slaves") > 0;
}

} // namespace synod::ctl
