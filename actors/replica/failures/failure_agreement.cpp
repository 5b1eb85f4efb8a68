#include "synod/actors/replica/failures/failure_agreement.hpp"

#include "synod/actors/role/running/operation_tracker.hpp"

#include <algorithm>

namespace synod {

namespace {

using outcome = abstentions::outcome;

operation_id end_of(slot_number slot) {
  return {slot, UINT32_MAX};
}

} // namespace

// -- the rules ----------------------------------------------------------------

failure_agreement::action failure_agreement::judge(const batch_facts& batch, time_point now) {
  if (stuck_ && stuck_->operation.slot < batch.slot) // A snapshot has skipped the operation.
    stuck_.reset();
  // Rule 6. No peer asks this replica for an abstention, or it may have forgotten one, so it must not be the first to perform.
  if (!batch.replicas.contains(self_) || abstentions_.may_have_forgotten(batch.slot)) {
    slot_failures adopted;
    if (auto next = follow(end_of(batch.slot), [&](auto& failures) { adopted = failures; }); next != action::perform)
      return next;
    if (!adopted.empty() && abstentions_.may_have_forgotten(batch.slot)) // These entries would be dropped again.
      return action::fetch_snapshot;
    mark_rare<"replica: adopts a failure of other replicas">(!adopted.empty());
    for (auto& failed : adopted.all())
      abstentions_.set(failed, outcome::FAILED);
  }
  if (auto abstention = abstentions_.open_in(batch.slot))
    if (auto next = resolve(*abstention, batch.replicas); next != action::perform)
      return next;
  if (!stuck_ || stuck_->operation.slot != batch.slot || abstentions_.failures_in(batch.slot).find(stuck_->operation))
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

/// Stores the outcome of an own abstention, if the peers' reports show it.
failure_agreement::action failure_agreement::resolve(const failed_operation& abstention, const node_set& replicas) {
  auto failure = abstention;
  auto have_all_abstained = true;
  for (auto node : replicas) {
    if (node == self_)
      continue;
    have_all_abstained &= stage_of(node, abstention.operation) == stage::ABSTAINED;
    if (have_all_abstained)
      failure.cause = std::max(failure.cause, reports_.at(node).cause);
  }
  if (have_all_abstained) { // Rule 5
    mark_rare<"replica: fails an operation in place">();
    abstentions_.set(failure, outcome::FAILED);
    return action::perform;
  }
  return follow(abstention.operation, [&](const slot_failures& failures) {
    auto* failed = failures.find(abstention.operation);
    mark_rare<"replica: learns a failure after its abstention">(failed);
    abstentions_.set(failed ? *failed : abstention, failed ? outcome::FAILED : outcome::PERFORMED);
  });
}

// Rules 3 and 4
failure_agreement::action failure_agreement::judge_stuck(const batch_facts& batch, time_point now) {
  stuck_since_ = stuck_since_.value_or(now);
  // A lone replica has no second opinion, and its first interruption may have had another cause.
  auto is_alone = batch.replicas == node_set{self_};
  if (is_alone && stuck_->attempts == 1 && stuck_->cause < interruption_cause::TIME_LIMIT)
    return action::perform;
  if (would_abstain(batch)) {
    const failed_operation abstention{stuck_->operation, stuck_->cause};
    abstentions_.set(abstention, outcome::UNKNOWN);
    return resolve(abstention, batch.replicas);
  }
  if (now < *stuck_since_ + pause())
    return action::wait;
  mark_rare<"replica: skips an operation that interrupts only some replicas">(is_hopeless());
  return is_hopeless() ? action::fetch_snapshot : action::perform;
}

bool failure_agreement::would_abstain(const batch_facts& batch) const {
  auto& id = stuck_->operation;
  auto has_stage = [&](stage lowest) { return [&, lowest](node_id node) { return stage_of(node, id) >= lowest; }; };
  auto others = batch.replicas;
  others.erase(self_);
  // A peer's abstention shows that all were willing. That spreads the agreement although some links are cut.
  auto is_agreed =
    std::ranges::all_of(others, has_stage(stage::WILLING)) || std::ranges::any_of(others, has_stage(stage::ABSTAINED));
  return is_agreed && can_abstain(batch) && !is_performed_elsewhere(id);
}

/// Requires a stuck replica.
bool failure_agreement::can_abstain(const batch_facts& batch) const {
  return frontier_ && *frontier_ <= stuck_->operation && batch.replicas.contains(self_)
         && abstentions_.has_space(batch.restart_slot);
}

bool failure_agreement::is_performed_elsewhere(const operation_id& id) const {
  return peer_past(id) || abstentions_.outcome_of(id) == outcome::PERFORMED;
}

/// Returns whether a peer has performed the operation, and this replica's database is damaged or has been interrupted again.
bool failure_agreement::is_hopeless() const {
  auto [id, cause, attempts, was_performed_elsewhere, at, needs_exclusive_turn] = *stuck_;
  auto is_repeated = attempts > 1 && was_performed_elsewhere && cause != interruption_cause::STORAGE;
  return is_performed_elsewhere(id) && (is_repeated || cause == interruption_cause::DAMAGE);
}

/// Requires a stuck replica. The first case that applies counts.
failure_agreement::prospect failure_agreement::judge_prospect() const {
  auto [id, cause, attempts, was_performed_elsewhere, at, needs_exclusive_turn] = *stuck_;
  if (is_hopeless())
    return prospect::needs_snapshot;
  if (cause == interruption_cause::STORAGE && space_ >= (attempts == 1 ? disk_space::present : disk_space::regained))
    return prospect::has_space_again;
  if (is_performed_elsewhere(id))
    return prospect::works_elsewhere;
  if (cause == interruption_cause::TIME_LIMIT)
    return prospect::needs_more_time;
  return !frontier_ || *frontier_ > id ? prospect::cannot_fail : prospect::may_fail;
}

/// Returns how long the stuck replica waits. The pause lets all replicas be stuck at the same time, and keeps the node's other
/// roles running.
std::chrono::milliseconds failure_agreement::pause() const {
  const std::chrono::milliseconds none{0}, first_pause{first_pause_ms};
  auto [id, cause, attempts, was_performed_elsewhere, at, needs_exclusive_turn] = *stuck_;
  auto growing_pause = doubled(first_pause, attempts - 1);
  switch (judge_prospect()) {
    case prospect::needs_snapshot:
      return cause == interruption_cause::DAMAGE ? none : first_pause;
    case prospect::has_space_again:
      return none;
    case prospect::works_elsewhere:
      return attempts <= 2 || !was_performed_elsewhere ? none : storage_pause;
    case prospect::needs_more_time: // The pause must not be much shorter than the attempts of the others.
      return std::max(doubled(time_limit_, attempts), growing_pause);
    case prospect::cannot_fail:
      if (attempts == 1)
        return none;
      return cause == interruption_cause::STORAGE ? storage_pause : growing_pause;
    case prospect::may_fail:
      break;
  }
  if (cause != interruption_cause::STORAGE)
    return growing_pause;
  // If there is space, the operation itself may have used it up.
  return space_ == disk_space::present ? std::min(doubled(storage_pause, attempts - 2), first_pause) : first_pause;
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
  auto in_slot = abstentions_.failures_before(position);
  auto at = abstentions_.open_in(batch.slot) ? stage::ABSTAINED : can_abstain(batch) ? stage::WILLING : stage::STUCK;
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
  auto abstention = abstentions_.open_in(batch.slot);
  auto is_stuck = stuck_ && stuck_->operation.slot == batch.slot && stuck_since_;
  if (!abstention && !is_stuck)
    return std::nullopt;
  standstill found{abstention ? *abstention : failed_operation{stuck_->operation, stuck_->cause}};
  found.performed_by = peer_past(found.subject.operation);
  for (auto node : batch.replicas) {
    auto at = node != self_                      ? stage_of(node, found.subject.operation)
              : abstention || can_abstain(batch) ? stage::ABSTAINED
                                                 : stage::STUCK;
    if (at == stage::STUCK && (node == self_ ? frontier_ > found.subject.operation : reports_.at(node).has_performed))
      found.past.insert(node);
    if (at == stage::STUCK)
      found.unable.insert(node);
    else if (at < (abstention ? stage::ABSTAINED : stage::WILLING))
      found.missing.insert(node);
  }
  if (!abstention) {
    found.ends_at = *stuck_since_ + pause();
    found.ends_with_snapshot = is_hopeless();
  }
  return found;
}

} // namespace synod
