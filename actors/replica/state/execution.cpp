#include "synod/actors/replica/state/execution.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/machine/aligned_arguments.hpp"
#include "synod/actors/role/running/crash_report.hpp"

#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <new>
#include <stdexcept>
#include <system_error>

namespace synod {

namespace {

// Reading ahead stops at this number of arguments. An operation with that many arguments frees its buffer after use.
constexpr auto& max_read_ahead_arguments = shrinkable<"replica: arguments that are read ahead", 4096, 2>();

// Results share a builder until they have filled half of it, because a new builder costs more than a short command.
constexpr size_t result_builder_bytes = 2048;

} // namespace

std::optional<std::string> replicated_state::cannot_use(cluster_version wanted) const {
  if (!newest_version().includes(wanted))
    return fmt::format("needs version {}, and this program supports up to version {}; upgrade this node", to_string(wanted),
                       to_string(newest_version()));
  if (cluster_version oldest{rules_versions.oldest, machine.traits().supported_versions().oldest}; !wanted.includes(oldest))
    return fmt::format("has version {}, and this program supports version {} and later; keep the data directory, and use it "
                       "with the program that wrote it",
                       to_string(wanted), to_string(oldest));
  return std::nullopt;
}

std::optional<std::string> replicated_state::cannot_use_engine(engine_choice wanted) const {
  auto [name, version] = machine.traits().engine;
  if (wanted.version == 0 || wanted.version == version)
    return std::nullopt;
  return fmt::format(
    "needs the engine {0} {1}, but this program has {0} {2}, which may compute other results; start this node with "
    "{0} {1}; to change the version, first release the engine",
    name, engine_text(wanted.version), engine_text(version));
}

namespace {

/// Leaves an operation that the state machine has undone.
struct operation_undone {};

bool reads_versions(schema::Query::Reader query) {
  for (operation_reader all{query.getOperations()}; all.next();)
    if (all->what() == operation::kind::versions)
      return true;
  return false;
}

} // namespace

execution::execution(replicated_state initial, runner& running)
  : state_{std::move(initial)}, runner_{running}, commands_{state_.machine.traits().commands} {
  runner_.use_machine(state_.machine);
}

void execution::abandon() {
  runner_.abandon();
  on_abandon();
  if (undone())
    continue_batch(true);
}

void execution::continue_batch(bool has_limits) {
  if (!has_limits)
    batch_->unlimited = operation_;
  batch_->undone.reset();
  static_cast<void>(runner_.tracker_of_task().finish()); // A higher frontier is always safe.
}

replicated_state execution::install(replicated_state next) {
  mark_rare<"replica: installs a snapshot while a command is paused">(is_paused());
  abandon();
  commands_ = command_table<>{next.machine.traits().commands}; // The names belong to the state machine.
  mark_rare<"replica: installs a snapshot within a batch">(is_in_batch());
  batch_.reset();
  failures_in_place_ = {};
  failed_writes_ = 0;
  replaced_slot_out_ = highest_slot_out();
  std::swap(state_, next);
  runner_.use_machine(state_.machine);
  return next;
}

std::vector<execution::outcome> execution::perform(const message<schema::Pvalue>& decided, replies& to) {
  check_invariant(decided->getSlot() == slot_out(), "R2", "cannot perform slot {} while slot_out is {}", decided->getSlot(),
                  slot_out());
  runner_.enter_batch(!batch_);
  if (!batch_)
    begin_batch(decided);
  runner_.run_batch([this, &to] { perform_requests(to); });
  if (!batch_->is_complete) {
    mark_rare<"replica: a turn ends within a batch">();
    batch_->took_several_turns = true;
    return {};
  }
  ++state_.slot_out; // R4
  if (!failures_in_place_.empty())
    state_.failures.latest = std::exchange(failures_in_place_, {});
  auto done = *std::exchange(batch_, std::nullopt);
  runner_.finish_batch(done.took_several_turns);
  return std::move(done.outcomes);
}

void execution::begin_batch(const message<schema::Pvalue>& decided) {
  auto& [machine, sessions, log_time, slot_out, members, window, commands_failed, version, notifications, singletons, engine,
         failures, key_for_hashes] = state_;
  auto batch = decided->getValue();
  auto requests = batch.getRequests().size();
  check_invariant(requests <= max_requests, "batch", "slot {} has {} requests", slot_out, requests);
  if (!version.is_set() && batch.getRules() >= hash_key::first_rules)
    machine.use_hash_key(key_for_hashes = hash_key::of(batch));
  if (state_.awaits_secret(batch.getRules()))
    key_for_hashes = hash_key::of(batch);
  adopt_version(batch);
  adopt_engine(batch);
  auto time_before = std::exchange(log_time, std::max(log_time, bounded_time(batch.getTime())));
  notifications.begin_era(slot_out, batch.getEra());
  notifications.begin_batch(slot_out, log_time);
  notifications.keep(machine.traits().kept_notification_bytes);
  context_ = batch_context();
  context_.elapsed_ms = log_time - time_before;
  auto announces_at_once = !has_worker() && !machine.traits().pauses_in_begin_batch;
  if (announces_at_once)
    announce_batch();
  machine.fit_into(batch.getMemoryBytes());
  for (auto expired : sessions.expire(log_time))
    machine.end_session(expired, std::nullopt, batch_context());
  is_marked_as_failed_ = batch.getFailed();
  batch_ = unfinished_batch{decided};
  batch_->is_announced = announces_at_once;
  batch_->outcomes.reserve(requests);
  runner_.count_batch_work();
}

bool execution::background_step() {
  const machine_call named{"snapshot or background_step", slot_out()};
  return state_.machine.background_step();
}

void execution::announce_batch() {
  const machine_call named{"begin_batch", slot_out()};
  state_.machine->begin_batch(context_);
}

machine_context execution::batch_context(uint64_t session) {
  return {.now = state_.log_time,
          .slot = slot_out(),
          .session = session,
          .version = state_.machine_version(),
          .sink = has_worker() ? static_cast<notification_sink*>(this) : &state_.notifications,
          .on_warning = has_worker() ? &warn_from_worker_ : &on_warning,
          .rules = std::max<uint16_t>(1, state_.version.rules),
          .attempt = state_.version.rules >= first_rules_with_failures ? runner_.attempt_of_write() : nullptr,
          .group = group,
          .secret = state_.key_for_hashes};
}

/// Stores a notification of a blocking call.
position execution::emit(std::string_view content) {
  position emitted;
  runner_.tasks().enter_for([&] {
    if (context_.attempt && runner_.tracker().running())
      state_.notifications.begin_tentative();
    emitted = state_.notifications.emit(content);
  });
  return emitted;
}

/// Continues with the batch until the turn ends. Runs as a task.
void execution::perform_requests(replies& to) {
  runner_.tracker_of_task().use_this_thread();
  if (!std::exchange(batch_->is_announced, true))
    runner_.call_machine([this] { announce_batch(); });
  for (auto requests = batch_->decided->getValue().getRequests(); batch_->request < requests.size(); ++batch_->request)
    if (!can_perform() || !perform_request(requests[batch_->request], to))
      return;
  batch_->is_complete = true;
}

/// Returns false if commands of the request remain for the next turn.
bool execution::perform_request(schema::Request::Reader request, replies& to) {
  auto& outcomes = batch_->outcomes;
  if (request.isOpen()) {
    open(request.getOpen(), slot_out() * max_requests + batch_->request, outcomes);
  } else if (request.isClose() && request.getOnlyFences()) {
    auto session = request.getClose();
    state_.sessions.fence(session);
    outcomes.push_back({state_.sessions.known(session) ? outcome::kind::fenced : outcome::kind::ended, session});
  } else if (request.isClose()) {
    close(request.getClose());
    outcomes.push_back({outcome::kind::ended, request.getClose()});
  } else if (request.isConfiguration()) {
    perform_configuration(request.getConfiguration());
    outcomes.push_back({outcome::kind::configured});
  } else {
    batch_->is_in_request = !perform_commands(request.getCommands(), to, outcomes);
  }
  return !batch_->is_in_request;
}

/// Stops the process if this release cannot perform the batch, because other replicas would get another result.
void execution::adopt_version(schema::Batch::Reader batch) {
  if (batch.getRules() == 0 && batch.getRequests().size() == 0)
    return; // A leader's no-op has no version.
  auto needed = cluster_version::higher(state_.version, {batch.getRules(), std::max<uint16_t>(1, batch.getMachineVersion())});
  if (needed == state_.version)
    return;
  auto why_not = state_.cannot_use(needed);
  check_invariant(!why_not, "version", "slot {} {}", slot_out(), why_not.value_or(""));
  state_.version = needed;
}

void execution::adopt_engine(schema::Batch::Reader batch) {
  auto chosen = engine_choice::later(state_.engine, engine_choice::of(batch));
  if (auto reason = state_.cannot_use_engine(chosen))
    throw storage_error{fmt::format("slot {} {}", slot_out(), *reason)};
  state_.engine = chosen;
}

/// Returns the error reply if the command is unknown in the version in use or has a wrong number of arguments, or `nullopt`.
/// Sessions keep the reply, so it must not depend on the commands of later versions. Gateways do not know the version in use.
std::optional<std::string> execution::check(arguments command, const command_spec* found) const {
  auto in_use = state_.version;
  if (found && (found->since <= in_use.machine || !in_use.is_set())) // A new cluster may be read at once.
    return found->accepts_count(command.size()) ? std::nullopt : std::optional{wrong_arity_error(command[0])};
  return fmt::format("{} in version {} of the state machine; a command of a later version needs synod-ctl raise-version",
                     unknown_command_error(command.empty() ? "" : command[0]), state_.machine_version());
}

/// The configuration applies from slot + WINDOW on (section 2.1). It is skipped if the previous configuration does not apply yet,
/// or if it is not a valid successor.
void execution::perform_configuration(schema::Configuration::Reader proposed) {
  auto& members = state_.members;
  auto next = configuration_of(proposed);
  if (state_.slot_out >= members.latest_from() && !check_successor(next, members.latest()))
    members.add(std::move(next), state_.slot_out + state_.window);
}

/// Closes the replaced session first, so that none of its commands is performed after a command of the new session.
void execution::open(schema::Open::Reader opening, uint64_t id, std::vector<outcome>& outcomes) {
  auto& sessions = state_.sessions;
  auto before = opening.getReplaces();
  auto continues = sessions.known(before);
  if (continues) {
    close(before, sessions.opened_by(opening.getNumber()) ? std::nullopt : std::optional{id});
    outcomes.push_back({outcome::kind::ended, before});
  }
  auto opened = sessions.open(opening.getNumber(), id, opening.getKeepResults(), state_.log_time);
  outcomes.push_back({outcome::kind::opened, opened.value_or(0), opening.getNumber(), continues});
}

void execution::close(uint64_t session, std::optional<uint64_t> successor) {
  state_.sessions.close(session);
  state_.machine.end_session(session, successor, batch_context());
  runner_.count_batch_work();
}

/// Performs commands from the session's next cid on. Skips duplicates, and commands whose predecessors are missing. Returns false
/// if the turn ends first. The next call then skips the performed commands like duplicates.
bool execution::perform_commands(schema::Commands::Reader commands, replies& to, std::vector<outcome>& outcomes) {
  using order = session_table::order;
  auto& sessions = state_.sessions;
  auto session = commands.getSession();
  auto count = commands.getOperations().getCount();
  auto first = commands.getFirstCid();
  auto is_resumed = batch_->is_in_request;
  mark_rare<"replica: resumes within a request">(is_resumed);
  if (auto lost = commands.getOperations().getLost(); lost != schema::Operations::Lost::NOTHING && !is_resumed)
    sessions.resume_after_loss(session, first, lost == schema::Operations::Lost::SESSION, state_.log_time);
  auto next = sessions.next_cid(session);
  auto skip = next > first ? static_cast<unsigned>(std::min<uint64_t>(next - first, count)) : 0u;
  skipped_ += is_resumed ? 0 : skip;
  if (skip == count) {
    outcomes.push_back({outcome::kind::performed, session, next});
    return true;
  }
  if (sessions.is_fenced(session)) {
    mark_rare<"replica: skips the commands of a fenced session">();
    skipped_ += count - skip;
    outcomes.push_back({outcome::kind::fenced, session});
    return true;
  }
  if (auto position = sessions.order_of(session, first + skip); position != order::now) {
    skipped_ += count - skip;
    outcomes.push_back({position == order::too_early ? outcome::kind::too_early : outcome::kind::ended, session, first});
    return true;
  }
  if (checks_costly_invariants) // The note and the page rely on this, because they store only the latest operation.
    check_invariant(operation_ <= operation_id{slot_out(), batch_->request, skip}, "frontier",
                    "slot {} would repeat an operation before {}", slot_out(), to_string(operation_));
  context_ = batch_context(session);
  context_.takes_packed = commands.getOperations().getTakesPacked();
  auto keep_results = sessions.keeps_results(session);
  memory_for_reads_ = keep_results || !has_worker() ? 0 : memory_bytes;
  auto cid = first + skip;
  std::optional<reply_packer<commands_format>> replies;
  if (to.wanted(session))
    replies.emplace(commands_format{session, first}, skip, count - skip, to, &command_replies_);
  auto work_before = runner_.batch_work();
  auto is_open = true; // A command may close the session.
  for_each(commands.getOperations(), skip, [&](auto& op) {
    auto output = replies ? replies->next() : reply{};
    operation_ = {slot_out(), batch_->request, static_cast<uint32_t>(cid - first)};
    if (!is_open) {
      refuse(output, "ERR the session has ended");
    } else if (!apply(session, cid, keep_results, op, output)) {
      if (replies)
        replies->take_back();
      return false;
    }
    if (!replies && keep_results && batch_->took_several_turns && to.wanted(session)) { // The client has arrived during a pause.
      auto index = static_cast<unsigned>(cid - first);
      output = replies.emplace(commands_format{session, first}, index, count - index, to).next();
      auto kept = sessions.result(session, cid);
      if (kept)
        output.copy(*kept);
      else
        output.error(result_not_kept_error);
    }
    // A paused command must not count as performed, or its repetition would get "the result is no longer kept".
    is_open = sessions.advance(session, state_.log_time);
    ++cid;
    runner_.count_batch_work();
    return can_perform() || !is_open; // A closed session has no next cid to resume from.
  });
  if (replies && runner_.is_timed() && cid > first + skip && !batch_->undone)
    replies->set_command_time((runner_.batch_work() - work_before) / (cid - first - skip));
  if (replies)
    replies->finish();
  if (cid < first + count)
    return false;
  outcomes.push_back({outcome::kind::performed, session, first + count});
  if (!is_open)
    outcomes.push_back({outcome::kind::ended, session});
  return true;
}

/// Calls `use` for each operation from index `first` on, until it returns false. Reads ahead, so that the state machine can
/// prefetch.
template <class Use>
void execution::for_each(schema::Operations::Reader all, unsigned first, Use use) {
  operation_reader from{all};
  for (; first > 0; --first)
    from.next(ahead_.front());
  for (auto more = true; more;) {
    size_t count = 0;
    prefetched_.clear();
    for (auto texts = size_t{0}; texts < max_read_ahead_arguments && count < ahead_.size() && (more = from.next(ahead_[count]));
         ++count) {
      auto& op = ahead_[count];
      texts += op.texts().size();
      if (op.what() == operation::kind::command)
        prefetched_.push_back(op.texts());
    }
    if (!prefetched_.empty() && !is_marked_as_failed_)
      state_.machine.prefetch(prefetched_);
    for (size_t i = 0; i < count; ++i) {
      if (!use(ahead_[i]))
        return;
      if (ahead_[i].texts().size() >= max_read_ahead_arguments)
        ahead_[i] = {};
    }
  }
}

namespace {

void clear_error_kinds(schema::Reply::Builder result) {
  result.setErrorKind(error_kind::UNMARKED);
  if (result.isArray())
    for (auto element : result.getArray())
      clear_error_kinds(element);
}

} // namespace

/// Returns false if the operation is undone.
bool execution::apply(uint64_t session, uint64_t cid, bool keep_result, const operation& requested, reply output) {
  if (!keep_result)
    return attempt(session, requested, output);
  // A result that is too large to keep is built only if a client waits here. All replicas measure it, so they keep the same
  // results.
  reply_budget budget{output.wanted() ? reply_limit_bytes : session_table::result_limit_bytes};
  auto built = spare_builder_ ? std::move(spare_builder_) : std::make_unique<builder<schema::Reply>>(result_builder_bytes);
  auto& result = **built;
  result.setNil();
  result.setShape(schema::Reply::Shape::PLAIN);
  result.setErrorKind(error_kind::UNMARKED);
  if (!attempt(session, requested, reply{result, budget}))
    return false;
  if (budget.exceeded()) {
    output.error(commands_format::too_large);
    return true;
  }
  auto written = result.asReader();
  if (output.wanted())
    output.copy(written);
  output.mark_error(error_kind::FAILED); // Sessions keep the replica's own errors without a kind.
  if (state_.version.rules < first_rules_with_error_kinds)
    clear_error_kinds(result);
  if (budget.taken() <= session_table::result_limit_bytes)
    state_.sessions.keep(session, cid, written);
  if (built->sizeInWords() * sizeof(capnp::word) <= result_builder_bytes / 2)
    spare_builder_ = std::move(built);
  return true;
}

/// Performs the operation, unless it fails in place. Nothing of it is visible to others before it has finished. Returns
/// false if it is undone.
bool execution::attempt(uint64_t session, const operation& requested, reply result) {
  ++performed_;
  if (!failures_in_place_.empty() && fail_in_place(requested, result))
    return true;
  auto& tracker = runner_.tracker_of_task();
  tracker.begin(operation_);
  try {
    if (!context_.attempt)
      apply_operation(session, requested, result);
    else if (!apply_undoable(session, requested, result))
      return false;
  } catch (const fiber::abandoned&) {
    static_cast<void>(tracker.finish()); // A higher frontier is always safe.
    throw;
  } catch (...) {
    tracker.freeze(interruption_cause::CRASH);
    tracker.write_note();
    static_cast<void>(tracker.finish());
    throw;
  }
  if (!tracker.finish()) {
    tracker.write_note(); // Waits for the thread that has interrupted the operation.
    throw std::runtime_error{fmt::format("slot {}: a command has returned after its interruption", slot_out())};
  }
  return true;
}

/// Replicas stop at different points, so all that the earlier commands of a transaction have changed must be undone too.
bool execution::apply_undoable(uint64_t session, const operation& requested, reply result) {
  auto counts = std::pair{state_.commands_failed, failed_writes_};
  auto singletons = requested.what() == operation::kind::transaction ? std::optional{state_.singletons} : std::nullopt;
  runner_.attempt_of_write()->begin(batch_->unlimited != operation_);
  try {
    apply_operation(session, requested, result);
  } catch (const operation_undone&) {
    mark_rare<"replica: undoes an operation that runs away">();
    std::tie(state_.commands_failed, failed_writes_) = counts;
    if (singletons)
      state_.singletons = std::move(*singletons);
    --performed_;
    batch_->undone = {operation_, runner_.attempt_of_write()->cause()};
  }
  state_.notifications.end_tentative(batch_->undone.has_value());
  return !batch_->undone;
}

/// Returns false if the present operation does not fail.
bool execution::fail_in_place(const operation& requested, reply result) {
  auto* failed = failures_in_place_.find(operation_);
  auto has_commands = requested.what() == operation::kind::command || requested.what() == operation::kind::transaction;
  if (!failed || (failed->operation != operation_ && !has_commands))
    return false;
  refuse(result, failures_in_place_.error_of(operation_),
         failed->operation == operation_ ? error_kind::INTERRUPTED : error_kind::REFUSED);
  auto& history = state_.failures;
  ++history.count;
  if (failed->operation != operation_)
    return true;
  history.command = name_of(requested);
  history.log_time = state_.log_time;
  if (on_failed)
    on_failed(fmt::format("the command '{}' {} on every replica, so it has failed without an effect; {}", history.command,
                          text_of(failed->cause), to_string(operation_)));
  return true;
}

std::string execution::name_of(schema::Batch::Reader batch, const operation_id& id) const {
  auto requests = batch.getRequests();
  operation_reader all;
  if (id.request < requests.size() && requests[id.request].isCommands())
    all.begin(requests[id.request].getCommands().getOperations());
  for (uint32_t index = 0; all.next(); ++index)
    if (index == id.index)
      return name_of(*all);
  return "unknown";
}

std::string execution::name_of(const operation& requested) const {
  constexpr size_t max_names = 8;
  auto known_name = [this](arguments command) -> std::string {
    if (command.size() > reserved::fence_words && command[0] == reserved::fenced)
      command = command.subspan(reserved::fence_words);
    auto* found = spec_of(unwrapped(command).words);
    return found ? found->name : "unknown";
  };
  if (requested.what() != operation::kind::transaction)
    return known_name(requested.what() == operation::kind::command ? requested.texts() : arguments{});
  std::vector<std::string> names;
  for (size_t i = 0; i < requested.commands() && names.size() < max_names; ++i)
    if (auto name = known_name(requested.command(i)); !std::ranges::contains(names, name))
      names.push_back(std::move(name));
  return fmt::format("exec ({})", fmt::join(names, ", "));
}

void execution::apply_operation(uint64_t session, const operation& requested, reply result) {
  switch (requested.what()) {
    case operation::kind::command:
      return apply_command(requested.texts(), result);
    case operation::kind::transaction:
      return apply_transaction(requested, result);
    case operation::kind::close:
      result.status("OK");
      return close(session);
    case operation::kind::keep_alive:
      return result.status("OK");
    case operation::kind::versions:
      return write_versions(requested.texts(), result);
  }
}

void execution::write_versions(arguments keys, reply result) const {
  result.array(keys.size());
  for (size_t i = 0; i < keys.size(); ++i)
    result.element(i).integer(static_cast<int64_t>(state_.machine.version(keys[i])));
}

/// Applies all commands of the transaction, or none if one of them is unknown or a watched key has changed.
void execution::apply_transaction(const operation& requested, reply result) {
  for (size_t i = 0; i < requested.commands(); ++i)
    if (auto error = check(requested.command(i), spec_of(requested.command(i))))
      return result.error("EXECABORT Transaction discarded because of: " + *error);
  for (auto& [key, version] : requested.watched())
    if (state_.machine.version(key) != version)
      return result.no_array();
  if (auto error = state_.machine.begin_transaction(requested))
    return result.error(*error);
  auto taken = result.taken();
  result.array(requested.commands());
  for (size_t i = 0; i < requested.commands(); ++i)
    apply_command(requested.command(i), result.element(i));
  if (auto error = state_.machine.end_transaction())
    result.replace_by_error(error->c_str(), taken);
}

void execution::apply_command(arguments command, reply result) {
  if (reserved::includes(command))
    apply_reserved(command, result);
  else
    apply_to_machine(command, result);
}

void execution::apply_to_machine(arguments command, reply result) {
  if (is_marked_as_failed_) {
    ++state_.commands_failed;
    return result.replace_by_error(command_failed_error, result.taken());
  }
  auto* spec = spec_of(command);
  if (auto error = check(command, spec))
    return refuse(result, *error);
  if (state_.engine.is_released() && spec->access == command_spec::write)
    return refuse(result, engine_released_error);
  auto taken = result.taken();
  runner_.tracker_of_task().set_command(spec->name);
  if (spec->first_key == 0)
    track_wrapped_command(command);
  context_.memory_bytes = spec->access == command_spec::write ? 0 : memory_for_reads_;
  try {
    runner_.call_machine([&] { state_.machine->apply(aligned_arguments{command, aligns_}, result, context_); });
    failed_writes_ += std::exchange(context_.has_failed_write, false);
    result.mark_error(error_kind::FAILED);
  } catch (const fiber::abandoned&) {
    throw;
  } catch (const storage_error& failure) {
    runner_.tracker_of_task().freeze(failure.is_damage ? interruption_cause::DAMAGE : interruption_cause::STORAGE);
    throw storage_error{fmt::format("slot {}: command '{}': {}", slot_out(), spec->name, failure.what())};
  } catch (const std::bad_alloc&) {
    interrupt(command, interruption_cause::MEMORY);
  } catch (const std::system_error&) {
    interrupt(command, interruption_cause::CRASH);
  } catch (const std::exception& why) {
    if (context_.attempt && context_.attempt->is_stopped()) {
      on_warning(fmt::format("the command '{}' {} here, and is undone: {};", spec->name,
                             text_of(runner_.attempt_of_write()->cause()), why.what()));
      throw operation_undone{};
    }
    reply_with_exception(command, result, taken);
    state_.commands_failed += spec->access != command_spec::read; // The other replicas may skip a read.
    failed_writes_ += spec->access == command_spec::write;
  } catch (...) {
    interrupt(command, interruption_cause::CRASH);
  }
}

/// The log should name the client's command, and not the prefix of a gateway.
void execution::track_wrapped_command(arguments command) {
  auto inner = unwrapped(command);
  if (auto* spec = inner.words.size() < command.size() ? spec_of(inner.words) : nullptr)
    runner_.tracker_of_task().set_command(spec->name);
  if (!inner.user.empty())
    runner_.tracker_of_task().set_user(inner.user);
}

unwrapped_command execution::unwrapped(arguments command) const {
  auto* unwrap = state_.machine.traits().unwrap;
  return unwrap ? unwrap(command) : unwrapped_command{command};
}

/// Stops the node because of the current exception.
void execution::interrupt(arguments command, interruption_cause cause) {
  runner_.tracker_of_task().freeze(cause);
  throw std::runtime_error{describe_exception(command) + "; " + runner_.tracker().advice(slot_out())};
}

/// Call it in a `catch` block.
std::string execution::describe_exception(arguments command) const {
  auto inner = unwrapped(command);
  auto start = fmt::format("slot {}: command '{}'{}{} has thrown: ", slot_out(), excerpt(inner.words[0]),
                           inner.user.empty() ? "" : " by user ", excerpt(inner.user));
  try {
    throw;
  } catch (const std::exception& why) {
    return start + why.what();
  } catch (...) {
    return start + "an exception that is not a std::exception";
  }
}

/// Replaces the reply by an error, and reports the current exception. `taken` is `result.taken()` before the command.
void execution::reply_with_exception(arguments command, reply result, size_t taken) const {
  mark_rare<"replica: a command throws">();
  result.replace_by_error(command_failed_error, taken);
  result.mark_error(error_kind::FAILED);
  if (on_failed)
    on_failed(describe_exception(command));
}

unsigned execution::answer(schema::Query::Reader query, unsigned first, reply_sink<query_format>& sink) {
  auto count = query.getOperations().getCount();
  std::optional<bool> is_divisible; // Most queries are answered at once, and need not be searched.
  auto may_divide = [&] { return is_divisible ? *is_divisible : is_divisible.emplace(!reads_versions(query)); };
  reply_packer<query_format> replies{{query.getNumber()}, first, count - first, sink, &query_replies_};
  auto i = first;
  auto has_readers = runner_.has_readers() && may_divide();
  auto takes_packed = query.getOperations().getTakesPacked();
  has_met_slow_query_ = false;
  runner_.enter_query();
  for_each(query.getOperations(), first, [&](auto& next) {
    if (!can_read() && (i == first || may_divide()))
      return false;
    if (replies.at_boundary()) {
      if (i > first && may_divide())
        replies.finish();
      if (!sink.can_send() && may_divide())
        return false;
    }
    auto limited = has_readers ? std::optional<query_attempt>{runner_.clock()} : std::nullopt;
    answer_operation(next, replies.next(), {.attempt = limited ? &*limited : nullptr, .takes_packed = takes_packed});
    runner_.count_read_work();
    has_met_slow_query_ = limited && limited->is_stopped();
    if (has_met_slow_query_)
      replies.take_back();
    else
      ++i;
    return !has_met_slow_query_;
  });
  replies.finish();
  reads_ += i - first;
  if (i > first)
    runner_.tracker_of_task().on_read(slot_out());
  return i;
}

void execution::answer_with(const operation& requested, reply result, const query_function& instead) const {
  answer_operation(requested, result, {.instead = &instead});
}

void execution::answer_operation(const operation& requested, reply result, query_mode mode) const {
  check_invariant(has_whole_slots(), "atomic batches", "a read would be answered within slot {}, or without a state", slot_out());
  if (requested.what() == operation::kind::command) {
    if (reserved::includes(requested.texts()))
      answer_reserved(requested.texts(), result, mode);
    else
      query_machine(requested.texts(), result, mode);
  } else if (requested.what() == operation::kind::versions) {
    write_versions(requested.texts(), result);
  } else {
    result.error("ERR only single commands can be read", error_kind::FAILED);
  }
}

void execution::query_machine(arguments command, reply result, query_mode mode) const {
  if (auto error = check(command, spec_of(command)))
    return refuse(result, *error);
  machine_context at{.now = state_.log_time,
                     .slot = slot_out() - 1,
                     .version = state_.machine_version(),
                     .rules = std::max<uint16_t>(1, state_.version.rules),
                     .attempt = mode.attempt,
                     .group = group,
                     .memory_bytes = memory_bytes,
                     .takes_packed = mode.takes_packed};
  if (read_present) {
    at.idle_ms = std::max<int64_t>(0, read_present() - at.now);
    at.query_seed = ++query_seed;
    at.secret = state_.key_for_hashes;
  }
  auto query = [&] {
    try {
      if (mode.instead)
        (*mode.instead)(command, result, at);
      else
        state_.machine->query(aligned_arguments{command, aligns_}, result, at);
    } catch (const std::exception&) {
      if (!mode.attempt || !mode.attempt->is_stopped())
        throw;
    }
  };
  auto taken = result.taken();
  try {
    runner_.call_machine(query);
    result.mark_error(error_kind::FAILED);
  } catch (...) {
    handle_query_exception(command, result, taken);
  }
}

void execution::handle_query_exception(arguments command, reply result, size_t taken) const {
  try {
    throw;
  } catch (const violated_invariant&) {
    throw;
  } catch (const storage_error&) {
    throw;
  } catch (const fiber::abandoned&) {
    throw;
  } catch (...) { // If this process stopped, the client would repeat the query at the next replica.
    reply_with_exception(command, result, taken);
  }
}

bool execution::is_performed(schema::Request::Reader request) const {
  if (request.isOpen())
    return state_.sessions.opened_by(request.getOpen().getNumber()).has_value();
  if (request.isClose())
    return !state_.sessions.known(request.getClose())
           || (request.getOnlyFences() && state_.sessions.is_fenced(request.getClose()));
  if (request.isConfiguration())
    return has_state() && request.getConfiguration().getNumber() <= state_.members.latest().number();
  auto commands = request.getCommands();
  auto last = commands.getFirstCid() + commands.getOperations().getCount() - 1;
  return state_.sessions.order_of(commands.getSession(), last) == session_table::order::performed;
}

} // namespace synod
