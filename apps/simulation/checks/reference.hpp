// An independent computation of the replicated state from the chosen values.
#pragma once

#include "synod/actors/replica/notifications/notification_log.hpp"
#include "synod/actors/replica/state/session_table.hpp"
#include "synod/actors/role/machine/command_table.hpp"
#include "synod/actors/role/machine/machine_handle.hpp"
#include "synod/actors/role/machine/machine_wrapper.hpp"
#include "synod/apps/simulation/checks/interruption_check.hpp"
#include "synod/apps/simulation/plan/random_stream.hpp"
#include "synod/messages/roles.hpp"

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <unordered_map>
#include <vector>

namespace synod::simulation {

/// Returns the running hash `sum` extended by `command`. The hash depends on the order of commands.
uint64_t add_to_sum(uint64_t sum, arguments command);

/// A summary of the commands that a state machine performed for one slot. `sum` is their hash.
struct performed_slot {
  slot_number slot = 0;
  int64_t log_time = 0;
  uint64_t commands = 0;
  uint64_t sum = 0;
  std::vector<std::string> risky{}; ///< the keys of the commands that may fail in place, which the other members exclude

  void add(arguments command);
};

/// Wraps a state machine and reports batches, commands and restores to an observer.
class observed_machine : public machine_wrapper, private machine_work, private machine_storage {
public:
  class observer {
  public:
    virtual ~observer() = default;
    virtual void on_begin_batch(int64_t now, uint64_t slot) = 0;
    virtual void on_apply(arguments command) = 0;
    /// Returns whether this attempt of a risky command must not finish (`interruption_check`).
    virtual bool interrupts(arguments /*command*/) { return false; }
    /// Called before the state machine restores a snapshot.
    virtual void on_restore() = 0;
    virtual void on_query() {}
    virtual void on_begin_snapshot() {}
    virtual void on_commit() {}
    /// Returns work that a command or query should count in addition to its own.
    virtual uint64_t extra_work(arguments /*command*/) { return 0; }
    /// Reports the state machine's own work since the last call.
    virtual void on_work(uint64_t /*units*/) {}
  };

  observed_machine(std::unique_ptr<state_machine> inner, std::shared_ptr<observer> by)
    : machine_wrapper{std::move(inner)}, observer_{std::move(by)} {}

  machine_traits traits() override {
    auto all = machine_wrapper::traits();
    all.work = all.is_blocking() ? nullptr : this;
    all.storage = inner_storage_ ? this : nullptr;
    return all;
  }
  void begin_batch(context& at) override {
    observer_->on_begin_batch(at.now, at.slot);
    machine_wrapper::begin_batch(at);
  }
  void apply(arguments command, reply result, context& at) override {
    auto is_risky = interruption_check::is_risky(command);
    if (is_risky && observer_->interrupts(command)) {
      if (at.attempt) // This throws if the replica stops the write in time.
        machine_wrapper::apply(command, result, at);
      throw std::system_error{std::make_error_code(std::errc::bad_address), "a crash (simulated)"};
    }
    observer_->on_apply(command);
    added_work_ += observer_->extra_work(command);
    if (is_risky) // Even a command without an effect advances the store's random numbers.
      return result.integer(0);
    machine_wrapper::apply(command, result, at);
  }
  void query(arguments command, reply result, const context& at) const override {
    observer_->on_query();
    added_work_ += observer_->extra_work(command);
    machine_wrapper::query(command, result, at);
  }
  std::unique_ptr<snapshot_source> begin_snapshot() override {
    observer_->on_begin_snapshot();
    return machine_wrapper::begin_snapshot();
  }
  void restore(const chunk_reader& read, uint16_t version) override {
    observer_->on_restore();
    machine_wrapper::restore(read, version);
  }

private:
  uint64_t work() const override {
    if (auto before = std::exchange(reported_work_, inner_work_ ? inner_work_->work() : 0); before != reported_work_)
      observer_->on_work(reported_work_ - before);
    return reported_work_ + added_work_;
  }
  void prefetch(std::span<const arguments> commands) const override {
    if (inner_work_)
      inner_work_->prefetch(commands);
  }
  bool background_step() override { return inner_work_ && inner_work_->background_step(); }

