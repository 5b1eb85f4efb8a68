// The table of the key-value state machine's commands.
#pragma once

#include "synod/actors/redis/store/entry.hpp"
#include "synod/actors/role/command_table.hpp"

#include <chrono>

namespace synod::key_value {

class machine;

/// From this version on, `machine::limits::store_bytes` is replicated state, which CONFIG SET changes.
constexpr uint16_t version_with_config = 2;
/// This version adds collections, databases, events, the work limit and snapshot format 3. It counts the index of deadlines in
/// the store's size, removes fewer expired keys in a batch, and computes INCRBYFLOAT in software.
constexpr uint16_t version_with_collections = 3;
/// This version adds scripts and snapshot format 4.
constexpr uint16_t version_with_scripts = 4;

constexpr size_t database_count = 16;

/// The settings of CONFIG that are replicated state.
constexpr std::string_view decided_setting_names[] = {"maxmemory", "notify-keyspace-events", "synod-change-feed",
                                                      "synod-script-limit"};

/// The keys and the timeout of a blocking command. The views refer to the command's arguments.
struct wait_condition {
  arguments keys;
  value_type type;
  std::chrono::milliseconds timeout;       ///< 0 means none
  std::optional<std::string_view> group{}; ///< of XREADGROUP
};

/// A command's description and the function that performs it. A function may throw `refusal` before its first change.
///
/// A row without functions is the parent of subcommands, such as "xgroup|create", or is one of the prefixes below.
struct command {
  command_spec spec;
  void (*apply)(machine&, arguments, reply) = nullptr;       ///< set for writes
  void (*query)(const machine&, arguments, reply) = nullptr; ///< set for reads
  bool grows = false;                                        ///< refused when the store is full
  /// Set for a blocking command. The state machine never blocks: it returns nil or the null array, and the gateway tries again.
  /// Returns `nullopt` if the command does not wait with these arguments. Throws `refusal` if they are invalid.
  std::optional<wait_condition> (*waits)(arguments) = nullptr;
  bool is_scripting = false; ///< needs the right to use scripts, and is not allowed in one
};

/// Returns all commands, of all versions.
const command_table<command>& all_commands();

/// Commands that only gateways send.
namespace for_gateways {

/// `gateway|select DATABASE COMMAND...` performs the command in another database than 0.
constexpr const char* select = "gateway|select";
/// `gateway|attempt DATABASE COMMAND...` does the same for the first attempt of a blocking command. An XREAD without a result
/// returns its ids in one bulk string, separated by spaces, with each `$` resolved.
constexpr const char* attempt = "gateway|attempt";
/// `gateway|retry DATABASE COMMAND...` is a later attempt, for which a key of another type counts as empty.
constexpr const char* retry = "gateway|retry";
/// `gateway|restrict DATABASE RIGHTS COMMAND...` runs a script for a user who lacks a right. RIGHTS is "r", "w" or empty.
constexpr const char* restrict = "gateway|restrict";
/// `gateway|subscribers NODE START [KIND NAME COUNT]...` calls `subscriber_counts::report`, and returns its result.
constexpr const char* subscribers = "gateway|subscribers";

/// Returns the name under which `state_machine::version` finds a key of a database. Most keys of database 0 keep their name.
std::string versioned_name(size_t database, std::string_view key);

} // namespace for_gateways

} // namespace synod::key_value
