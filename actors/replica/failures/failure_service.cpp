#include "synod/actors/replica/failures/failure_service.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"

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

/// Returns the first slot that may make the note untrue or outdated.
slot_number first_slot_of(const frontier_note& note) {
  return std::min(note.frontier ? note.frontier->slot : UINT64_MAX,
                  note.interrupted ? note.interrupted->operation.slot : UINT64_MAX);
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
    reserve_bytes_{given.reserve_bytes},
    files_{stored.files},
    why_no_page_{stored.why_no_page},
    tracker_{std::make_shared<operation_tracker>(tracker_options(given, stored))},
    agreement_{given.self, std::move(stored.abstained), stored.note, given.time_limit},
    note_slot_{stored.has_stored_note ? std::optional{first_slot_of(stored.note)} : std::nullopt} {
  parts_.performed.use_tracker(tracker_);
  host_.watch_operations(tracker_);
  auto& earlier = stored.note.interrupted;
  if (earlier && earlier->cause == interruption_cause::CRASH)
    retry_ = earlier;
  if (earlier && earlier->at == frontier_note::interruption::stage::suspected)
    host_.log().warn("replica: an earlier process has ended during a command, by a kill, a lack of memory or a crash; if that "
                     "happens again at this command, it counts as interrupted; {}",
                     to_string(earlier->operation));
  if (!why_no_page_.empty())
    host_.log().warn("replica: cannot keep a page of shared memory: {}; see synod-ctl status", why_no_page_);
}

void failure_service::stop(bool is_clean) {
  turn_.reset();
  if (!is_clean || !files_)
    return;
  tracker_->freeze_stopped(agreement_.stuck_at());
  auto write = [tracker = tracker_, files = *files_] {
    if (tracker->write_note())
      files.remove_page();
    return caf::error{};
  };
  host_.files().submit(disk::lane::background, write, {});
}

// -- before a batch -----------------------------------------------------------

failure_agreement::batch_facts failure_service::next_batch() const {
  return {slot_out(), parts_.performed.members().for_slot(slot_out()).replicas(), parts_.restart_slot()};
}

bool failure_service::is_ordinary(slot_number slot) const {
  return !note_slot_ && !retry_ && !gate_.is_closed() && is_stored()
         && agreement_.is_ordinary(slot, parts_.performed.members().for_slot(slot).replicas());
}

bool failure_service::admit_slowly(const message<schema::Pvalue>& decided, time_point now) {
  auto slot = decided->getSlot();
  turn_.reset();
  if (parts_.performed.rules_for(decided->getValue()) < first_rules_with_failures || !has_operations(decided->getValue()))
    return start(decided, {});
  auto was_waiting = is_waiting();
  waiting_ = decided;
  waiting_since_ = was_waiting ? waiting_since_ : now;
  if (is_writing_)
    return false;
  action_ = agreement_.judge(next_batch(), now);
  if (auto& abstained = agreement_.abstentions(); !is_stored()) {
    submit([abstained](auto& files) { return files.store(abstained); },
           [this, revision = abstained.revision()] { stored_revision_ = revision; });
  } else if (action_ != action::perform) {
    if (!was_waiting)
      events_.delayed("decision", "another replica must perform or fail it first", {{"slot", slot}});
    if (!abstained.has_space(parts_.restart_slot()))
      parts_.want_snapshot();
    send_report();
  } else if (note_slot_ && slot >= *note_slot_) { // Rule 2
    submit([](auto& files) { return files.remove_note(); }, [this] { note_slot_.reset(); });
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
  auto is_retry =
    retry_ && slot == retry_->operation.slot && front_ <= slot && !agreement_.abstentions().outcome_of(retry_->operation);
  if (is_retry)
    turn_ = gate_.try_close(now, retry_->needs_exclusive_turn, [tracker = tracker_] { tracker->on_turn_shared(); });
  if (is_retry ? !turn_ : !gate_.admits_other(now))
    return false;
  if (retry_ && slot >= retry_->operation.slot)
    retry_.reset();
  return true;
}

bool failure_service::start(const message<schema::Pvalue>& decided, slot_failures failing) {
  auto slot = decided->getSlot();
  facts_ = {parts_.performed.rules_for(decided->getValue()) >= first_rules_with_failures,
            front_ > slot || (waiting_ && agreement_.peer_past({slot, UINT32_MAX}))};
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
  auto present = parts_.performed.overdue();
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
    parts_.performed.stop_overdue();
}

void failure_service::update_limits(bool waits_for_snapshot) {
  facts_.is_performed_elsewhere |= front_ > slot_out() || agreement_.peer_past({slot_out(), UINT32_MAX});
  facts_.waits_for_snapshot = waits_for_snapshot;
  tracker_->set_facts(facts_);
  watch_overdue();
}

void failure_service::measure_disk() {
  auto stuck = agreement_.stuck_at();
  if (!stuck || stuck->cause != interruption_cause::STORAGE || std::exchange(is_measuring_, true))
    return;
  // The replica's directory may be on a disk of its own.
  auto measure = [&files = host_.files(), directory = host_.data_directory() / "replica", needed = reserve_bytes_] {
    auto free = files.free_bytes(directory);
    return free && *free > needed ? caf::error{} : caf::error{caf::sec::runtime_error};
  };
  host_.files().submit(disk::lane::background, measure, {caf::actor_cast<caf::actor>(&actor_), [this](const caf::error& is_full) {
                                                           is_measuring_ = false;
                                                           agreement_.on_disk_measured(!is_full);
                                                         }});
}

/// `then` runs after a success. On a full disk, the next tick repeats the job.
void failure_service::submit(std::function<caf::error(const frontier_files&)> job, std::function<void()> then) {
  is_writing_ = true;
  auto on_done = [this, then = std::move(then)](const caf::error& failure) {
    if (failure && !is_disk_full(failure))
      return host_.fatal("replica: " + synod::text_of(failure));
    is_writing_ = false;
    if (failure)
      return events_.delayed("decision", "the disk is too full for an abstention or for removing the note");
    then();
    parts_.resume();
  };
  host_.files().submit(disk::lane::background, [files = files_, job = std::move(job)] { return files ? job(*files) : caf::none; },
                       {caf::actor_cast<caf::actor>(&actor_), std::move(on_done)});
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
    if (understanding_.contains(to.node) && !parts_.is_quarantined())
      actor_.send(to.handle, report);
}

// The front does not show a single fast peer, so a replica in a long batch asks. The limits end once any peer has finished it.
void failure_service::on_round(slot_number front) {
  front_ = std::max(front_, front);
  auto slot = parts_.performed.is_in_batch() ? slot_out() : 0;
  if (std::exchange(unfinished_slot_, slot) == slot && slot != 0 && facts_.can_fail && !facts_.is_performed_elsewhere
      && !is_waiting())
    broadcast(agreement_.report_waiting(next_batch(), parts_.performed.state().failures.latest));
}

void failure_service::on_performed() {
  if (!parts_.performed.is_in_batch())
    turn_.reset();
  answer_waiting_peers();
}

void failure_service::on_tick() {
  reported_ = {};
  if (!parts_.performed.is_in_batch()) // A snapshot may have replaced the batch.
    turn_.reset();
  measure_disk();
}

void failure_service::on_peer(const peer& change) {
  waiting_peers_.erase(change.node);
  if (change.handle && (!change.newest.is_set() || change.newest.rules >= first_rules_with_failures))
    understanding_.insert(change.node);
  else
    understanding_.erase(change.node);
  agreement_.keep_reports([this](auto node) { return understanding_.contains(node) || parts_.performed.members().knows(node); });
}

void failure_service::on_report(schema::OperationReport::Reader report) {
  agreement_.on_report(report);
  if (report.getStage() != failure_agreement::stage::RUNNING)
    waiting_peers_[report.getNode()] = report.getPosition().getSlot();
  answer_waiting_peers();
  watch_overdue();
  if (is_waiting())
    parts_.resume();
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
  if (!overdue_ || overdue_ != parts_.performed.overdue())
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
  host_.log().error("replica: is stuck at the command '{}', which {} here; see synod-ctl status; {}", name_of(logged_),
                    synod::text_of(found->subject.cause), to_string(logged_));
}

std::string failure_service::names_of(const node_set& nodes) const {
  auto& members = parts_.performed.members().for_slot(slot_out());
  std::string names;
  for (auto node : nodes)
    names += (names.empty() ? "" : ", ") + name_or_id(node, &members);
  return (nodes.size() == 1 ? "node " : "nodes ") + names;
}

std::string failure_service::text_of(const failure_agreement::standstill& found) const {
  auto& [id, cause] = found.subject;
  auto text = fmt::format("the replica of this node is stuck at the command '{}' ({}), which {} there", name_of(id),
                          to_string(id), synod::text_of(cause));
  auto seconds = std::chrono::ceil<std::chrono::seconds>(found.ends_at.value_or(time_point{}) - actor_.clock().now()).count();
  auto when = seconds > 0 ? fmt::format("in {} s", seconds) : "now";
  auto restore =
    fmt::format("stop all nodes and run synod-ctl restore --fail-slot={} with their data directories, which gives up "
                "the command and the later ones of its slot, even if they were acknowledged",
                id.slot);
  if (found.performed_by)
    return fmt::format("{}; node {} has performed it, so it cannot fail; the replica {} {}; to try again at once, remove the "
                       "cause and restart the node; if no replica is left that can perform it, {}",
                       text, parts_.performed.name_of(*found.performed_by),
                       found.ends_with_snapshot || !found.ends_at ? "skips it by fetching a snapshot" : "tries again", when,
                       restore);
  if (found.ends_at)
    text += ", and tries again " + when;
  if (cause == interruption_cause::STORAGE || cause == interruption_cause::DAMAGE)
    text += "; check the disk and its free space first";
  if (parts_.performed.overdue())
    text += "; it keeps running, and may still finish";
  if (!found.unable.empty())
    return fmt::format(
      "{}; the command cannot fail, because {}; correct the program or use a larger host; only if that is impossible, {}", text,
      found.past.empty()
        ? names_of(found.unable) + " may have performed it before its host went down, or its page of shared memory was lost"
        : names_of(found.past) + " got past it before a restart or a restore, so it may have been acknowledged",
      restore);
  if (found.missing.empty())
    return text + "; the command is about to fail";
  return fmt::format("{}; the command fails as soon as it has stopped all replicas, and {} not reported that; start missing "
                     "nodes with their data, and repair quarantined ones; if their data is lost, {}",
                     text, names_of(found.missing) + (found.missing.size() == 1 ? " has" : " have"), restore);
}

/// Returns an empty text unless the replica has waited for its peers or for its turn for some seconds.
std::string failure_service::text_of_following() const {
  if (!is_waiting() || actor_.clock().now() - waiting_since_ < std::chrono::seconds{5})
    return {};
  if (action_ == action::perform && gate_.is_closed())
    return "the replica of this node waits while another group of its process repeats a command after a crash or a kill";
  if (action_ != action::wait)
    return {};
  return fmt::format(
    "the replica of this node may perform slot {} only after another replica of that slot, and none has reported "
    "doing so; check {}",
    slot_out(), names_of(next_batch().replicas));
}

std::string failure_service::text_of_missing_page() const {
  auto why = files_ && files_->has_lost_page() ? "its file was deleted" : why_no_page_;
  if (why.empty())
    return {};
  return fmt::format("the replica of this node cannot keep a page of shared memory ({}), so after a kill of its process, a "
                     "crashing command may need a restore; set RUNTIME_DIRECTORY to a directory on a tmpfs, and restart the node",
                     why);
}

void failure_service::describe(status_entries& to, schema::ReplicaFacts::Builder facts) const {
  auto found = standstill();
  auto text = found ? text_of(*found) : text_of_following();
  auto without_page = text_of_missing_page();
  auto& history = parts_.performed.state().failures;
  to.counter("commands interrupted", history.count, "Commands that have failed, because they had stopped every replica")
    .problem("replica-stuck", !text.empty(), text)
    .problem("no-shared-page", !without_page.empty(), without_page);
  if (history.latest.empty())
    return;
  to.text("last interrupted command", fmt::format("{} ({})", history.command, to_string(history.latest.all().back().operation)),
          "The latest command that has stopped every replica");
  facts.getLastInterrupted().setCommand(history.command);
  facts.getLastInterrupted().setLogTime(history.log_time);
}

} // namespace synod
