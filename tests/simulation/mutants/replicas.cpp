// Mutants of the replica.
#include "scheduler/roles.hpp"
#include "simulation/mutants.hpp"

#include "synod/actors/replica/replica_role.hpp"
#include "synod/apps/simulation/checks/reference.hpp"
#include "synod/apps/simulation/faults/rewriting.hpp"
#include "synod/apps/store/state/machine.hpp"

#include <stdexcept>

namespace synod::test {

using simulation::part;
using simulation::rewriting;

namespace {

using state_change = void (*)(replicated_state&, const replica::options&);

/// Spawns a replica with custom options. `change` may alter the files that it has found.
template <class Replica = replica>
caf::expected<caf::actor> spawn_replica(const role_context& context, const replica::options& options,
                                        void (*change)(replica::recovered&) = nullptr) {
  auto before = recover_replica(*context.environment, options);
  if (!before)
    return before.error();
  if (change)
    change(*before);
  return caf::actor_cast<caf::actor>(
    context.environment->system().spawn<Replica>(context.environment, std::move(*before), options));
}

template <class Filter>
role_definition filtered() {
  auto role = replica_role();
  role.spawn = [](const role_context& context) {
    return spawn_replica<rewriting<replica, Filter>>(context, replica_options(context));
  };
  return role;
}

/// Alters the state that the replica has loaded at its start.
template <state_change Change>
struct after_first_load {
  std::optional<caf::message> operator()(replica& self, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* completed = part<io_completed>(content);
    if (!completed || !self.is_loading() || self.performed().highest_slot_out() > 1)
      return content;
    auto altered = *completed;
    altered.then = [&self, then = completed->then](const caf::error& failure) {
      auto was_loading = self.is_loading();
      then(failure);
      if (was_loading && self.performed().has_state())
        Change(const_cast<replicated_state&>(self.performed().state()), self.parts().limits);
    };
    return caf::make_message(altered);
  }
};

template <state_change Change>
role_definition at_start() {
  return filtered<after_first_load<Change>>();
}

/// Starts from the second newest snapshot, although its status has named the newest.
role_definition starts_from_older_snapshot() {
  auto role = replica_role();
  role.spawn = [](const role_context& context) {
    return spawn_replica(context, replica_options(context), [](replica::recovered& found) {
      if (found.snapshots.kept.size() > 1)
        found.snapshots.kept.pop_back();
    });
  };
  return role;
}

/// Applies a configuration from the slot in which it is decided, instead of WINDOW slots later.
role_definition applies_at_once() {
  auto role = replica_role();
  role.spawn = [](const role_context& context) {
    auto options = replica_options(context);
    options.fresh_state = [fresh = options.fresh_state] {
      auto state = fresh();
      state.window = 0;
      return state;
    };
    return spawn_replica(context, options);
  };
  return role;
}

/// Throws after every 64th command. Used on one node only.
class throws_here : public machine_wrapper {
public:
  using machine_wrapper::machine_wrapper;

