// Checks after every step of a process: compares its roles with their previous state and with the chosen values.
#include "synod/apps/simulation/checks/invariants.hpp"

#include <algorithm>

namespace synod::simulation {

void invariants::check_roles(uint32_t node) {
  if (acceptors_[node].role)
    check_acceptor(node);
  if (leaders_[node].role)
    check_leader(node);
  if (replicas_[node].role)
    check_replica(node);
  if (gateways_[node])
    check_gateway(node);
}

void invariants::check_acceptor(uint32_t node) {
  auto& view = acceptors_[node];
  auto& role = *view.role;
  if (role.promised() != view.promised) {
    if (role.promised() < view.promised)
      fail("A1", fmt::format("acceptor {} went back from ballot {} to {}", name(node), to_string(view.promised),
                             to_string(role.promised())));
    trace_.record(timeline_.now(), "acceptor {} promises {}", name(node), to_string(role.promised()));
    view.promised = role.promised();
  }
  if (!view.pending_slots.empty()) {
    // A step handles one message, so the p2a messages before the accepted one were handled in earlier steps.
    auto accepted = std::exchange(view.accepts, role.accepts()) != role.accepts();
    while (accepted && !view.pending_slots.empty()) {
      auto slot = view.pending_slots.front();
      view.pending_slots.pop_front();
      accepted = !check_entry(node, slot, false);
    }
    if (const_cast<acceptor&>(role).mailbox().blocked()) // The mailbox is empty.
      view.pending_slots.clear();
  }
  if (role.accepted().first_kept() != view.first_kept)
    check_truncation(node, role.accepted().first_kept());
  check_bound(node, "durable values in the acceptor's memory, bytes",
              role.accepted().cached_bytes() - role.accepted().not_durable_bytes(), role.accepted().cache_limit_bytes());
}

/// Checks that enough replicas durably hold the slots that an acceptor has truncated.
void invariants::check_truncation(uint32_t node, slot_number first_kept) {
  auto& view = acceptors_[node];
  if (first_kept < view.first_kept)
    fail("truncated", fmt::format("acceptor {} keeps slots from {}, but had truncated the slots below {}", name(node), first_kept,
                                  view.first_kept));
  // The acceptor may not know the latest configuration. The previous configuration's replicas also suffice, because they stay
  // until the new ones hold the slots.
  auto& latest = reference_.latest();
  auto& before = reference_.for_slot(std::max<slot_number>(1, reference_.latest_from() - 1));
  auto enough = [&](const configuration& members) { return holders(members, first_kept) >= durable_needed(members); };
  if (first_kept > truncated_below_ && !enough(latest) && !enough(before))
    fail("truncated", fmt::format("acceptor {} truncated slots below {}, which only {} replicas hold durably", name(node),
                                  first_kept, holders(latest, first_kept)));
  truncated_below_ = std::max(truncated_below_, first_kept);
  if (first_kept != view.first_kept)
    trace_.record(timeline_.now(), "acceptor {} truncated slots below {}", name(node), first_kept);
  view.first_kept = first_kept;
}

/// Compares an acceptor's entry for a slot with the previous one. Returns whether the entry is new or was read at a restart.
bool invariants::check_entry(uint32_t node, slot_number slot, bool restarted) {
  auto& view = acceptors_[node];
  auto* found = view.role->accepted().find(slot);
  if (view.accepted.size() < slot)
    view.accepted.resize(slot);
  auto& known = view.accepted[slot - 1];
  if (slot < view.role->accepted().first_kept()) {
    known = {};
    return false;
  }
  auto lost = view.role->accepted().lost();
  auto must_have = known.reported && (slot > lost.max_slot || known.reported_under > lost.max_ballot);
  if (!found) {
    if (must_have)
      fail("A3", fmt::format("acceptor {} lost slot {}, which it had reported under ballot {}", name(node), slot,
                             to_string(known.reported_under)));
    else if (known.exists && !restarted)
      fail("A3",
           fmt::format("acceptor {} has dropped slot {}, accepted under ballot {}", name(node), slot, to_string(known.under)));
    known.exists = false;
    return false;
  }
  auto& entry = *found;
  if (must_have && entry.under < known.reported_under)
    fail("A3", fmt::format("acceptor {} has slot {} under ballot {}, but had reported ballot {}", name(node), slot,
                           to_string(entry.under), to_string(known.reported_under)));
  auto renewed = !known.exists || entry.where != known.where;
  if (!restarted && !renewed)
    return false;
  if (!restarted && known.exists && entry.under < known.under)
    fail("A3", fmt::format("acceptor {} went back from ballot {} to {} for slot {}", name(node), to_string(known.under),
                           to_string(entry.under), slot));
  if (!restarted && entry.under != view.role->promised())
    fail("A2", fmt::format("acceptor {} accepted slot {} under ballot {} while it has promised {}", name(node), slot,
                           to_string(entry.under), to_string(view.role->promised())));
  known.exists = true;
  known.under = entry.under;
  known.where = entry.where;
  if (!entry.pvalue)
    return true;
  auto sum = fingerprint(entry.pvalue->getValue());
  for (auto& value : view_of(slot).values)
    if (value.under == entry.under && value.fingerprint != sum)
      fail("A4", fmt::format("acceptor {} accepted {}, but {} was proposed", name(node), describe(*entry.pvalue),
                             describe(*value.pvalue)));
  if (!restarted)
    trace_.record(timeline_.now(), "acceptor {} accepts {}", name(node), describe(*entry.pvalue));
  return true;
}

bool invariants::is_blocked_by_damage() const {
  return std::ranges::any_of(leaders_, [this](auto& view) {
    auto slot = view.role ? view.role->status()->getLeader().getBlockedSlot() : 0;
    uint64_t undamaged = 0;
    for (uint32_t i = 0; i < acceptors_.size(); ++i)
      if (auto* role = acceptors_[i].role;
          role && role->accepted().lost().max_slot < slot && reference_.for_slot(slot).acceptors().contains(ids_[i]))
        undamaged |= uint64_t{1} << i;
    return slot != 0 && !is_majority(reference_.for_slot(slot), undamaged);
  });
}

/// Returns whether a replica has abstained from an operation that no running replica is past, and a replica of its slot is
/// missing.
bool invariants::is_blocked_by_lost_replica() const {
  auto is_lost = [this](node_id id) {
    auto node = std::ranges::find(ids_, id);
    return node == ids_.end() || !replicas_[static_cast<size_t>(node - ids_.begin())].role;
  };
  return std::ranges::any_of(replicas_, [&](auto& view) {
    auto slot = view.role ? view.role->slot_out() : 0;
    return view.role && view.role->parts().failures.abstentions().open_in(slot)
           && std::ranges::none_of(replicas_, [&](auto& other) { return other.role && other.role->slot_out() > slot; })
           && std::ranges::any_of(reference_.for_slot(slot).replicas(), is_lost);
  });
}

void invariants::check_leader(uint32_t node) {
  auto& view = leaders_[node];
  auto& role = *view.role;
  check_bound(node, "unacknowledged bytes from the leader to a peer", role.max_unacknowledged_bytes(),
              role.limits().peer_limit_bytes + max_message_bytes_);
  check_bound(node, "the leader's proposals", role.proposals(), role.limits().max_proposals());
  if (role.leads() == view.active && role.own_ballot() == view.own)
    return;
  if (role.own_ballot() < view.own)
    fail("C1",
         fmt::format("leader {} went back from ballot {} to {}", name(node), to_string(view.own), to_string(role.own_ballot())));
  view.own = role.own_ballot();
  view.active = role.leads();
  if (!view.active)
    return;
  if (!active_under_.insert(view.own).second)
    fail("C1", fmt::format("leader {} becomes active under ballot {} for a second time", name(node), to_string(view.own)));
}

void invariants::check_replica(uint32_t node) {
  auto& view = replicas_[node];
  auto& role = *view.role;
  if (view.restored && role.performed().state().machine.get() == view.restored)
    switch_to_restored(node, role.slot_out());
  if (!role.performed().is_in_batch())
    check_performed_slot(node);
  auto parts = role.parts();
  auto& limits = parts.limits;
  if (auto* latest = parts.snapshots.latest())
    durable_[node] = std::max(durable_[node], latest->slot_out);
  if (auto counted = parts.durability.restart_slot(); parts.background.has_storage() && counted > committed_[node])
    fail("S3", fmt::format("replica {} counts the slots below {} as durable, but only those below {} are", name(node), counted,
                           committed_[node]));
  if (role.performed().has_state())
    check_slots(node);
  check_bound(node, "unacknowledged bytes from the replica to a peer", parts.max_unacknowledged_peer_bytes,
              limits.peer_limit_bytes + max_message_bytes_);
  check_bound(node, "requests of clients, bytes", parts.requests.client_bytes(), limits.waiting_limit_bytes);
  check_bound(node, "requests, bytes", parts.requests.bytes(),
              2 * limits.waiting_limit_bytes + limits.window * std::max(limits.batch_limit_bytes, max_message_bytes_));
  check_bound(node, "pending reads, bytes", parts.reads.bytes(), limits.waiting_limit_bytes);
  auto ahead = limits.decision_limits();
  check_bound(node, "decisions ahead of slot_out", parts.decisions.all().size(), ahead.slots);
  check_bound(node, "decisions ahead of slot_out, bytes", parts.decisions.bytes(), ahead.bytes + max_message_bytes_);
  // Refusals and errors may exceed each limit by one message. The bound is loose enough to include them.
  check_bound(node, "unacknowledged bytes from the replica to a client", parts.clients.max_unacknowledged_bytes(),
              10 * limits.peer_limit_bytes + limits.waiting_limit_bytes + message_limit_bytes);
}

/// A replica has no slot_out while it loads a state. That state is compared with the previous one.
void invariants::check_slots(uint32_t node) {
  auto& view = replicas_[node];
  auto& role = *view.role;
  auto parts = role.parts();
  auto& limits = parts.limits;
  if (view.next_slot == 0)
    view.next_slot = role.slot_out();
  if (role.slot_out() != view.slot_out) {
    if (role.slot_out() < view.slot_out)
      fail("R4", fmt::format("replica {} went back from slot_out {} to {}", name(node), view.slot_out, role.slot_out()));
    view.slot_out = role.slot_out();
    trace_.record(timeline_.now(), "replica {} has slot_out {}", name(node), view.slot_out);
    if (parts.comparison.is_quarantined() || parts.comparison.verdict() == state_comparison::verdict::disputed)
      fail("one state", fmt::format("replica {} reports that its state differs from that of another replica", name(node)));
    if (view.next_slot != view.slot_out + role.performed().is_in_batch())
      fail("R3", fmt::format("replica {} has slot_out {}, but performed the slots below {}", name(node), view.slot_out,
                             view.next_slot));
  }
  auto last_proposed = parts.proposals.last_proposed();
  if (last_proposed >= role.slot_out() + limits.window)
    fail("R5", fmt::format("replica {} proposes for slot {} with slot_out {} and WINDOW {}", name(node), last_proposed,
                           role.slot_out(), limits.window));
}

void invariants::check_gateway(uint32_t node) {
  auto& limits = gateways_[node]->limits();
  // A command may exceed the limit, and its encoding is larger than its arguments.
  check_bound(node, "the gateway's commands in flight, bytes", gateways_[node]->outstanding_bytes(),
              limits.outstanding_limit_bytes + 2 * limits.command_limit_bytes);
  // The limit is enforced at the end of each turn.
  check_bound(node, "replies that clients have not read, bytes", gateways_[node]->unread_bytes(),
              2 * limits.unread_limit_bytes + message_limit_bytes);
  check_bound(node, "the gateway's reads in flight, bytes", gateways_[node]->read_bytes(),
              limits.outstanding_limit_bytes + 2 * limits.command_limit_bytes);
}

/// Counts rounds, because a paused process cannot fail its commands in time.
void invariants::check_timeouts(uint32_t node) {
  auto& role = *gateways_[node];
  auto now = role.clock().now();
  auto& oldest = overdue_[node];
  if (oldest.deadline != role.first_deadline())
    oldest = {role.first_deadline()};
  if (now - 3 * role.limits().request_timeout <= oldest.deadline || now < oldest.seen_at + timing::probe_interval)
    return;
  oldest.seen_at = now;
  if (++oldest.rounds > timing{}.silent_rounds())
    fail("timeout", fmt::format("a write waits at gateway {} for more than four times request-timeout", name(node)));
}

void invariants::on_performed(uint32_t from, schema::Performed::Reader report) {
  if (report.getCondition() == schema::ReplicaCondition::BEHIND && report.getNode() == ids_[from] && report.getMissing() == 0
      && report.getBelow() >= reference_.slot_out())
    fail("lag", fmt::format("replica {} is behind, although it has performed all chosen slots", name(from)));
}

/// Compares the slot that a replica has just performed with the reference.
void invariants::check_performed_slot(uint32_t node) {
  auto current_slot = std::exchange(replicas_[node].current_slot, std::nullopt);
  if (!current_slot)
    return;
  if (current_slot->slot >= reference_.slot_out())
    return fail("R1", fmt::format("replica {} performs slot {}, for which no majority of acceptors has accepted a value",
                                  name(node), current_slot->slot));
  auto& wanted = reference_.at(current_slot->slot);
  if (current_slot->log_time != wanted.log_time)
    fail("R3", fmt::format("replica {} performed slot {} at log time {}, expected {}", name(node), current_slot->slot,
                           current_slot->log_time, wanted.log_time));
  else if (auto problem = interruptions_.on_slot(name(node), wanted.risky, current_slot->risky))
    fail("one outcome", *problem);
  else if (current_slot->commands != wanted.commands || current_slot->sum != wanted.sum)
    fail("R3", fmt::format("replica {} performed {} commands for slot {} that differ from the {} commands of the reference",
                           name(node), current_slot->commands, current_slot->slot, wanted.commands));
}

/// Uses the calls to the state machine, so that the check does not depend on `execution::is_in_batch`.
void invariants::check_between_batches(uint32_t node, uint64_t machine_id, const char* action, const char* invariant) {
  auto& view = replicas_[node];
  if (view.role && view.machine_id == machine_id && view.next_slot > view.role->slot_out())
    fail(invariant,
         fmt::format("replica {} {} while it has performed a part of slot {}", name(node), action, view.role->slot_out()));
}

void invariants::check_snapshot(uint32_t node, disk& files, const snapshot_check::machine_factory& make_machine) {
  auto& view = replicas_[node];
  if (auto problem = view.role ? view.snapshot.verify(*view.role, files, make_machine) : std::nullopt)
    fail("snapshot", fmt::format("replica {} has written a wrong snapshot: {}", name(node), *problem));
}

void invariants::compare_state(uint32_t node, slot_number slot_out, uint64_t expected) {
  auto& view = replicas_[node];
  auto equal_before = std::exchange(view.equal_before, slot_out);
  if (digest(*view.machine) == expected)
    return;
  auto last = slot_out - 1;
  auto where =
    last == 0           ? "before the first slot: a new state machine is not always the same"
    : equal_before == 0 ? fmt::format("after slot {}, the first comparison since it has restored a snapshot; check that "
                                      "the snapshot contains the whole state",
                                      last)
    : equal_before == last
      ? fmt::format("first after slot {}: {}", last, describe(*slots_[last - 1].values[slots_[last - 1].chosen].pvalue))
      : fmt::format("first after one of the slots {} to {}", equal_before, last);
  if (reference_.version().is_set() && !reference_.uses_newest_version())
    where += "; until the version is raised, the later release must set no appended field, and keep the effect of each command";
  fail("one state", fmt::format("the state of replica {} differs from the reference {}", name(node), where));
}

void invariants::on_notifications(uint32_t from, schema::Notifications::Reader sent) {
  using outcome = schema::Notifications::Outcome;
  auto after = position::of(sent.getAfter()), next = position::of(sent.getNext());
  auto report = [&](const std::string& what) {
    fail("notifications", fmt::format("replica {} has answered a subscriber at {} {}", name(from), to_string(after), what));
  };
  if (sent.getOutcome() == outcome::UNKNOWN || (sent.getOutcome() == outcome::TRUNCATED && !reference_.may_be_truncated(after)))
    return report(fmt::format("with a false error: {}", sent.getReason().cStr()));
  if (sent.getOutcome() == outcome::AHEAD && next == after && sent.getPacked().size() == 0)
    return;
  auto& all = reference_.notifications();
  std::string expected;
  for (auto emitted = std::partition_point(all.begin(), all.end(), [&](auto& entry) { return entry.first <= after; });
       emitted != all.end() && emitted->first <= next; ++emitted)
    packed_notification{emitted->first, emitted->second}.append_to(expected);
  if (next < after || next > position{reference_.slot_out()} || expected != view(sent.getPacked()))
    report("with other notifications than those up to " + to_string(next));
}

void invariants::check_end() {
  constexpr int64_t max_lag_ms = 2'000; // A log clock that lags more jumps forward.
  if (auto lag_ms = last_proposed_ms_ - latest_time_; lag_ms > max_lag_ms)
    fail("log time", fmt::format("log time lags the true time by {} ms although all clocks were corrected", lag_ms));
  std::set<uint64_t> session_sums;
  for (uint32_t node = 0; node < replicas_.size(); ++node) {
    auto& view = replicas_[node];
    if (!view.role)
      continue;
    if (view.role->slot_out() != reference_.slot_out())
      fail("liveness", fmt::format("replica {} finished with slot_out {}, but the slots below {} are chosen", name(node),
                                   view.role->slot_out(), reference_.slot_out()));
    else if (view.machine)
      compare_state(node, reference_.slot_out(), digest(reference_.machine()));
    if (view.role->performed().sessions().size() != reference_.sessions())
      fail("one state", fmt::format("replica {} finished with {} sessions, expected {}", name(node),
                                    view.role->performed().sessions().size(), reference_.sessions()));
    else if (auto count = view.role->performed().state().commands_failed; count != reference_.commands_failed())
      fail("R3",
           fmt::format("replica {} counted {} failed commands, expected {}", name(node), count, reference_.commands_failed()));
    else if (session_sums.insert(digest(view.role->performed().sessions())); session_sums.size() > 1)
      fail("one state", fmt::format("the final sessions of replica {} differ from those of another replica", name(node)));
  }
}

void invariants::check_bound(uint32_t node, const char* what, uint64_t value, uint64_t limit) {
  if (value > limit)
    fail("bounds", fmt::format("limit exceeded: {}: node={} value={} limit={}", what, name(node), value, limit));
}

} // namespace synod::simulation
