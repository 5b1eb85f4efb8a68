#include "synod/actors/acceptor/acceptor.hpp"

#include "synod/actors/role/check_invariant.hpp"
#include "synod/actors/role/error_handlers.hpp"
#include "synod/actors/role/internal/error_text.hpp"
#include "synod/actors/role/internal/explained.hpp"
#include "synod/messages/status.hpp"

#include <spdlog/spdlog.h>

#include <limits>

namespace synod {

namespace {

constexpr auto no_end = std::numeric_limits<slot_number>::max();
constexpr size_t page_header_bytes = 256;  // of a P1b or Learned, excluding its items
constexpr size_t small_record_bytes = 256; // upper bound for a Promise or Collected
constexpr std::chrono::seconds disk_check_interval{1};
constexpr std::chrono::seconds max_segment_pause{10};
// The timer's clock may run faster than the lease's clock. A minimum delay prevents a busy loop.
constexpr granted_lease::time min_lease_timer_delay = std::chrono::milliseconds{1};

} // namespace

// -- setup --------------------------------------------------------------------

acceptor::acceptor(caf::actor_config& config, memory recovered, options opts, environment_ptr environment)
  : acceptor_actor::base{config},
    ballot_{recovered.promised},
    accepted_{std::move(recovered.accepted)},
    log_{std::move(recovered.log)},
    replies_{ballot_},
    lease_{opts.lease, ballot_, opts.lease.count() > 0 ? environment->boot_clock() : granted_lease::time{0}},
    learners_{opts.peer_limit_bytes},
    truncation_{opts.members},
    options_{std::move(opts)},
    environment_{std::move(environment)},
    events_{*environment_, "acceptor"},
    disk_space_{options_.reserve_bytes},
    segment_backoff_{disk_check_interval, max_segment_pause} {}

acceptor::behavior_type acceptor::make_behavior() {
  install_error_handlers(*this, environment_);
  submit_log_work();
  on_tick();
  return {
    [](const peer&) {}, // Acceptors send only to actors that contacted them, so they need no peer list.
    [this](status_atom) { return status(); },
    [this](explain_atom, uint64_t slot) { return on_explain(slot); },
    [this](const message<schema::P1a>& request) { on_p1a(request, current_sender()); },
    [this](p2a_atom, const message<schema::Pvalue>& pvalue, uint64_t ack_offset) { on_p2a(pvalue, ack_offset); },
    [this](const message<schema::AskLease>& request) { on_ask_lease(request); },
    [this](const message<schema::AskHighest>& request) { on_ask_highest(request); },
    [this](const message<schema::Learn>& request) { on_learn(request); },
    [this](const message<schema::Durable>& report) { on_durable(report); },
    [this](sync_atom) { on_sync(); },
    [this](lease_atom) {
      lease_timer_pending_ = false;
      retry_blocked_ballot();
    },
    [this](tick_atom) { on_tick(); },
    [](const io_completed& done) { done.then(done.failure); },
  };
}

void acceptor::on_exit() {
  replies_.clear();
  leader_ = nullptr;
  blocked_.reset();
  environment_->files().append(log_->close(), {}); // If this fails, the next start recovers as after a crash.
}

// -- the paper's handlers (figure 2) ------------------------------------------

// p1a: promise to accept nothing below this ballot (A1), and reply with the accepted pvalues.
void acceptor::on_p1a(const message<schema::P1a>& request, const caf::strong_actor_ptr& from) {
  auto requested = ballot_of(request->getBallot());
  if (requested.round > max_round)
    return events_.ignored("p1a", "the round exceeds the maximum", {{"ballot", requested}});
  const pending_replies::request_key key{false, request->getScout(), request->getFirstSlot(), request->getEndSlot(), true};
  auto is_retransmission = replies_.is_pending(from, key);
  if (requested < ballot_ && !is_retransmission) {
    events_.refused("p1a", "a higher ballot was promised", {{"ballot", requested}, {"promised", ballot_}});
    return queue_p1b(requested, key, from);
  }
  if (is_retransmission)
    return events_.ignored("p1a", "the reply to the same request is waiting for the disk", {{"ballot", requested}});
  if (auto reason = cannot_promise_now(requested))
    return withhold_promise(request, from, *reason);
  if (requested > ballot_)
    promise(requested);
  leader_ = from;
  queue_p1b(requested, key, from);
}

// p2a: accept the pvalue unless a higher ballot was promised (A2).
void acceptor::on_p2a(const message<schema::Pvalue>& pvalue, uint64_t ack_offset) {
  const vote_request p2a{ballot_of(pvalue->getBallot()), pvalue->getSlot(), ack_offset};
  if (p2a.requested.round > max_round)
    return events_.ignored("p2a", "the round exceeds the maximum", {{"slot", p2a.slot}, {"ballot", p2a.requested}});
  if (p2a.requested < ballot_)
    refuse(p2a, "a higher ballot was promised");
  else if (auto record = earlier_vote(p2a))
    repeat_vote(p2a, *record);
  else if (auto reason = cannot_vote_now(p2a, pvalue.size_bytes()))
    withhold_vote(p2a, *reason);
  else
    accept(p2a, pvalue);
  sync_soon(); // Each branch has queued a p2b, which is sent when its record is durable.
}

void acceptor::promise(ballot to) {
  report_lease_expiry();
  events_.changed("at a higher ballot", "promised to a leader",
                  {{"leader", node_ref{to.leader}}, {"ballot", to}, {"previous", ballot_}});
  ballot_ = to;
  log_->carry({ballot_, accepted_.first_kept()});
  builder<schema::Promise> promise;
  write(ballot_, promise->initBallot());
  replies_.raise(ballot_, log_->append(record_kind::promise, promise.finish().content()).number);
}

/// Replies with the ballot and, unless that ballot preempts the scout, with one page of pvalues.
void acceptor::queue_p1b(ballot requested, const pending_replies::request_key& key, const caf::strong_actor_ptr& to) {
  pending_replies::page_reply outgoing;
  outgoing.to = to;
  outgoing.key = key;
  // If the durable ballot is high enough to preempt the scout, the reply need not wait for the disk.
  outgoing.promised = requested < replies_.durable_ballot() ? replies_.durable_ballot() : ballot_;
  if (outgoing.promised == requested) {
    // State reduction (section 4.2): a candidate needs no pvalues of decided slots. A scout for a bounded range does.
    auto end = outgoing.key.end ? outgoing.key.end : no_end;
    auto first = std::max(outgoing.key.first, outgoing.key.end ? accepted_.first_kept() : accepted_.decided_below());
    outgoing.content = accepted_.page_of(first, end, true, options_.piece_bytes);
    outgoing.content.next = outgoing.content.next >= end ? 0 : outgoing.content.next;
  }
  auto promise_waits_for = outgoing.promised == replies_.durable_ballot() ? 0 : replies_.ballot_waits_for();
  auto record = std::max(promise_waits_for, outgoing.content.waits_for);
  reply_when_durable(std::move(outgoing), record);
}

/// Accepts the pvalue and queues the vote. Also raises the ballot if the p1a was missed. The vote carries the pvalue's ballot,
/// even if a higher one is promised before the vote is durable.
void acceptor::accept(const vote_request& p2a, const message<schema::Pvalue>& pvalue) {
  auto [requested, slot, ack_offset] = p2a;
  leader_ = current_sender();
  if (is_truncated(slot)) {
    // Voting without storing is equivalent to accepting the pvalue and truncating it immediately.
    if (requested > ballot_)
      promise(requested);
    return replies_.accept(leader_, requested, slot, ack_offset, truncated_vote_record());
  }
  log_->carry({requested, accepted_.first_kept()});
  auto logged = log_->append(record_kind::pvalue, pvalue.content());
  if (requested > ballot_) {
    events_.changed("at a higher ballot", "accepted a p2a without its p1a",
                    {{"leader", node_ref{requested.leader}}, {"ballot", requested}, {"previous", ballot_}});
    replies_.raise(requested, logged.number);
  }
  ballot_ = requested;
  accepted_.accept(pvalue, logged.number, logged.where);
  history_.accepted(slot, requested, environment_->wall_clock_ms());
  replies_.accept(leader_, requested, slot, ack_offset, logged.number);
  ++accepts_;
}

/// Queues a p2b with the acceptor's ballot and no vote. This preempts a leader with a lower ballot.
void acceptor::refuse(const vote_request& p2a, const char* reason) {
  events_.refused("p2a", reason, {{"slot", p2a.slot}, {"ballot", p2a.requested}, {"promised", ballot_}});
  replies_.refuse(current_sender(), p2a.requested, p2a.ack_offset);
}

// -- retransmissions and obstacles --------------------------------------------

std::optional<record_number> acceptor::earlier_vote(const vote_request& p2a) const {
  if (is_truncated(p2a.slot)) // Truncated slots count as accepted with the current ballot.
    return p2a.requested == ballot_ ? std::optional{truncated_vote_record()} : std::nullopt;
  auto* known = accepted_.find(p2a.slot);
  return known && known->under == p2a.requested ? std::optional{known->record} : std::nullopt;
}

/// Writes no log record, so retransmissions do not add load to a slow disk, and work on a full one.
void acceptor::repeat_vote(const vote_request& p2a, record_number record) {
  leader_ = current_sender();
  if (is_truncated(p2a.slot))
    replies_.accept(leader_, p2a.requested, p2a.slot, p2a.ack_offset, record);
  else
    replies_.accept_again(leader_, p2a.requested, p2a.slot, p2a.ack_offset, record);
}

std::optional<acceptor::obstacle> acceptor::cannot_promise_now(ballot requested) const {
  if (requested == ballot_)
    return std::nullopt; // Already promised.
  if (!has_space_for_promise())
    return obstacle::full_disk;
  if (lease_forbids(requested))
    return obstacle::lease;
  return std::nullopt;
}

std::optional<acceptor::obstacle> acceptor::cannot_vote_now(const vote_request& p2a, size_t pvalue_bytes) const {
  if (p2a.requested > ballot_ && lease_forbids(p2a.requested)) // A vote implies a promise.
    return obstacle::lease;
  if (p2a.slot == 0)
    return obstacle::invalid_slot;
  auto fits =
    is_truncated(p2a.slot) ? has_space_for_promise() : log_->has_space(record_kind::pvalue, pvalue_bytes, disk_space_.full());
  return fits ? std::nullopt : std::optional{obstacle::full_disk};
}

void acceptor::withhold_promise(const message<schema::P1a>& request, const caf::strong_actor_ptr& from, obstacle reason) {
  auto requested = ballot_of(request->getBallot());
  if (reason == obstacle::full_disk)
    events_.ignored("p1a", "the disk is full", {{"ballot", requested}});
  else if (wait_for_lease({requested, request, from}))
    events_.delayed("p1a", "another leader holds a lease", {{"ballot", requested}, {"lease", lease_.holder()}});
  else
    events_.ignored("p1a", "a higher ballot is waiting for the lease to end",
                    {{"ballot", requested}, {"waiting", blocked_->requested}});
}

/// Acknowledges the bytes of the p2a without voting. The leader retransmits it.
void acceptor::withhold_vote(const vote_request& p2a, obstacle reason) {
  switch (reason) {
    case obstacle::lease:
      events_.refused("p2a", "another leader holds a lease",
                      {{"slot", p2a.slot}, {"ballot", p2a.requested}, {"lease", lease_.holder()}});
      replies_.decline(current_sender(), p2a.ack_offset);
      wait_for_lease({p2a.requested, {}, {}});
      break;
    case obstacle::full_disk:
      events_.refused("p2a", "the disk is full", {{"slot", p2a.slot}, {"ballot", p2a.requested}});
      leader_ = current_sender();
      replies_.decline(leader_, p2a.ack_offset);
      break;
    case obstacle::invalid_slot:
      leader_ = current_sender();
      refuse(p2a, "slots start at 1");
      break;
  }
}

// -- leases -------------------------------------------------------------------

void acceptor::on_ask_lease(const message<schema::AskLease>& request) {
  report_lease_expiry();
  auto by = ballot_of(request->getBallot());
  if (request->getGivesUp())
    return release_lease(by);
  retry_blocked_ballot();
  if (!lease_.enabled())
    return events_.ignored("lease request", "leases are disabled", {{"ballot", by}});
  // This acceptor missed the leader's p1a. Without writes, no p2a would raise its ballot, and it would never grant a lease.
  if (by > ballot_ && by.round <= max_round && !cannot_promise_now(by)) {
    promise(by);
    sync_soon();
  }
  if (by != ballot_)
    return events_.ignored("lease request", by < ballot_ ? "a higher ballot was promised" : "the ballot cannot be promised now",
                           {{"ballot", by}, {"promised", ballot_}});
  if (by != replies_.durable_ballot()) // After a restart, only the durable ballot identifies the lease holder.
    return events_.ignored("lease request", "the promise is not durable", {{"ballot", by}});
  leader_ = current_sender();
  if (blocked_) { // Renewals would block the other leader forever.
    events_.refused("lease request", "a higher ballot is waiting for the lease to end",
                    {{"ballot", by}, {"waiting", blocked_->requested}});
    return send_lease(leader_, request->getAsked(), blocked_->requested);
  }
  auto now = environment_->boot_clock();
  check_invariant(!lease_.forbids(by, now), "lease", "ballot {} is granted a lease while ballot {} holds one", to_string(by),
                  to_string(lease_.holder()));
  if (lease_.holder() != by || lease_.left(now).count() == 0)
    events_.changed("bound by a lease", "the leader requested one", {{"leader", node_ref{by.leader}}, {"ballot", by}});
  lease_.grant(by, now);
  send_lease(leader_, request->getAsked(), {});
}

void acceptor::release_lease(ballot by) {
  if (lease_.release(by))
    events_.changed("free of the lease", "the holder released it", {{"ballot", by}});
  else
    events_.ignored("lease release", "this ballot does not hold the lease", {{"ballot", by}, {"lease", lease_.holder()}});
  retry_blocked_ballot();
}

void acceptor::report_lease_expiry() {
  if (events_.enabled() && lease_.enabled() && lease_.take_expiry(environment_->boot_clock()))
    events_.changed("free of the lease", "the lease expired", {{"ballot", lease_.holder()}});
}

void acceptor::send_lease(const caf::strong_actor_ptr& to, int64_t requested_at, ballot waiting_ballot) {
  builder<schema::Lease> answer;
  answer->setAcceptor(options_.node);
  write(ballot_, answer->initBallot());
  answer->setAsked(requested_at);
  write(waiting_ballot, answer->initWaits());
  send(caf::actor_cast<leader_actor>(to), answer.finish());
}

bool acceptor::lease_forbids(ballot requested) const {
  return lease_.enabled() && lease_.forbids(requested, environment_->boot_clock());
}

/// Keeps the highest waiting ballot, and notifies the lease holder so that it can release the lease early.
bool acceptor::wait_for_lease(blocked_ballot candidate) {
  if (blocked_ && blocked_->requested > candidate.requested)
    return false;
  if (leader_)
    send_lease(leader_, 0, candidate.requested);
  if (blocked_ && blocked_->request && blocked_->requested < candidate.requested)
    events_.ignored("p1a", "a higher ballot replaced it while it waited for the lease to end",
                    {{"ballot", blocked_->requested}, {"waiting", candidate.requested}});
  if (!blocked_ || blocked_->requested < candidate.requested || candidate.request)
    blocked_ = std::move(candidate);
  retry_blocked_ballot();
  return true;
}

/// Handles the waiting p1a if the lease has ended or the acceptor's ballot has overtaken it. Otherwise sets a timer.
void acceptor::retry_blocked_ballot() {
  if (!blocked_)
    return;
  if (blocked_->requested > ballot_ && lease_forbids(blocked_->requested)) {
    if (!std::exchange(lease_timer_pending_, true))
      delayed_send(this, std::max(lease_.left(environment_->boot_clock()), min_lease_timer_delay), lease_atom_v);
    return;
  }
  auto next = *std::exchange(blocked_, std::nullopt);
  if (next.request)
    on_p1a(next.request, next.from);
}

// -- reads and catch-up -------------------------------------------------------

// Replies with the highest slot that this acceptor may have helped to decide. Only durable pvalues count: others got no vote.
void acceptor::on_ask_highest(const message<schema::AskHighest>& request) {
  builder<schema::Highest> answer;
  answer->setAcceptor(options_.node);
  answer->setRound(request->getRound());
  answer->setSlot(accepted_.highest_durable());
  send(caf::actor_cast<replica_actor>(current_sender()), answer.finish());
}

// Sends accepted pvalues to a lagging replica, which compares the replies of a quorum to find the decided ones.
void acceptor::on_learn(const message<schema::Learn>& request) {
  pending_replies::page_reply outgoing;
  outgoing.to = current_sender();
  outgoing.key = {true, 0, request->getFirstSlot(), 0, request->getWithValues()};
  learners_.on_request(caf::actor_cast<caf::actor_addr>(outgoing.to), request->getAckOffset());
  if (replies_.is_pending(outgoing.to, outgoing.key))
    return events_.ignored("learn", "the reply to the same request is waiting for the disk",
                           {{"first_slot", outgoing.key.first}});
  outgoing.content = accepted_.durable_page_of(outgoing.key.first, no_end, outgoing.key.with_values, options_.piece_bytes);
  if (outgoing.content.next == no_end) // The page must not cover slots that may be accepted later.
    outgoing.content.next = std::max(outgoing.key.first, accepted_.highest() + 1);
  if (!learners_.admit(page_header_bytes + outgoing.content.bytes, clock().now(), outgoing.ack_offset))
    return events_.ignored("learn", "the replica has too many unacknowledged bytes", {{"first_slot", outgoing.key.first}});
  auto record = outgoing.content.waits_for;
  reply_when_durable(std::move(outgoing), record);
}

// -- log truncation -----------------------------------------------------------

// A replica reports its durable snapshot. Slots that f+1 snapshots cover are truncated (section 4.2).
void acceptor::on_durable(const message<schema::Durable>& report) {
  reconfigure(report->getConfigurations());
  if (!truncation_.on_report(report->getNode(), report->getBelow(), report->getKeepFrom(), clock().now()))
    events_.ignored("snapshot report", "the replica is not a member", {{"replica", node_ref{report->getNode()}}});
  auto first_kept = first_to_keep();
  if (first_kept <= accepted_.first_kept())
    return; // The report is recorded, but allows no further truncation.
  if (!log_->has_space(record_kind::collected, small_record_bytes, disk_space_.full())) // The next report tries again.
    return events_.delayed("log truncation", "the disk is full", {{"first_kept", first_kept}});
  events_.changed("truncating its log", "enough replicas hold a snapshot", {{"first_kept", first_kept}});
  accepted_.truncate(first_kept);
  log_->carry({ballot_, first_kept});
  builder<schema::Collected> truncated;
  truncated->setFirstKept(first_kept);
  truncation_record_ = log_->append(record_kind::collected, truncated.finish().content()).number;
  sync_soon();
}

/// Each report carries the configurations known to its sender. Adopts the latest one if it is new.
void acceptor::reconfigure(schema::Configurations::Reader report) {
  auto list = report.getList();
  if (list.size() == 0 || list[list.size() - 1].getConfiguration().getNumber() <= truncation_.members().number())
    return;
  auto known = configurations_of(report);
  if (known.empty())
    return events_.ignored("configurations", "the list in a snapshot report is invalid");
  truncation_.reconfigure(known.latest());
  events_.changed("in a new configuration", "a replica reported it", {{"configuration", known.latest().number()}});
}

/// Honours the reservations of replicas that fetch a snapshot, unless they cost more than `spare_limit_bytes` of extra log.
slot_number acceptor::first_to_keep() const {
  auto now = clock().now();
  auto spared = truncation_.first_kept(true, now), needed = truncation_.first_kept(false, now);
  auto segment_of = [this](slot_number slot) { return accepted_.first_segment(slot).value_or(log_->last_segment()); };
  auto bytes = (segment_of(needed) - segment_of(spared)) * log_->segment_bytes();
  return bytes <= options_.spare_limit_bytes ? spared : needed;
}

bool acceptor::is_truncated(slot_number slot) const {
  return slot > 0 && slot < accepted_.first_kept();
}

/// A vote for a truncated slot must wait until both the ballot and the truncation are durable.
record_number acceptor::truncated_vote_record() const {
  return std::max(replies_.ballot_waits_for(), truncation_record_);
}

/// Waits until the truncation is durable. Otherwise, after a crash, the missing slots would look as if they were never accepted.
void acceptor::release_segments() {
  if (truncation_record_ == 0 || truncation_record_ > log_->durable())
    return;
  truncation_record_ = 0;
  log_->release_before(accepted_.first_segment());
}

// -- stable storage -----------------------------------------------------------

/// Sends a p1b or Learned as soon as `record` is durable and the values are in memory.
void acceptor::reply_when_durable(pending_replies::page_reply outgoing, record_number record) {
  outgoing.decided_below = accepted_.decided_below();
  auto key = outgoing.key;
  std::optional<pending_replies::read> needed_read;
  if (auto reason = replies_.hold(std::move(outgoing), record, needed_read))
    return events_.ignored(key.is_learn ? "learn" : "p1a", *reason, {{"first_slot", key.first}});
  if (needed_read)
    submit(log_->read(std::move(needed_read->where), std::move(needed_read->into)),
           [this, number = needed_read->number] { replies_.values_read(number); });
  if (record <= log_->durable())
    send_due_replies();
  else
    sync_soon();
}

/// Schedules a write through the mailbox, so that the messages already in it share the sync (group commit). If a write is in
/// flight, its completion starts the next one.
void acceptor::sync_soon() {
  if (sync_pending_ || (log_->writing() && !replies_.has_due_votes()))
    return;
  sync_pending_ = true;
  send(this, sync_atom_v);
}

void acceptor::on_sync() {
  sync_pending_ = false;
  if (replies_.has_due_votes())
    send_due_replies();
  submit_log_work();
}

/// A disk error stops the process, unless the disk is full and `when_full` is set.
disk::completion acceptor::when_done(std::function<void()> then, std::function<void()> when_full) {
  return {caf::actor_cast<caf::actor>(this), [this, then = std::move(then), when_full = std::move(when_full)](auto& failure) {
            auto is_full = when_full && is_disk_full(failure);
            if (failure && !is_full)
              return fail(failure);
            is_full ? when_full() : then();
            on_disk_progress();
          }};
}

void acceptor::submit(disk_work work, std::function<void()> then, std::function<void()> when_full) {
  environment_->files().submit(work.lane, std::move(work.run), when_done(std::move(then), std::move(when_full)));
}

void acceptor::on_disk_progress() {
  update_disk_state();
  // Update the highest slot before sending votes. Otherwise a read could miss a slot that is already decided.
  accepted_.durable(log_->durable());
  release_segments();
  send_due_replies();
  submit_log_work();
}

void acceptor::submit_log_work() {
  if (auto write = log_->next_write()) {
    replies_.on_write_started();
    ++syncs_;
    writes_since_ = clock().now();
    environment_->files().append(std::move(*write), when_done([this] {
                                   log_->written();
                                   writes_since_.reset();
                                 }));
  }
  if (auto release = log_->next_release())
    submit(std::move(*release), [this] { log_->released(); });
  if (auto segment = log_->next_segment()) {
    segment_backoff_.tried(clock().now());
    submit(
      std::move(*segment), [this] { log_->segment_prepared(); }, [this] { log_->segment_failed(); });
    measure_disk_space();
  }
}

void acceptor::fail(const caf::error& why) {
  environment_->fatal("acceptor: " + text_of(why));
  quit(why);
}

// -- disk space ---------------------------------------------------------------

bool acceptor::has_space_for_promise() const {
  return log_->has_space(record_kind::promise, small_record_bytes, disk_space_.full());
}

void acceptor::measure_disk_space() {
  if (std::exchange(measuring_disk_space_, true))
    return;
  auto free_bytes = std::make_shared<uint64_t>(0);
  auto measure = [&files = environment_->files(), directory = log_->directory(), free_bytes]() -> caf::error {
    auto measured = files.free_bytes(directory);
    if (!measured)
      return measured.error();
    *free_bytes = *measured;
    return caf::none;
  };
  submit({disk::lane::background, std::move(measure)}, [this, free_bytes] {
    measuring_disk_space_ = false;
    disk_space_.set_free_bytes(*free_bytes);
  });
}

/// Logs and reports each change between full and not full.
void acceptor::update_disk_state() {
  disk_space_.lacks_segment(log_->lacks_segment());
  if (!log_->lacks_segment())
    segment_backoff_.reset();
  auto full = disk_space_.take_change();
  if (!full)
    return;
  log_->set_disk_full(*full);
  auto left_bytes = disk_space_.free_bytes().value_or(0);
  if (*full) {
    events_.changed("out of disk space",
                    log_->lacks_segment() ? "cannot create a log segment" : "free space is below the reserve",
                    {{"free_bytes", left_bytes}});
    environment_->log().warn(
      "acceptor: the disk is full: free_bytes={} disk-reserve={}; this acceptor gets no new slots until you free space in {}",
      left_bytes, options_.reserve_bytes, environment_->data_directory().string());
  } else {
    events_.changed("ready for new slots", "the disk has enough free space", {{"free_bytes", left_bytes}});
    environment_->log().info("acceptor: disk space is available again: free_bytes={}", left_bytes);
  }
  report_disk_state();
}

/// A lost report is harmless, because a full disk is reported on every tick, and reports expire at the leader.
void acceptor::report_disk_state() {
  if (leader_)
    send_p2b({leader_, replies_.durable_ballot(), {}, 0});
}

// -- peers and timer ----------------------------------------------------------

void acceptor::on_tick() {
  delayed_send(this, disk_check_interval, tick_atom_v);
  report_lease_expiry();
  measure_disk_space();
  if (log_->lacks_segment() && segment_backoff_.due(clock().now())) {
    log_->try_segment_again();
    submit_log_work();
  }
  if (disk_space_.full())
    report_disk_state();
}

void acceptor::send_due_replies() {
  auto due = replies_.release(log_->durable());
  for (auto& each : due.votes)
    send_p2b(each);
  for (auto& each : due.answers)
    each.key.is_learn ? send_learned(each) : send_p1b(each);
}

void acceptor::send_p2b(const pending_replies::vote& outgoing) {
  builder<schema::P2b> answer{128 + 8 * outgoing.slots.size()};
  answer->setAcceptor(options_.node);
  write(outgoing.under, answer->initBallot());
  answer->setAckOffset(outgoing.ack_offset);
  auto slots = answer->initSlots(static_cast<unsigned>(outgoing.slots.size()));
  auto now_ms = environment_->wall_clock_ms();
  for (unsigned i = 0; i < slots.size(); ++i) {
    slots.set(i, outgoing.slots[i]);
    history_.durable(outgoing.slots[i], outgoing.under, now_ms);
  }
  answer->setFull(disk_space_.full());
  answer->setWallClock(now_ms);
  send(caf::actor_cast<leader_actor>(outgoing.leader), answer.finish());
}

void acceptor::send_p1b(pending_replies::page_reply& outgoing) {
  builder<schema::P1b> answer{page_header_bytes + outgoing.content.bytes};
  answer->setAcceptor(options_.node);
  write(outgoing.promised, answer->initBallot());
  answer->setScout(outgoing.key.scout);
  answer->setFirstSlot(outgoing.key.first);
  answer->setNextSlot(outgoing.content.items.empty() ? 0 : outgoing.content.next);
  answer->setWallClock(environment_->wall_clock_ms());
  answer->setDecidedBelow(outgoing.decided_below);
  answer->setFirstKept(accepted_.first_kept());
  answer->setFull(disk_space_.full());
  auto list = answer->initPvalues(static_cast<unsigned>(outgoing.content.items.size()));
  for (unsigned i = 0; i < list.size(); ++i)
    list.set(i, outgoing.content.items[i].pvalue.as_data());
  send(caf::actor_cast<leader_actor>(outgoing.to), answer.finish());
}

void acceptor::send_learned(pending_replies::page_reply& outgoing) {
  builder<schema::Learned> answer{page_header_bytes + outgoing.content.bytes};
  answer->setAcceptor(options_.node);
  answer->setFirstSlot(outgoing.key.first);
  answer->setNextSlot(outgoing.content.next);
  answer->setDecidedBelow(outgoing.decided_below);
  answer->setAckOffset(outgoing.ack_offset);
  answer->setFirstKept(accepted_.first_kept());
  auto size = static_cast<unsigned>(outgoing.content.items.size());
  auto accepted = answer->initAccepted(size);
  auto pvalues = answer->initPvalues(outgoing.key.with_values ? size : 0);
  for (unsigned i = 0; i < size; ++i) {
    auto& each = outgoing.content.items[i];
    accepted[i].setSlot(each.slot);
    write(each.under, accepted[i].initBallot());
    if (outgoing.key.with_values)
      pvalues.set(i, each.pvalue.as_data());
  }
  send(caf::actor_cast<replica_actor>(outgoing.to), answer.finish());
}

// -- status -------------------------------------------------------------------

// Describes a slot for `synod-ctl explain`. Reads the value from the log if necessary.
acceptor::explanation acceptor::on_explain(slot_number slot) {
  auto to = make_response_promise<message<schema::RoleStatus>>();
  auto known = history_.entries(slot);
  add(known, "first kept slot", static_cast<int64_t>(accepted_.first_kept()));
  auto* entry = slot < accepted_.first_kept() ? nullptr : accepted_.find(slot);
  auto truncated = slot < accepted_.first_kept();
  add(known, "state",
      truncated            ? "collected"
      : !entry             ? "nothing accepted"
      : is_durable(*entry) ? "accepted"
                           : "accepted, not durable yet");
  if (entry)
    add(known, "ballot", to_string(entry->under));
  if (entry && entry->pvalue)
    add_value(known, entry->pvalue);
  if (!entry || entry->pvalue || explaining_ >= max_explaining) {
    to.deliver(role_status("acceptor", known));
    return to;
  }
  ++explaining_;
  auto value = std::make_shared<std::vector<block_ptr>>();
  submit(log_->read({entry->where}, value), [this, to, known = std::move(known), value]() mutable {
    --explaining_;
    if (!value->empty())
      add_value(known, message<schema::Pvalue>{value->front()});
    to.deliver(role_status("acceptor", known));
  });
  return to;
}

message<schema::RoleStatus> acceptor::status() const {
  auto milliseconds_since = [this](auto then) {
    return int64_t{std::chrono::duration_cast<std::chrono::milliseconds>(clock().now() - then).count()};
  };
  return role_status("acceptor", {{"ballot", to_string(ballot_)},
                                  {"accepted slots", static_cast<int64_t>(accepted_.entries().size())},
                                  {"highest slot", static_cast<int64_t>(accepted_.highest_durable())},
                                  {"first kept slot", static_cast<int64_t>(accepted_.first_kept())},
                                  {"log bytes", static_cast<int64_t>(log_->kept_bytes())},
                                  {"disk free bytes", static_cast<int64_t>(disk_space_.free_bytes().value_or(0))},
                                  {"full", std::string{disk_space_.full() ? "yes" : "no"}},
                                  {"lease", lease_forbids({}) ? to_string(lease_.holder()) : std::string{"-"}},
                                  {"decided below", static_cast<int64_t>(accepted_.decided_below())},
                                  {"accepts", static_cast<int64_t>(accepts_)},
                                  {"syncs", static_cast<int64_t>(syncs_)},
                                  {durable_record_entry, static_cast<int64_t>(log_->durable())},
                                  {"pending write ms", writes_since_ ? milliseconds_since(*writes_since_) : int64_t{0}},
                                  {"cached bytes", static_cast<int64_t>(accepted_.cached_bytes())}});
}

} // namespace synod