  void apply(arguments command, reply result, context& at) override {
    machine_wrapper::apply(command, result, at);
    if (++applied_ % 64 == 0)
      throw std::runtime_error{"injected failure"};
  }

private:
  uint64_t applied_ = 0;
};

role_definition fails_here() {
  auto role = replica_role();
  role.spawn = [](const role_context& context) {
    auto options = replica_options(context);
    if (context.self.config->nodes.front().id == context.self.node)
      options.fresh_state = [fresh = options.fresh_state, is_first = std::make_shared<bool>(true)] {
        auto state = fresh();
        if (std::exchange(*is_first, false)) // The checks would not recognize a wrapped machine from a fetched snapshot.
          state.machine = std::make_unique<throws_here>(std::move(state.machine).release());
        return state;
      };
    return spawn_replica(context, options);
  };
  return role;
}

/// A wrapper passes the optional interfaces on, so they lead to the store.
redis::machine& store_of(const machine_handle& machine) {
  return dynamic_cast<redis::machine&>(*machine.traits().limits);
}

/// Starts the log with the store-limit that the cluster file has now.
role_definition takes_limit_from_file() {
  auto role = replica_role();
  role.spawn = [](const role_context& context) {
    auto options = replica_options(context);
    options.fresh_state = [fresh = options.fresh_state, limit = options.file_options.at("store-limit")] {
      auto state = fresh();
      store_of(state.machine).bounds().store_bytes = static_cast<size_t>(limit);
      return state;
    };
    return spawn_replica(context, options);
  };
  return role;
}

/// Returns to the first store-limit after restoring a snapshot.
void forgets_the_store_limit(replicated_state& state, const replica::options& options) {
  store_of(state.machine).bounds().store_bytes = static_cast<size_t>(options.file_options.at("store-limit"));
}

void forgets_scripts(replicated_state& state, const replica::options&) {
  store_of(state.machine).known_scripts().clear();
}

struct measures_no_time {
  std::optional<caf::message> operator()(replica& self, const caf::message& content, const caf::strong_actor_ptr&) {
    const_cast<runner&>(self.parts().running).use_clock(stopped);
    return content;
  }
  caf::detail::test_actor_clock stopped;
};

/// Detaches the snapshot in progress from the store, so that changed entries are not saved for it.
struct saves_nothing_for_snapshots {
  std::optional<caf::message> operator()(replica& self, const caf::message& content, const caf::strong_actor_ptr&) {
    store_of(self.performed().state().machine).database(0).watch(nullptr);
    return content;
  }
};

/// Drops the undo log at each pause, so that an aborted script keeps its earlier writes.
struct commits_at_pauses {
  std::optional<caf::message> operator()(replica& self, const caf::message& content, const caf::strong_actor_ptr&) {
    if (redis::work_budget unlimited; self.performed().is_paused())
      store_of(self.performed().state().machine).for_each_database([&](redis::store& data) { data.commit(unlimited); });
    return content;
  }
};

struct snapshots_within_batches {
  std::optional<caf::message> operator()(replica& self, const caf::message& content, const caf::strong_actor_ptr&) {
    auto& performed = const_cast<execution&>(self.performed());
    if (auto& taken = const_cast<snapshot_store&>(self.parts().snapshots); performed.is_in_batch() && !taken.taking())
      taken.begin(performed.lend_for_saving(
        [&](auto& state) { return std::make_unique<state_snapshot>(state, self.parts().limits.snapshots.origin, 1); }));
    return content;
  }
};

/// Starts without the version of its snapshot, so that it treats the next batch as the first of a new cluster.
void forgets_the_version(replicated_state& state, const replica::options&) {
  state.version = {};
}

void assumes_the_newest_version(replicated_state& state, const replica::options&) {
  if (state.version.is_set())
    state.version = state.newest_version();
}

struct ignores_formats {
  std::optional<caf::message> operator()(replica& self, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* incoming = part<message<schema::StateDigest>>(content);
    if (!incoming)
      return content;
    builder<schema::StateDigest> report;
    report.setRoot(**incoming);
    report.getRoot<schema::StateDigest>().setFormat(uint64_t{snapshot_format_version} << 32
                                                    | self.performed().state().machine.traits().snapshot_format);
    return caf::make_message(report.finish());
  }
};

/// Passes the replica's incoming decisions through `Alter`.
template <class Alter>
struct of_decisions {
  std::optional<caf::message> operator()(replica& self, const caf::message& content, const caf::strong_actor_ptr&) {
    if (content.match_elements<decision_atom, message<schema::Pvalue>, uint64_t>())
      if (auto altered = Alter{}(self, content.get_as<message<schema::Pvalue>>(1)))
        return caf::make_message(decision_atom_v, altered, content.get_as<uint64_t>(2));
    return content;
  }
};

struct skips_the_hole {
  message<schema::Pvalue> operator()(replica& self, const message<schema::Pvalue>& decided) {
    if (decided->getSlot() > self.slot_out())
      const_cast<replicated_state&>(self.performed().state()).slot_out = decided->getSlot();
    return {};
  }
};

struct empties_some {
  message<schema::Pvalue> operator()(replica&, const message<schema::Pvalue>& decided) {
    if (decided->getSlot() % 16 != 0)
      return {};
    builder<schema::Pvalue> nothing;
    nothing->setBallot(decided->getBallot());
    nothing->setSlot(decided->getSlot());
    nothing->initValue();
    return nothing.finish();
  }
};

/// Discards the sessions of the restored snapshot.
void restores_no_sessions(replicated_state& state, const replica::options&) {
  state.sessions.clear();
}

/// Skips one slot after restoring a snapshot.
void restores_a_slot_too_far(replicated_state& state, const replica::options&) {
  if (state.slot_out > 1)
    ++state.slot_out;
}

/// Passes the acceptors' reports of their highest slots through `Alter`.
template <class Alter>
struct of_highest_slots {
  std::optional<caf::message> operator()(replica& self, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* report = part<message<schema::Highest>>(content);
    if (!report)
      return content;
    builder<schema::Highest> altered;
    altered->setAcceptor((*report)->getAcceptor());
    altered->setRound((*report)->getRound());
    altered->setSlot((*report)->getSlot());
    Alter{}(self, *altered);
    return caf::make_message(altered.finish());
  }
};

/// Makes leased reads skip the wait for the slots that the leader has proposed.
struct ignores_leased_slots {
  std::optional<caf::message> operator()(replica&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* report = part<message<schema::Leased>>(content);
    if (!report || (*report)->getUntil() == 0)
      return content;
    builder<schema::Leased> altered;
    altered->setUntil((*report)->getUntil());
    altered->setFreeSlot(1);
    altered->setConfiguration((*report)->getConfiguration());
    return caf::make_message(altered.finish());
  }
};

/// Moves the cluster time one hour ahead, as if it came from a single wrong clock.
struct an_hour_ahead {
  std::optional<caf::message> operator()(replica&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* report = part<message<schema::Leading>>(content);
    if (!report || (*report)->getClusterTime().getAtLeast() == 0)
      return content;
    constexpr int64_t hour_ms = 3'600'000;
    builder<schema::Leading> altered;
    altered->setBallot((*report)->getBallot());
    altered->setDecidedBelow((*report)->getDecidedBelow());
    altered->setFreeSlot((*report)->getFreeSlot());
    altered->initClusterTime().setAtLeast((*report)->getClusterTime().getAtLeast() + hour_ms);
    altered->getClusterTime().setAtMost((*report)->getClusterTime().getAtMost() + hour_ms);
    return caf::make_message(altered.finish());
  }
};

struct writes_with_one_copy {
  std::optional<caf::message> operator()(replica&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* report = part<message<schema::Leading>>(content);
    if (!report)
      return content;
    builder<schema::Leading> altered;
    altered.setRoot(**report);
    altered.getRoot<schema::Leading>().setAwaitsAcceptor(false);
    return caf::make_message(altered.finish());
  }
};

/// Drops acknowledgements, so that flow control blocks the replica after a few large replies.
struct drops_acks {
  std::optional<caf::message> operator()(replica&, const caf::message& content, const caf::strong_actor_ptr&) {
    return part<message<schema::Received>>(content) ? std::nullopt : std::optional{content};
  }
};

template <slot_number Front>
struct sees_front {
  std::optional<caf::message> operator()(replica&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* health = part<message<schema::Health>>(content);
    if (!health)
      return content;
    builder<schema::Health> altered;
    altered.setRoot(**health);
    altered.getRoot<schema::Health>().getRound().setFront(Front);
    return caf::make_message(altered.finish());
  }
};

struct ignores_holes {
  std::optional<caf::message> operator()(replica&, const caf::message& content, const caf::strong_actor_ptr&) {
    return content.match_elements<not_kept_atom, uint64_t>() ? std::nullopt : std::optional{content};
  }
};

/// Drops forwarded requests.
struct drops_forwards {
  std::optional<caf::message> operator()(replica&, const caf::message& content, const caf::strong_actor_ptr&) {
    return content.match_element<forward_atom>(0) ? std::nullopt : std::optional{content};
  }
};

template <class Schema>
struct drops_all {
  std::optional<caf::message> operator()(replica&, const caf::message& content, const caf::strong_actor_ptr&) {
    return part<message<Schema>>(content) ? std::nullopt : std::optional{content};
  }
};

/// Answers local reads from the snapshot of its start. Their age is honest, and very high.
struct proves_without_probe {
  std::optional<caf::message> operator()(replica& self, const caf::message& content, const caf::strong_actor_ptr&) {
    const_cast<local_reads&>(self.parts().local).on_probe_answered({});
    return content;
  }
};

/// Counts the age of local reads from the answer to a probe, instead of its arrival.
struct proves_at_answer {
  std::optional<caf::message> operator()(replica& self, const caf::message& content, const caf::strong_actor_ptr&) {
    auto& local = const_cast<local_reads&>(self.parts().local);
    if (local.proven() != proven && arrived) // The latest probe was answered after the previous message.
      local.on_probe_answered(*local.proven() + (previous - *std::exchange(arrived, std::nullopt)));
    proven = local.proven();
    previous = self.clock().now();
    if (part<message<schema::Probe>>(content))
      arrived = previous;
    return content;
  }

