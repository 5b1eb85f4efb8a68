// A state machine made of plain structs.
#pragma once

#include "synod/actors/role/machine/key_groups.hpp"
#include "synod/actors/role/machine/machine_storage.hpp"
#include "synod/apps/library/result_encoding.hpp"
#include "synod/messages/hash_key.hpp"
#include "synod/messages/position.hpp"

#include <functional>
#include <memory>
#include <typeindex>

namespace synod {

class machine_attempt;
class notification_sink;
class snapshot_source;
class status_entries;
struct state_machine_definition;

/// The optional second argument of `apply`. Everything in it except `attempt` is equal on all replicas. Valid only during that
/// call.
class step {
public:
  using time = std::chrono::sys_time<std::chrono::milliseconds>;

  step(time log_time, synod::position last, uint16_t in_use, uint64_t seed, notification_sink& sink, uint16_t rules_in_use = 1)
    : now{log_time}, position{last}, version{in_use}, rules{rules_in_use}, random_state_{seed}, sink_{sink} {}

  const time now;                     ///< log time, which never decreases
  synod::position position;           ///< the command's slot, and the last notification in it
  const uint16_t version;             ///< the version of the state machine that the cluster uses
  const uint16_t rules;               ///< the version of Synod's own rules that the cluster uses
  key_group group{};                  ///< `group.owns(key)` is false for the keys of other groups
  machine_attempt* attempt = nullptr; ///< only for `enclose`, because it differs between replicas; may be null
  /// \cond
  hash_key secret{}; // of `random`
  /// \endcond
  uint64_t memory_bytes = 0; ///< only for `enclose`, like `attempt`; see `machine_context::memory_bytes`

  /// Returns 64 random bits. From rules 3 on, only a holder of the cluster's data or of a backup can predict them.
  uint64_t random();

  /// Lets the node send heartbeats and votes, while all other commands and reads wait. A long `apply` should call this every few
  /// milliseconds. Never call it in a destructor. `describe` may run meanwhile. If the replica discards this
  /// state instead, the function throws an exception that is no `std::exception`, which `apply` must pass on. A long `query`
  /// calls it as `synod::step::pause()`. A state machine that may block does not need it.
  static void pause();

  /// Sends a notification to all subscribers of its type. Throws `std::length_error` if its encoding exceeds 1 MiB.
  ///
  /// The name of the type, with its namespaces, is part of the replicated state. To rename or move the type, keep the old name in
  /// a member `static constexpr auto notification_name`. See also `machine::notification`.
  template <class Notification>
  void emit(const Notification& notification) {
    encoding::writer to;
    to.text(encoding::notification_name<Notification>());
    to.is_tagged = true;
    if constexpr (encoding::internal::check_type<Notification>())
      encoding::write(to, notification);
    emit_bytes(to.bytes);
  }

private:
  void emit_bytes(std::string_view content);

