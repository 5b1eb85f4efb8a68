#include "synod/apps/store/state/machine.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/diagnostics/never_destroyed.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/memory_budget.hpp"
#include "synod/apps/store/protocol/redis_text.hpp"
#include "synod/apps/store/state/collection.hpp"

#include <algorithm>
#include <array>
#include <deque>
#include <stdexcept>

namespace synod::redis {

namespace {

constexpr const char* discarded_prefix = "EXECABORT Transaction discarded because of: ";

const command& checked(command_table<command>::lookup_result found) {
  if (found.error)
    refuse(*found.error);
  return *found.command;
}

/// Calls `perform`, and turns a `refusal` into the reply. Counts the size of the reply as work.
void reply_or_refuse(reply result, work_budget& budget, auto perform, store_transaction* transaction = nullptr) {
  auto taken = result.taken();
  try {
    perform();
  } catch (const refusal& error) {
    constexpr uint64_t exception_cost = 4096;
    // Whatever the command has written stays in the message, so it must stay in the reply's budget.
    if (result.taken() == taken)
      result.error(error.text);
    else
      result.replace_by_error(error.text.c_str(), result.taken());
    budget.count(exception_cost);
    if (transaction && error.is_at_limit)
      transaction->abort(error.text);
  }
  budget.count(std::min(result.taken() - taken, reply_limit_bytes) * cost::byte / 2);
}

} // namespace

machine_traits machine::traits() {
  static const auto& specs = never_destroyed([] {
    std::vector<command_spec> list;
    static auto& extensions = never_destroyed(std::deque<std::any>{});
    for (auto& row : all_commands())
      list.emplace_back(row.spec).extension = &extensions.emplace_back(
        gateway_traits{row.waits, row.is_scripting, !row.apply && !row.query, row.is_scripting || row.logs_caller});
    return list;
  }());
  return {.commands = specs,
          .versions = version_range{1, safe_defaults_version}, // 1 and 2 behave alike. A backup of 0.10.0 can have either.
          .needs_aligned_arguments = false,
          .transactions = this,
          .expiry = this,
          .work = this,
          .limits = this,
          .hashing = this,
          .unwrap = for_gateways::unwrap};
}

// -- batches ------------------------------------------------------------------

void machine::begin_batch(context& at) {
  now_ = at.now;
  batch_ = at;
  // With an earlier release, and therefore under earlier rules, a wrapper may have used a later version's number for itself.
  auto of_earlier_release = at.rules > 1 ? hardened_version : uint16_t{hardened_version - 1};
  auto version = at.rules > 2 ? at.version : std::min(at.version, of_earlier_release);
  if (std::exchange(version_in_use_, version) != version)
    interpreter_.reset(); // The interpreter remembers the work of each compilation, which depends on the version.
  decided_seed_ = slot() * 48271;
  changes_.begin_batch(slot(), at.sink, is_hardened());
  subscribers_.expire(now_);
  if (busy_until_ && now_ >= *busy_until_)
    busy_until_.reset();
  limit_warning_.begin_batch(now_);
  for_each_database([&](store& created) {
    created.set_time(now_);
    created.listen(this);
  });
  auto allowed = expiries_per_batch;
  for (selected_ = 0; selected_ < database_end_; ++selected_)
    allowed -= databases_[selected_] ? remove_expired(allowed) : 0;
  selected_ = 0;
  if (receipts_.next_deadline())
    receipts_.expire_orphans(now_, data().removed().trees);
}

/// Removes expired keys of the selected database. Returns how many, with a long key counting as several.
size_t machine::remove_expired(size_t max_keys) {
  size_t removed = 0;
  for (std::optional<size_t> key_bytes; removed < max_keys && (key_bytes = data().remove_expired());)
    removed += 1 + *key_bytes / 1024;
  mark_rare<"store: removes as many expired keys as one step may">(removed > 0 && removed >= max_keys);
  budget_.count(removed * 4 * cost::search);
  return std::min(removed, max_keys);
}

/// A gateway that replaces its session still knows its clients, so it keeps its receipts. The latest pop returns first, which
/// restores the order of the list.
void machine::end_session(uint64_t id, std::optional<uint64_t> successor, context&) {
  while (auto latest = receipts_.latest_of(id)) {
    mark_rare<"store: a session ends with a receipt">(!successor);
    mark_rare<"store: a receipt passes to the next session">(successor.has_value());
    auto held = *receipts_.find(*latest);
    budget_.count(4 * cost::search + (held.key.size() + held.elements.size()) * cost::byte);
    if (successor)
      receipts_.add({*successor, latest->number}, held, data().removed().trees);
    else if (held.is_job)
      return_elements(*this, held);
    else
      receipts_.add_orphan(latest->number, held, now_, data().removed().trees);
    receipts_.erase(*latest, data().removed().trees);
  }
}

std::optional<int64_t> machine::next_deadline() const {
  auto first = busy_until_;
  auto consider = [&](const auto& part) {
    if (auto deadline = part.next_deadline())
      first = std::min(first.value_or(INT64_MAX), *deadline);
  };
  consider(subscribers_);
  consider(receipts_);
  for_each_database(consider);
  return first;
}

/// Prefetches each command's first argument, which is usually its only key. Prefetching another kind of argument is harmless.
void machine::prefetch(std::span<const arguments> commands) const {
  static_assert(machine_work::max_prefetched <= store::max_prefetched);
  std::array<std::string_view, machine_work::max_prefetched> keys;
  size_t count = 0;
  for (auto& command : commands)
    if (command.size() > 1 && count < keys.size())
      keys[count++] = command[1];
  database(0).prefetch({keys.data(), count});
}

// -- commands -----------------------------------------------------------------

/// Finds a command or subcommand. Applies a gateway's prefix, and removes it from `args`.
const command& machine::resolve(arguments& args) const {
  selected_ = 0;
  attempt_ = attempt_kind::none;
  caller_ = {};
  auto* found = all_commands().find(args[0]); // The replica has checked the name and the number of arguments.
  if (!found)
    throw std::invalid_argument{unknown_command_error(args[0])};
  auto has_function = [&] { return found->apply || found->query; };
  if (has_function())
    return *found;
  if (std::string_view name = found->spec.name; name.find('|') != name.npos) {
    auto index = parse_integer(args[1]);
    if (!index || static_cast<uint64_t>(*index) >= database_count)
      refuse(errors::no_such_database);
    selected_ = static_cast<size_t>(*index);
    attempt_ = name == for_gateways::attempt ? attempt_kind::first
               : name == for_gateways::retry ? attempt_kind::retry
                                             : attempt_kind::none;
    if (name == for_gateways::restrict)
      caller_ = caller_view{args[2]};
    args = args.subspan(name == for_gateways::restrict ? 3 : 2);
    auto inner = all_commands().look_up(args);
    // An earlier release does not know the command.
    if (inner.command && inner.command->spec.since > version_in_use())
      refuse(unknown_command_error(args[0]));
    found = &checked(inner);
  }
  if (!has_function())
    found = &checked(all_commands().look_up(std::string{found->spec.name} + '|' + excerpt(args[1]), args.size()));
  return *found;
}

/// A full store refuses the whole transaction, because its removals without its additions could lose data.
std::optional<std::string> machine::begin_transaction(const operation& transaction) {
  auto grows = [this](arguments args) {
    try {
      return !all_commands().look_up(args).error && resolve(args).grows;
    } catch (const refusal&) {
      return false;
    }
  };
  for (size_t i = 0; is_full() && i < transaction.commands(); ++i)
    if (grows(transaction.command(i))) {
      mark_rare<"store: is too full for a transaction">();
      return std::string{discarded_prefix} + errors::out_of_memory;
    }
  transaction_.emplace(*this, transaction.commands());
  return std::nullopt;
}

std::optional<std::string> machine::end_transaction() {
  auto error = finish_transaction();
  return error ? discarded_prefix + *error : error;
}

std::optional<std::string> machine::finish_transaction() {
  auto error = transaction_->end(*this);
  auto used = transaction_->use_of_limits(*this);
  if (error) {
    restrict_after_failure(budget_.transaction_name(), used);
  } else {
    for (auto& warning : transaction_->warnings())
      batch_.warn(warning);
    if (used.is_near_limit())
      limit_warning_.raise(budget_.transaction_name(), used);
  }
  transaction_.reset();
  return error;
}

void machine::warn(std::string text) {
  text += " user=" + excerpt(caller_.user());
  if (transaction_)
    transaction_->add_warning(std::move(text));
  else
    batch_.warn(text);
}

/// Clients retry a call that takes long, and each retry would waste the same time. The restriction makes them fail quickly,
/// including those that are already decided. A restricted call does too little work to extend the restriction.
void machine::restrict_after_failure(const std::string& call, const limit_use& used) {
  constexpr uint64_t work_per_ms = 1'000'000, length_in_limits = 5;
  if (used.work <= budget_.forfeited() + used.max_work / 10)
    return;
  mark_rare<"store: restricts expensive commands">();
  batch_.warn(call + " has failed at a limit after long work, and has changed nothing; user=" + excerpt(caller_.user()));
  busy_until_ = now_ + static_cast<int64_t>(length_in_limits * used.max_work / work_per_ms);
  limit_warning_.note_failure(call);
}

/// Calls `perform`. If `found` is a long command, extends the budget meanwhile, and sets `used`.
void machine::with_budget_of(const command& found, limit_use& used, auto perform) const {
  if (!found.is_long)
    return perform();
  budget_.allow_long_command(found.spec.name, limits_, used, perform);
  if (used.is_near_limit() && !transaction_)
    limit_warning_.raise(std::string{"command "} + found.spec.name, used);
}

void machine::apply(arguments args, reply result, context& at) {
  session_ = at.session;
  random_ = ++decided_seed_ ^ slot() << 32;
  reply_or_refuse(result, budget_, [&] {
    auto& found = resolve(args);
    if (transaction_ || found.is_scripting)
      return perform_whole(found, args, result);
    perform_alone(found, args, result);
  });
  selected_ = 0;
}

/// Performs a decided command outside of a transaction. A read runs on one replica only, so it must not cause a restriction.
void machine::perform_alone(const command& found, arguments args, reply result) {
  constexpr uint64_t cheap_work = 64u << 10, work_per_allocation = 128;
  budget_.set_restricted(busy_until_ && found.apply);
  budget_.renew();
  limit_use used;
  try {
    with_budget_of(found, used, [&] {
      auto before = budget_.total();
      perform(found, args, result);
      // `background_step` keeps up with cheap commands. An expensive one may allocate more than a step frees.
      if (auto spent = budget_.total() - before; spent > cheap_work)
        free_garbage_in_steps(spent / work_per_allocation);
    });
  } catch (const refusal& error) {
    if (error.is_at_limit && found.apply)
      restrict_after_failure(std::string{"command "} + found.spec.name, used);
    throw;
  }
}

/// Performs a command of a transaction. A script outside of one gets a transaction of its own.
void machine::perform_whole(const command& found, arguments args, reply result) {
  auto& whole = transaction_ ? *transaction_ : transaction_.emplace(*this, std::nullopt);
  auto taken = result.taken();
  attempt_ = attempt_kind::none;
  std::exception_ptr failure;
  try {
    if (!whole.is_aborted())
      result.measure(whole.reply_bytes(), [&](reply measured) { perform_in_transaction(found, args, measured); });
  } catch (const std::exception&) { // The replica may continue after this, so the transaction must end.
    whole.abort(command_failed_error);
    failure = std::current_exception();
  }
  budget_.count(cost::step);
  budget_.pause_if_due();
  if (auto error = whole.is_single_script() ? finish_transaction() : std::nullopt)
    result.replace_by_error(error->c_str(), taken);
  if (failure)
    std::rethrow_exception(failure);
}

void machine::perform_in_transaction(const command& found, arguments args, reply result) {
  auto perform_or_abort = [&] {
    limit_use used;
    reply_or_refuse(result, budget_, [&] { with_budget_of(found, used, [&] { perform(found, args, result); }); }, &*transaction_);
  };
  if (found.is_scripting && found.apply)
    perform_or_abort();
  else
    budget_.limit_command(!found.apply, perform_or_abort);
  if (found.apply)
    transaction_->check_memory(*this);
}

void machine::perform(const command& found, arguments args, reply result) {
  budget_.spend(args.size(), cost::argument);
  if (found.grows && refuses_growth())
    return result.error(errors::out_of_memory);
  if (found.stores_arguments)
    for (auto word : args.subspan(2))
      check_value_size(word.size());
  if (found.apply) {
    auto index = selected_, deadlines_before = data().expiring();
    found.apply(*this, args, result);
    selected_ = index;
    if (data().expiring() > deadlines_before && !found.is_scripting)
      remove_expired(data().expiring() - deadlines_before);
  } else if (result.wanted()) {
    read(found, args, result);
  }
}

void machine::query(arguments args, reply result, const context&) const {
  budget_.set_restricted(false);
  budget_.renew();
  reply_or_refuse(result, budget_, [&] {
    auto& found = resolve(args);
    limit_use used;
    with_budget_of(found, used, [&] {
      budget_.spend(args.size(), cost::argument);
      if (found.query)
        read(found, args, result);
      else
        result.error("ERR '" + lower_case(args[0]) + "' is not a read-only command");
    });
  });
  selected_ = 0;
}

void machine::read(const command& found, arguments args, reply result) const {
  auto& source = data();
  auto before = source.lookups();
  found.query(*this, args, result);
  read_lookups_.hits += source.lookups().hits - before.hits;
  read_lookups_.misses += source.lookups().misses - before.misses;
}

uint64_t next_mixed(uint64_t& state) {
  auto bits = state += 0x9e3779b97f4a7c15;
  bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9;
  bits = (bits ^ bits >> 27) * 0x94d049bb133111eb;
  return bits ^ bits >> 31;
}

size_t machine::random_below(size_t limit) const {
  return next_mixed(random_) % limit;
}

// -- databases ----------------------------------------------------------------

void machine::use_hash_key(hash_key key) {
  check_invariant(used_databases().empty(), "store", "the hash key arrives after the first write");
  hash_key_ = key;
  databases_ = {}; // Reads may have created some.
}

store& machine::create_database(size_t index) const {
  auto& created = *(databases_[index] = std::make_unique<store>(hash_key_));
  created.set_time(now_);
  created.listen(const_cast<machine*>(this));
  if (transaction_)
    created.begin_transaction();
  database_end_ = std::max(database_end_, index + 1);
  return created;
}

std::vector<size_t> machine::used_databases() const {
  std::vector<size_t> used;
  for (size_t i = 0; i < database_end_; ++i)
    if (databases_[i] && databases_[i]->last_version() != 0)
      used.push_back(i);
  return used;
}

size_t machine::bytes() const {
  auto sum = known_scripts_.items().bytes() + receipts_.items().bytes();
  for_each_database([&](const store& created) { sum += created.bytes() + created.deadline_bytes(); });
  return sum;
}

const entry* machine::find(std::string_view key, value_type type) const {
  auto* stored = data().find(key);
  if (stored && stored->type() != type)
    refuse(errors::wrong_type);
  return stored;
}

const tree& machine::items(std::string_view key, value_type type) const {
  static const auto& none = never_destroyed(tree{});
  auto* stored = find(key, type);
  return stored ? stored->items() : none;
}

std::string machine::raise_risk() const {
  auto is_near_limit = !has_safe_defaults() && !limit_warning_.text().empty();
  return is_near_limit ? "a script or command has used half of a limit (script-near-limit), and later versions count more" : "";
}

std::string machine::changes_of(uint16_t version) const {
  return version == hardened_version        ? "scripts pay for more of their work and memory"
         : version == safe_defaults_version ? "jobs return to their lists when a node fails, and limits follow the nodes' memory"
                                            : "";
}

uint64_t machine::version(std::string_view name) const {
  auto [index, key] = for_gateways::split_versioned_name(name);
  return databases_[index] ? databases_[index]->version(key) : 0;
}

bool machine::background_step() {
  constexpr auto& allocations_per_step = shrinkable<"store: allocations freed per step", 8192, 1>();
  return free_garbage(allocations_per_step);
}

bool machine::free_garbage(size_t allocations) {
  for_each_database([&](store& created) { allocations = created.removed().free_some(allocations); });
  allocations = known_scripts_.removed().free_some(allocations);
  return subscribers_.removed().free_some(changes_.feed.removed().free_some(allocations)) == 0;
}

void machine::free_garbage_in_steps(uint64_t allocations) {
  constexpr uint64_t max_step = 4096;
  for (; allocations > 0; budget_.pause_if_due()) {
    auto step = std::min(allocations, max_step);
    if (!free_garbage(step))
      break;
    budget_.count(step * 4 * cost::step);
    allocations -= step;
  }
}

// -- changes ------------------------------------------------------------------

void machine::report(change_class kind, std::string_view action, std::string_view key) {
  budget_.count(2 * cost::search + key.size() * cost::byte);
  changes_.changed(selected_, kind, action, key);
}

/// A list or a sorted set is never empty, so its waiters need a notification only when it starts to exist.
void machine::on_added(const entry& stored, bool is_new) {
  if (is_new)
    notify(change_class::new_key, "new", stored.key());
  if (auto type = stored.type(); type == value_type::list || type == value_type::sorted_set || type == value_type::stream)
    changes_.wake(selected_, stored.key(), type);
}

void machine::on_removed(const entry& stored, bool has_expired) {
  if (has_expired)
    notify(change_class::expired, "expired", stored.key());
  if (stored.type() == value_type::stream) // The readers of its groups get an error.
    changes_.wake(selected_, stored.key(), value_type::stream);
}

// -- status -------------------------------------------------------------------

/// INFO lists the counters, so they have Redis's names.
void machine::describe(status_entries& to) const {
  uint64_t keys = 0, expiring = 0, expired = 0;
  for (auto index : used_databases()) {
    keys += database(index).size();
    expiring += database(index).expiring();
    expired += database(index).expired_keys();
  }
  to.gauge("keys", keys, "Stored keys")
    .gauge("expiring keys", expiring, "Stored keys with a time to live")
    .gauge("store bytes", in_bytes(bytes()), "Size of all keys and values, with their overhead")
    .gauge("store limit bytes", in_bytes(limits_.store_bytes), "Above this size, commands that add data fail (maxmemory)")
    .gauge("change feed bytes", in_bytes(changes_.feed.items().bytes()), "Size of the change feed")
    .gauge("scripts", known_scripts_.size(), "Scripts in the cache")
    .gauge("receipts", receipts_.size(), "Popped elements that are not confirmed")
    .gauge("receipt bytes", in_bytes(receipts_.items().bytes()), "Size of all receipts")
    .counter("returned receipts", receipts_.returned, "Popped elements that have returned to their lists")
    .counter("dropped receipts", receipts_.dropped, "Popped elements that could not return, because their keys had another type")
    .counter("expired keys", expired, "Keys that were removed because their time to live ended")
    .counter("keyspace hits", read_lookups_.hits, "Keys that the reads of this replica have found")
    .counter("keyspace misses", read_lookups_.misses, "Keys that the reads of this replica have not found")
    .problem("script-near-limit", !limit_warning_.text().empty(), limit_warning_.text())
    .problem("script-at-limit", busy_until_.has_value(),
             limit_warning_.failed_call()
               + " has recently failed at a limit, so expensive commands are refused; correct it, or stop its callers");
}

memory_demand machine::memory() const {
  constexpr unsigned script_percent = 15; // A script can need twice its limit.
  return {bytes(),
          {{"maxmemory", limits_.store_bytes, memory_demand::data_percent},
           {"synod-script-memory", limits_.script_bytes, script_percent}}};
}

/// A limit that differs from its default is the choice of an operator, and stays. So does a choice in the new cluster file.
void machine::fit_into(uint64_t memory_bytes) {
  if (version_in_use_ < safe_defaults_version)
    return;
  auto fit = [&](size_t limits::* limit, uint64_t (*default_for)(uint64_t), const char* name) {
    auto is_default = [&](const limits& in) {
      return in.*limit == (in.memory_bytes > 0 ? default_for(in.memory_bytes) : limits{}.*limit);
    };
    auto fitted = is_default(first_limits_) ? default_for(memory_bytes) : first_limits_.*limit;
    if (is_default(limits_) && std::exchange(limits_.*limit, fitted) != fitted)
      batch_.warn(std::string{"the restore has set "} + name + " to " + std::to_string(fitted >> 20)
                  + " MiB; the smallest voting replica has " + std::to_string(memory_bytes >> 20) + " MiB of memory;");
  };
  fit(&limits::store_bytes, memory_budget::store_bytes, "maxmemory");
  fit(&limits::script_bytes, memory_budget::script_bytes, "synod-script-memory");
  limits_.memory_bytes = memory_bytes;
}

std::map<std::string, int64_t> machine::changeable_options() const {
  return {{"store-limit", static_cast<int64_t>(limits_.store_bytes)},
          {"script-memory", static_cast<int64_t>(limits_.script_bytes)}};
}

} // namespace synod::redis
