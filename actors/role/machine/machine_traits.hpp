// The constant facts about a state machine, and its optional interfaces.
#pragma once

#include "synod/actors/role/machine/machine_context.hpp"
#include "synod/actors/role/machine/machine_storage.hpp"
#include "synod/actors/role/machine/state_preview.hpp"
#include "synod/messages/hash_key.hpp"
#include "synod/messages/operations.hpp"
#include "synod/messages/versions.hpp"

#include <any>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace synod {

/// Describes a command, so that gateways and replicas can validate and route it.
struct command_spec {
  enum kind : uint8_t {
    read,  ///< changes nothing: answered by `query`, takes no slot
    write, ///< decided in a slot, then performed by `apply`
    timed, ///< changes nothing, but needs the current log time: decided like a write
  };
  const char* name; ///< in lower case
  int arity;        ///< number of arguments, including the name; -N means at least N
  kind access;
  int first_key = 0; ///< index of the first key argument; 0 if there is none
  int last_key = 0;  ///< index of the last key argument; negative counts from the end
  int key_step = 0;  ///< distance between key arguments
  /// The version of the state machine that introduced the command. Replicas refuse the command while an earlier version is in
  /// use. After a release, `name`, `arity`, `access` and `since` must never change.
  uint16_t since = 1;
  /// Optional: one line that describes the arguments. Nodes refuse each other if it differs. A node also refuses to start if a
  /// write with a shape has changed or is missing, because its log may contain that command.
  const char* shape = nullptr;
  /// Optional: further facts for roles that know this state machine. The store describes its blocking commands to gateways here.
  const std::any* extension = nullptr;

  /// Returns whether `arity` allows this number of arguments, including the name.
  bool accepts_count(size_t arguments) const {
    auto count = static_cast<int>(arguments);
    return arity >= 0 ? count == arity : count >= -arity;
  }
};

/// For WATCH, and for transactions that fail as a whole. Without this interface, a transaction simply performs its commands in
/// a row, and gateways refuse WATCH.
class machine_transactions {
public:
  /// Called before the commands of a transaction. Returns an error reply, so that none of them is performed, or `nullopt`.
  virtual std::optional<std::string> begin_transaction(const operation& transaction) = 0;
  /// Called after the commands. Returns `nullopt`, or undoes their changes and returns an error that replaces their replies.
  virtual std::optional<std::string> end_transaction() = 0;
  /// Returns a number that changes whenever the key changes, even if the key is created and deleted again.
  virtual uint64_t version(std::string_view key) const = 0;

protected:
  ~machine_transactions() = default;
};

/// For data that ends with a time or with a session.
class machine_expiry {
public:
  /// Returns the next log time at which `begin_batch` must run even without commands, or `nullopt` if there is none. Queries that
  /// start more than 100 ms after that time wait for the batch.
  virtual std::optional<int64_t> next_deadline() const = 0;
  /// Called within a batch when a session was closed or has expired. `successor` is set if the same client has replaced it. May
  /// change the state, and must not throw. A log that is restored from survivors has all commands in one session.
  virtual void end_session(uint64_t id, std::optional<uint64_t> successor, machine_context& at) = 0;

protected:
  ~machine_expiry() = default;
};

/// For a state machine that is tuned for speed. Without this interface, the replica measures the time of each command.
class machine_work {
public:
  static constexpr uint64_t work_per_turn = 4'000'000;
  static constexpr size_t max_prefetched = 16;

  /// Returns the total work of this object's commands and queries. A unit is about a nanosecond. The replica lets other actors
  /// run after `work_per_turn` units, even within a batch, and waits for up to 62 ms after a very long command. It also takes
  /// snapshots by work, which limits the time of a replay. The result need not be equal on all replicas. While it is 0, the
  /// replica measures the time of each command and query instead.
  virtual uint64_t work() const = 0;
  /// Announces up to `max_prefetched` commands that will probably run next, in order, excluding those in transactions. An
  /// override can prefetch their data, so that cache misses overlap. It must not throw or change the state. The commands are not
  /// validated: one may be empty, or may never run.
  virtual void prefetch(std::span<const arguments> commands) const = 0;
  /// Takes one step of about a millisecond of postponed work, such as freeing a deleted value. Returns whether more work remains.
  /// The replica calls this after commands, until it returns false. Steps differ between replicas, so they must not change any
  /// reply or snapshot.
  virtual bool background_step() = 0;

protected:
  ~machine_work() = default;
};

/// The memory that a state machine uses and may use. Replicas compare it with the limit of their process.
struct memory_demand {
  /// The part of its memory that a replica can fill with data. Buffers, snapshots in progress and scripts need the rest.
  static constexpr unsigned data_percent = 50;

  /// A replicated setting that limits memory.
  struct setting {
    std::string name;
    uint64_t bytes;
    unsigned max_percent; ///< a value above this part of a replica's memory causes a warning
  };

