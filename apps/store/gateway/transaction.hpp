// A connection's transaction: MULTI to EXEC, and the keys that it depends on.
#pragma once

#include "synod/apps/store/gateway/gateway_commands.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

namespace synod {

/// Returns the size of the arguments, plus 32 bytes for each.
size_t counted_bytes(arguments list);

/// Stores the commands between MULTI and EXEC, and the versions of watched keys. Builds the reply to EXEC from the replies of the
/// state machine and of the gateway's local commands.
///
/// Bound: queued arguments and watched keys share `limit_bytes`; each counts as its size plus 32 bytes. After the limit was
/// exceeded, EXEC performs nothing. The same holds for more than `max_reports` commands such as INFO, each of which takes
/// the gateway far more time than another command.
class transaction {
public:
  /// A version that no key has. A failed WATCH records it, so that EXEC performs nothing.
  static constexpr uint64_t no_version = UINT64_MAX;

  static constexpr size_t max_reports = 100;

  struct queued {
    std::vector<std::string> args;
    const gateway_command* command;

    /// Returns whether the gateway answers the command without the state machine.
    bool local() const { return command->how == gateway_command::kind::local; }
  };

  explicit transaction(size_t limit_bytes) : limit_bytes_{limit_bytes} {}

  /// Returns true between MULTI and EXEC.
  bool open() const { return open_; }
  /// Returns whether a command could not be queued, so that EXEC must abort.
  bool failed() const { return failed_; }
  /// Returns whether a WATCH or an EXEC with `has_gateway_commands` is in flight. Later commands must wait for its reply.
  bool waits() const { return executing_ || !watching_.empty(); }

  /// Opens the transaction (MULTI). Returns false if it is already open.
  bool begin();
  /// Marks an open transaction as failed. Does nothing outside MULTI.
  void fail() { failed_ |= open_; }
  /// Queues a command. Returns false and fails the transaction if the limit is exceeded.
  bool queue(arguments args, const gateway_command& command);
  /// Notes a queued SELECT, which applies to the commands after it.
  void select(size_t database) { database_ = database; }
  /// Returns the database of the last queued SELECT, or `nullopt`.
  std::optional<size_t> database() const { return database_; }
  /// Closes the transaction and clears the queue and the watched keys.
  void discard();

  bool watch_fits_limit(arguments keys) const;
  /// Notes that WATCH has requested the versions of these keys.
  void begin_watch(arguments keys);
  /// Records the requested versions, which are in the order of the keys.
  void watched(schema::Reply::Reader versions);
  /// Notes that the request for versions failed. The next EXEC performs nothing.
  void watch_failed();
  /// The same for a WATCH that failed before `begin_watch`.
  void watch_failed(arguments keys);
  void unwatch();

  // For EXEC.
  const std::vector<queued>& commands() const { return queue_; }
  const std::map<std::string, uint64_t, std::less<>>& watched() const { return watched_; }
  /// Returns whether the gateway answers a queued command at least in part. Such a command can change the connection.
  bool has_gateway_commands() const;
  /// Notes that such an EXEC was submitted. Closes the transaction, but keeps its commands for `write_reply`.
  void begin_execution();
  /// Writes the reply to a command that the gateway answers at least in part. Returns the RESP version for the following replies.
  using local_replier = std::function<int(const queued& command, schema::Reply::Reader machine_reply)>;
  /// Writes the reply to EXEC: the state machine's replies and those of `write_local`, in the order of the commands.
  void write_reply(schema::Reply::Reader reply, resp::writer out, const local_replier& write_local) const;
  void end_execution();

  size_t limit_bytes() const { return limit_bytes_; }
  bool has_too_many_reports() const { return reports_ > max_reports; }
  size_t queued_bytes() const { return queued_bytes_; }
  size_t watched_bytes() const { return watched_bytes_; }
  /// Returns an estimate of the memory for the queued commands and the watched keys.
  size_t held_bytes() const {
    constexpr size_t overhead_bytes = 64;
    return (queue_.empty() ? 0 : queued_bytes_) + local_bytes_ + watched_bytes_
           + (queue_.size() + watched_.size()) * overhead_bytes;
  }

private:
  void watch(std::string_view key, uint64_t version);

  size_t limit_bytes_;
  bool open_ = false;
  bool failed_ = false;
  std::vector<queued> queue_;
  size_t queued_bytes_ = 0;
  size_t reports_ = 0;
  std::optional<size_t> database_;
  std::map<std::string, uint64_t, std::less<>> watched_;
  size_t watched_bytes_ = 0;
  std::vector<std::string> watching_; // keys of the WATCH in flight
  bool executing_ = false;
  std::vector<queued> executed_; // commands of the EXEC in flight
  size_t local_bytes_ = 0;       // of those that the gateway answers itself; the session counts the others
};

} // namespace synod