  uint64_t random_state_;
  notification_sink& sink_;
};

/// The version of the state machine that introduces a command or a field.
struct since {
  uint16_t version = 1;
};

/// A function or an option that the program has given to its state, and on which results depend. An example is an SQL function.
struct registered_function {
  std::string name;
  since first;
  /// Only for an option. Nodes and data directories must have the same text. A backup need not, because it has no log.
  std::optional<std::string> value{};
};

/// \cond
namespace internal {

template <class State, class Command>
concept applies_with_step = requires(State& state, Command command, step& at) { state.apply(std::move(command), at); };
template <class State, class Command>
concept applies =
  applies_with_step<State, Command> || requires(State& state, Command command) { state.apply(std::move(command)); };
template <class State, class Command>
concept answers = requires(const State& state, Command command) { state.query(std::move(command)); };

template <class State, class Command> // NOLINTNEXTLINE(performance-unnecessary-value-param): `apply` may consume it.
auto perform([[maybe_unused]] State& state, [[maybe_unused]] Command command, [[maybe_unused]] step* at) {
  if constexpr (applies_with_step<State, Command>)
    return state.apply(std::move(command), *at);
  else if constexpr (applies<State, Command>)
    return state.apply(std::move(command));
  else if constexpr (answers<State, Command>)
    return std::as_const(state).query(std::move(command));
  else
    return 0; // `check_command` reports this.
}

/// Reports a wrong command before any code uses it, which keeps the compiler's message short.
template <class State, class Command>
constexpr bool check_command() {
  constexpr bool has_function = applies<State, Command> || answers<State, Command>;
  static_assert(has_function,
                "The state has no function for this command. Add apply(const Command&), or query(const Command&) const.");
  constexpr bool has_both = applies<State, Command> && answers<State, Command>;
  static_assert(!has_both, "Both apply and query accept this command. A command is either a write or a read.");
  using result = decltype(perform(std::declval<State&>(), std::declval<Command>(), nullptr));
  return has_function && encoding::internal::check_type<Command>() && encoding::internal::check_type<result>();
}

template <class State>
concept writes_snapshot = requires(State& state, const std::function<void(std::string_view)>& write) { state.snapshot(write); };
template <class State>
concept reads_snapshot =
  requires(State& state, const std::function<std::string()>& read) { requires std::is_void_v<decltype(state.restore(read))>; };
template <class State>
concept describes = requires(State& state, status_entries& to) { state.describe(to); };

template <class State>
concept opens = requires(State& state, const std::filesystem::path& directory) {
  { state.open(directory) } -> std::same_as<std::string>;
};
template <class State>
concept commits = requires(State& state, std::string_view mark) { state.commit(mark); };
template <class State>
concept reports_failure = requires(const State& state) {
  { state.failure() } -> std::same_as<std::optional<storage_failure>>;
};
template <class State>
concept is_stored = opens<State> && commits<State> && reports_failure<State>;
template <class State>
concept has_engine = requires(const State& state) {
  { state.engine() } -> std::same_as<storage_engine>;
};
template <class State>
concept opens_reader = requires(State& state, const std::filesystem::path& directory, std::chrono::milliseconds waited) {
  state.open_reader(directory, waited);
};
template <class State>
concept encloses = requires(State& state, step& at, const std::function<void()>& command) { state.enclose(at, true, command); };

template <class State>
concept has_deadlines = requires(State& state, step& at) {
  std::chrono::ceil<std::chrono::milliseconds>(*std::as_const(state).next_deadline()) <= at.now;
  state.on_deadline(at);
};
template <class State>
concept notes_outages = requires(State& state, step& at) { state.on_outage(std::chrono::milliseconds{}, at); };

/// Reports optional members of a state that would otherwise be ignored. Fields may have any name.
template <class State>
void check_optional_members() {
#define SYNOD_DECLARES(NAME) (requires { requires !std::is_member_object_pointer_v<decltype(&State::NAME)>; })
  constexpr bool wants_snapshots = SYNOD_DECLARES(snapshot) || SYNOD_DECLARES(restore) || SYNOD_DECLARES(begin_snapshot)
                                   || writes_snapshot<State> || reads_snapshot<State>;
  constexpr bool has_snapshots = writes_snapshot<const State> && reads_snapshot<State>;
  static_assert(has_snapshots || !wants_snapshots,
                "A state with its own snapshots needs both void snapshot(const "
                "std::function<void(std::string_view)>&) const and void restore(const std::function<std::string()>&).");
  constexpr bool can_begin = !SYNOD_DECLARES(begin_snapshot) || requires(State& state) { state.begin_snapshot(); };
  static_assert(can_begin, "Declare the function as std::unique_ptr<synod::snapshot_source> begin_snapshot().");
  constexpr bool wants_storage = reports_failure<State> || (opens<State> && commits<State>);
  constexpr bool has_storage = is_stored<State> && SYNOD_DECLARES(begin_snapshot);
  static_assert(has_storage || !wants_storage,
                "A state on disk needs std::string open(const std::filesystem::path&), void commit(std::string_view), "
                "std::optional<synod::storage_failure> failure() const, and begin_snapshot.");
  constexpr bool wants_status = describes<State> || (SYNOD_DECLARES(describe) && !requires(State& state) { state.describe(); });
  constexpr bool can_describe = describes<const State> || !wants_status;
  static_assert(can_describe, "Declare the function as void describe(synod::status_entries&) const, or rename it.");
  constexpr bool wants_deadlines = notes_outages<State> || requires(State& state, step& at) { state.on_deadline(at); };
  static_assert(has_deadlines<State> || !wants_deadlines,
                "Deadlines need both std::optional<synod::step::time> next_deadline() const and void on_deadline(synod::step&).");
  constexpr bool can_expire = !has_deadlines<State> || !is_stored<State>;
  static_assert(can_expire, "A state on disk cannot have deadlines: send a command from a singleton instead.");
  constexpr bool has_version = SYNOD_DECLARES(version) || SYNOD_DECLARES(use_version) || SYNOD_DECLARES(supported_versions);
  static_assert(
    !has_version,
    "Synod would ignore the version that this state declares: use machine.version(N) and step.version, or rename the member.");
#undef SYNOD_DECLARES
}

} // namespace internal
/// \endcond

/// The type that `apply` or `query` returns for a command.
template <class State, class Command>
using result_of = decltype(internal::perform<State, Command>(std::declval<std::add_lvalue_reference_t<State>>(),
                                                             std::declval<Command>(), nullptr));

/// The part of a `machine` that does not depend on its types.
class basic_machine {
public:
  // These functions are not inline, which shortens the compilation of each program.
  basic_machine(const basic_machine&);
  basic_machine& operator=(const basic_machine&);
  ~basic_machine();

