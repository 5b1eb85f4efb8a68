// Part of class replica: its status.
#include "synod/actors/replica/replica.hpp"
#include "synod/messages/status.hpp"

#include <spdlog/spdlog.h>

namespace synod {

message<schema::RoleStatus> replica::status() const {
  status_entries all;
  auto& state = execution_->state();
  auto in_use = state.version, newest = state.newest_version();
  auto performed = execution_->commands_performed(), collisions = proposer_.collisions();
  auto judged = condition(clock().now());
  auto lacks_hash_key = state.machine.traits().hashing && state.version.is_set() && !state.key_for_hashes.is_set();
  auto proven = reads_.local().proven();
  auto age = std::chrono::ceil<std::chrono::milliseconds>(environment_->boot_clock() - proven.value_or(started_at_));
  // A replica without a fit leader cannot know whether the others have passed it.
  auto unknown_lag = leader_.is_fit(clock().now()) ? decltype(age){0} : std::min<decltype(age)>(age, std::chrono::minutes{1});
  all.gauge("slot_in", proposer_.slot_in(), "The next slot for a proposal")
    .gauge("slot_out", slot_out(), "All lower slots are performed")
    .gauge("missing slots", is_loading() ? 0 : gap().missing(), "Slots that are known to be decided and are not performed")
    .gauge("lag", std::max(condition_.observed_lag(slot_out()), unknown_lag),
           "Time since most other replicas have passed this one, or may have if it has no leader; at most a minute")
    .gauge("local read age", age,
           "The state has all writes that were acknowledged this long ago; at first the time since the start")
    .gauge("proposals", proposer_.in_flight(), "Proposals without a decision")
    .gauge("proposals limit", options_.window, "Limit for proposals without a decision (WINDOW)")
    .gauge("waiting decision bytes", in_bytes(decisions_.bytes()), "Decisions that wait for earlier slots")
    .gauge("configuration", progress_.configuration(), "Number of the latest decided configuration")
    .gauge("state machine version", in_use.machine, "Version of the state machine in use")
    .gauge("newest state machine version", newest.machine, "Newest version of the state machine that this release supports")
    .gauge("rules version", in_use.rules, "Version of the rules in use")
    .gauge("newest rules version", newest.rules, "Newest version of the rules that this release supports")
    .text("active ballot", leader_.adopted() ? to_string(*leader_.adopted()) : "-",
          "The highest ballot that is known to be adopted")
    .text("active leader", leader_.adopted() ? execution_->name_of(*leader_.node()) : "-", "The node of that ballot")
    .flag("unkeyed hash", lacks_hash_key, "The cluster keeps the hash of release 1.0, which chosen key names can slow down")
    .counter("commands performed", performed, "Decided commands that were performed, including those replayed after a start")
    .counter("commands skipped", execution_->commands_skipped(), "Decided commands that were duplicates or out of order")
    .counter("commands failed", state.commands_failed, "Writes for which the state machine has thrown an exception")
    .counter("slot collisions", collisions, "Proposals that lost their slot to another value")
    .gauge("collisions per 10000 commands", performed ? collisions * 10000 / performed : 0,
           "Proposals that lost their slot, per 10000 commands")
    .gauge("decision time us", proposer_.decision_time(), "Moving average of the time from a proposal to its decision")
    .histogram("batching duration", proposer_.batching_times(), "Time for which the first request of a batch waited for a slot")
    .histogram("decision duration", proposer_.decision_times(), "Time from a proposal of this replica to its decision")
    .histogram("perform duration", perform_times_, "Time to perform a batch and to send its replies")
    .gauge("log time", std::chrono::milliseconds{state.log_time}, "Time of the latest batch, since 1970")
    .problem("replica-behind", judged == schema::ReplicaCondition::BEHIND,
             fmt::format("the replica of this node lags by at least {} s and {} slots; wait for it to catch up, and check its "
                         "network, disk and CPU if the lag does not shrink",
                         condition_.observed_lag(slot_out()) / std::chrono::seconds{1}, gap().missing()))
    .problem("replica-busy", condition_.busy_time(slot_out()).has_value(),
             "at the replica of this node, " + busy_text() + "; stop the clients that send them" + endless_command_advice())
    .problem("slow-queries", condition_.has_slow_queries(),
             state.machine.traits().storage && state.machine.traits().reader_threads == 0
               ? "queries of more than 1 s delay the writes of this node; make them faster, for example with an index, or add "
                 "parallel_queries to the program's machine"
               : "queries of more than 1 s delay the writes of this node; make them faster")
    .problem("engine-released", state.engine.is_released(),
             "all writes fail, because the engine is released; finish the upgrade of the hosts, and raise the version")
    .problem("awaiting-engine", proposes() && gap().missing() == 0 && stamps_.awaits_engine(),
             "writes wait, because the new cluster needs a majority of replicas with the same version of its engine, such as "
             "SQLite; start or remove the missing replicas, and install the same version on all hosts")
    .problem("machine-stalled", condition_.is_machine_stalled(),
             "the state machine of this node " + stall_text() + endless_command_advice()
               + "; if other replicas work, check this node's disk, and restart the node");
  all.flag("refuses writes", leader_.refuses_writes(clock().now()), "Whether too many acceptors have full disks")
    .gauge("sessions", execution_->sessions().size(), "Open sessions in the whole cluster")
    .gauge("sessions limit", session_table::limit, "Limit for open sessions")
    .gauge("subscribers", subscribers_.size(), "Subscribers that wait at this replica for the next notification")
    .gauge("subscribers limit", subscribers::max_waiting, "Limit for waiting subscribers")
    .gauge("kept notification bytes", in_bytes(execution_->state().notifications.kept_bytes()),
           "Notifications in the replicated state")
    .gauge("requests waiting", requests_.queued(), "Requests that wait to be proposed or forwarded")
    .gauge("outstanding bytes", in_bytes(requests_.client_bytes()), "Requests of this replica's clients that are not performed")
    .gauge("waiting read bytes", in_bytes(read_rounds_.bytes()), "Reads without an answer")
    .gauge("waiting limit bytes", in_bytes(options_.waiting_limit_bytes),
           "Limit for each of outstanding requests, waiting reads and waiting decisions (waiting-limit)")
    .gauge("max unacknowledged peer bytes", in_bytes(parts().max_unacknowledged_peer_bytes),
           "Most bytes in flight to one replica or leader")
    .gauge("max unacknowledged client bytes", in_bytes(clients_.max_unacknowledged_bytes()), "Most bytes in flight to one client")
    .gauge("peer limit bytes", in_bytes(options_.peer_limit_bytes), "Limit for the bytes in flight to one peer");
  if (state.engine.number != 0)
    all.flag("engine released", state.engine.is_released(), "Whether writes are refused until the version is raised");
  reads_.describe(all);
  snapshots_.taker().describe(all);
  snapshots_.catching_up().describe(all);
  snapshots_.loader().describe(all);
  if (snapshots_.background().has_storage())
    snapshots_.conversion().describe(all);
  builder<schema::RoleStatus> built{2 * status_bytes};
  auto facts = built->initReplica();
  facts.setSlotOut(slot_out());
  facts.setDurableBelow(snapshots_.taker().points().older);
  facts.setLatestSnapshot(snapshots_.taker().restart_slot());
  facts.setCondition(judged);
  facts.setSnapshotBytes(snapshots_.files().bytes());
  facts.setCommandsPerformed(performed);
  facts.setSessions(execution_->sessions().size());
  in_use.write(facts.initVersion());
  (state.engine.number != 0 ? state.engine : engine_choice{0, state.machine.traits().engine.version}).write(facts);
  newest.write(facts.initNewestVersion());
  facts.setLacksHashKey(lacks_hash_key);
  comparison_.describe(all, facts.getComparison(), snapshots_.files().slot_in_progress());
  failures_.describe(all, facts);
  progress_.memory().describe(state.machine.memory(),
                              snapshots_.background().has_storage() ? 0 : snapshots_.files().latest_bytes(), all, facts);
  all.write("replica", *built);
  snapshots_.background()
    .description()
    .problem("store-full", state.machine.is_full(),
             "the state machine of this node is full, so commands that add data fail; delete data or raise its limit")
    .write("state machine", built->initMachine());
  return built.finish();
}

replica::parts_view replica::parts() const {
  auto peer_bytes = std::max(replicas_.max_unacknowledged_bytes(), leaders_.max_unacknowledged_bytes());
  return {options_,     runner_,        requests_,          proposer_,          decisions_,
          read_rounds_, reads_.local(), snapshots_.files(), snapshots_.taker(), snapshots_.background(),
          comparison_,  failures_,      clients_,           peer_bytes};
}

} // namespace synod
