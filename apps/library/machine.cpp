#include "synod/apps/library/machine.hpp"

#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/machine/command_table.hpp"
#include "synod/actors/role/machine/machine_attempt.hpp"
#include "synod/actors/role/machine/snapshot_stream.hpp"
#include "synod/actors/role/registry.hpp"
#include "synod/actors/role/running/fiber.hpp"
#include "synod/apps/library/layout_builder.hpp"
#include "synod/apps/library/redo_log.hpp"
#include "synod/apps/library/replies.hpp"
#include "synod/messages/batch.hpp"
#include "synod/messages/interruption.hpp"

#include <highwayhash/sip_hash.h>

#include <algorithm>

namespace synod {

/// The algorithm is SipHash of a counter, or SplitMix64 without a secret. Its results are replicated state, so it must never
/// change.
uint64_t step::random() {
  auto bits = random_state_ += 0x9e3779b97f4a7c15;
  if (secret.is_set())
    return highwayhash::SipHash({secret.low, secret.high}, reinterpret_cast<const char*>(&bits), sizeof bits);
  bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9;
  bits = (bits ^ bits >> 27) * 0x94d049bb133111eb;
  return bits ^ bits >> 31;
}

void step::pause() {
  machine_context::pause();
}

void step::emit_bytes(std::string_view content) {
  position = sink_.emit(content);
}

namespace {

/// Starts a snapshot with the layout. The digest excludes it, so that different releases can compare their states.
class snapshot_with_layout final : public snapshot_source {
public:
  snapshot_with_layout(std::string_view types, std::unique_ptr<snapshot_source> state)
    : types_{types}, state_{std::move(state)} {}

  output next() override { return types_.empty() ? state_->next() : output{std::exchange(types_, {})}; }
  size_t held_bytes() const override { return state_->held_bytes(); }
  bool delays_writes() const override { return state_->delays_writes(); }
  uint64_t digest() const override { return state_->digest(); }

private:
  std::string_view types_;
  std::unique_ptr<snapshot_source> state_;
};

/// Release 1.0 lacks the parent entries, so it conflicts with no functions or options.
std::string with_functions(std::string_view types, const std::vector<registered_function>& all) {
  auto without_separators = [](std::string text) {
    std::ranges::replace_if(text, [](char letter) { return letter == '/' || letter == '|' || letter == '\t'; }, '?');
    return text;
  };
  auto extended = *layout::parse(types);
  extended.entries.push_back({std::string{layout::functions_path}, layout::never_required, "functions", ""});
  extended.entries.push_back({std::string{layout::options_path}, layout::never_required, "options", ""});
  for (auto& [given_name, first, value] : all) {
    auto name = without_separators(given_name), from = " since " + std::to_string(first.version);
    if (value)
      extended.entries.push_back({std::string{layout::options_path} + "/" + name, first.version,
                                  without_separators(*value) + (first.version > 1 ? from : ""), name});
    else // A later version may replace a function.
      extended.entries.push_back(
        {fmt::format("{}/{}{}", layout::functions_path, name, from), first.version, "function", name + from});
  }
  return extended.text();
}

} // namespace

namespace {

/// Gives a read the number of its transaction's attempt. The read is never stopped, because it cannot undo the earlier writes.
class read_in_transaction final : public machine_attempt {
public:
  explicit read_in_transaction(const machine_attempt& whole) : machine_attempt{whole}, whole_{whole} {}

  std::chrono::steady_clock::time_point now() const override { return whole_.now(); }

private:
  bool decides_to_stop(limit) override { return false; }