  const std::string& name() const { return name_; }
  /// Returns the name and the arguments of a command. Omits appended fields that are not set, so that earlier versions accept the
  /// command. Throws `std::logic_error` if the type was not registered.
  template <class Command>
  std::vector<std::string> words_of(const Command& command) const {
    auto& entry = registered(typeid(Command));
    auto all = encoding::to_words(entry.name, command);
    if (!appended_.empty())
      drop_unset_fields(entry, all, encoding::to_words(entry.name, encoding::internal::initial_value<Command>()));
    return all;
  }
  /// Returns a description of all types, which releases compare. Throws `std::invalid_argument` if the initial value of a field
  /// is not constant.
  std::string layout() const;

  /// Lets a machine be the earlier release of a simulation.
  operator state_machine_definition() const;

protected:
  /// \cond
  using words = std::span<const std::string_view>;

  struct command_entry {
    std::string name;
    std::type_index type;
    int arity;
    bool is_read;
    uint16_t since;
    const encoding::type_facts* facts;
    const encoding::type_facts* result; // null for `void`
    reply_value (*perform)(void* state, words command, step* at, const encoding::known_fields& known);
  };

  struct notification_entry {
    const std::string* name; // never freed
    const encoding::type_facts* facts;
  };

  struct state_functions {
    std::function<std::shared_ptr<void>()> make;
    void (*snapshot)(const void* state, encoding::writer& to) = nullptr;
    void (*restore)(void* state, encoding::reader& from) = nullptr;
    std::unique_ptr<snapshot_source> (*begin_snapshot)(void* state) = nullptr; // may stay null
    void (*describe)(const void* state, status_entries& to) = nullptr;         // may stay null
    // These three are null for a state in memory.
    std::string (*open)(void* state, const std::filesystem::path& directory) = nullptr;
    void (*commit)(void* state, std::string_view mark) = nullptr;
    std::optional<storage_failure> (*failure)(const void* state) = nullptr;
    void (*enclose)(void* state, step& at, bool is_write, const std::function<void()>& command) = nullptr; // may stay null
    bool (*wants_commit)(const void* state) = nullptr;                                                     // may stay null
    void (*open_reader)(void* state, const std::filesystem::path& directory, std::chrono::milliseconds waited) = nullptr;
    std::vector<registered_function> (*registered_functions)(const void* state) = nullptr; // may stay null
    storage_format* (*file_format)(void* state) = nullptr;                                 // may stay null
    storage_engine (*engine)(const void* state) = nullptr;                                 // may stay null
    // These three are null without deadlines. The last one may stay null.
    std::optional<step::time> (*next_deadline)(const void* state) = nullptr;
    void (*on_deadline)(void* state, step& at) = nullptr;
    void (*on_outage)(void* state, std::chrono::milliseconds length, step& at) = nullptr;
  };

