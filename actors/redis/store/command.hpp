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

/// A command's description and the function that performs it. A function may throw `refusal` before its first change.
///
/// A row without functions is the parent of subcommands, such as "xgroup|create", or is a prefix in `for_gateways`.
struct command {
  command_spec spec;
  void (*apply)(machine&, arguments, reply) = nullptr;       ///< set for writes
  void (*query)(const machine&, arguments, reply) = nullptr; ///< set for reads
  bool grows = false;                                        ///< refused when the store is full
  wait_function waits = nullptr;                             ///< set for a blocking command
  bool is_scripting = false;                                 ///< needs the right to use scripts, and is not allowed in one
};

/// Returns all commands, of all versions.
const command_table<command>& all_commands();

} // namespace synod::key_value
