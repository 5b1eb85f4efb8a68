#include "synod/actors/replica/failures/failure_service.hpp"

#include "synod/actors/replica/failures/failure_advice.hpp"
#include "synod/actors/role/diagnostics/check_invariant.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

using action = failure_agreement::action;

bool has_operations(schema::Batch::Reader batch) {
  for (auto request : batch.getRequests())
    if (request.isCommands())
      return true;
  return false;
}

operation_tracker::options tracker_options(const failure_service::options& given, const frontier_files::contents& stored) {
  operation_tracker::options all{given.self, stored.page ? stored.page : operation_tracker::private_page(given.self, stored.note),
                                 given.time_limit};
  if (stored.files)
    all.write = [files = *stored.files](auto& note) { return !files.write_note(note); };
  return all;
}

} // namespace

failure_service::failure_service(replica_actor::base& actor, environment& host, options given, frontier_files::contents stored,
                                 other_parts parts)
  : actor_{actor},
    host_{host},
    parts_{std::move(parts)},
    jobs_{actor, host, stored, given.reserve_bytes},
    tracker_{std::make_shared<operation_tracker>(tracker_options(given, stored))},
    agreement_{given.self, std::move(stored.abstained), stored.note, given.time_limit} {
  parts_.running.use_tracker(tracker_);
  host_.watch_operations(tracker_);
  auto& earlier = stored.note.interrupted;
  if (earlier && earlier->cause == interruption_cause::CRASH)
    retry_ = earlier;
  if (earlier && earlier->at == frontier_note::interruption::stage::suspected)
    host_.log().warn("replica: an earlier process has ended during a command, by a kill, a lack of memory or a crash; if that "
                     "happens again at this command, it counts as interrupted; {}",
                     to_string(earlier->operation));
  if (!stored.why_no_page.empty())
    host_.log().warn("replica: cannot keep a page of shared memory: {}; see the cluster's status", stored.why_no_page);
}

void failure_service::stop(bool is_clean) {
  retry_turn_.reset();
  if (is_clean)
    jobs_.leave_note(tracker_, agreement_.stuck_at());
}

// -- before a batch -----------------------------------------------------------

failure_agreement::batch_facts failure_service::next_batch() const {
  return {slot_out(), parts_.performed.members().for_slot(slot_out()).replicas(), parts_.restart_slot()};
}

bool failure_service::is_ordinary(slot_number slot) const {
  return !jobs_.has_note() && !retry_ && !gate_.is_closed() && is_stored()
         && agreement_.is_ordinary(slot, parts_.performed.members().for_slot(slot).replicas());
}

bool failure_service::admit_slowly(const message<schema::Pvalue>& decided, time_point now) {
  auto slot = decided->getSlot();
  retry_turn_.reset();
  if (parts_.performed.rules_for(decided->getValue()) < first_rules_with_failures || !has_operations(decided->getValue()))
    return start(decided, {});
  auto was_waiting = is_waiting();
  waiting_ = decided;
  waiting_since_ = was_waiting ? waiting_since_ : now;
  if (jobs_.is_writing())
    return false;
  action_ = agreement_.judge(next_batch(), now);
  if (auto& abstained = agreement_.abstentions(); !is_stored()) {
    jobs_.store(abstained);
  } else if (action_ != action::perform) {
    if (!was_waiting)
      events_.delayed("decision", "another replica must perform or fail it first", {{"slot", slot}});
    if (!abstained.has_space(parts_.restart_slot()))
      parts_.want_snapshot();
    send_report();
  } else if (jobs_.must_remove_note_before(slot)) { // Rule 2
    jobs_.remove_note();
  } else if (passes_gate(slot, now)) {
    agreement_.on_started(slot);
    return start(decided, abstained.failures_in(slot));
  } else if (!was_waiting) {
    events_.delayed("decision", "another group repeats a command after a crash", {{"slot", slot}});
  }
  return false;
}