  explicit basic_machine(std::string name);
  void add(command_entry command);
  void add_field(const encoding::type_facts& owner, std::string_view name, since first);
  void add_notification(const std::string& name, const encoding::type_facts& facts);
  static reply_value undecodable(const decode_error& why);

  std::string name_;
  std::vector<command_entry> commands_;
  std::vector<encoding::appended_field> appended_;
  std::vector<notification_entry> notifications_;
  state_functions state_;
  const encoding::type_facts* state_facts_ = nullptr; // null if the state has its own snapshots
  uint16_t newest_version_ = 1;
  uint16_t deadlines_since_ = 1;
  size_t kept_notification_bytes_ = 1u << 20;
  bool may_block_ = false;
  unsigned reader_threads_ = 0;
  /// \endcond

private:
  class adapter;

  const command_entry& registered(const std::type_info& command) const;
  /// Returns the most words that a command can have in a version.
  size_t arity_in(uint16_t version, const command_entry& command) const;
  /// Returns the fewest words that a command can have. Optional fields at its end may be omitted.
  size_t min_arity(const command_entry& command) const;
  void drop_unset_fields(const command_entry& command, std::vector<std::string>& all,
                         const std::vector<std::string>& initial) const;
  uint16_t newest_version() const;
};

/// Describes a replicated `State` and its commands. A command is a struct for which `State` has one of these functions:
///
///     Result apply(const Command&);          // a write; it may take a `step&` as a second argument
///     Result query(const Command&) const;    // a linearizable read, which takes no slot
///
/// `Result` may be `void`. States, commands and results consist of the types in `synod::encoding`. Each replica has one `State`
/// in memory, which starts as `State{}`. `apply` must be deterministic: it must not use clocks, addresses or the order of a hash
/// table. To refuse a command, throw `command_error`.
///
/// A snapshot encodes the state in steps. Queries run in between. Writes wait, except for the parts in a `synod::map`. For its
/// own format, `State` may define these functions, which `state_machine` describes. Each call of `write` is then like a `pause`.
///
///     void snapshot(const std::function<void(std::string_view)>& write) const;
///     void restore(const std::function<std::string()>& read);   // throws if the chunks are malformed
///     std::unique_ptr<snapshot_source> begin_snapshot();        // optional: lets writes continue
///     void describe(status_entries& to) const;                  // optional: status and metrics
///
/// A state in memory that does not block may have deadlines. Each replica calls the last two functions at the same position,
/// before the commands of a slot. They may change the state and emit.
///
///     std::optional<step::time> next_deadline() const;   // the earliest one; must be fast
///     void on_deadline(step& at);                        // repeated while `at.now` has reached it
///     // Optional: the cluster has not served for about this long, while the state had a deadline. Precedes `on_deadline`.
///     void on_outage(std::chrono::milliseconds length, step& at);
///
/// A state on disk defines the three functions for snapshots, and the next three, which `machine_storage` describes. Its
/// destructor closes it, without a commit. `synod::sqlite::database` is such a state.
///
///     std::string open(const std::filesystem::path& directory);
///     void commit(std::string_view mark);
///     std::optional<storage_failure> failure() const;
///     bool wants_commit() const;       // optional
///     storage_engine engine() const;   // optional
///     // Optional: nodes refuse a program that lacks one of these functions, or has other options.
///     std::vector<registered_function> registered_functions() const;
///     // For `parallel_queries`: replaces `open` for an object that answers one query from the last commit.
///     void open_reader(const std::filesystem::path& directory, std::chrono::milliseconds waited);
///     // Optional: must call `command`, which runs one `apply` or `query`. It may undo the changes of a command that throws.
///     // If it does so for all commands, it may also throw `transaction_lost`.
///     void enclose(step& at, bool is_write, const std::function<void()>& command);
///
/// A `machine` is an immutable value. Each function returns an extended copy.
template <class State>
class machine : public basic_machine {
public:
  /// `name` identifies the state machine in cluster files, data directories and backups. Copies of `arguments` go to the
  /// constructor of each `State`. Arguments that affect a result must be equal on all nodes, and at each start.
  template <class... Arguments>
  explicit machine(std::string name, Arguments... arguments) : basic_machine{std::move(name)} {
    constexpr bool can_make = std::is_constructible_v<State, const Arguments&...>;
    static_assert(can_make, "The state needs a default constructor, or one for the arguments after the machine's name.");
    internal::check_optional_members<State>();
    if constexpr (can_make)
      state_.make = [=]() -> std::shared_ptr<void> { return std::make_shared<State>(arguments...); };
    if constexpr (internal::writes_snapshot<const State> && internal::reads_snapshot<State>) {
      state_.snapshot = [](const void* state, encoding::writer& to) {
        const std::function<void(std::string_view)> write = [&to](auto chunk) { to.sink->write(chunk); };
        of(state).snapshot(write);
      };
      state_.restore = [](void* state, encoding::reader& from) { of(state).restore(from.source->read); };
    } else if constexpr (encoding::internal::check_type<State>()) {
      state_facts_ = &encoding::facts_of<State>();
      state_.snapshot = [](const void* state, encoding::writer& to) { encoding::write(to, of(state)); };
      state_.restore = [](void* state, encoding::reader& from) {
        encoding::read(from, of(state));
        from.expect_end();
      };
    }
    if constexpr (requires(State& state) { state.begin_snapshot(); })
      state_.begin_snapshot = [](void* state) -> decltype(of(state).begin_snapshot()) { return of(state).begin_snapshot(); };
    if constexpr (internal::describes<const State>)
      state_.describe = [](const void* state, status_entries& to) { of(state).describe(to); };
    if constexpr (internal::is_stored<State>) {
      state_.open = [](void* state, const std::filesystem::path& directory) { return of(state).open(directory); };
      state_.commit = [](void* state, std::string_view mark) { of(state).commit(mark); };
      state_.failure = [](const void* state) { return of(state).failure(); };
      if constexpr (requires(const State& state) { state.wants_commit(); })
        state_.wants_commit = [](const void* state) { return of(state).wants_commit(); };
      if constexpr (requires(State& state) { static_cast<storage_format*>(state.synod_file_format()); })
        state_.file_format = [](void* state) { return of(state).synod_file_format(); };
      if constexpr (internal::has_engine<State>)
        state_.engine = [](const void* state) { return of(state).engine(); };
      if constexpr (requires(const State& state) { state.registered_functions(); })
        state_.registered_functions = [](const void* state) { return of(state).registered_functions(); };
      may_block_ = true;
    }
    if constexpr (internal::has_deadlines<State>) {
      state_.next_deadline = [](const void* state) -> std::optional<step::time> {
        auto next = of(state).next_deadline();
        return next ? std::optional{std::chrono::ceil<std::chrono::milliseconds>(*next)} : std::nullopt;
      };
      state_.on_deadline = [](void* state, step& at) { of(state).on_deadline(at); };
    }
    if constexpr (internal::notes_outages<State>)
      state_.on_outage = [](void* state, std::chrono::milliseconds length, step& at) { of(state).on_outage(length, at); };
    if constexpr (internal::encloses<State>)
      state_.enclose = [](void* state, step& at, bool is_write, auto& command) { of(state).enclose(at, is_write, command); };
  }