  std::optional<uint64_t> data_bytes; ///< if unknown, the size of the latest snapshot counts
  std::vector<setting> settings;
};

/// For a state machine that limits its size.
class machine_limits {
public:
  /// Returns whether commands that add data are refused now. Nodes then report the problem `store-full`, and are not ready for
  /// writes.
  virtual bool is_full() const = 0;
  /// Returns the figures for the problem `memory-low` and for warnings. Called every second, also during a `pause`.
  virtual memory_demand memory() const = 0;
  /// Returns the present values of the options that commands can change (`option_spec::is_first_value`). The replica logs those
  /// that differ from the cluster file.
  virtual std::map<std::string, int64_t> changeable_options() const = 0;
  /// Returns why commands that work now might exceed a limit under the newest version of the rules, or an empty text. After such
  /// a report, the version rises only with synod-ctl raise-version.
  virtual std::string raise_risk() const { return {}; }
  /// Passes the memory of the smallest voting replica, after `begin_batch`, while a restored cluster gets its members. The call
  /// is equal on all replicas, and may be repeated. An override can adapt the limits that no operator has set. Must not throw.
  virtual void fit_into(uint64_t /*memory_bytes*/) {}

protected:
  ~machine_limits() = default;
};

/// For a state machine whose results depend on the hashes of keys that clients choose, such as the order of a scan.
class machine_hashing {
public:
  /// Passes the cluster's key to a state machine without data: before `restore`, or before the first batch. A cluster has a key
  /// only if it has started under rules 2, with this interface or from a backup. Otherwise this function is never called.
  virtual void use_hash_key(hash_key key) = 0;

protected:
  ~machine_hashing() = default;
};

/// A command without the words that a gateway has put before it. All views refer to the arguments of the whole command.
struct unwrapped_command {
  arguments words;             ///< empty only if the whole command is
  std::string_view database{}; ///< empty for the default one
  std::string_view user{};     ///< empty if it is unknown
};

/// Describes a state machine. Only `commands` is required. Everything must stay valid and unchanged while the state machine
/// lives. To offer an optional interface, derive from it too, and set its pointer to `this`.
struct machine_traits {
  std::span<const command_spec> commands{};
  /// The versions that this release can perform. Set it for a version that changes behaviour without adding a command.
  std::optional<version_range> versions{};
  /// Describes the types of a `machine`, which nodes compare with each other and with their data. Otherwise empty.
  std::string layout{};
  /// The size of the latest notifications that are part of the replicated state, so that subscribers can resume. Each
  /// notification counts with 24 further bytes. Must be equal on all replicas.
  size_t kept_notification_bytes = 0;
  /// Replicas compare their states only if this number is equal. Change it if equal states get other digests than in the previous
  /// release.
  uint32_t snapshot_format = 1;
  /// Each argument whose size is a multiple of 8 also starts at such an address, as a Cap'n Proto message must. The replica
  /// copies arguments to achieve that.
  bool needs_aligned_arguments = true;
  /// While `snapshot_source::delays_writes` is true, only `apply` must wait, and does so itself. Otherwise whole batches wait.
  bool snapshots_may_delay_writes = false;
  /// Calls may wait, for example for a disk. They then run in a thread of their own, while the node keeps voting and proposing.
  /// This costs two wake-ups for each batch. Excludes `snapshots_may_delay_writes`, and all interfaces below except `storage`.
  bool may_block = false;
  /// A cluster without a `hash_key` gets one with its first batch of rules 3, for `machine_context::secret`. Excludes `hashing`,
  /// whose key must never change.
  bool needs_secret = false;
  storage_engine engine{};     ///< only with `storage`
  unsigned reader_threads = 0; ///< for slow queries; needs `machine_storage::open_reader`

  machine_storage* storage = nullptr; ///< implies `may_block`
  machine_transactions* transactions = nullptr;
  machine_expiry* expiry = nullptr;
  machine_work* work = nullptr;
  machine_limits* limits = nullptr;
  const state_preview* preview = nullptr;
  machine_hashing* hashing = nullptr;
  /// For logs and reports, if gateways wrap the commands of their clients. The command is not validated. A wrapping command must
  /// have no `first_key`.
  unwrapped_command (*unwrap)(arguments command) = nullptr;
  /// `begin_batch` may call `machine_context::pause`. It then runs after the `end_session` of that batch's expired sessions.
  bool pauses_in_begin_batch = false;
  /// If not 0, a serving cluster has a batch at least this often while `expiry` has a deadline. A much longer time between two
  /// batches then shows an outage.
  int64_t max_batch_interval_ms = 0;

  bool is_blocking() const { return may_block || storage; }
  /// Returns `versions`, or else the range from 1 to the highest `command_spec::since`.
  version_range supported_versions() const;
};

} // namespace synod
