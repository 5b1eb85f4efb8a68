// Mutants of the replica.
#include "scheduler/roles.hpp"
#include "simulation/mutants.hpp"

#include "synod/actors/redis/store/machine.hpp"
#include "synod/actors/replica/replica_role.hpp"
#include "synod/actors/simulation/checks/reference.hpp"
#include "synod/actors/simulation/faults/rewriting.hpp"

#include <stdexcept>

namespace synod::test {

using simulation::part;
using simulation::rewriting;

namespace {

/// Spawns a replica with a custom execution or custom options.
template <class Replica = replica, class Execution = execution, class... Ts>
caf::expected<caf::actor> spawn_replica(const role_context& context, const replica::options& options, const Ts&... values) {
  auto before = restored_state(context, options);
  if (!before)
    return before.error();
  return caf::actor_cast<caf::actor>(context.environment->system().spawn<Replica>(
    context.environment,
    replica::recovered{std::make_unique<Execution>(std::move(before->state), values...), std::move(before->found)}, options));
}

template <class Filter>
role_definition filtered() {
  auto role = replica_role();
  role.spawn = [](const role_context& context) {
    return spawn_replica<rewriting<replica, Filter>>(context, replica_options(context));
  };
  return role;
}

template <class Execution>
role_definition execution_variant() {
  auto role = replica_role();
  role.spawn = [](const role_context& context) {
    return spawn_replica<replica, Execution>(context, replica_options(context), context);
  };
  return role;
}

/// Reduces the quorum sizes by `Promises` and `Accepts`.
template <size_t Promises, size_t Accepts>
role_definition needs_fewer() {
  auto role = replica_role();
  role.spawn = [](const role_context& context) {
    auto options = replica_options(context);
    options.fresh_state = [fresh = options.fresh_state] {
      auto state = fresh();
      if (state.members.empty())
        return state; // A joining node has no configuration.
      auto& right = state.members.latest();
      auto fewer = [&](phase which, size_t by) {
        auto needed = right.quorum(which).needed();
        return needed - std::min(needed, by);
      };
      state.members = configurations{right.with_quorums(fewer(phase::promise, Promises), fewer(phase::accept, Accepts))};
      return state;
    };
    return spawn_replica(context, options);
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
class forgets_the_store_limit : public execution {
public:
  forgets_the_store_limit(replicated_state initial, const role_context& context) : execution{std::move(initial)} {
    store_of(state().machine).bounds().store_bytes = context.self.config->machine_options.bytes("store-limit");
  }
};

class forgets_scripts : public execution {
public:
  forgets_scripts(replicated_state initial, const role_context&) : execution{std::move(initial)} {
    store_of(state().machine).known_scripts().clear();
  }
};

class never_yields : public execution {
public:
  never_yields(replicated_state initial, const role_context&) : execution{std::move(initial)} {}

  std::vector<outcome> perform(const message<schema::Pvalue>& decided, replies& to) override {
    auto outcomes = execution::perform(decided, to);
    begin_turn();
    return outcomes;
  }
};

class measures_no_time : public execution {
public:
  measures_no_time(replicated_state initial, const role_context&) : execution{std::move(initial)} {}

  std::vector<outcome> perform(const message<schema::Pvalue>& decided, replies& to) override {
    use_clock(stopped_);
    return execution::perform(decided, to);
  }

private:
  caf::detail::test_actor_clock stopped_;
};

/// Detaches the snapshot in progress from the store, so that changed entries are not saved for it.
struct saves_nothing_for_snapshots : execution {
  saves_nothing_for_snapshots(replicated_state initial, const role_context&) : execution{std::move(initial)} {}

  std::vector<outcome> perform(const message<schema::Pvalue>& decided, replies& to) override {
    store_of(state().machine).database(0).watch(nullptr);
    return execution::perform(decided, to);
  }
};

/// Drops the undo log at each pause, so that an aborted script keeps its earlier writes.
struct commits_at_pauses : execution {
  commits_at_pauses(replicated_state initial, const role_context&) : execution{std::move(initial)} {}

  std::vector<outcome> perform(const message<schema::Pvalue>& decided, replies& to) override {
    redis::work_budget unlimited;
    if (is_paused())
      store_of(state().machine).for_each_database([&](redis::store& data) { data.commit(unlimited); });
    return execution::perform(decided, to);
  }
};

struct snapshots_within_batches {
  std::optional<caf::message> operator()(replica& self, const caf::message& content, const caf::strong_actor_ptr&) {
    auto& performed = const_cast<execution&>(self.performed());
    if (auto& taken = const_cast<snapshots&>(self.parts().snapshots); performed.is_in_batch() && !taken.taking())
      taken.begin(std::make_unique<state_snapshot>(performed.state(), self.parts().limits.snapshots.origin, 1));
    return content;
  }
};

/// Checks commands against the newest version of its release instead of the version in use.
class performs_later_commands : public execution {
public:
  performs_later_commands(replicated_state initial, const role_context&) : execution{std::move(initial)} {}

  std::vector<outcome> perform(const message<schema::Pvalue>& decided, replies& to) override {
    auto in_use = cluster_version::higher(state().version, cluster_version::of(decided->getValue()));
    if (in_use != state().version)
      return execution::perform(decided, to);
    state().version = state().newest_version();
    auto outcomes = execution::perform(decided, to);
    state().version = in_use;
    return outcomes;
  }
};

/// Starts without the version of its snapshot, so that it may propose the version for a new cluster.
class forgets_the_version : public execution {
public:
  forgets_the_version(replicated_state initial, const role_context&) : execution{std::move(initial)} { state().version = {}; }
};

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
      const_cast<execution&>(self.performed()).state().slot_out = decided->getSlot();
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

/// Also performs commands that are duplicates or too early, as selected by `Wrong`.
template <session_table::turn Wrong>
struct performs_out_of_turn : execution {
  performs_out_of_turn(replicated_state initial, const role_context&) : execution{std::move(initial)} {}

  std::vector<outcome> perform(const message<schema::Pvalue>& decided, replies& to) override {
    std::vector<operation> wrong;
    for (auto request : decided->getValue().getRequests()) {
      if (!request.isCommands())
        continue;
      auto commands = request.getCommands();
      auto cid = commands.getFirstCid();
      for (operation_reader each{commands.getOperations()}; each.next();)
        if (sessions().turn_of(commands.getSession(), cid++) == Wrong && each->what() == operation::kind::command)
          wrong.push_back(*each);
    }
    auto outcomes = execution::perform(decided, to);
    if (is_paused())
      return outcomes;
    for (machine_context at; auto& each : wrong)
      state().machine->apply(each.texts(), reply{}, at);
    return outcomes;
  }
};

/// Clears the session table once after a restart.
class forgets_its_sessions : public execution {
public:
  forgets_its_sessions(replicated_state initial, const role_context& context)
    : execution{std::move(initial)},
      empty_{context.options.duration("session-lifetime").count()},
      forgets_{context.self.incarnation > 1} {}

  std::vector<outcome> perform(const message<schema::Pvalue>& decided, replies& to) override {
    if (sessions().size() > 0 && std::exchange(forgets_, false))
      state().sessions = empty_;
    return execution::perform(decided, to);
  }

private:
  session_table empty_;
  bool forgets_;
};

/// Discards the sessions of the restored snapshot.
caf::expected<caf::actor> restores_no_sessions(const role_context& context) {
  auto options = replica_options(context);
  auto before = restored_state(context, options);
  if (!before)
    return before.error();
  if (!before->found.kept.empty())
    before->state.sessions = session_table{context.options.duration("session-lifetime").count()};
  return caf::actor_cast<caf::actor>(context.environment->system().spawn<replica>(
    context.environment, replica::recovered{std::make_unique<execution>(std::move(before->state)), std::move(before->found)},
    options));
}

/// Skips one slot after restoring a snapshot.
caf::expected<caf::actor> restores_a_slot_too_far(const role_context& context) {
  auto options = replica_options(context);
  auto before = restored_state(context, options);
  if (!before)
    return before.error();
  before->state.slot_out += !before->found.kept.empty();
  return caf::actor_cast<caf::actor>(context.environment->system().spawn<replica>(
    context.environment, replica::recovered{std::make_unique<execution>(std::move(before->state)), std::move(before->found)},
    options));
}

template <auto Spawn>
role_definition replica_that() {
  auto role = replica_role();
  role.spawn = Spawn;
  return role;
}

class expires_by_the_local_clock : public execution {
public:
  expires_by_the_local_clock(replicated_state initial, const role_context& context)
    : execution{std::move(initial)}, environment_{context.environment} {}

  std::vector<outcome> perform(const message<schema::Pvalue>& decided, replies& to) override {
    state().log_time = std::max(state().log_time, environment_->wall_clock_ms());
    return execution::perform(decided, to);
  }

private:
  environment_ptr environment_;
};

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

/// Drops acknowledgements, so that flow control blocks the replica after a few large replies.
struct drops_acks {
  std::optional<caf::message> operator()(replica&, const caf::message& content, const caf::strong_actor_ptr&) {
    return part<message<schema::Received>>(content) ? std::nullopt : std::optional{content};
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

struct forgets_the_slot {
  void operator()(replica&, schema::Highest::Builder report) { report.setSlot(0); }
};

struct takes_any_round {
  void operator()(replica& self, schema::Highest::Builder report) { report.setRound(self.parts().reads.round()); }
};

struct ignores_fences : execution {
  ignores_fences(replicated_state state, const role_context&) : execution{std::move(state)} {}
  bool passes_fence(arguments) const override { return true; }
};

struct forgets_singletons : execution {
  forgets_singletons(replicated_state restored, const role_context&) : execution{std::move(restored)} { state().singletons = {}; }
};

struct forgets_notifications : execution {
  forgets_notifications(replicated_state restored, const role_context&) : execution{std::move(restored)} {
    state().notifications.keep(0);
  }
};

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
  auto role = singleton(jobs::scheduler_role());
  role.spawn = [spawn = role.spawn](const role_context& context) {
    auto config = *context.self.config;
    config.role_options.at("leader").set("lease-clock-drift", int64_t{-400'000});
    const identity self{std::make_shared<const cluster>(config), context.self.node, context.self.incarnation};
    return spawn({self, context.options, context.environment, context.has_stored, context.actors, context.role});
  };
  return role;
}

} // namespace

std::vector<mutant> wrong_library() {
  std::vector<mutant> all{
    {"performs-stale-commands", "a replica performs a command with a stale fencing token", "R3",
     execution_variant<ignores_fences>},
    {"forgets-singletons", "a replica forgets the singletons on restart", "R3", execution_variant<forgets_singletons>},
    {"forgets-notifications", "a replica forgets the kept notifications on restart", "one state",
     execution_variant<forgets_notifications>},
    {"skips-notifications", "a replica skips a slot for a subscriber", "workload", filtered<skips_notifications>},
    {"tenure-too-long", "a singleton's holder continues beyond its ttl", "singleton", holds_too_long},
  };
  for (auto& each : all)
    each.runs_scheduler = true;
  return all;
}

std::vector<mutant> wrong_replicas() {
  constexpr size_t all = SIZE_MAX;
  return {
    {"applies-across-hole", "a replica skips a gap in the decisions", "R2, R3", filtered<of_decisions<skips_the_hole>>},
    {"performs-another", "a replica performs a value that was not decided", "R3", filtered<of_decisions<empties_some>>},
    {"performs-twice", "a replica does not filter duplicates", "R3",
     execution_variant<performs_out_of_turn<session_table::turn::performed>>},
    {"performs-too-early", "a replica performs a command before its session's turn", "R3",
     execution_variant<performs_out_of_turn<session_table::turn::too_early>>},
    {"forgets-sessions", "a replica forgets its sessions on restart", "R3", execution_variant<forgets_its_sessions>},
    {"replaces-no-session", "a replica keeps a replaced session open", "session-order", filtered<replaces_no_session>,
     "stall,slow-node,pause,drop,reorder"},
    {"keeps-silent-sessions", "a replica keeps the session of an unreachable gateway open", "late commands",
     filtered<drops_all<schema::Health>>},
    {"closes-live-sessions", "a replica closes the sessions of healthy gateways", "scenario", filtered<drops_all<schema::Alive>>,
     nullptr, nullptr, "calm-with-slow-network"},
    {"snapshot-without-sessions", "a snapshot has no sessions", "R3", replica_that<restores_no_sessions>},
    {"snapshot-of-another-slot", "a replica skips one slot after restoring a snapshot", "R3",
     replica_that<restores_a_slot_too_far>},
    {"snapshot-within-batch", "a replica starts a snapshot within a batch", "atomic batches", filtered<snapshots_within_batches>},
    {"snapshot-without-copies", "a snapshot lacks the entries that change while it is written", "snapshot",
     execution_variant<saves_nothing_for_snapshots>, nullptr, nullptr, "collections-change-during-snapshot"},
    {"fails-alone", "a state machine throws at only one replica", "R3", fails_here, "none"},
    {"performs-later-commands", "a replica performs every command that its release knows", "R3",
     execution_variant<performs_later_commands>},
    {"forgets-version", "a replica forgets the version in use on restart", "scenario", execution_variant<forgets_the_version>,
     nullptr, nullptr, "all-nodes-go-back"},
    {"store-limit-from-file", "a replica takes the store's limit from a changed cluster file", "scenario", takes_limit_from_file,
     nullptr, nullptr, "store-limit-is-replicated"},
    {"forgets-store-limit", "a replica forgets CONFIG SET when it restores a snapshot", "scenario",
     execution_variant<forgets_the_store_limit>, nullptr, nullptr, "store-limit-is-replicated"},
    {"keeps-aborted-writes", "a script or transaction that reaches a limit keeps its earlier writes", "undo",
     execution_variant<commits_at_pauses>},
    {"forgets-scripts", "a replica loses the script cache when it starts from a snapshot", "one state",
     execution_variant<forgets_scripts>},
    {"never-yields", "a replica lets no other role run between long commands", "scenario", execution_variant<never_yields>,
     nullptr, nullptr, "pipeline-of-long-scripts"},
    {"measures-no-time", "a replica lets no other role run between a user's slow commands", "scenario",
     execution_variant<measures_no_time>, nullptr, nullptr, "slow-commands"},
    {"compares-across-formats", "a replica compares digests of different snapshot formats", "one state",
     filtered<ignores_formats>},
    {"configuration-at-once", "a configuration applies from the slot in which it is decided", "members", applies_at_once},
    {"reads-alone", "a replica answers reads without asking acceptors", "linearizability", needs_fewer<all, 0>},
    {"reads-at-once", "a replica answers reads without waiting for the highest slot", "linearizability",
     filtered<of_highest_slots<forgets_the_slot>>},
    {"leased-reads-at-once", "a replica answers leased reads without waiting for the leader's proposals", "linearizability",
     filtered<ignores_leased_slots>},
    {"reads-earlier-round", "a replica counts answers to an earlier round of reads", "linearizability",
     filtered<of_highest_slots<takes_any_round>>, "delay,duplicate,reorder"},
    {"learns-from-minority", "a replica learns a value with one vote too few", "R1", needs_fewer<0, 1>},
    {"believes-one-clock", "a replica trusts a clock that is an hour ahead", "log time", filtered<an_hour_ahead>},
    {"ignores-acks", "a replica ignores acknowledgements", "scenario", filtered<drops_acks>, nullptr, nullptr,
     "clients-read-nothing"},
    {"drops-forwards", "a replica drops requests that other replicas forward", "liveness", filtered<drops_forwards>},
    {"local-expiry", "keys expire by the replica's own clock", "R3", execution_variant<expires_by_the_local_clock>},
  };
}

} // namespace synod::test
