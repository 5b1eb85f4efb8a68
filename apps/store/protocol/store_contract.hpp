// The names and types that the gateway and the store share. A program can therefore have a gateway without the store.
#pragma once

#include "synod/actors/role/machine/state_machine.hpp"

#include <chrono>

namespace synod {
struct login;
} // namespace synod

namespace synod::redis {

/// The numbers are part of snapshots and notifications.
enum class value_type : uint8_t { string, list, set, sorted_set, hash, stream };

/// The error reply of a command. A command may throw it only before its first change.
struct refusal {
  std::string text;
  bool is_at_limit = false;
};

[[noreturn]] inline void refuse(std::string text) {
  throw refusal{std::move(text)};
}

/// Refuses a command because of a limit. A script or transaction with this command is undone as a whole.
[[noreturn]] inline void refuse_at_limit(std::string text) {
  throw refusal{std::move(text), true};
}

/// The name under which XREAD, XRANGE, XREVRANGE and XLEN find the change feed, in every database.
constexpr std::string_view change_feed_key = "__synod_changes__";

constexpr size_t database_count = 16;

/// The settings of CONFIG that are replicated state.
constexpr std::string_view decided_setting_names[] = {"maxmemory",          "notify-keyspace-events", "synod-change-feed",
                                                      "synod-script-limit", "synod-script-memory",    "synod-receipt-keys",
                                                      "proto-max-bulk-len"};

/// Returns whether glob patterns have a comma that no backslash precedes.
bool has_unescaped_comma(std::string_view patterns);

/// The keys and the timeout of a blocking command. The views refer to the command's arguments.
struct wait_condition {
  arguments keys;
  value_type type;
  std::chrono::milliseconds timeout;       ///< 0 means none
  std::optional<std::string_view> group{}; ///< of XREADGROUP
};

/// The store never blocks: it returns nil or the null array, and the gateway tries again. This function returns what the command
/// waits for, or `nullopt` if it does not wait with these arguments. Throws `refusal` if they are invalid.
using wait_function = std::optional<wait_condition> (*)(arguments);

/// The `command_spec::extension` of the store's commands.
struct gateway_traits {
  wait_function waits; ///< null unless the command can block
  bool is_scripting;   ///< needs the right to use scripts
  bool has_subcommands;
  bool needs_caller = false; ///< a gateway with users sends the command within `for_gateways::restrict`
};

/// The user of a command. Replicas cannot look the rights up, because users files differ between hosts.
///
/// The text has up to three parts, as in "rw,-flushall,-flushdb,@anna": the rights to read and to write, the denied commands, and
/// the name. The name comes last, because it may contain commas.
class caller_view {
public:
  /// Describes a client of a cluster without users.
  caller_view() = default;
  /// `text` must outlive this object.
  explicit caller_view(std::string_view text);
  static std::string text_of(const login& user);

  bool may_read() const { return rights_.starts_with('r'); }
  bool may_write() const { return rights_.ends_with('w'); }
  /// Returns whether the command is denied, or the parent of a subcommand such as "xgroup|destroy". Ignores the case.
  bool denies(std::string_view command) const;
  std::string_view user() const { return user_; }

private:
  std::string_view rights_ = "rw";
  std::string_view denied_; // each name follows ",-"
  std::string_view user_ = "default";
};

/// Returns the SHA-1 of `text` in hexadecimal digits, which is the name of a script.
std::string sha1_of(std::string_view text);

/// Commands that only gateways send.
namespace for_gateways {

/// `gateway|select DATABASE COMMAND...` performs the command in another database than 0.
constexpr const char* select = "gateway|select";
/// `gateway|attempt DATABASE COMMAND...` does the same for the first attempt of a blocking command. An XREAD without a result
/// returns its ids in one bulk string, separated by spaces, with each `$` resolved.
constexpr const char* attempt = "gateway|attempt";
/// `gateway|retry DATABASE COMMAND...` is a later attempt, for which a key of another type counts as empty.
constexpr const char* retry = "gateway|retry";
/// `gateway|restrict DATABASE CALLER COMMAND...` performs the command for a user. CALLER is the text of a `caller_view`.
constexpr const char* restrict = "gateway|restrict";
/// `gateway|subscribers NODE START [KIND NAME COUNT]...` calls `subscriber_counts::report`, and returns its result.
constexpr const char* subscribers = "gateway|subscribers";
/// `gateway|pop NUMBER COMMAND...` is the command within an attempt of a blocking pop. If the store keeps the elements as the
/// session's receipt NUMBER, the reply is an array of the usual reply and a checksum. A nil follows unless they are jobs.
constexpr const char* pop = "gateway|pop";
/// `gateway|recover NUMBER COMMAND...` repeats a `pop` whose reply was lost. It fails if that may have lost an element.
constexpr const char* recover = "gateway|recover";
/// `gateway|settle [NUMBER CHECKSUM]...` removes receipts, and ignores unknown ones. The element's checksum confirms a receipt.
/// Any other value returns the element to its key.
constexpr const char* settle = "gateway|settle";
/// No element has this checksum.
constexpr int64_t no_checksum = -1;

/// Returns whether `pop` accepts this command in every version of the store. Requires the name in lower case.
constexpr bool has_receipt_in_all_versions(std::string_view name) {
  return name == "blpop" || name == "brpop";
}
/// Returns whether `pop` accepts this command from version 4 on. Earlier versions reply with `errors::syntax` to the added ones.
constexpr bool is_blocking_pop(std::string_view name) {
  return has_receipt_in_all_versions(name) || name == "blmpop" || name == "bzpopmin" || name == "bzpopmax" || name == "bzmpop";
}

/// Removes the above prefixes, for `machine_traits::unwrap`.
unwrapped_command unwrap(arguments command);

/// Returns the name under which `machine_transactions::version` finds a key of a database. Most keys of database 0 keep their
/// name.
std::string versioned_name(size_t database, std::string_view key);
/// Reverses `versioned_name`: returns the database and the key.
std::pair<size_t, std::string_view> split_versioned_name(std::string_view name);

} // namespace for_gateways

} // namespace synod::redis