/// An operation that has failed, or that other replicas have performed, need not wait for a turn.
bool failure_service::passes_gate(slot_number slot, time_point now) {
  auto is_retry = retry_ && slot == retry_->operation.slot && peers_slot_out_ <= slot
                  && !agreement_.abstentions().outcome_of(retry_->operation);
  if (is_retry)
    retry_turn_ = gate_.try_close(now, retry_->needs_exclusive_turn, [tracker = tracker_] { tracker->on_turn_shared(); });
  if (is_retry ? !retry_turn_ : !gate_.admits_other(now))
    return false;
  if (retry_ && slot >= retry_->operation.slot)
    retry_.reset();
  return true;
}

bool failure_service::start(const message<schema::Pvalue>& decided, slot_failures failing) {
  auto slot = decided->getSlot();
  check_invariant(!abstentions().reaches(slot) || !abstentions().open_in(slot), "one outcome",
                  "slot {} would start, although this replica has abstained from one of its operations", slot);
  facts_ = {parts_.performed.rules_for(decided->getValue()) >= first_rules_with_failures,
            peers_slot_out_ > slot || (waiting_ && agreement_.peer_past({slot, UINT32_MAX}))};
  tracker_->set_facts(facts_);
  if (!failing.empty())
    parts_.performed.fail_in_batch(std::move(failing));
  if (auto undone = parts_.performed.undone())
    parts_.performed.continue_batch(!agreement_.is_performed_elsewhere(undone->operation));
  overdue_.reset();
  waiting_ = {};
  reported_ = {};
  return true;
}

// -- within a batch -----------------------------------------------------------

bool failure_service::may_continue(time_point now) {
  auto undone = parts_.performed.undone();
  if (!undone) {
    update_limits(false);
    return true;
  }
  if (!is_waiting())
    agreement_.on_stuck(*undone, tracker_->frontier(), now);
  return admit_slowly(parts_.performed.present_batch(), now);
}

/// Reports an overdue operation like one that has interrupted the replica, and stops it once it could fail.
void failure_service::watch_overdue() {
  auto present = parts_.running.overdue();
  if (parts_.performed.undone() || (!present && !overdue_))
    return;
  if (std::exchange(overdue_, present) != present) {
    waiting_since_ = actor_.clock().now();
    agreement_.on_started(slot_out());
    if (!present)
      return;
    agreement_.on_stuck({*present, interruption_cause::WRITE_TIME}, tracker_->frontier(), waiting_since_);
  }
  send_report();
  if (agreement_.would_abstain(next_batch()))
    parts_.running.stop_overdue();
}

void failure_service::update_limits(bool waits_for_snapshot) {
  facts_.is_performed_elsewhere |= peers_slot_out_ > slot_out() || agreement_.peer_past({slot_out(), UINT32_MAX});
  facts_.waits_for_snapshot = waits_for_snapshot;
  tracker_->set_facts(facts_);
  watch_overdue();
}

void failure_service::measure_disk() {
  auto stuck = agreement_.stuck_at();
  if (stuck && stuck->cause == interruption_cause::STORAGE)
    jobs_.measure_disk([this](bool has_space) { agreement_.on_disk_measured(has_space); });
}

// -- reports ------------------------------------------------------------------

/// Sends the report unless the peers already have it.
void failure_service::send_report() {
  log_standstill();
  auto report = agreement_.report_waiting(next_batch(), parts_.performed.state().failures.latest);
  auto is_known = reported_ && reported_->getStage() == report->getStage()
                  && operation_id::of(reported_->getPosition()) == operation_id::of(report->getPosition());
  if (!is_known)
    broadcast(reported_ = report);
}

/// The position of a quarantined replica proves nothing.
void failure_service::broadcast(const message<schema::OperationReport>& report) {
  for (auto& to : parts_.replicas)
    if (!parts_.is_quarantined())
      actor_.send(to.handle, report);
}

// The front does not show a single fast peer, so a replica in a long batch asks. The limits end once any peer has finished it.
void failure_service::on_round(slot_number front) {
  peers_slot_out_ = std::max(peers_slot_out_, front);
  auto slot = parts_.performed.is_in_batch() ? slot_out() : 0;
  if (std::exchange(unfinished_slot_, slot) == slot && slot != 0 && facts_.can_fail && !facts_.is_performed_elsewhere
      && !is_waiting())
    broadcast(agreement_.report_waiting(next_batch(), parts_.performed.state().failures.latest));
}