  /// Adds a command. Replicas refuse it until the cluster's version is at least `first`. After a release, a command's name and
  /// fields must not change, except with `field`. Throws `std::invalid_argument` if the name or the type is in use, or if the
  /// name is not in lower case.
  template <class Command>
  [[nodiscard]] machine command(std::string name, since first = {}) const {
    auto extended = *this;
    if constexpr (internal::check_command<State, Command>()) {
      constexpr int count = std::tuple_size_v<decltype(encoding::arguments_of(std::declval<Command>()))>;
      const encoding::type_facts* result = nullptr;
      if constexpr (!std::is_void_v<result_of<State, Command>>)
        result = &encoding::facts_of<result_of<State, Command>>();
      extended.add({std::move(name), typeid(Command), 1 + count, !internal::applies<State, Command>, first.version,
                    &encoding::facts_of<Command>(), result, &perform<Command>});
    }
    return extended;
  }

  /// Declares a type that `apply` emits, so that releases compare the type like a result. Needs
  /// no new version. Throws `std::invalid_argument` if the name of the notification is in use.
  template <class Notification>
  [[nodiscard]] machine notification() const {
    auto extended = *this;
    if constexpr (encoding::internal::check_type<Notification>())
      extended.add_notification(encoding::notification_name<Notification>(), encoding::facts_of<Notification>());
    return extended;
  }

