// Part of class replica: its status, and the history of a slot.
#include "synod/actors/replica/replica.hpp"

#include "synod/messages/status.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

constexpr uint32_t max_repeated_installs = 3;

/// An exception must not stop the replica, because one scraper would then stop all replicas.
status_entries entries_of(const state_machine& machine) {
  status_entries all;
  std::optional<std::string> failure;
  try {
    machine.describe(all);
  } catch (const std::exception& why) {
    failure = why.what();
  }
  all.problem("store-full", machine.is_full(),
              "the state machine of this node is full, so commands that add data fail; delete data or raise its limit");
  if (failure)
    all.problem("role-silent", true, "the state machine of this node cannot describe itself: " + *failure);
  return all;
}

} // namespace

std::string replica::name_of(node_id node) const {
  auto& members = execution_->members();
  return name_or_id(node, members.empty() ? nullptr : &members.latest());
}

message<schema::RoleStatus> replica::status() const {
  status_entries all;
  describe_slots(all);
  describe_clients(all);
  describe_snapshots(all);
  describe_comparison(all);
  builder<schema::RoleStatus> built{16u << 10};
  all.write("replica", *built);
  entries_of(*execution_->state().machine).write("state machine", built->initMachine());
  return built.finish();
}

void replica::describe_slots(status_entries& to) const {
  auto& state = execution_->state();
  auto in_use = state.version, newest = state.newest_version();
  auto performed = execution_->commands_performed(), collisions = proposer_.collisions();
  to.gauge("slot_in", proposer_.slot_in(), "The next slot for a proposal")
    .gauge("slot_out", slot_out(), "All lower slots are performed")
    .gauge("missing slots", missing_slots(), "Slots that are known to be decided and are not performed")
    .gauge("proposals", proposer_.in_flight(), "Proposals without a decision")
    .gauge("proposals limit", options_.window, "Limit for proposals without a decision (WINDOW)")
    .gauge("waiting decision bytes", in_bytes(decisions_.bytes()), "Decisions that wait for earlier slots")
    .gauge("configuration", configured_.value_or(0), "Number of the latest decided configuration")
    .gauge("state machine version", in_use.machine, "Version of the state machine in use")
    .gauge("newest state machine version", newest.machine, "Newest version of the state machine that this release supports")
    .gauge("rules version", in_use.rules, "Version of the rules in use")
    .gauge("newest rules version", newest.rules, "Newest version of the rules that this release supports")
    .text("active ballot", active_ ? to_string(*active_) : "-", "The highest ballot that is known to be adopted")
    .text("active leader", active_ ? name_of(active_->leader) : "-", "The node of that ballot")
    .counter("commands performed", performed, "Decided commands that were performed, including those replayed after a start")
    .counter("commands skipped", execution_->commands_skipped(), "Decided commands that were duplicates or out of order")
    .counter("commands failed", state.commands_failed, "Commands for which the state machine has thrown an exception")
    .counter("slot collisions", collisions, "Proposals that lost their slot to another value")
    .gauge("collisions per 10000 commands", performed ? collisions * 10000 / performed : 0,
           "Proposals that lost their slot, per 10000 commands")
    .gauge("decision time us", proposer_.decision_time(), "Moving average of the time from a proposal to its decision")
    .histogram("batching duration", proposer_.batching_times(), "Time for which the first request of a batch waited for a slot")
    .histogram("decision duration", proposer_.decision_times(), "Time from a proposal of this replica to its decision")
    .histogram("perform duration", perform_times_, "Time to perform a batch and to send its replies")
    .gauge("log time", std::chrono::milliseconds{state.log_time}, "Time of the latest batch, since 1970")
    .problem("replica-behind", is_behind(),
             fmt::format("the replica of this node lags by {} slots; wait for it to catch up, and check its log if the lag does "
                         "not shrink",
                         missing_slots()));
}