  const machine_attempt& whole_;
};

} // namespace

/// Runs a `machine` through the interface that replicas use.
class basic_machine::adapter final : public state_machine,
                                     private machine_storage,
                                     private machine_work,
                                     private machine_expiry,
                                     private notification_sink {
public:
  adapter(std::shared_ptr<const basic_machine> described, std::string types, size_t kept_bytes)
    : described_{std::move(described)}, layout_{std::move(types)}, kept_bytes_{kept_bytes} {
    if (functions_.registered_functions && !layout_.empty())
      layout_ = with_functions(layout_, functions_.registered_functions(state_.get()));
    for (size_t i = 0; i < specs_.size(); ++i)
      specs_[i].extension = &(extensions_[i] = described_->commands_[i].facts);
  }

  /// The names belong to `described`. The arity has no upper limit, because it must be equal in releases that append fields.
  static std::vector<command_spec> specs_of(const basic_machine& described) {
    std::vector<command_spec> all;
    all.reserve(described.commands_.size());
    for (auto& command : described.commands_)
      all.push_back({.name = command.name.c_str(),
                     .arity = -static_cast<int>(described.min_arity(command)),
                     .access = command.is_read ? command_spec::read : command_spec::write,
                     .since = command.since,
                     .shape = "typed"});
    return all;
  }

  machine_traits traits() override {
    return {.commands = specs_,
            .versions = version_range{1, described_->newest_version()},
            .layout = layout_,
            .kept_notification_bytes = kept_bytes_,
            .needs_aligned_arguments = false,
            .snapshots_may_delay_writes = !functions_.begin_snapshot && !described_->may_block_,
            .may_block = described_->may_block_,
            .needs_secret = true,
            .engine = functions_.engine ? functions_.engine(state_.get()) : storage_engine{},
            .reader_threads = described_->reader_threads_,
            .storage = functions_.open ? this : nullptr,
            .expiry = functions_.on_deadline ? this : nullptr,
            .work = described_->may_block_ ? nullptr : this,
            .pauses_in_begin_batch = functions_.on_deadline != nullptr,
            .max_batch_interval_ms = functions_.on_outage ? min_outage.count() / 2 : 0};
  }

  void begin_batch(context& at) override {
    last_ = {at.slot};
    group_ = at.group;
    writes_ = 0;
    auto had_deadlines = std::exchange(version_, at.version) >= described_->deadlines_since_;
    if (functions_.on_deadline) // Before the first log time, and before the version, the log may have been quiet.
      handle_deadlines(at, std::chrono::milliseconds{had_deadlines && at.elapsed_ms < at.now ? at.elapsed_ms : 0});
  }

  /// The replica also asks while a command is paused, and the state may then be half changed.
  std::optional<int64_t> next_deadline() const override {
    return deadline_.transform([this](int64_t time) { return std::max(time, retry_at_); });
  }
  void end_session(uint64_t, std::optional<uint64_t>, machine_context&) override {}

  void apply(arguments command, reply result, context& at) override {
    while (reading_)
      context::pause();
    auto& entry = entry_of(command);
    if (at.attempt && at.attempt->number() != operation_.attempt)
      operation_ = {at.attempt->number(), last_, writes_, uncommitted_.size()};
    // A read in a transaction needs a seed of its own, or it would reveal the random numbers of the previous write.
    writes_ += !entry.is_read || at.rules >= hash_key::first_rules_for_random;
    if (entry.is_read && !result.wanted())
      return; // A slow query then delays only the replica of its client.
    applying_ = &at;
    emitted_.clear();
    const redo_log::circumstances given{at.now, last_, at.version, writes_, at.rules, at.secret};
    auto current = step_of(given, *this);
    current.memory_bytes = at.memory_bytes;
    std::optional<read_in_transaction> of_read;
    if (may_lose_writes_ && at.attempt)
      current.attempt = entry.is_read ? &of_read.emplace(*at.attempt) : at.attempt;
    auto has_succeeded = false;
    try {
      has_succeeded = perform(entry, command, at, &current, result);
    } catch (const std::exception&) { // The earlier changes remain.
      update_deadline();
      throw;
    }
    update_deadline();
    if (!may_lose_writes_ || entry.is_read)
      return;
    if (has_succeeded)
      uncommitted_.add(command, given, emitted_);
    at.has_failed_write = !has_succeeded && at.rules >= first_rules_with_failures; // Release 1.0 does not count these.
  }

  void query(arguments command, reply result, const context& at) const override {
    auto& entry = entry_of(command);
    if (!entry.is_read)
      return result.error(std::string{not_a_read_error}, error_kind::REFUSED);
    if (at.attempt && at.attempt->should_stop())
      return;
    if (!functions_.enclose)
      return void(perform(entry, command, at, nullptr, result));
    // Only `enclose` sees this step, and must not emit.
    auto current =
      step_of({at.now + at.idle_ms, {at.slot}, at.version, at.query_seed, at.rules, at.secret}, const_cast<adapter&>(*this));
    std::swap(current.secret.low, current.secret.high); // A query could otherwise repeat the numbers of a write.
    current.attempt = at.attempt;
    current.memory_bytes = at.memory_bytes;
    perform(entry, command, at, &current, result);
  }

  std::string open(const std::filesystem::path& directory) override {
    directory_ = directory;
    return functions_.open(state_.get(), directory);
  }
  std::unique_ptr<state_machine> open_reader(std::chrono::milliseconds waited) const override {
    auto reader = std::make_unique<adapter>(described_, "", 0);
    functions_.open_reader(reader->state_.get(), directory_, waited);
    return reader;
  }
  void commit(std::string_view mark) override {
    functions_.commit(state_.get(), mark);
    uncommitted_.clear();
  }
  bool wants_commit() const override { return functions_.wants_commit && functions_.wants_commit(state_.get()); }
  storage_format* file_format() override { return functions_.file_format ? functions_.file_format(state_.get()) : nullptr; }
  void close() override {
    state_ = functions_.make();
    uncommitted_.clear();
    failed_redo_.reset();
  }
  std::optional<storage_failure> failure() const override {
    auto own = functions_.failure(state_.get());
    return own ? own : failed_redo_;
  }

  void describe(status_entries& to) const override {
    if (functions_.describe)
      functions_.describe(state_.get(), to);
  }

  void snapshot(const chunk_writer& write) const override { write_at_once(state_writer(), write); }
  std::unique_ptr<snapshot_source> begin_snapshot() override {
    auto state = functions_.begin_snapshot ? functions_.begin_snapshot(state_.get())
                                           : std::make_unique<snapshot_stream>(state_writer(), &reading_);
    return std::make_unique<snapshot_with_layout>(layout_, std::move(state));
  }

  uint64_t work() const override { return 0; }
  void prefetch(std::span<const arguments>) const override {}
  /// Writes to a state that fits into the snapshot's buffer then never wait for the disk.
  bool background_step() override {
    if (!reading_ || !reading_->has_space())
      return false;
    reading_->advance();
    return true;
  }

  void restore(const chunk_reader& read, uint16_t version) override {
    std::optional<std::string> first = read();
    if (synod::layout::parse(*first)) { // The output of `snapshot` has no layout.
      if (auto problem = layout_conflict(layout_, *first, "the snapshot", synod::layout::scope::snapshot))
        throw std::runtime_error{*problem};
      first.reset();
    }
    if (!functions_.open)
      state_ = functions_.make();
    const std::function<std::string()> read_state = [&] { return first ? *std::exchange(first, std::nullopt) : read(); };
    encoding::reader::chunk_source chunks{read_state};
    encoding::reader from{std::string_view{}};
    from.source = &chunks;
    try {
      functions_.restore(state_.get(), from);
    } catch (const decode_error& why) {
      throw std::runtime_error{std::string{"the state cannot be decoded: "} + why.what()};
    }
    version_ = version;
    update_deadline();
  }

private:
  static constexpr std::chrono::milliseconds min_outage{1000}; // Determines results, so it must never change.

  struct row {
    command_spec spec;
    const command_entry* entry;
  };

  /// The adapter before the first command of an operation.
  struct operation_start {
    uint64_t attempt = 0;
    position last{};
    uint64_t writes = 0;
    size_t uncommitted = 0;
  };

  void update_deadline() {
    if (functions_.next_deadline && version_ >= described_->deadlines_since_)
      deadline_ = functions_.next_deadline(state_.get()).transform([](step::time time) {
        return std::clamp<int64_t>(time.time_since_epoch().count(), 0, bounded_time(INT64_MAX));
      });
  }

  /// If the deadline stays, the next batch waits. Otherwise a mistake in `on_deadline` would fill the log with empty batches.
  void handle_deadlines(context& at, std::chrono::milliseconds gap) {
    constexpr int max_calls = 1024; // The next batch continues.
    constexpr int64_t retry_ms = 100;
    update_deadline(); // The version may have risen.
    if (deadline_ && functions_.on_outage && gap > min_outage)
      run_between_commands("on_outage", at, [&](step& current) { functions_.on_outage(state_.get(), gap, current); });
    auto on_deadline = [&](step& current) { functions_.on_deadline(state_.get(), current); };
    auto is_due = [&] { return deadline_ && *deadline_ <= at.now; };
    auto before = deadline_;
    for (int calls = 0; is_due() && calls < max_calls; ++calls)
      if (!run_between_commands("on_deadline", at, on_deadline))
        break;
    retry_at_ = is_due() && deadline_ <= before ? at.now + retry_ms : 0;
  }

  /// Treats exceptions like those of `apply`. Returns false after one.
  bool run_between_commands(const char* name, context& at, const std::function<void(step&)>& run) {
    while (reading_)
      context::pause();
    applying_ = &at;
    auto current = step_of({at.now, last_, at.version, ++writes_, at.rules, at.secret}, *this);
    auto has_returned = false;
    try {
      run(current);
      has_returned = true;
    } catch (const std::bad_alloc&) {
      throw;
    } catch (const std::system_error&) {
      throw;
    } catch (const std::exception& why) {
      at.warn(fmt::format("{} has thrown: {};", name, why.what()));
    }
    update_deadline();
    return has_returned;
  }

  std::vector<row> rows() const {
    std::vector<row> all;
    all.reserve(specs_.size());
    for (size_t i = 0; i < specs_.size(); ++i)
      all.push_back({specs_[i], &described_->commands_[i]});
    return all;
  }

  std::function<void(snapshot_sink&)> state_writer() const {
    return [this](snapshot_sink& sink) {
      encoding::writer to;
      to.sink = &sink;
      functions_.snapshot(state_.get(), to);
      to.flush();
    };
  }

  /// The seed is replicated state, so its computation must never change.
  step step_of(const redo_log::circumstances& at, notification_sink& sink) const {
    const uint64_t seed[] = {at.last.slot, at.writes, static_cast<uint64_t>(at.now)};
    step made{std::chrono::sys_time<std::chrono::milliseconds>{std::chrono::milliseconds{at.now}},
              at.last,
              at.version,
              hash_for_digest({reinterpret_cast<const char*>(seed), sizeof seed}),
              sink,
              at.rules};
    made.group = group_;
    made.secret = at.rules >= hash_key::first_rules_for_random ? at.secret : hash_key{};
    return made;
  }

  const command_entry& entry_of(arguments command) const { return *table_.find(command[0])->entry; }

  /// Returns false if the command is refused.
  bool perform(const command_entry& entry, arguments command, const context& given, step* at, reply result) const try {
    auto version = given.version, rules = given.rules;
    if (command.size() > described_->arity_in(version, entry)) {
      auto advice = rules < 2 ? "; a new field needs a raised version"
                              : fmt::format("; expected at most {}, and a list counts as one; a new field needs a raised version",
                                            described_->arity_in(version, entry) - 1);
      result.error(wrong_arity_error(entry.name) + advice, error_kind::REFUSED);
      return false;
    }
    auto run = [&] { return entry.perform(state_.get(), command, at, {&described_->appended_, version}); };
    auto value = functions_.enclose ? undone_if_refused(*at, !entry.is_read, run) : run();
    if (value.shape == reply_value::meaning::packed && result.wanted()
        && !(given.takes_packed && rules >= packed_reply::first_rules))
      value = encoding::unpacked(value, true);
    write_reply(value, result, rules);
    return value.shape != reply_value::meaning::refusal || !functions_.enclose;
  } catch (const command_error& refusal) {
    result.error(refusal_text(refusal));
    return false;
  } catch (const fiber::abandoned&) {
    throw;
  } catch (...) {
    if (!entry.is_read || !at)
      throw;
    // A read in a slot, as in a transaction, changes no state. A fatal exception would stop all replicas, also in each replay.
    throw std::runtime_error{text_of(std::current_exception())};
  }

  /// Replicas have committed at different times, so a failure here concerns only this one.
  void redo() const try {
    uncommitted_.repeat([this](arguments command, auto& given, auto& sink) {
      auto again = step_of(given, sink);
      auto run = [&] { entry_of(command).perform(state_.get(), command, &again, {&described_->appended_, given.version}); };
      functions_.enclose(state_.get(), again, true, run);
    });
  } catch (...) {
    failed_redo_ = {"an uncommitted write cannot be performed again: " + text_of(std::current_exception())};
  }

  template <class Run>
  reply_value enclosed(step& at, bool is_write, const Run& run) const {
    reply_value value;
    std::exception_ptr cause;
    std::function<std::exception_ptr()> explain;
    try {
      functions_.enclose(state_.get(), at, is_write, [&] { value = run(); });
      return value;
    } catch (const transaction_lost& lost) {
      cause = lost.cause;
      explain = lost.explain;
    }
    if (is_write && at.attempt && at.attempt->is_stopped())
      const_cast<adapter&>(*this).forget_operation();
    redo();
    if (explain && !failed_redo_)
      cause = explain();
    std::rethrow_exception(cause);
  }

  /// A database undoes a command that returns the error of a `std::expected`, like one that throws.
  template <class Run>
  reply_value undone_if_refused(step& at, bool is_write, const Run& run) const {
    std::optional<reply_value> refusal;
    try {
      return enclosed(at, is_write, [&] {
        auto value = run();
        if (value.shape != reply_value::meaning::refusal)
          return value;
        refusal = std::move(value);
        throw command_error{"refused"};
      });
    } catch (const command_error&) {
      if (!refusal)
        throw;
      return std::move(*refusal);
    }
  }

  void forget_operation() {
    last_ = operation_.last;
    writes_ = operation_.writes;
    uncommitted_.truncate(operation_.uncommitted);
  }

  position emit(std::string_view content) override {
    auto emitted = applying_->emit(content);
    last_ = {last_.slot, last_.index + 1, emitted.checksum};
    if (may_lose_writes_)
      emitted_.push_back(last_);
    return last_;
  }

  std::shared_ptr<const basic_machine> described_;
  std::string layout_;
  const state_functions& functions_ = described_->state_;
  std::vector<command_spec> specs_ = specs_of(*described_);
  std::vector<std::any> extensions_ = std::vector<std::any>(specs_.size()); // Gateways need the types to translate JSON.
  command_table<row> table_{rows()};
  size_t kept_bytes_;
  std::shared_ptr<void> state_ = functions_.make();
  context* applying_ = nullptr;        // valid during `apply`
  snapshot_stream* reading_ = nullptr; // the snapshot that still reads `state_`
  position last_;
  key_group group_;
  uint16_t version_ = 0;            // of the latest batch
  std::optional<int64_t> deadline_; // of the state after its latest change
  int64_t retry_at_ = 0;            // delays only the proposal of a batch, so replicas may differ in it
  uint64_t writes_ = 0;             // in this batch; from rules 3 on, reads in a slot count too
  bool may_lose_writes_ = functions_.open && functions_.enclose;
  redo_log uncommitted_;
  operation_start operation_;
  std::filesystem::path directory_;
  std::vector<position> emitted_; // by the present write
  mutable std::optional<storage_failure> failed_redo_;
};

basic_machine::basic_machine(std::string name) : name_{std::move(name)} {}
basic_machine::basic_machine(const basic_machine&) = default;
basic_machine& basic_machine::operator=(const basic_machine&) = default;
basic_machine::~basic_machine() = default;

const basic_machine::command_entry& basic_machine::registered(const std::type_info& command) const {
  for (auto& known : commands_)
    if (known.type == command)
      return known;
  auto type = encoding::type_name(command);
  throw std::logic_error{"the machine '" + name_ + "' lacks this command; add .command<" + type + ">(NAME) to it"};
}

void basic_machine::add(command_entry command) {
  if (std::any_of(commands_.begin(), commands_.end(), [&](auto& known) { return known.type == command.type; }))
    throw std::invalid_argument{"the command '" + command.name + "' has the same type as another command"};
  commands_.push_back(std::move(command));
  if (auto specs = adapter::specs_of(*this); auto problem = check_commands({specs}))
    throw std::invalid_argument{*problem};
}

void basic_machine::add_field(const encoding::type_facts& owner, std::string_view name, since first) {
  for (size_t i = 0; owner.what == encoding::type_facts::kind::structure && i < owner.part_count; ++i)
    if (owner.name_of(i) == name)
      return appended_.push_back({owner.type, i, first.version});
  throw std::invalid_argument{encoding::type_name(*owner.type) + " has no field '" + std::string{name}
                              + "'; a class names its fields with SYNOD_FIELDS"};
}

void basic_machine::add_notification(const std::string& name, const encoding::type_facts& facts) {
  if (std::ranges::any_of(notifications_, [&](auto& known) { return *known.name == name; }))
    throw std::invalid_argument{"two notifications have the name '" + name + "'"};
  notifications_.push_back({&name, &facts});
}

size_t basic_machine::arity_in(uint16_t version, const command_entry& command) const {
  auto all = static_cast<size_t>(command.arity);
  return appended_.empty() ? all : 1 + encoding::known_fields{&appended_, version}.count(*command.facts->type, all - 1);
}

size_t basic_machine::min_arity(const command_entry& command) const {
  using kind = encoding::type_facts::kind;
  auto fields = arity_in(command.since, command) - 1;
  while (fields > 0 && command.facts->what == kind::structure && command.facts->parts[fields - 1]().what == kind::optional)
    --fields;
  return 1 + fields;
}

void basic_machine::drop_unset_fields(const command_entry& command, std::vector<std::string>& all,
                                      const std::vector<std::string>& initial) const {
  for (auto required = arity_in(command.since, command); all.size() > required && all.back() == initial[all.size() - 1];)
    all.pop_back();
}

uint16_t basic_machine::newest_version() const {
  auto newest = std::max<uint16_t>({newest_version_, deadlines_since_, 1});
  for (auto& command : commands_)
    newest = std::max(newest, command.since);
  for (auto& field : appended_)
    newest = std::max(newest, field.since);
  return newest;
}

std::string basic_machine::layout() const {
  layout_builder types{newest_version(), appended_};
  types.add_state(state_facts_);
  if (state_.on_deadline)
    types.add_deadlines(deadlines_since_);
  for (auto& command : commands_)
    types.add_command(command.name, command.is_read, *command.facts, command.result);
  for (auto [name, facts] : notifications_)
    types.add_notification(*name, *facts);
  return types.text();
}

reply_value basic_machine::undecodable(const decode_error& why) {
  return {reply_value::kind::error, static_cast<int64_t>(error_kind::REFUSED), std::string{undecodable_prefix} + why.what()};
}

basic_machine::operator state_machine_definition() const {
  return {name_,
          "the program's own state machine",
          {{"keep-notifications", option_spec::kind::bytes, std::to_string(kept_notification_bytes_),
            "size of the latest notifications, from which subscribers can resume"}},
          [described = std::make_shared<const basic_machine>(*this), types = layout()](const option_values& options, uint64_t) {
            return std::make_unique<adapter>(described, types, options.bytes("keep-notifications"));
          }};
}

void registry::add(const basic_machine& machine) {
  add(state_machine_definition(machine));
}

} // namespace synod
