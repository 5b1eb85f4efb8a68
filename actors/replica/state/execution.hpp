// The replicated state, and the code that applies decided batches to it.
#pragma once

#include "synod/actors/replica/notifications/notification_log.hpp"
#include "synod/actors/replica/runner/runner.hpp"
#include "synod/actors/replica/singletons/singleton_table.hpp"
#include "synod/actors/replica/state/failure_history.hpp"
#include "synod/actors/replica/state/reply_packer.hpp"
#include "synod/actors/replica/state/session_table.hpp"
#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/machine/command_table.hpp"
#include "synod/messages/batch.hpp"
#include "synod/messages/roles.hpp"

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace synod {

/// `state` and `slot_out` of the paper's figure 1. Replicas with the same slot_out have the same state (R3). A snapshot stores
/// this state.
struct replicated_state {
  machine_handle machine;
  session_table sessions;
  int64_t log_time = 0; ///< milliseconds since 1970; the highest time of any performed batch
  slot_number slot_out = 1;
  configurations members = {}; ///< the decided configurations; empty while the replica waits for a snapshot, or loads one
  uint64_t window = 1;         ///< WINDOW: a configuration that is decided in slot s applies from s + WINDOW on
  uint64_t commands_failed = 0;
  cluster_version version = {}; ///< the version in use: the highest of any performed batch
  notification_log notifications = {};
  singleton_table singletons = {};
  engine_choice engine = {};
  failure_history failures = {};
  hash_key key_for_hashes = {}; ///< from the first batch, a restore, or a batch that `awaits_secret`; never changes

  /// Returns whether a batch with these rules brings the key.
  bool awaits_secret(uint16_t rules) const {
    return !key_for_hashes.is_set() && machine.traits().needs_secret && rules >= hash_key::first_rules_for_random;
  }

  /// Returns the newest version that this release can perform.
  cluster_version newest_version() const { return {rules_versions.newest, machine.traits().supported_versions().newest}; }
  /// Returns why this release cannot perform batches under `wanted`, and what to do, or `nullopt` if it can.
  std::optional<std::string> cannot_use(cluster_version wanted) const;
  /// Likewise for an engine. A replica never holds a state for another engine, because even its queries could differ.
  std::optional<std::string> cannot_use_engine(engine_choice wanted) const;
  /// Returns the version in use of the state machine. A cluster without any batch has the first one.
  uint16_t machine_version() const { return std::max<uint16_t>(1, version.machine); }
};

/// Applies decided batches to the replicated state in slot order, and answers reads from that state. A new session gets the id
/// slot * max_requests + the index of its request in the batch, so ids are never reused.
///
/// Every replica applies every command, but builds the reply only if a client waits for it or the session keeps results.
///
/// A batch is performed under its own version or the version in use, whichever is higher. A command of a later version counts as
/// unknown, so that the releases with and without that command have the same state and keep the same results.
///
/// A command whose `apply` throws has failed: every replica returns the same error, and the command's earlier changes remain.
/// `std::bad_alloc`, `std::system_error` and non-standard exceptions propagate instead, because they may occur on one host only.
/// A query changes nothing, so each of its exceptions becomes an error reply. A `storage_error` always propagates. An exception
/// that leaves an operation interrupts it, and writes the note (`operation_tracker`). A state on disk may instead *undo* an
/// operation that runs away (`write_attempt`). The batch then waits at that operation, until `continue_batch`.
///
/// The `runner` decides when, and in which thread, the state machine is called.
class execution final : private notification_sink {
public:
  /// Receives the replies to commands.
  class replies : public reply_sink<commands_format> {
  public:
    /// Returns whether a client waits here for this session's replies. The following calls of `send` are for that client.
    virtual bool wanted(uint64_t session) = 0;
  };

  /// The effect of a request. The replica uses it to update its request table.
  struct outcome {
    enum class kind {
      opened,     ///< `session` was opened for the client's `number`; session 0 means that the session table is full
      configured, ///< a configuration was decided
      performed,  ///< the session's commands below cid `number` are performed
      too_early,  ///< the session's commands from `number` on were skipped, because earlier ones are missing
      fenced,     ///< the session is open, but a fence skips its further commands
      ended,      ///< the session was closed or does not exist
    };
    kind what;
    uint64_t session = 0;
    uint64_t number = 0;
    bool continues = false; ///< the opened session replaces one that was still open

    bool operator==(const outcome&) const = default;
  };

  /// `running` must outlive this object, and serve no other.
  execution(replicated_state initial, runner& running);
  ~execution() { runner_.abandon(); }
  execution(const execution&) = delete;
  execution& operator=(const execution&) = delete;

  /// Performs the batch that is decided for slot_out (R2, R3) and increments slot_out. Returns the outcomes in request order.
  /// If the turn's work is used up before the end, returns nothing. Call it again with the same arguments in the next turn.
  std::vector<outcome> perform(const message<schema::Pvalue>& decided, replies& to);

  /// Makes operations of the next or present batch fail in place. They get an error, and never reach the state machine.
  void fail_in_batch(slot_failures failing) { failures_in_place_ = std::move(failing); }
  /// Returns the operation at which the batch waits, or `nullopt`. For the tracker, that operation still runs.
  std::optional<failed_operation> undone() const { return batch_ ? batch_->undone : std::nullopt; }
  /// Lets `perform` fail the undone operation, or run it again.
  void continue_batch(bool has_limits);
  /// Requires `is_in_batch`.
  const message<schema::Pvalue>& present_batch() const { return batch_->decided; }
  /// Returns the version of the rules under which the batch would be performed next.
  uint16_t rules_for(schema::Batch::Reader batch) const { return std::max(state_.version.rules, batch.getRules()); }

  /// Returns whether `perform` has stopped within a batch. Reads, snapshots and subscribers must then wait.
  bool is_in_batch() const { return batch_.has_value(); }
  /// Returns whether the state is that between two slots, which reads and snapshots may see.
  bool has_whole_slots() const { return has_state() && !is_in_batch(); }
  /// Returns whether a call of the state machine is unfinished, so that no other one can start.
  bool is_paused() const { return runner_.is_paused(); }
  bool can_read() const { return runner_.present_turn().allows_reads() && has_whole_slots() && !is_paused(); }
  /// Ends all calls of the state machine. The state is unusable if a batch was among them.
  void abandon();

  /// Answers a query's operations from index `first` on, while flow control and `can_read` allow. Returns the index of the first
  /// unanswered operation. A query that reads key versions is answered completely, so that versions and values come from the same
  /// state. Runs within `runner::start_queries`.
  unsigned answer(schema::Query::Reader query, unsigned first, reply_sink<query_format>& sink);
  /// Returns whether `answer` has ended at an operation that should run on a reader.
  bool has_met_slow_query() const { return has_met_slow_query_; }
  using query_function = std::function<void(arguments command, reply result, const machine_context& at)>;
  /// Answers one operation, with `instead` in place of the state machine's `query`. Runs like `answer`.
  void answer_with(const operation& requested, reply result, const query_function& instead) const;
  /// Turns the current exception of a query into an error reply, or rethrows it if it must stop the replica. `taken` is
  /// `result.taken()` before the query.
  void handle_query_exception(arguments command, reply result, size_t taken) const;

  /// Returns `save(state)`. Snapshots and commits need non-const calls of the state machine, but must change no replicated data.
  template <class Save>
  auto lend_for_saving(Save save) {
    return save(state_);
  }
  /// See `machine_work::background_step`.
  bool background_step();

  /// Replaces the state by that of a snapshot, or by one without members. Returns the previous state.
  replicated_state install(replicated_state next);
  /// Returns false while the state is only a stand-in, because the replica joins or loads. `slot_out` is then 1.
  bool has_state() const { return !state_.members.empty(); }
  /// Returns the highest slot_out of any state so far. Reads may rely on it, so no later state may be older (R4).
  slot_number highest_slot_out() const { return std::max(replaced_slot_out_, slot_out()); }

  const replicated_state& state() const { return state_; }
  slot_number slot_out() const { return state_.slot_out; }
  const session_table& sessions() const { return state_.sessions; }

  const configurations& members() const { return state_.members; }
  /// Returns the name of a member for people, or its id if the name is unknown.
  std::string name_of(node_id node) const { return name_or_id(node, members().empty() ? nullptr : &members().latest()); }
  /// Returns the name of an operation's command, such as "set" or "exec (get, set)". It contains nothing that a client has
  /// chosen.
  std::string name_of(schema::Batch::Reader batch, const operation_id& id) const;

  /// Returns whether the whole request was already performed, so that proposing it again would waste a slot.
  bool is_performed(schema::Request::Reader request) const;

  /// Returns the present in milliseconds since 1970, for `machine_context::idle_ms`. Only a state on disk needs it.
  std::function<int64_t()> read_present;
  /// The latest `machine_context::query_seed`. Replicas must start far apart, or simultaneous queries get equal random numbers.
  mutable uint64_t query_seed = 0;
  /// Called by `abandon`, and thus before the state machine is closed.
  std::function<void()> on_abandon = [] {};
  /// Called with a description of each command that throws.
  std::function<void(const std::string& text)> on_failed;
  /// The destination of `machine_context::warn`.
  std::function<void(std::string_view text)> on_warning = [](auto) {};
  key_group group;           ///< for `machine_context`
  uint64_t memory_bytes = 0; ///< likewise
  /// Returns how many writes have thrown or were undone by their database since the last call. Reads do not count, because a
  /// replica may skip their work.
  uint64_t take_failed_writes() { return std::exchange(failed_writes_, 0); }

  uint64_t commands_performed() const { return performed_; }
  uint64_t commands_skipped() const { return skipped_; }
  uint64_t reads() const { return reads_; }

private:
  struct unfinished_batch {
    message<schema::Pvalue> decided;
    unsigned request = 0;       // index of the next request
    bool is_in_request = false; // some commands of that request are performed
    bool is_announced = false;  // to the state machine
    bool is_complete = false;
    bool took_several_turns = false;
    std::optional<failed_operation> undone{};
    std::optional<operation_id> unlimited{}; // another replica has performed it
    std::vector<outcome> outcomes{};
  };

  void begin_batch(const message<schema::Pvalue>& decided);
  void announce_batch();
  machine_context batch_context(uint64_t session = 0);
  position emit(std::string_view content) override;
  void perform_requests(replies& to);
  bool perform_request(schema::Request::Reader request, replies& to);
  bool has_worker() const { return runner_.tasks().has_worker(); }
  bool can_perform() const { return runner_.present_turn().allows_batches(); }
  void adopt_version(schema::Batch::Reader batch);
  void adopt_engine(schema::Batch::Reader batch);
  const command_spec* spec_of(arguments command) const { return command.empty() ? nullptr : commands_.find(command[0]); }
  std::optional<std::string> check(arguments command, const command_spec* found) const;
  void perform_configuration(schema::Configuration::Reader proposed);
  void open(schema::Open::Reader opening, uint64_t id, std::vector<outcome>& outcomes);
  void close(uint64_t session, std::optional<uint64_t> successor = std::nullopt);
  bool perform_commands(schema::Commands::Reader commands, replies& to, std::vector<outcome>& outcomes);
  template <class Use>
  void for_each(schema::Operations::Reader all, unsigned first, Use use);
  bool apply(uint64_t session, uint64_t cid, bool keep_result, const operation& requested, reply result);
  bool attempt(uint64_t session, const operation& requested, reply result);
  bool apply_undoable(uint64_t session, const operation& requested, reply result);
  bool fail_in_place(const operation& requested, reply result);
  std::string name_of(const operation& requested) const;
  unwrapped_command unwrapped(arguments command) const;
  void track_wrapped_command(arguments command);
  void apply_operation(uint64_t session, const operation& requested, reply result);
  void apply_transaction(const operation& requested, reply result);
  void apply_command(arguments command, reply result);
  void apply_reserved(arguments command, reply result);
  /// Returns whether the token of a `synod.fenced` is current.
  bool passes_fence(arguments command) const;
  void apply_to_machine(arguments command, reply result);
  [[noreturn]] void interrupt(arguments command, interruption_cause cause);
  std::string describe_exception(arguments command) const;
  void reply_with_exception(arguments command, reply result, size_t taken) const;
  /// Replies to a command that does not reach the state machine.
  static void refuse(reply result, const std::string& text, error_kind kind = error_kind::REFUSED) { result.error(text, kind); }
  void write_versions(arguments keys, reply result) const;
  /// How `query_machine` calls the state machine. Both members may be null.
  struct query_mode {
    machine_attempt* attempt = nullptr;
    const query_function* instead = nullptr;
    bool takes_packed = false;
  };
  void answer_operation(const operation& requested, reply result, query_mode mode) const;
  void answer_reserved(arguments command, reply result, query_mode mode) const;
  void query_machine(arguments command, reply result, query_mode mode) const;

  replicated_state state_;
  runner& runner_;
  uint64_t memory_for_reads_ = 0; // in the present request; 0 if its results are kept, and so must be equal on all replicas
  command_table<> commands_;      // of the state machine
  bool aligns_ = state_.machine.traits().needs_aligned_arguments;
  machine_context context_;                                   // of the current request
  bool is_marked_as_failed_ = false;                          // the batch, by a restore
  slot_failures failures_in_place_;                           // in the present or next batch
  operation_id operation_;                                    // the present one
  std::array<operation, machine_work::max_prefetched> ahead_; // operations that were read ahead
  std::vector<arguments> prefetched_;
  std::unique_ptr<builder<schema::Reply>> spare_builder_; // for the next result to keep; may be null
  recent_replies command_replies_;
  recent_replies query_replies_;
  std::optional<unfinished_batch> batch_;
  uint64_t performed_ = 0;
  uint64_t skipped_ = 0;
  uint64_t reads_ = 0;
  uint64_t failed_writes_ = 0;
  slot_number replaced_slot_out_ = 1;
  bool has_met_slow_query_ = false;
  const std::function<void(std::string_view)> warn_from_worker_ = [this](auto text) {
    runner_.tasks().enter_for([&] { on_warning(text); });
  };
};

} // namespace synod