void replica::describe_clients(status_entries& to) const {
  to.flag("refuses writes", full_.refuses_writes(clock().now()), "Whether too many acceptors have full disks")
    .gauge("sessions", execution_->sessions().size(), "Open sessions in the whole cluster")
    .gauge("sessions limit", session_table::limit, "Limit for open sessions")
    .gauge("subscribers", subscribers_.size(), "Subscribers that wait at this replica for the next notification")
    .gauge("subscribers limit", subscribers::max_waiting, "Limit for waiting subscribers")
    .gauge("kept notification bytes", in_bytes(execution_->state().notifications.kept_bytes()),
           "Notifications in the replicated state")
    .gauge("requests waiting", requests_.queued(), "Requests that wait to be proposed or forwarded")
    .gauge("outstanding bytes", in_bytes(requests_.client_bytes()), "Requests of this replica's clients that are not performed")
    .gauge("waiting read bytes", in_bytes(reads_.bytes()), "Reads without an answer")
    .gauge("waiting limit bytes", in_bytes(options_.waiting_limit_bytes),
           "Limit for each of outstanding requests, waiting reads and waiting decisions (waiting-limit)")
    .gauge("max unacknowledged peer bytes", in_bytes(max_unacknowledged_bytes()), "Most bytes in flight to one replica or leader")
    .gauge("max unacknowledged client bytes", in_bytes(max_unacknowledged_client_bytes()), "Most bytes in flight to one client")
    .gauge("peer limit bytes", in_bytes(options_.peer_limit_bytes), "Limit for the bytes in flight to one peer (peer-limit)")
    .counter("reads", execution_->reads(), "Reads that were answered without a slot, including the probes of nodes")
    .counter("read rounds", reads_.round(), "Rounds in which the acceptors were asked for their highest slot")
    .counter("leased read rounds", reads_.leased_rounds(), "Rounds that a lease has saved")
    .histogram("read round duration", reads_.round_times(), "Time until a quorum has answered a read round");
}

void replica::describe_snapshots(status_entries& to) const {
  to.gauge("durable below", snapshots_.durable_below(), "All lower slots are in two snapshots")
    .counter("snapshots taken", snapshots_.taken(), "Completed snapshots")
    .counter("snapshots aborted", snapshots_.aborted_for_memory(), "Snapshots that retained too much memory")
    .gauge("snapshot bytes", in_bytes(snapshots_.bytes()), "Size of the snapshots on disk")
    .gauge("snapshot bytes held", in_bytes(snapshots_.held_bytes()), "Memory that the snapshot in progress retains")
    .gauge("max snapshot pause us", snapshots_.max_stall(), "The longest step of a snapshot, during which commands waited")
    .gauge("snapshot bytes fetched", in_bytes(copy_.fetched_bytes()), "Received part of the snapshot that is being fetched")
    .gauge("snapshot bytes to fetch", in_bytes(copy_.bytes()), "Size of the snapshot that is being fetched")
    .gauge("repeated snapshot installs", copy_.repeated_installs(), "Snapshots that were fetched without catching up")
    .problem("snapshots-in-vain", copy_.repeated_installs() >= max_repeated_installs,
             fmt::format("the replica of this node has fetched {} snapshots without catching up; raise snapshot-rate of "
                         "[replica], or spare-limit of [acceptor]",
                         copy_.repeated_installs()));
}

void replica::describe_comparison(status_entries& to) const {
  auto& digest = comparison_.own();
  auto is_disputed = verdict() == state_comparison::verdict::disputed;
  to.gauge("comparison slot", std::max(comparison_schedule_.marked(), digest.slot_out), "slot_out of the latest comparison")
    .flag("comparing", is_comparing(), "Whether the snapshot for a comparison is in progress")
    .gauge("digest slot", digest.slot_out, "slot_out of the latest digest")
    .text("digest", digest.slot_out != 0 ? fmt::format("{:016x}", digest.hash) : "-", "Hash of the state at that slot")
    .text("digest format", fmt::format("{}.{}", digest.format >> 32, digest.format & UINT32_MAX), "Format of that digest")
    .text("differs from", differing_replicas(), "Replicas with another digest")
    .flag("disputed", is_disputed, "Whether digests differ and none has a majority")
    .flag("quarantined", is_quarantined(), "Whether a majority had another digest")
    .problem("replica-quarantined", is_quarantined(),
             fmt::format("the replica of this node serves no clients, because its state before slot {} differs from that of a "
                         "majority; repair it as the runbook describes",
                         digest.slot_out))
    .problem("states-differ", is_disputed && !is_quarantined(),
             fmt::format("the state of this node before slot {} differs from that of node {}, and no state has a majority, so "
                         "clients may get different replies; see the runbook",
                         digest.slot_out, differing_replicas()));
}

message<schema::RoleStatus> replica::explain(slot_number slot) const {
  auto known = history_.entries(slot);
  add(known, "slot_out", static_cast<int64_t>(slot_out()));
  return role_status("replica", known);
}

} // namespace synod
