#include "synod/apps/simulation/checks/reference.hpp"

#include "synod/actors/role/machine/aligned_arguments.hpp"
#include "synod/apps/simulation/checks/history.hpp"
#include "synod/apps/simulation/plan/small_limits.hpp"
#include "synod/messages/reserved_commands.hpp"

#include <xxhash.h>

#include <algorithm>

namespace synod::simulation {

uint64_t add_to_sum(uint64_t sum, arguments command) {
  for (auto& word : command)
    sum = XXH3_64bits_withSeed(word.data(), word.size(), sum + 1);
  return sum + command.size();
}

void performed_slot::add(arguments command) {
  if (interruption_check::is_risky(command))
    return risky.push_back(std::string{command[1]});
  ++commands;
  sum = add_to_sum(sum, command);
}

uint64_t digest(const state_machine& machine, size_t* bytes) {
  uint64_t sum = 0;
  machine.snapshot([&](std::string_view chunk) {
    sum = XXH3_64bits_withSeed(chunk.data(), chunk.size(), sum);
    if (bytes)
      *bytes += chunk.size();
  });
  return sum;
}

uint64_t digest(const session_table& sessions) {
  uint64_t sum = 0;
  auto add = [&](const void* bytes, size_t size) { sum = XXH3_64bits_withSeed(bytes, size, sum); };
  for (auto& [id, session] : sessions.all()) {
    for (uint64_t number :
         {id, session.number, session.next_cid, static_cast<uint64_t>(session.used), uint64_t{session.keep_results}})
      add(&number, sizeof number);
    for (auto& [cid, result] : session.results) {
      add(&cid, sizeof cid);
      auto text = reply_text(*result.to_message());
      add(text.data(), text.size());
    }
  }
  return sum;
}

reference::reference(std::unique_ptr<state_machine> machine, std::chrono::milliseconds session_lifetime,
                     const configurations& members, uint64_t window)
  : machine_{std::move(machine)},
    session_lifetime_ms_{session_lifetime.count()},
    members_{{1, members.latest()}},
    window_{window} {}

void reference::decide(const message<schema::Pvalue>& chosen) {
  auto slot = slot_out();
  auto batch = chosen->getValue();
  auto time_before = std::exchange(log_time_, std::max(log_time_, batch.getTime()));
  current_ = {slot, log_time_, 0, 0};
  if (!version_.is_set() && batch.getRules() >= hash_key::first_rules)
    machine_.use_hash_key(hash_key_ = hash_key::of(batch));
  if (!hash_key_.is_set() && machine_.traits().needs_secret && batch.getRules() >= hash_key::first_rules_for_random)
    hash_key_ = hash_key::of(batch);
  checksums_.begin_era(slot, batch.getEra());
  version_ = cluster_version::higher(version_, cluster_version::of(batch));
  engine_ = engine_choice::later(engine_, engine_choice::of(batch));
  if (slot % digest_every == 0 || state_bytes_ < max_small_bytes_)
    digests_[slot] = digest(*machine_, &(state_bytes_ = 0));
  // With the same small limits as the replicas, the reference would repeat their bugs in the code for large data.
  const scoped_limits limits{usual_steps()};
  context_ = {.now = log_time_,
              .slot = slot,
              .version = std::max<uint16_t>(1, version_.machine),
              .sink = this,
              .rules = std::max<uint16_t>(1, version_.rules),
              .secret = hash_key_,
              .elapsed_ms = log_time_ - time_before};
  machine_->begin_batch(context_);
  machine_.fit_into(batch.getMemoryBytes());
  evaluate_open_reads();
  expire_sessions();
  uint64_t index = 0;
  for (auto request : batch.getRequests()) {
    auto id = slot * 65536 + index++;
    if (request.isOpen())
      open(request.getOpen(), id);
    else if (request.isCommands())
      perform(request.getCommands());
    else if (request.isClose() && request.getOnlyFences())
      fence(request.getClose());
    else if (request.isClose())
      close_silent(request.getClose());
    else
      reconfigure(request.getConfiguration());
  }
  context_.sink = nullptr;
  performed_.push_back(current_);
  if (on_slot)
    on_slot();
}

std::optional<uint64_t> reference::digest_at(slot_number slot) const {
  auto found = digests_.find(slot);
  return found == digests_.end() ? std::nullopt : std::optional{found->second};
}

/// A state machine may store the result, so the checksum must equal that of the replicas.
position reference::emit(std::string_view content) {
  if (notifications_.empty() || notifications_.back().first.slot != current_.slot)
    checksums_.begin_batch(current_.slot);
  auto index =
    !notifications_.empty() && notifications_.back().first.slot == current_.slot ? notifications_.back().first.index : 0;
  return notifications_.emplace_back(position{current_.slot, index + 1, checksums_.emit(content).checksum}, content).first;
}

bool reference::may_be_truncated(const position& after) const {
  size_t bytes = 0;
  for (auto later = notifications_.rbegin(); later != notifications_.rend() && later->first > after; ++later)
    bytes += packed_notification::header_bytes + later->second.size();
  return bytes > machine_.traits().kept_notification_bytes;
}

void reference::apply_to_singleton(arguments command) {
  auto& known = singletons_[std::string{command[1]}];
  if (command.size() < 3 || command[2] != known.token)
    return;
  if (command[0] == reserved::acquire && command.size() == 6 && command[3] == std::to_string(known.renewals))
    known = {std::string{command[4]}, 0, true};
  known.renewals += command[0] == reserved::renew && known.is_held;
  known.is_held &= command[0] != reserved::release;
}

void reference::begin_read(uint64_t number, std::vector<std::string> command) {
  auto& read = reads_[number];
  read.command = std::move(command);
  read.replies.insert(reply_to(read.command));
}

std::set<std::string> reference::end_read(uint64_t number) {
  auto found = reads_.extract(number);
  return found ? std::move(found.mapped().replies) : std::set<std::string>{};
}

/// Evaluates all open reads. Also runs within a batch, because a gateway may put a read into the slot of a preceding write.
void reference::evaluate_open_reads() {
  for (auto& [number, read] : reads_)
    read.replies.insert(reply_to(read.command));
}

std::string reference::reply_to(const std::vector<std::string>& command) const {
  builder<schema::Reply> output;
  const std::vector<std::string_view> words{command.begin(), command.end()};
  try {
    machine_->query(aligned_arguments{words, machine_.traits().needs_aligned_arguments}, reply{*output}, context_);
  } catch (const std::exception&) {
    reply{*output}.error(command_failed_error);
  }
  return reply_text(output->asReader());
}

reference::occurrence reference::find(uint64_t sum) const {
  auto found = occurrences_.find(sum);
  return found == occurrences_.end() ? occurrence{} : found->second;
}

/// Accepts only the successor of the latest configuration, and only once the latest one applies.
void reference::reconfigure(schema::Configuration::Reader members) {
  if (slot_out() >= latest_from() && members.getNumber() == latest().number() + 1)
    members_[slot_out() + window_] = configuration_of(members);
}

void reference::open(schema::Open::Reader opening, uint64_t id) {
  auto exists =
    std::any_of(sessions_.begin(), sessions_.end(), [&](auto& entry) { return entry.second.number == opening.getNumber(); });
  end_session(opening.getReplaces(), exists ? std::nullopt : std::optional{id});
  if (!exists)
    sessions_[id] = {opening.getNumber(), 1, log_time_};
}

void reference::fence(uint64_t session_id) {
  if (auto found = sessions_.find(session_id); found != sessions_.end())
    found->second.is_fenced = true;
}

void reference::perform(schema::Commands::Reader commands) {
  auto cid = commands.getFirstCid();
  for (operation_reader operations{commands.getOperations()}; operations.next();) {
    auto found = sessions_.find(commands.getSession());
    // Skip commands of closed or fenced sessions, duplicates, and commands that are out of order.
    if (found == sessions_.end() || found->second.is_fenced || found->second.next_cid != cid++)
      continue;
    ++found->second.next_cid;
    found->second.used = log_time_;
    histories_[found->first].slots.push_back(slot_out());
    apply(*operations, commands.getSession());
  }
}

void reference::apply(const synod::operation& op, uint64_t session_id) {
  using kind = synod::operation::kind;
  uint64_t sum = 0;
  builder<schema::Reply> output;
  std::optional<std::string> undo_error;
  if (op.what() == kind::command)
    apply(op.texts(), session_id, *output, sum);
  if (op.what() == kind::close)
    end_session(session_id);
  if (op.what() == kind::transaction) {
    for (auto& [key, version] : op.watched())
      if (machine_.version(key) != version)
        return;
    if (on_transaction)
      on_transaction(op);
    if (machine_.begin_transaction(op))
      return;
    auto results = output->initArray(static_cast<unsigned>(op.commands()));
    for (unsigned i = 0; i < results.size(); ++i)
      apply(op.command(i), session_id, results[i], sum);
    undo_error = machine_.end_transaction();
    if (undo_error) {
      output->setError(*undo_error);
      if (on_undone)
        on_undone(*undo_error);
    }
  }
  ++operations_;
  evaluate_open_reads();
  if (ignored_sessions_.contains(session_id))
    return;
  auto& found = occurrences_[sum];
  if (++found.times == 1)
    found = {operations_, log_time_, 1, {}, undo_error};
  if (keeps_replies_)
    found.replies.push_back(reply_text(output->asReader()));
}

void reference::apply(arguments command, uint64_t session_id, schema::Reply::Builder output, uint64_t& sum) {
  reply result{output};
  if (reserved::includes(command) && command.size() > 1) {
    sum = add_to_sum(sum, command); // No client has sent this, so it must not count as one of their commands.
    if (command[0] != reserved::fenced || command.size() <= reserved::fence_words)
      return apply_to_singleton(command);
    if (auto& known = singletons_[std::string{command[1]}]; !known.is_held || command[2] != known.token)
      return result.error(reserved::stale_error);
    command = command.subspan(reserved::fence_words);
  }
  auto* spec = commands_.find(command[0]);
  if (spec && spec->since > context_.version)
    return result.error(unknown_command_error(command[0]));
  if (spec && spec->access == command_spec::write && engine_.is_released())
    return result.error(engine_released_error);
  current_.add(command);
  sum = add_to_sum(sum, command);
  if (interruption_check::is_risky(command))
    return result.integer(0);
  auto taken = result.taken();
  auto at = context_;
  at.session = session_id;
  try {
    machine_->apply(aligned_arguments{command, machine_.traits().needs_aligned_arguments}, result, at);
  } catch (const std::exception&) {
    result.replace_by_error(command_failed_error, taken);
    commands_failed_ += !spec || spec->access != command_spec::read;
  }
  if (on_command)
    on_command(command, reply_text(output.asReader()));
}

void reference::expire_sessions() {
  // Expiry is checked once per hundredth of the session lifetime.
  if (log_time_ - expired_at_ < session_lifetime_ms_ / 100)
    return;
  expired_at_ = log_time_;
  for (auto next = sessions_.begin(); next != sessions_.end();)
    if (auto [id, known] = *next++; log_time_ - known.used > session_lifetime_ms_) {
      end_session(id);
      histories_[id].has_expired = true;
    }
}

void reference::close_silent(uint64_t id) {
  histories_[id].was_silent |= sessions_.contains(id);
  end_session(id);
}

void reference::end_session(uint64_t id, std::optional<uint64_t> successor) {
  if (sessions_.erase(id) == 0)
    return;
  histories_[id].ended_in = slot_out();
  machine_.end_session(id, successor, context_);
  evaluate_open_reads();
}

void reference::copy_without_sessions(state_machine& copy) const {
  std::vector<std::string> chunks;
  machine_->snapshot([&](std::string_view chunk) { chunks.emplace_back(chunk); });
  if (auto* hashing = copy.traits().hashing; hashing && hash_key_.is_set())
    hashing->use_hash_key(hash_key_);
  copy.restore([&, next = size_t{0}]() mutable { return next < chunks.size() ? chunks[next++] : std::string{}; },
               context_.version);
  machine_context at{.now = log_time_, .slot = slot_out(), .version = context_.version, .rules = context_.rules};
  copy.begin_batch(at);
  if (auto* expiry = copy.traits().expiry)
    for (auto& [id, known] : sessions_)
      expiry->end_session(id, std::nullopt, at);
}

const reference::session_history& reference::history_of(uint64_t session_id) const {
  static const session_history unused;
  auto found = histories_.find(session_id);
  return found == histories_.end() ? unused : found->second;
}

} // namespace synod::simulation