  /// Declares that version `first` has appended the field `name`, and those after it, to a struct. Until the cluster uses that
  /// version, replicas refuse commands that set the field, and `apply` must not set it. Throws `std::invalid_argument` if the
  /// struct has no such field.
  template <class Struct>
  [[nodiscard]] machine field(std::string_view name, since first) const {
    auto extended = *this;
    if constexpr (encoding::internal::check_type<Struct>())
      extended.add_field(encoding::facts_of<Struct>(), name, first);
    return extended;
  }

  /// Declares a version that changes the behaviour of existing commands, which then check `step::version`.
  [[nodiscard]] machine version(uint16_t newest) const {
    auto extended = *this;
    extended.newest_version_ = newest;
    return extended;
  }

  /// Declares that version `first` has added the deadlines of the state. Replicas ignore them until the cluster uses that
  /// version.
  [[nodiscard]] machine deadlines(since first) const {
    static_assert(internal::has_deadlines<State>, "The state lacks next_deadline() const and on_deadline(synod::step&).");
    auto extended = *this;
    extended.deadlines_since_ = first.version;
    return extended;
  }

  /// Declares that the functions of the state may wait or run for long. They then run in a thread of their own, so that the node
  /// keeps voting (`machine_traits::may_block`). A state on disk always may block.
  [[nodiscard]] machine may_block() const {
    static_assert(!internal::has_deadlines<State>, "A state that may block cannot have deadlines: call step::pause() instead.");
    auto extended = *this;
    extended.may_block_ = true;
    return extended;
  }

  /// Lets up to `threads` slow queries of a state on disk run beside the writes, on each replica. A query is stopped after 10 ms,
  /// and runs again in another thread, on a *new* `State` object that gets no `apply`. So `query`, SQL functions and collations
  /// must be safe in threads if they use globals or the constructor's arguments. Changes no result, and needs no new version.
  [[nodiscard]] machine parallel_queries(unsigned threads = 2) const {
    constexpr bool has_readers = internal::is_stored<State> && internal::opens_reader<State>;
    static_assert(has_readers, "Parallel queries need a state on disk with open_reader, such as synod::sqlite::database.");
    auto extended = *this;
    if constexpr (has_readers)
      extended.state_.open_reader = [](void* state, auto& directory, auto waited) { of(state).open_reader(directory, waited); };
    extended.reader_threads_ = threads;
    return extended;
  }

  /// Sets the default of the option `keep-notifications`: how many bytes of the latest notifications subscribers can resume
  /// from. Without this call, it is 1 MiB. The value is fixed when a cluster first starts.
  [[nodiscard]] machine keep_notifications(size_t bytes) const {
    auto extended = *this;
    extended.kept_notification_bytes_ = bytes;
    return extended;
  }

private:
  static auto& of(void* state) { return *static_cast<State*>(state); }
  static auto& of(const void* state) { return *static_cast<const State*>(state); }

  template <class Command>
  static reply_value perform(void* state, words command, step* at, const encoding::known_fields& known) {
    std::optional<Command> decoded;
    try {
      decoded.emplace(encoding::from_words<Command>(command, known));
    } catch (const decode_error& why) {
      return undecodable(why);
    }
    if constexpr (std::is_void_v<result_of<State, Command>>) {
      internal::perform(of(state), std::move(*decoded), at);
      return {reply_value::kind::status, 0, "OK"};
    } else {
      return encoding::to_packed_reply(internal::perform(of(state), std::move(*decoded), at), known);
    }
  }
};

} // namespace synod