  std::optional<std::chrono::nanoseconds> proven;
  std::optional<caf::actor_clock::time_point> arrived;
  caf::actor_clock::time_point previous;
};

/// Opens a session without closing the session that it replaces.
struct replaces_no_session {
  std::optional<caf::message> operator()(replica&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* incoming = part<message<schema::Request>>(content);
    if (!incoming || !(*incoming)->isOpen())
      return content;
    builder<schema::Request> altered;
    auto open = altered->initOpen();
    open.setNumber((*incoming)->getOpen().getNumber());
    open.setKeepResults((*incoming)->getOpen().getKeepResults());
    return caf::make_message(altered.finish());
  }
};

/// Alters the operations of each request of a client, if they are all commands or transactions.
template <void (*Change)(std::vector<operation>&), bool KeepsWatches = true>
struct of_operations {
  std::optional<caf::message> operator()(replica&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* request = part<message<schema::Request>>(content);
    if (!request || !(*request)->isCommands())
      return content;
    std::vector<operation> all;
    for (operation_reader from{(*request)->getCommands().getOperations()}; from.next();)
      all.push_back(*from);
    Change(all);
    operation_writer packed;
    for (auto& next : all) {
      std::vector<arguments> commands;
      for (size_t i = 0; i < next.commands(); ++i)
        commands.push_back(next.command(i));
      if (next.what() == operation::kind::transaction)
        packed.transaction(next.watched().first(KeepsWatches ? next.watched().size() : 0), commands);
      else if (next.what() == operation::kind::command)
        packed.command(next.texts());
      else
        return content;
    }
    builder<schema::Request> altered;
    altered.setRoot(**request);
    packed.write(altered.getRoot<schema::Request>().getCommands().initOperations());
    return caf::make_message(altered.finish());
  }
};

void in_reverse(std::vector<operation>& all) {
  std::ranges::reverse(all);
}

void as_sent(std::vector<operation>&) {}

/// Takes the position of each subscriber for one of another history.
struct misreads_positions {
  std::optional<caf::message> operator()(replica&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* request = part<message<schema::Subscribe>>(content);
    if (!request || (*request)->getAfter().getChecksum() == 0)
      return content;
    builder<schema::Subscribe> altered;
    altered.setRoot(**request);
    altered.getRoot<schema::Subscribe>().getAfter().setChecksum(~(*request)->getAfter().getChecksum());
    return caf::make_message(altered.finish());
  }
};

struct forgets_the_slot {
  void operator()(replica&, schema::Highest::Builder report) { report.setSlot(0); }
};

struct takes_any_round {
  void operator()(replica& self, schema::Highest::Builder report) { report.setRound(self.parts().reads.round()); }
};

void forgets_singletons(replicated_state& state, const replica::options&) {
  state.singletons = {};
}

void forgets_notifications(replicated_state& state, const replica::options&) {
  state.notifications.keep(0);
}

struct skips_notifications {
  std::optional<caf::message> operator()(replica&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* request = part<message<schema::Subscribe>>(content);
    if (!request || ++count % 64 != 0)
      return content;
    builder<schema::Subscribe> later;
    later->setNumber((*request)->getNumber());
    position{(*request)->getAfter().getSlot() + 1}.write(later->initAfter());
    return caf::make_message(later.finish());
  }
  unsigned count = 0;
};

/// A negative drift makes a tenure twice as long as the ttl allows.
role_definition holds_too_long() {
  auto role = *jobs::all_roles().role("scheduler");
  role.spawn = [spawn = role.spawn](const role_context& context) {
    auto config = *context.self.config;
    config.role_options.at("leader").set("lease-clock-drift", int64_t{-400'000});
    const identity self{std::make_shared<const cluster>(config), context.self.node, context.self.incarnation};
    return spawn({self, context.options, context.environment, context.has_stored, context.actors, context.role, context.known});
  };
  return role;
}

} // namespace

std::vector<mutant> wrong_library() {
  std::vector<mutant> all{
    {"forgets-singletons", "a replica forgets the singletons on restart", "R3", at_start<forgets_singletons>},
    {"forgets-notifications", "a replica forgets the kept notifications on restart", "one state",
     at_start<forgets_notifications>},
    {"skips-notifications", "a replica skips a slot for a subscriber", "workload", filtered<skips_notifications>},
    {"tenure-too-long", "a singleton's holder continues beyond its ttl", "singleton", holds_too_long},
  };
  for (auto& each : all)
    each.runs_scheduler = true;
  return all;
}

std::vector<mutant> wrong_replicas() {
  return {
    {"applies-across-hole", "a replica skips a gap in the decisions", "R2, R3", filtered<of_decisions<skips_the_hole>>},
    {"performs-another", "a replica performs a value that was not decided", "R3", filtered<of_decisions<empties_some>>},
    {"reverses-commands", "a replica proposes the commands of a request in reverse order", "session-order",
     filtered<of_operations<in_reverse>>, "none"},
    {"ignores-watches", "a replica proposes a transaction without its watched keys", "watch",
     filtered<of_operations<as_sent, false>>, "none"},
    {"misreads-positions", "a replica refuses subscribers that have a valid position", "notifications",
     filtered<misreads_positions>, "none"},
    {"replaces-no-session", "a replica keeps a replaced session open", "scenario", filtered<replaces_no_session>, nullptr,
     nullptr, "receipts-outlive-replica"},
    {"keeps-silent-sessions", "a replica keeps the session of an unreachable gateway open", "late commands",
     filtered<drops_all<schema::Health>>},
    {"closes-live-sessions", "a replica closes the sessions of healthy gateways", "scenario", filtered<drops_all<schema::Alive>>,
     nullptr, nullptr, "no-election-with-slow-network"},
    {"snapshot-without-sessions", "a snapshot has no sessions", "R3", at_start<restores_no_sessions>},
    {"snapshot-of-another-slot", "a replica skips one slot after restoring a snapshot", "R3", at_start<restores_a_slot_too_far>},
    {"snapshot-within-batch", "a replica starts a snapshot within a batch", "atomic batches", filtered<snapshots_within_batches>},
    {"snapshot-without-copies", "a snapshot lacks the entries that change while it is written", "snapshot",
     filtered<saves_nothing_for_snapshots>, nullptr, nullptr, "collections-change-during-snapshot"},
    {"fails-alone", "a state machine throws at only one replica", "R3, one state", fails_here, "none"},
    {"ignores-failed-writes", "a replica does not compare its failed writes with those of others", "scenario",
     filtered<drops_all<schema::StateDigest>>, nullptr, nullptr, "apply-throws-on-one-host"},
    {"starts-from-older-snapshot", "a replica does not use the snapshot on which ok-to-stop has relied", "ok-to-stop",
     starts_from_older_snapshot, "lost-disk"},
    {"writes-with-one-copy", "a restored replica accepts writes before a second acceptor has joined", "scenario",
     filtered<writes_with_one_copy>, nullptr, nullptr, "restored-node-waits-for-acceptor"},
    {"forgets-version", "a replica forgets the version in use on restart", "store", at_start<forgets_the_version>, nullptr,
     nullptr, "all-nodes-go-back"},
    {"assumes-newest-version", "a replica uses its program's newest version after a restart", "scenario",
     at_start<assumes_the_newest_version>, nullptr, nullptr, "all-nodes-go-back"},
    {"store-limit-from-file", "a replica takes the store's limit from a changed cluster file", "scenario", takes_limit_from_file,
     nullptr, nullptr, "store-limit-is-replicated"},
    {"forgets-store-limit", "a replica forgets CONFIG SET when it restores a snapshot", "scenario",
     at_start<forgets_the_store_limit>, nullptr, nullptr, "store-limit-is-replicated"},
    {"keeps-aborted-writes", "a script or transaction that reaches a limit keeps its earlier writes", "undo",
     filtered<commits_at_pauses>},
    {"forgets-scripts", "a replica loses the script cache when it starts from a snapshot", "one state",
     at_start<forgets_scripts>},
    {"measures-no-time", "a replica lets no other role run between a user's slow commands", "scenario",
     filtered<measures_no_time>, nullptr, nullptr, "slow-commands"},
    {"compares-across-formats", "a replica compares digests of different snapshot formats", "one state",
     filtered<ignores_formats>},
    {"configuration-at-once", "a configuration applies from the slot in which it is decided", "members", applies_at_once},
    {"reads-at-once", "a replica answers reads without waiting for the highest slot", "linearizability",
     filtered<of_highest_slots<forgets_the_slot>>},
    {"leased-reads-at-once", "a replica answers leased reads without waiting for the leader's proposals",
     "linearizability, scenario", filtered<ignores_leased_slots>, nullptr, nullptr, "lease-holder-lags"},
    {"reads-earlier-round", "a replica counts answers to an earlier round of reads", "linearizability",
     filtered<of_highest_slots<takes_any_round>>, "delay,duplicate,reorder"},
    {"reads-before-first-probe", "a restarted replica answers local reads before it has caught up", "local reads",
     filtered<proves_without_probe>},
    {"age-from-reply", "a replica counts the age of local reads from the answer to its probe", "local reads",
     filtered<proves_at_answer>},
    {"sees-no-front", "a replica never learns that the others are ahead", "scenario", filtered<sees_front<0>>, nullptr, nullptr,
     "replica-falls-behind"},
    {"sees-false-front", "a replica believes that the others are always ahead", "lag", filtered<sees_front<1'000'000>>, "none"},
    {"leaves-hole", "a replica writes no snapshot for the pvalues that its acceptor has refused to keep", "scenario",
     filtered<ignores_holes>, nullptr, nullptr, "returned-node-missed-election"},
    {"believes-one-clock", "a replica trusts a clock that is an hour ahead", "log time", filtered<an_hour_ahead>},
    {"ignores-acks", "a replica ignores acknowledgements", "scenario", filtered<drops_acks>, nullptr, nullptr,
     "clients-read-nothing"},
    {"drops-forwards", "a replica drops requests that other replicas forward", "liveness, recovery", filtered<drops_forwards>},
  };
}

} // namespace synod::test