  std::string open(const std::filesystem::path& directory) override { return inner_storage_->open(directory); }
  void commit(std::string_view mark) override {
    observer_->on_commit();
    inner_storage_->commit(mark);
  }
  std::unique_ptr<state_machine> open_reader(std::chrono::milliseconds waited) const override {
    return inner_storage_->open_reader(waited);
  }
  void close() override { inner_storage_->close(); }
  std::optional<storage_failure> failure() const override { return inner_storage_->failure(); }
  storage_format* file_format() override { return inner_storage_->file_format(); }

  mutable uint64_t added_work_ = 0;
  mutable uint64_t reported_work_ = 0;
  machine_work* inner_work_ = machine_wrapper::traits().work;          // may be null
  machine_storage* inner_storage_ = machine_wrapper::traits().storage; // likewise
  std::shared_ptr<observer> observer_;
};

/// Returns a hash of the state machine's whole state. Adds the state's size to `bytes`.
uint64_t digest(const state_machine& machine, size_t* bytes = nullptr);
/// Returns a hash of a replica's sessions, including their stored results.
uint64_t digest(const session_table& sessions);

/// Performs the chosen values slot by slot on its own state machine. Replicas are compared with the result. Implements the
/// session rules independently of the replica: exactly once, in cid order, with expiry by log time. Likewise for singletons and
/// notifications.
class reference final : private notification_sink {
public:
  static constexpr slot_number digest_every = 64; ///< slots

  reference(std::unique_ptr<state_machine> machine, std::chrono::milliseconds session_lifetime, const configurations& members,
            uint64_t window);

  /// Performs the value chosen for `slot_out()`.
  void decide(const message<schema::Pvalue>& chosen);

  slot_number slot_out() const { return performed_.size() + 1; }
  int64_t log_time() const { return log_time_; }
  /// Returns the summary of a slot below `slot_out()`.
  const performed_slot& at(slot_number slot) const { return performed_[slot - 1]; }
  /// Returns the digest of the state before `slot`, or `nullopt`. Multiples of `digest_every` have one once they are performed.
  std::optional<uint64_t> digest_at(slot_number slot) const;
  /// Also takes a digest before every other slot while the state is small, so that a report can name the slot of a difference.
  void digest_small_states() { max_small_bytes_ = 16u << 10; }

  /// Returns all notifications so far, in order.
  const std::vector<std::pair<position, std::string>>& notifications() const { return notifications_; }
  /// Returns whether a replica may report the notifications after this position as truncated.
  bool may_be_truncated(const position& after) const;

  struct occurrence {
    uint64_t position = 0; ///< of the first execution among all performed operations, from 1
    int64_t log_time = 0;  ///< of the first execution
    uint64_t times = 0;
    std::vector<std::string> replies;      ///< formatted by `reply_text`; empty without `keep_replies`
    std::optional<std::string> undo_error; ///< of the first execution, if that was a transaction which failed at a limit
  };
  /// If set, gets each performed command with its reply, formatted by `reply_text`.
  std::function<void(arguments command, const std::string& reply)> on_command;
  /// If set, these are called before each transaction, and when the state machine has undone it.
  std::function<void(const synod::operation& transaction)> on_transaction;
  std::function<void(const std::string& error)> on_undone;
  /// If set, this is called after each slot.
  std::function<void()> on_slot;
  /// Records the reply of every operation from now on.
  void keep_replies() { keeps_replies_ = true; }
  /// Returns when and how often the command or transaction with this hash (`add_to_sum` from 0) was performed.
  occurrence find(uint64_t sum) const;
  /// Hides the commands of a session from `find`. A user's role may send the same commands as the simulated clients.
  void ignore_session(uint64_t id) { ignored_sessions_.insert(id); }

