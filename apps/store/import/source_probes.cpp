#include "synod/apps/store/import/source_probes.hpp"

#include "synod/apps/store/import/server_info.hpp"

#include <algorithm>
#include <thread>

namespace synod::ctl {

namespace {

bool is_synod(const std::string& info) {
  return !info_field(info, "synod_ready").empty();
}

/// Returns the text between each `prefix` at the start of a line and the next `end`.
std::vector<std::string> names_after(const std::string& info, const std::string& prefix, char end) {
  std::vector<std::string> names;
  auto label = "\n" + prefix;
  for (auto at = info.find(label); at != info.npos; at = info.find(label, at)) {
    at += label.size();
    names.push_back(info.substr(at, info.find(end, at) - at));
  }
  return names;
}

bool has_only_keys(redis_client& source, const std::string& module) {
  constexpr std::string_view with_only_keys[] = {"lua", "vectorset", "bf", "timeseries", "ReJSON", "json"};
  return std::ranges::contains(with_only_keys, module)
         || (module == "search" && info_field(source.call({"INFO", "everything"}).text, "search_number_of_indexes") == "0");
}

/// Returns whether the statistics show a call of a write command, or `nullopt` if they are missing or were reset.
std::optional<bool> has_called_writes(redis_client& source, const std::string& before, const std::string& after) {
  auto commands = names_after(after, "cmdstat_", ':');
  if (commands.empty() || info_number(after, "total_commands_processed") <= info_number(before, "total_commands_processed"))
    return std::nullopt;
  auto calls_in = [](const std::string& statistics) { return statistics.substr(0, statistics.find(',')); };
  for (auto& name : commands) {
    if (calls_in(info_field(before, "cmdstat_" + name)) == calls_in(info_field(after, "cmdstat_" + name)))
      continue;
    auto described = source.call({"COMMAND", "INFO", name});
    if (described.elements.empty() || described[0].is_nil)
      return std::nullopt;
    if (std::ranges::contains(described[0][2].elements, "write", &redis_reply::text))
      return true;
  }
  return false;
}

/// Returns `nullopt` if the source does not reveal it.
std::optional<bool> has_changed(redis_client& source, const std::string& before, const std::string& after) {
  auto differs = [&](const char* field) { return info_field(before, field) != info_field(after, field); };
  auto* count = is_synod(before) ? "synod_changes" : "rdb_changes_since_last_save";
  if (info_field(before, count).empty() || differs("run_id") || differs("cmdstat_config|resetstat"))
    return std::nullopt;
  if (is_synod(before))
    return differs(count);
  // A save resets the count. The statistics are only the second choice, because they also count writes without an effect.
  auto has_saved = differs("rdb_last_save_time") || differs("rdb_saves") || differs("rdb_bgsave_in_progress");
  return has_saved ? has_called_writes(source, before, after) : differs(count);
}

/// An idle master sends a PING through the link, by default every ten seconds. Returns false if nothing arrives in time.
bool await_master(redis_client& source, std::chrono::seconds timeout) {
  constexpr std::chrono::milliseconds interval{200};
  auto offset = [&] { return info_field(source.require({"INFO", "replication"}).text, "slave_repl_offset"); };
  auto first = offset();
  for (auto deadline = std::chrono::steady_clock::now() + timeout; std::chrono::steady_clock::now() < deadline;) {
    auto has_arrived = offset() != first;
    std::this_thread::sleep_for(interval); // An old PING may precede the writes.
    if (has_arrived)
      return true;
  }
  return false;
}

} // namespace

std::optional<bool> has_functions(redis_client& source, const std::string& info) {
  if (auto count = info_field(info, "number_of_libraries"); !count.empty()) // This needs no right for FUNCTION LIST.
    return count != "0";
  if (is_synod(info))
    return false;
  auto libraries = source.call({"FUNCTION", "LIST"});
  if (libraries.is_error && !libraries.text.starts_with("ERR unknown command"))
    return std::nullopt;
  return !libraries.elements.empty();
}

void report_data_outside_keys(redis_client& source, const std::string& info, import_report& report) {
  if (auto found = has_functions(source, info); !found)
    report.unchecked("whether the source has functions, because it refuses FUNCTION LIST");
  else if (*found)
    report.skip(std::nullopt, "the libraries of FUNCTION LIST, because Synod has no functions");
  for (auto& module : names_after(info, "module:name=", ','))
    if (!has_only_keys(source, module))
      report.unchecked("whether the module " + module + " has data outside of keys, such as indexes");
  if (auto count = info_number(info, "synod_receipts"); count > 0)
    report.skip(std::nullopt,
                std::to_string(count) + " popped elements that may return; stop the workers, and repeat the import");
}

void refuse_sentinels(redis_client& source, const std::string& info, import_report& report) {
  if (is_synod(info))
    return;
  // Each probe needs another right, and a sentinel may lack the right to set its name.
  auto subscribers = source.call({"PUBSUB", "NUMSUB", "__sentinel__:hello"});
  auto clients = source.call({"CLIENT", "LIST", "TYPE", "pubsub"});
  if (subscribers.is_error ? clients.text.contains(" name=sentinel-") : subscribers[1].number() > 0)
    throw import_failure{"the source has sentinels, and a failover would send writes to a server that the import does not see; "
                         "raise down-after-milliseconds on each sentinel, and add --allow-sentinels"};
  if (subscribers.is_error && clients.is_error)
    report.unchecked("whether the source has sentinels, because it refuses PUBSUB NUMSUB and CLIENT LIST");
}

void report_changes(redis_client& source, const std::string& info, std::chrono::seconds timeout, import_report& report) {
  auto is_replica = info_field(info, "role") == "slave" && !is_synod(info);
  if (is_replica) {
    report.announce("waiting for the next message from the source's master");
    if (!await_master(source, timeout))
      report.unchecked("whether the source lags, because its master was silent for --timeout; import from the master");
  }
  if (auto found = has_changed(source, info, source.require({"INFO", "all"}).text); !found)
    report.unchecked("whether the source has changed during the import, because it has no count of changes, or has reset it");
  else if (*found)
    report.skip(std::nullopt,
                std::string{"the changes of the source during the import, so keys may be outdated or missing; stop its writers "
                            "and repeat with --replace --extra-keys=delete, or use --follow"}
                  + (is_replica ? "; a replica counts expired keys as changes, so import from the master" : ""));
}

} // namespace synod::ctl
