// The key-value state machine: Redis's data types and commands.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/machine/self_raising.hpp"
#include "synod/apps/store/changes/key_changes.hpp"
#include "synod/apps/store/changes/subscriber_counts.hpp"
#include "synod/apps/store/state/command.hpp"
#include "synod/apps/store/state/limit_warning.hpp"
#include "synod/apps/store/state/receipt_table.hpp"
#include "synod/apps/store/state/script_cache.hpp"
#include "synod/apps/store/state/store.hpp"
#include "synod/apps/store/state/store_transaction.hpp"
#include "synod/apps/store/state/work_budget.hpp"

namespace synod::redis {

namespace scripts {
class interpreter;
}

/// Advances `state`, and returns the next number of SplitMix64. Consecutive states give unrelated results.
uint64_t next_mixed(uint64_t& state);

/// The built-in state machine, with Redis 7's commands, replies and error texts. Dispatches each command to a function of
/// commands/, which works on the selected database through the second half of this interface.
///
/// Bounds: `limits`, a `work_budget` for each command or transaction, and a fixed number of expired keys in each batch.
class machine : public state_machine,
                public machine_transactions,
                public machine_expiry,
                public machine_work,
                public machine_limits,
                public machine_hashing,
                public self_raising,
                private store::listener {
public:
  using limits = store_limits;

  /// From this version on, scripts pay for all their loops and buffers, and a wake-up names its key.
  static constexpr uint16_t hardened_version = 3;
  /// The version of release 1.2.
  static constexpr uint16_t safe_defaults_version = 4;

  /// Each command also removes as many expired keys as it has added deadlines, so that removal keeps up with any load.
  static constexpr auto& expiries_per_batch = shrinkable<"store: expiries per batch", 256, 1, affects::results>();

  /// `seed` affects only the random choices of queries. A command that is decided in a slot makes the same choice on all
  /// replicas.
  machine(limits bounds, uint64_t seed) : first_limits_{bounds}, limits_{bounds}, random_{seed} {}

  // -- state_machine

  machine_traits traits() override;
  void apply(arguments command, reply result, context& at) override;
  void query(arguments command, reply result, const context& at) const override;
  void snapshot(const chunk_writer& write) const override;
  void restore(const chunk_reader& read, uint16_t version) override;
  std::unique_ptr<snapshot_source> begin_snapshot() override;
  void begin_batch(context& at) override;
  void describe(status_entries& to) const override;

  // -- the optional interfaces

  std::optional<std::string> begin_transaction(const operation& transaction) override;
  std::optional<std::string> end_transaction() override;
  uint64_t version(std::string_view name) const override;
  std::string raise_risk() const override;
  std::string changes_of(uint16_t version) const override;

  std::optional<int64_t> next_deadline() const override;
  void end_session(uint64_t id, std::optional<uint64_t> successor, context& at) override;

  uint64_t work() const override { return budget_.total(); }
  void prefetch(std::span<const arguments> commands) const override;
  bool background_step() override;

  bool is_full() const override { return bytes() > limits_.store_bytes; }
  memory_demand memory() const override;
  std::map<std::string, int64_t> changeable_options() const override;
  void fit_into(uint64_t memory_bytes) override;

  void use_hash_key(hash_key key) override;

  // -- for commands

  int64_t now() const { return now_; }
  uint64_t slot() const { return batch_.slot; }
  uint64_t session() const { return session_; }
  uint16_t version_in_use() const { return version_in_use_; }
  bool is_hardened() const { return version_in_use_ >= hardened_version; }
  bool has_safe_defaults() const { return version_in_use_ >= safe_defaults_version; }
  const limits& bounds() const { return limits_; }
  limits& bounds() { return limits_; }
  /// Throws `refusal` if a value or element must not have this size.
  void check_value_size(size_t bytes) const {
    if (bytes > limits_.max_value_bytes())
      refuse_at_limit("ERR string exceeds maximum allowed size (proto-max-bulk-len)");
  }
  /// Returns the size that counts towards the store's limit.
  size_t bytes() const;
  /// Returns whether the current command must not add data. A transaction is checked only once, at its start. So is a script.
  bool refuses_growth() const { return !transaction_ && attempt_ != attempt_kind::retry && is_full(); }
  work_budget& budget() const { return budget_; }

  /// Returns the selected database. Each command starts with database 0, or with the one that its gateway has named.
  store& data() { return database(selected_); }
  const store& data() const { return database(selected_); }
  size_t selected() const { return selected_; }
  void select(size_t index) const { selected_ = index; }
  /// Returns the indexes of the databases that have ever changed, in ascending order.
  std::vector<size_t> used_databases() const;
  /// Creates the database at its first use, because an empty one takes almost a megabyte.
  store& database(size_t index) const { return databases_[index] ? *databases_[index] : create_database(index); }
  /// Calls `use` with each database that exists on this replica.
  void for_each_database(auto use) const {
    for (auto& created : std::span{databases_}.first(database_end_))
      if (created)
        use(*created);
  }
  /// Frees about this many allocations of deleted data. Returns whether more remain.
  bool free_garbage(size_t allocations);
  /// Like `free_garbage`, but counts the work, and pauses a transaction or long command.
  void free_garbage_in_steps(uint64_t allocations);

  /// Returns the entry, or null if the key is absent. Throws `refusal` if the key has another type.
  const entry* find(std::string_view key, value_type type) const;
  /// Like `find`, for a collection. The tree is empty if the key is absent.
  const tree& items(std::string_view key, value_type type) const;

  enum class attempt_kind : uint8_t { none, first, retry };
  /// Returns whether a gateway has sent the command for a client that waits.
  attempt_kind attempt() const { return attempt_; }

  /// Reports a change of a key in the selected database.
  void notify(change_class kind, std::string_view action, std::string_view key) {
    if (changes_.is_observed())
      report(kind, action, key);
  }
  key_changes& changes() { return changes_; }
  const key_changes& changes() const { return changes_; }
  subscriber_counts& subscribers() { return subscribers_; }
  const subscriber_counts& subscribers() const { return subscribers_; }
  receipt_table& receipts() const { return receipts_; }

  /// Logs `text` with the current user. Within a script or transaction, the line waits for the commit.
  void warn(std::string text);

  /// Returns a random number below `limit`, which must not be 0.
  size_t random_below(size_t limit) const;

  // -- for scripts

  store_transaction& transaction() { return *transaction_; }
  script_cache& known_scripts() { return known_scripts_; }
  const script_cache& known_scripts() const { return known_scripts_; }
  /// Returns the place of this replica's interpreter, which the first script fills.
  std::shared_ptr<scripts::interpreter>& interpreter() { return interpreter_; }

  /// Returns the log time until which the `work_budget` of writes is restricted, or `nullopt` if it is not.
  std::optional<int64_t> busy_until() const { return busy_until_; }
  void restore_busy_until(int64_t time) { busy_until_ = time; }
  /// Ends the restriction that the previous limits have caused, and the warning about the changed one.
  void on_new_limit(limit_warning::limit changed) {
    busy_until_.reset();
    limit_warning_.clear(changed);
  }

  /// Returns the user that the gateway has put into the current command.
  const caller_view& caller() const { return caller_; }
  /// Performs a command in the selected database, even in a full store. Aborts the transaction at a limit.
  void perform_in_transaction(const command& found, arguments args, reply result);

private:
  store& create_database(size_t index) const;
  size_t remove_expired(size_t max_keys);
  std::optional<std::string> finish_transaction();
  const command& resolve(arguments& args) const;
  void with_budget_of(const command& found, limit_use& used, auto perform) const;
  void restrict_after_failure(const std::string& call, const limit_use& used);
  void perform_alone(const command& found, arguments args, reply result);
  void perform_whole(const command& found, arguments args, reply result);
  void perform(const command& found, arguments args, reply result);
  void read(const command& found, arguments args, reply result) const;
  void report(change_class kind, std::string_view action, std::string_view key);
  void on_added(const entry& stored, bool is_new) override;
  void on_removed(const entry& stored, bool has_expired) override;

  limits first_limits_; // from the options

  // Replicated state.
  mutable std::array<std::unique_ptr<store>, database_count> databases_;
  mutable size_t database_end_ = 0; // after the last database that exists
  hash_key hash_key_;
  limits limits_;
  key_changes changes_;
  subscriber_counts subscribers_;
  mutable receipt_table receipts_;
  script_cache known_scripts_;
  std::optional<int64_t> busy_until_;
  int64_t now_ = 0;
  uint16_t version_in_use_ = 1;

  // The current batch and command.
  context batch_;
  uint64_t session_ = 0;
  uint64_t decided_seed_ = 0;                    // differs from command to command, and is the same at every replica
  std::optional<store_transaction> transaction_; // also for a single script
  mutable size_t selected_ = 0;
  mutable attempt_kind attempt_ = attempt_kind::none;
  mutable caller_view caller_;
  mutable work_budget budget_;
  mutable uint64_t random_;

  mutable store::lookup_counts read_lookups_; // of the reads that this replica has answered
  mutable limit_warning limit_warning_;
  std::shared_ptr<scripts::interpreter> interpreter_;
};

} // namespace synod::redis