  struct session_history {
    std::vector<slot_number> slots; ///< by cid - 1: the slot in which the operation was performed
    slot_number ended_in = UINT64_MAX;
    bool has_expired = false; ///< at the start of slot `ended_in`
    bool was_silent = false;  ///< a replica has closed it
  };
  const session_history& history_of(uint64_t session_id) const;

  /// Returns the reply to a read in the present state, formatted by `reply_text`.
  std::string reply_to(const std::vector<std::string>& command) const;
  /// Evaluates the read `command` in every state from now until `end_read`.
  void begin_read(uint64_t number, std::vector<std::string> command);
  /// Returns all replies that the read has produced since `begin_read`.
  std::set<std::string> end_read(uint64_t number);

  /// Returns the configuration that applies to `slot`, which must be below slot_out + WINDOW.
  const configuration& for_slot(slot_number slot) const { return std::prev(members_.upper_bound(slot))->second; }
  const configuration& latest() const { return members_.rbegin()->second; }
  slot_number latest_from() const { return members_.rbegin()->first; }
  /// Returns all decided configurations, keyed by the first slot to which each applies.
  const std::map<slot_number, configuration>& members() const { return members_; }

  /// Returns the highest version of any chosen batch.
  cluster_version version() const { return version_; }
  bool uses_newest_version() const { return version_.machine == traits().supported_versions().newest; }
  size_t sessions() const { return sessions_.size(); }
  uint64_t commands_failed() const { return commands_failed_; }
  const state_machine& machine() const { return *machine_; }
  const machine_traits& traits() const { return machine_.traits(); }
  /// Gives an empty state machine the state that results if all open sessions end now.
  void copy_without_sessions(state_machine& copy) const;

private:
  struct session {
    uint64_t number = 0; // from the Open request
    uint64_t next_cid = 1;
    int64_t used = 0;
    bool is_fenced = false;
  };

  struct singleton {
    std::string token = "0";
    int64_t renewals = 0;
    bool is_held = false;
  };

  position emit(std::string_view content) override;
  void apply_to_singleton(arguments command);
  void reconfigure(schema::Configuration::Reader members);
  void open(schema::Open::Reader opening, uint64_t id);
  void fence(uint64_t session_id);
  void perform(schema::Commands::Reader commands);
  void apply(const synod::operation& op, uint64_t session_id);
  void apply(arguments command, uint64_t session_id, schema::Reply::Builder output, uint64_t& sum);
  void expire_sessions();
  void close_silent(uint64_t id);
  void end_session(uint64_t id, std::optional<uint64_t> successor = std::nullopt);
  void evaluate_open_reads();

  machine_handle machine_;
  machine_context context_; // of the latest batch
  command_table<> commands_{machine_.traits().commands};
  cluster_version version_;
  engine_choice engine_;
  hash_key hash_key_;
  int64_t session_lifetime_ms_;
  std::map<slot_number, configuration> members_; // by first slot
  uint64_t window_;
  std::vector<performed_slot> performed_;
  performed_slot current_;
  std::map<slot_number, uint64_t> digests_;
  std::map<uint64_t, session> sessions_;
  std::map<uint64_t, session_history> histories_;
  uint64_t commands_failed_ = 0;
  int64_t log_time_ = 0;
  int64_t expired_at_ = 0;
  uint64_t operations_ = 0;
  std::unordered_map<uint64_t, occurrence> occurrences_; // by sum
  std::set<uint64_t> ignored_sessions_;
  bool keeps_replies_ = false;
  size_t max_small_bytes_ = 0;
  size_t state_bytes_ = 0; // at the last digest
  std::map<std::string, singleton> singletons_;
  notification_log checksums_;
  std::vector<std::pair<position, std::string>> notifications_;
  struct open_read {
    std::vector<std::string> command;
    std::set<std::string> replies;
  };
  std::map<uint64_t, open_read> reads_; // by number
};

} // namespace synod::simulation