void failure_service::on_performed() {
  if (!parts_.performed.is_in_batch())
    retry_turn_.reset();
  answer_waiting_peers();
}

void failure_service::on_tick() {
  reported_ = {};
  jobs_.on_tick();
  if (!parts_.performed.is_in_batch()) // A snapshot may have replaced the batch.
    retry_turn_.reset();
  measure_disk();
}

void failure_service::on_peer(const peer& change) {
  waiting_peers_.erase(change.node);
  agreement_.keep_reports([this](auto node) { return parts_.replicas.find(node) || parts_.performed.members().knows(node); });
}

void failure_service::on_report(schema::OperationReport::Reader report) {
  agreement_.on_report(report);
  if (report.getStage() != failure_agreement::stage::RUNNING)
    waiting_peers_[report.getNode()] = report.getPosition().getSlot();
  answer_waiting_peers();
  watch_overdue();
}

void failure_service::answer_waiting_peers() {
  if (waiting_peers_.empty() || !parts_.performed.has_state() || parts_.is_quarantined())
    return;
  std::erase_if(waiting_peers_, [this](auto& waiting) {
    auto* to = waiting.second < slot_out() ? parts_.replicas.find(waiting.first) : nullptr;
    if (to)
      actor_.send(to->handle, agreement_.report_past(slot_out(), parts_.performed.state().failures.latest));
    return to != nullptr;
  });
}

// -- for operators ------------------------------------------------------------

std::optional<failure_agreement::standstill> failure_service::standstill() const {
  constexpr std::chrono::seconds time_to_agree{2};
  if (parts_.performed.is_in_batch() && actor_.clock().now() - waiting_since_ < time_to_agree)
    return std::nullopt;
  if (!overdue_ || overdue_ != parts_.running.overdue())
    return is_waiting() && action_ != action::perform ? agreement_.standstill_in(next_batch()) : std::nullopt;
  auto found = agreement_.standstill_in(next_batch());
  if (!found || found->performed_by) // This replica is only slower.
    return std::nullopt;
  found->ends_at.reset();
  return found;
}

std::string failure_service::name_of(const operation_id& id) const {
  return parts_.performed.name_of((is_waiting() ? waiting_ : parts_.performed.present_batch())->getValue(), id);
}

void failure_service::log_standstill() {
  auto found = standstill();
  if (!found || std::exchange(logged_, found->subject.operation) == found->subject.operation)
    return;
  host_.log().error("replica: is stuck at the command '{}', which {} here; see the cluster's status; {}", name_of(logged_),
                    text_of(found->subject.cause), to_string(logged_));
}

/// Returns an empty text unless the replica has waited for its peers or for its turn for some seconds.
std::string failure_service::text_of_following() const {
  if (!is_waiting() || actor_.clock().now() - waiting_since_ < std::chrono::seconds{5})
    return {};
  if (action_ == action::perform && gate_.is_closed())
    return failure_advice::for_other_group();
  return action_ == action::wait ? failure_advice::for_following(slot_out(), parts_.performed.members()) : "";
}

void failure_service::describe(status_entries& to, schema::ReplicaFacts::Builder facts) const {
  auto found = standstill();
  auto text = found ? failure_advice::for_standstill({*found, name_of(found->subject.operation), parts_.performed.members(),
                                                      parts_.running.overdue().has_value(), actor_.clock().now()})
                    : text_of_following();
  auto why_no_page = jobs_.why_no_page();
  auto& history = parts_.performed.state().failures;
  to.counter("commands interrupted", history.count, "Commands that have failed, because they had stopped every replica")
    .problem("replica-stuck", !text.empty(), text)
    .problem("no-shared-page", !why_no_page.empty(), failure_advice::for_missing_page(why_no_page));
  if (history.latest.empty())
    return;
  to.text("last interrupted command", fmt::format("{} ({})", history.command, to_string(history.latest.all().back().operation)),
          "The latest command that has stopped every replica");
  facts.getLastInterrupted().setCommand(history.command);
  facts.getLastInterrupted().setLogTime(history.log_time);
}

} // namespace synod
