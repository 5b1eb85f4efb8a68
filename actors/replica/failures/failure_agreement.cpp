#include "synod/actors/replica/failures/failure_agreement.hpp"

#include "synod/actors/role/running/operation_tracker.hpp"

#include <algorithm>

namespace synod {

namespace {

operation_id end_of(slot_number slot) {
  return {slot, UINT32_MAX};
}

} // namespace

// -- the rules ----------------------------------------------------------------

failure_agreement::action failure_agreement::judge(const batch_facts& batch, time_point now) {
  if (stuck_ && stuck_->operation.slot < batch.slot) // A snapshot has skipped the operation.
    stuck_.reset();
  // Rule 6. No peer asks this replica for a promise, or it may have forgotten one, so it must not be the first to perform.
  if (!batch.replicas.contains(self_) || promises_.may_have_forgotten(batch.slot)) {
    slot_failures adopted;
    if (auto next = follow(end_of(batch.slot), [&](auto& failures) { adopted = failures; }); next != action::perform)
      return next;
    if (!adopted.empty() && promises_.may_have_forgotten(batch.slot)) // These entries would be dropped again.
      return action::fetch_snapshot;
    mark_rare<"replica: adopts a failure of other replicas">(!adopted.empty());
    for (auto& failed : adopted.all())
      promises_.set(failed, promises::outcome::FAILED);
  }
  if (auto promise = promises_.open_in(batch.slot))
    if (auto next = resolve(*promise, batch.replicas); next != action::perform)
      return next;
  if (!stuck_ || stuck_->operation.slot != batch.slot || promises_.failures_in(batch.slot).find(stuck_->operation))
    return action::perform;
  return judge_stuck(batch, now);
}

/// Rule 6: passes the failures in the slot of `last` to `adopt`, if a peer is past that operation and still knows them.
failure_agreement::action failure_agreement::follow(const operation_id& last,
                                                    const std::function<void(const slot_failures&)>& adopt) const {
  auto next = action::wait;
  for (auto& [node, peer] : reports_) {
    if (peer.position <= last)
      continue;
    if (peer.failures.slot() <= last.slot) {
      adopt(peer.failures.slot() == last.slot ? peer.failures : slot_failures{});
      return action::perform;
    }
    next = action::fetch_snapshot; // A later failure hides what has happened in this slot.
  }
  mark_rare<"replica: needs a snapshot, because a later failure hides an outcome">(next == action::fetch_snapshot);
  return next;
}

/// Stores the outcome of an own promise, if the peers' reports show it.
failure_agreement::action failure_agreement::resolve(const failed_operation& promise, const node_set& replicas) {
  auto failure = promise;
  auto have_all_promised = true;
  for (auto node : replicas) {
    if (node == self_)
      continue;
    have_all_promised &= stage_of(node, promise.operation) == stage::PROMISED;
    if (have_all_promised)
      failure.cause = std::max(failure.cause, reports_.at(node).cause);
  }
  if (have_all_promised) { // Rule 5
    mark_rare<"replica: fails an operation in place">();
    promises_.set(failure, promises::outcome::FAILED);
    return action::perform;
  }
  return follow(promise.operation, [&](const slot_failures& failures) {
    auto* failed = failures.find(promise.operation);
    mark_rare<"replica: learns a failure after its promise">(failed);
    promises_.set(failed ? *failed : promise, failed ? promises::outcome::FAILED : promises::outcome::PERFORMED);
  });
}

// Rules 3 and 4
failure_agreement::action failure_agreement::judge_stuck(const batch_facts& batch, time_point now) {
  stuck_since_ = stuck_since_.value_or(now);
  // A lone replica has no second opinion, and its first interruption may have had another cause.
  auto is_alone = batch.replicas == node_set{self_};
  if (is_alone && stuck_->attempts == 1 && stuck_->cause < interruption_cause::TIME_LIMIT)
    return action::perform;
  if (would_promise(batch)) {
    const failed_operation promise{stuck_->operation, stuck_->cause};
    promises_.set(promise, promises::outcome::UNKNOWN);
    return resolve(promise, batch.replicas);
  }
  if (now < *stuck_since_ + pause())
    return action::wait;
  mark_rare<"replica: skips an operation that interrupts only some replicas">(is_hopeless());
  return is_hopeless() ? action::fetch_snapshot : action::perform;
}

bool failure_agreement::would_promise(const batch_facts& batch) const {
  auto& id = stuck_->operation;
  auto has_stage = [&](stage lowest) { return [&, lowest](node_id node) { return stage_of(node, id) >= lowest; }; };
  auto others = batch.replicas;
  others.erase(self_);
  // A peer's promise shows that all were willing. That spreads the agreement although some links are cut.
  auto is_agreed =
    std::ranges::all_of(others, has_stage(stage::WILLING)) || std::ranges::any_of(others, has_stage(stage::PROMISED));
  return is_agreed && can_promise(batch) && !is_performed_elsewhere(id);
}

/// Requires a stuck replica.
bool failure_agreement::can_promise(const batch_facts& batch) const {
  return frontier_ && *frontier_ <= stuck_->operation && batch.replicas.contains(self_)
         && promises_.has_space(batch.restart_slot);
}

bool failure_agreement::is_performed_elsewhere(const operation_id& id) const {
  return peer_past(id) || promises_.outcome_of(id) == promises::outcome::PERFORMED;
}

/// Returns whether a peer has performed the operation, and this replica's database is damaged or has been interrupted again.
bool failure_agreement::is_hopeless() const {
  auto [id, cause, attempts, was_performed_elsewhere, at, needs_exclusive_turn] = *stuck_;
  auto is_repeated = attempts > 1 && was_performed_elsewhere && cause != interruption_cause::STORAGE;
  return is_performed_elsewhere(id) && (is_repeated || cause == interruption_cause::DAMAGE);
}

/// Returns how long the stuck replica waits. The pause lets all replicas be stuck at the same time, and keeps the node's other
/// roles running.
std::chrono::milliseconds failure_agreement::pause() const {
  const std::chrono::milliseconds first_pause{first_pause_ms};
  auto [id, cause, attempts, was_performed_elsewhere, at, needs_exclusive_turn] = *stuck_;
  if (is_hopeless())
    return cause == interruption_cause::DAMAGE ? std::chrono::seconds{0} : first_pause;
  if (cause == interruption_cause::STORAGE && space_ >= (attempts == 1 ? disk_space::present : disk_space::regained))
    return {};
  if (is_performed_elsewhere(id))
    return attempts <= 2 || !was_performed_elsewhere ? std::chrono::seconds{0} : storage_pause;
  if (cause == interruption_cause::TIME_LIMIT) // The pause must not be much shorter than the attempts of the others.
    return std::max(doubled(time_limit_, attempts), doubled(first_pause, attempts - 1));
  auto can_never_fail = !frontier_ || *frontier_ > id;
  if (attempts == 1 && can_never_fail)
    return {};
  if (cause == interruption_cause::STORAGE && can_never_fail)
    return storage_pause;
  if (cause == interruption_cause::STORAGE) // If there is space, the operation itself may have used it up.
    return space_ == disk_space::present ? std::min(doubled(storage_pause, attempts - 2), first_pause) : first_pause;
  return doubled(first_pause, attempts - 1);
}

void failure_agreement::on_disk_measured(bool has_space) {
  if (!has_space)
    space_ = disk_space::lacking;
  else if (space_ < disk_space::present)
    space_ = space_ == disk_space::lacking ? disk_space::regained : disk_space::present;
}

void failure_agreement::on_started(slot_number slot) {
  if (stuck_ && stuck_->operation.slot <= slot)
    stuck_.reset();
}

void failure_agreement::on_stuck(const failed_operation& subject, std::optional<operation_id> frontier, time_point now) {
  stuck_ = {subject.operation, subject.cause, 1, false};
  stuck_since_ = now;
  frontier_ = frontier;
}

// -- reports ------------------------------------------------------------------

message<schema::OperationReport> failure_agreement::report_waiting(const batch_facts& batch, const slot_failures& earlier) const {
  auto found = standstill_in(batch);
  if (!found)
    return report({batch.slot}, earlier, stage::FOLLOWING);
  auto [position, cause] = found->subject;
  auto in_slot = promises_.failures_before(position);
  auto at = promises_.open_in(batch.slot) ? stage::PROMISED : can_promise(batch) ? stage::WILLING : stage::STUCK;
  return report(position, in_slot.empty() ? earlier : in_slot, at, cause);
}

message<schema::OperationReport> failure_agreement::report_past(slot_number slot_out, const slot_failures& earlier) const {
  return report({slot_out}, earlier, stage::RUNNING);
}

message<schema::OperationReport> failure_agreement::report(const operation_id& position, const slot_failures& failures, stage at,
                                                           interruption_cause cause) const {
  builder<schema::OperationReport> built;
  built->setNode(self_);
  position.write(built->initPosition());
  failures.write(built->initFailures(static_cast<unsigned>(failures.all().size())));
  built->setStage(at);
  built->setCause(cause);
  built->setHasPerformed(at == stage::STUCK && frontier_ > position);
  return built.finish();
}

void failure_agreement::on_report(schema::OperationReport::Reader report) {
  auto position = operation_id::of(report.getPosition());
  auto known = reports_.find(report.getNode());
  // A stuck peer that tries again still counts as stuck.
  if (known == reports_.end() || known->second.position < position
      || (known->second.position == position && report.getStage() >= stage::STUCK))
    reports_[report.getNode()] = {position, slot_failures::of(report.getFailures()), report.getStage(), report.getCause(),
                                  report.getHasPerformed()};
}

void failure_agreement::keep_reports(const std::function<bool(node_id)>& is_needed) {
  std::erase_if(reports_, [&](auto& entry) { return !is_needed(entry.first); });
}

std::optional<node_id> failure_agreement::peer_past(const operation_id& id) const {
  auto found = std::ranges::find_if(reports_, [&](auto& entry) { return entry.second.position > id; });
  return found == reports_.end() ? std::nullopt : std::optional{found->first};
}

/// Returns `RUNNING` unless the node has reported that it waits at this operation.
failure_agreement::stage failure_agreement::stage_of(node_id node, const operation_id& id) const {
  auto found = reports_.find(node);
  return found != reports_.end() && found->second.position == id ? found->second.at : stage::RUNNING;
}

std::optional<failure_agreement::standstill> failure_agreement::standstill_in(const batch_facts& batch) const {
  auto promise = promises_.open_in(batch.slot);
  auto is_stuck = stuck_ && stuck_->operation.slot == batch.slot && stuck_since_;
  if (!promise && !is_stuck)
    return std::nullopt;
  standstill found{promise ? *promise : failed_operation{stuck_->operation, stuck_->cause}};
  found.performed_by = peer_past(found.subject.operation);
  for (auto node : batch.replicas) {
    auto at = node != self_                   ? stage_of(node, found.subject.operation)
              : promise || can_promise(batch) ? stage::PROMISED
                                              : stage::STUCK;
    if (at == stage::STUCK && (node == self_ ? frontier_ > found.subject.operation : reports_.at(node).has_performed))
      found.past.insert(node);
    if (at == stage::STUCK)
      found.unable.insert(node);
    else if (at < (promise ? stage::PROMISED : stage::WILLING))
      found.missing.insert(node);
  }
  if (!promise) {
    found.ends_at = *stuck_since_ + pause();
    found.ends_with_snapshot = is_hopeless();
  }
  return found;
}

} // namespace synod
