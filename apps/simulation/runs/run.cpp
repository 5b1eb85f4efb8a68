#include "synod/apps/simulation/runs/run.hpp"

#include "synod/apps/simulation/checks/end_checks.hpp"
#include "synod/apps/simulation/faults/disasters.hpp"
#include "synod/apps/simulation/faults/interruptions.hpp"
#include "synod/apps/simulation/faults/nemesis.hpp"
#include "synod/apps/simulation/faults/stop_trials.hpp"
#include "synod/apps/simulation/hosts/simulated_cluster.hpp"
#include "synod/apps/simulation/hosts/user_roles.hpp"
#include "synod/apps/simulation/plan/workload.hpp"
#include "synod/apps/simulation/scenarios/scenario.hpp"
#include "synod/apps/simulation/workloads/data_type_clients.hpp"
#include "synod/apps/simulation/workloads/local_readers.hpp"
#include "synod/apps/simulation/workloads/resp_client.hpp"
#include "synod/apps/simulation/workloads/session_client.hpp"
#include "synod/apps/simulation/workloads/steady_client.hpp"

#include <numeric>

namespace synod::simulation {

namespace {

using std::chrono::milliseconds;

constexpr std::chrono::seconds settling_limit{5};
constexpr std::chrono::seconds recovery_limit{15};
constexpr std::chrono::seconds replacement_limit{3};

/// A run with random clients and faults.
class simulation : private simulated_cluster {
public:
  simulation(const run_options& options, const registry& known, tracing traced)
    : simulated_cluster{draw(options, known), known, traced}, histories_{drawn.groups} {
    auto& config = *drawn.config;
    if (drawn.options.user_workload) {
      checks->expected().keep_replies();
      checks->expected().digest_small_states();
    }
    std::vector<participant*> all;
    std::vector<uint32_t> gateways;
    for (uint32_t i = 0; i < config.nodes.size(); ++i)
      if (config.nodes[i].has("gateway"))
        gateways.push_back(i);
    random_stream kinds{options.seed, "kinds of clients"};
    for (uint32_t i = 0; i < drawn.clients; ++i) {
      // Clients are created before the network and TCP, because the network needs the list of participants.
      auto participant_index = static_cast<uint32_t>(hosts.size()) + i;
      if (!gateways.empty() && !hosts[gateways.front()]->is_idle() && kinds.below(2) == 0)
        all.push_back(add<resp_client>(participant_index, gateways));
      else
        all.push_back(add<session_client>());
    }
    steady_ = std::make_unique<steady_client>(context);
    all.push_back(steady_.get());
    std::erase_if(gateways, [this](auto node) { return hosts[node]->is_idle(); });
    if (drawn.has_data_types && !gateways.empty()) {
      data_types_ = std::make_unique<data_type_clients>(context, static_cast<uint32_t>(hosts.size() + all.size()), gateways);
      all.push_back(data_types_.get());
    }
    if (drawn.has(fault::interrupt)) {
      interruptions_.emplace(context, [this](auto node) { nemesis_->restart_cleanly(node); });
      interruptions_index_ = static_cast<uint32_t>(hosts.size() + all.size());
      all.push_back(&*interruptions_);
    }
    connect(all);
    std::vector<simulated_host*> targets;
    targets.reserve(hosts.size());
    for (auto& host : hosts)
      targets.push_back(host.get());
    nemesis_ = std::make_unique<nemesis>(context, targets, hosts.size() + all.size());
    if (auto read = draw_local_read())
      local_readers_.emplace(context, std::move(*read));
  }

  run_result run() {
    tracer.record(time.now(), "seed {}, faults {}, {} clients\n{}", drawn.options.seed, to_string(drawn.faults), drawn.clients,
                  drawn.cluster_file);
    nemesis_->start();
    disasters_.start();
    if (!drawn.options.is_swept)
      stop_trials_.start();
    random_stream random{drawn.options.seed, "begin"};
    for (auto& host : hosts)
      time.after(random.between(milliseconds{0}, milliseconds{300}), [this, &host] { nemesis_->start_node(host->index()); });
    for (uint32_t i = 0; i < clients_.size(); ++i) {
      net->on_start(static_cast<uint32_t>(hosts.size()) + i);
      clients_[i]->start();
    }
    net->on_start(static_cast<uint32_t>(hosts.size() + clients_.size()));
    steady_->start();
    if (data_types_) {
      net->on_start(static_cast<uint32_t>(hosts.size() + clients_.size() + 1));
      data_types_->start();
    }
    if (interruptions_) {
      net->on_start(interruptions_index_);
      interruptions_->start();
    }
    run_for(drawn.options.virtual_time);
    if (interruptions_)
      interruptions_->stop();
    steady_->finish();
    elections.stop();
    traffic.stop();
    run_for(nemesis_->start_outage());
    nemesis_->stop();
    wait_for_bootstrap();
    check_recovery();
    if (data_types_)
      data_types_->finish();
    for (auto& client : clients_)
      client->finish();
    wait_until_idle("operations are still pending");
    wait_for_operator();
    wait_for_healing();
    check_listeners();
    check_reads_after_restart();
    for (auto& client : clients_)
      client->send_final_operations();
    wait_until_idle("the last operations are still pending");
    wait_for_user_roles();
    end_sweep();
    wait_for_repairs();
    check_convergence();
    if (!checks->broken())
      check_histories(histories_, *checks, drawn.options.user_workload, undecided_);
    if (data_types_)
      data_types_->check_end();
    check_replacement();
    nemesis_->shut_down();
    disasters_.restore_all(acknowledged_in(histories_));
    for (auto& client : clients_)
      client->end_process();
    stop_trials_.run_all(*steady_);
    if (time.running() > 0)
      checks->fail("bounds", fmt::format("{} actors outlive their processes", time.running()));
    checks->conclude();
    return result();
  }

private:
  template <class Client, class... Ts>
  Client* add(Ts&&... values) {
    auto made =
      std::make_unique<Client>(context, static_cast<uint32_t>(clients_.size()), histories_, std::forward<Ts>(values)...);
    auto* added = made.get();
    clients_.push_back(std::move(made));
    return added;
  }

  /// Returns the command for local reads in one of four runs, or `nullopt`. A user's workload may have no reads.
  std::optional<std::vector<std::string>> draw_local_read() const {
    constexpr int max_draws = 20;
    random_stream random{drawn.options.seed, "local reads"};
    auto* user = drawn.options.user_workload;
    if (random.below(4) != 0)
      return std::nullopt;
    if (!user)
      return {{"MGET", "r0", "c0"}};
    const command_table<> commands{checks->expected().traits().commands};
    for (int i = 0; i < max_draws; ++i)
      if (auto words = user->next(random, 0); !words.empty())
        if (auto* spec = commands.find(words.front()); spec && spec->access != command_spec::write)
          return words;
    return std::nullopt;
  }

  void run_for(duration length) {
    run_until(time.now() + length, [] { return false; });
  }

  /// Returns whether some replica serves a write and a read within `limit`, in addition to the time that leases and a raised
  /// `min-timeout` may need.
  bool is_served_within(duration limit) {
    steady_->probe_service();
    auto lease = drawn.config->options_of("leader").duration("lease");
    auto raise = std::max(drawn.config->times().min_timeout - timing{}.min_timeout, timing::milliseconds{0});
    return run_until(time.now() + limit + 2 * (lease + raise), [this] { return steady_->is_served(); });
  }

  /// The clients continue meanwhile, and the limit is the same after faults of any length.
  void check_recovery() {
    auto faults_end = time.now();
    for (auto& host : hosts)
      faults_end = std::max(faults_end, host->disk_jobs.stalled_until());
    if (!is_served_within(faults_end - time.now() + recovery_limit))
      checks->fail("recovery", fmt::format("no replica serves {} s after the faults have ended", recovery_limit.count()));
  }

  /// Returns whether the members would have a quorum, a leader and a replica without this node.
  bool is_expendable(const simulated_host& lost) const {
    auto& members = latest().latest();
    node_set rest;
    for (auto& host : hosts)
      if (host.get() != &lost && host->has_roles() && !host->disk().was_damaged())
        rest.insert(host->id());
    auto has_one_of = [&](const node_set& nodes) {
      return std::ranges::any_of(nodes, [&](auto id) { return rest.contains(id); });
    };
    return members.quorum().satisfied_by(rest) && has_one_of(members.leaders()) && has_one_of(members.replicas());
  }

  /// Loses the leader of the healthy cluster. Leaders that time out together may each start an election, but none needs two.
  void check_replacement() {
    if (drawn.has(fault::duel) || context.is_disturbed || drawn.options.faults.none() || drawn.options.is_swept)
      return;
    run_for(replacement_limit);
    auto leading = std::ranges::find_if(hosts, [](auto& host) { return host->inspect().leads(); });
    if (checks->broken() || leading == hosts.end() || !is_expendable(**leading) || !is_settled())
      return;
    auto before = elections;
    nemesis_->lose((*leading)->index());
    if (!is_served_within(replacement_limit))
      checks->fail("replacement", fmt::format("no replica serves {} s after the loss of the leader", replacement_limit.count()));
    for (auto& host : hosts)
      if (elections.elections_of(host->index()) > before.elections_of(host->index()) + 1)
        checks->fail("replacement", fmt::format("node {} starts several elections after the loss of the leader", host->name()));
  }

  bool idle() const {
    return std::all_of(clients_.begin(), clients_.end(), [](auto& client) { return client->describe_pending().empty(); });
  }

  void wait_for_bootstrap() {
    auto has_entered = [this](auto& host) { return drawn.joins(host->index()) || host->has_left() || !host->members().empty(); };
    if (!run_until(time.now() + liveness_limit, [&] { return std::ranges::all_of(hosts, has_entered); }))
      checks->fail("liveness", "all nodes run without faults, but have not bootstrapped the cluster");
  }

  void wait_until_idle(const char* what) {
    auto begin = time.now();
    auto is_idle = run_until(begin + liveness_limit, [&] { return idle(); });
    if (is_idle || checks->broken())
      return;
    for (auto& client : clients_)
      if (!client->describe_pending().empty())
        return checks->fail("liveness", fmt::format("{} {} s after the faults have ended: {}", what, liveness_limit.count(),
                                                    client->describe_pending()));
  }

  /// Progress extends the limit, because a new replica may have to catch up first. It does so only a few times, because
  /// gateways with subscribers write forever.
  void wait_for_operator() {
    int extensions_left = 10;
    for (auto performed = slots_performed();
         !run_until(time.now() + liveness_limit, [this] { return !nemesis_->waiting_command(); });)
      if (auto before = std::exchange(performed, slots_performed()); before == performed || extensions_left-- == 0)
        checks->fail("liveness", fmt::format("synod-ctl has waited at least {} s after the faults have ended: {}",
                                             liveness_limit.count(), *nemesis_->waiting_command()));
  }

  /// A new replica that still lags extends the limit a few times.
  void wait_for_healing() {
    for (auto& host : hosts) {
      auto is_healed = [&] {
        return !drawn.has(fault::lost_disk) || (!host->runs_copy && host->members().is_member(host->id()));
      };
      for (int extensions_left = 10; !run_until(time.now() + liveness_limit, is_healed);)
        if (host->inspect().slot_out().value_or(UINT64_MAX) >= checks->chosen() || extensions_left-- == 0)
          checks->fail("liveness", fmt::format("node {} has lost its disk, and has not become a member again", host->name()));
    }
  }

  void check_listeners() {
    if (!data_types_)
      return;
    data_types_->wake_listeners();
    if (!run_until(time.now() + liveness_limit, [this] { return data_types_->describe_pending().empty(); }))
      checks->fail("liveness", data_types_->describe_pending() + " still waits, although its gateway has served a write for it");
    data_types_->stop();
  }

  /// Kills all nodes and restarts a majority. Each restarted replica must answer a read before any client writes, because a write
  /// could fill the slot that a stuck read waits for. Then starts the other nodes.
  void check_reads_after_restart() {
    // Once the cluster is settled, the acceptors of earlier configurations are no longer needed.
    run_until(time.now() + settling_limit, [this] { return is_settled(); });
    if (checks->broken())
      return;
    auto members = latest().latest();
    auto nodes = some_majority(members);
    nemesis_->restart(nodes);
    auto has_damage = std::ranges::any_of(nodes, [this](auto node) { return hosts[node]->disk().was_damaged(); });
    std::erase_if(nodes, [&](auto node) { return !members.replicas().contains(hosts[node]->id()); });
    steady_->start_final_reads(nodes);
    auto performed = slots_performed();
    while (!run_until(time.now() + liveness_limit, [this] { return steady_->describe_pending().empty(); })) {
      auto before = std::exchange(performed, slots_performed());
      if (before != performed) // Progress extends the limit, because catching up is slow with a WINDOW of one slot.
        continue;
      if (auto now = latest().latest(); now.number() > members.number()) {
        // Another configuration was decided just before all nodes stopped, and its majority may be missing.
        members = now;
        nemesis_->start_all();
      } else if (std::exchange(has_damage, false)) {
        nemesis_->start_all(); // The restarted nodes are no undamaged majority.
      } else {
        checks->fail(
          "liveness",
          fmt::format(
            "a majority has restarted, but no slot was performed for {} s and these replicas have not answered a read: {}",
            liveness_limit.count(), steady_->describe_pending()));
      }
    }
    nemesis_->start_all();
  }

  /// A repair needs snapshots of enough replicas. It is slow if the doubt extends beyond the slots that the cluster has used.
  /// An export reserves its slots until it expires.
  void wait_for_repairs() {
    for (auto& host : hosts) {
      auto is_done = [&] {
        auto* role = host->inspect().find<acceptor>();
        return !role || !role->accepted().lost() || role->accepted().lost().max_slot > checks->chosen()
               || !latest().latest().find(host->id());
      };
      if (!run_until(time.now() + 2 * liveness_limit, is_done)
          && !(has_export() && run_until(time.now() + snapshot_store::export_lifetime, is_done))
          && host->inspect().find<acceptor>()->status()->getAcceptor().getAwaitedReplicas().size() == 0)
        checks->fail("liveness", fmt::format("the damaged log of node {} is not repaired", host->name()));
    }
  }

  /// The other nodes could hide that one node needs an operator.
  void end_sweep() {
    if (!drawn.options.is_swept)
      return;
    for (auto& host : hosts) {
      host->disk().cancel_failures();
      for (auto kind : {disk_operation::read, disk_operation::write, disk_operation::sync})
        if (drawn.options.on_counted)
          drawn.options.on_counted(host->index(), kind, host->disk().count(kind));
    }
    for (auto& host : hosts) {
      auto serves = [&] {
        return host->has_left() || host->is_idle()
               || (host->has_roles() && host->report().status->getHealth().getNoReads().size() == 0);
      };
      if (!run_until(time.now() + liveness_limit, serves))
        checks->fail("liveness", fmt::format("node {} does not recover from a single disk error", host->name()));
      if (!drawn.has(fault::lost_disk) && !drawn.has(fault::members) && host->id() != drawn.config->nodes[host->index()].id)
        checks->fail("storage", fmt::format("node {} has given up its directory after a single disk error", host->name()));
    }
  }

  bool has_export() const {
    return std::ranges::any_of(hosts, [](auto& host) {
      auto* role = host->inspect().template find<replica>();
      return role && role->parts().snapshots.first_export() != 0;
    });
  }

  void wait_for_user_roles() {
    if (!drawn.options.user_workload || !drawn.options.user_workload->check_roles)
      return;
    for (auto end = time.now() + liveness_limit; !checks->broken(); run_for(milliseconds{100}))
      if (auto problem = check_user_roles(context); !problem)
        return;
      else if (time.now() >= end)
        checks->fail("workload", *problem);
  }

  slot_number slots_performed() const {
    return std::accumulate(hosts.begin(), hosts.end(), slot_number{0},
                           [](auto sum, auto& host) { return sum + host->inspect().slot_out().value_or(0); });
  }

  const configurations& latest() const {
    auto knowledge = [](auto& host) { return std::pair{!host->members().empty(), host->members().number()}; };
    return (*std::ranges::max_element(hosts, {}, knowledge))->members().all();
  }

  /// Returns whether enough replicas durably hold all slots of earlier configurations.
  bool is_settled() const {
    auto& members = latest().latest();
    auto holds = [&](auto& entry) {
      return members.replicas().contains(entry->id()) && entry->inspect().durable_below() >= latest().latest_from();
    };
    return members.number() == 0
           || static_cast<size_t>(std::count_if(hosts.begin(), hosts.end(), holds)) >= members.durable_needed();
  }

  /// Returns the nodes to restart, normally a random majority. Returns all members if their roles differ, and all nodes if
  /// acceptors of earlier configurations are still needed.
  std::vector<uint32_t> some_majority(const configuration& members) {
    auto settled = is_settled();
    std::vector<uint32_t> nodes;
    for (uint32_t i = 0; i < hosts.size(); ++i)
      if ((members.find(hosts[i]->id()) || !settled) && !hosts[i]->has_left() && !hosts[i]->is_idle())
        nodes.push_back(i);
    if (members.replicas() != members.acceptors() || members.leaders() != members.acceptors() || !settled)
      return nodes;
    std::erase_if(nodes, [&](auto node) { return !members.acceptors().contains(hosts[node]->id()); });
    random_stream random{drawn.options.seed, "some majority"};
    while (nodes.size() > members.acceptors().size() / 2 + 1)
      nodes.erase(nodes.begin() + static_cast<long>(random.below(nodes.size())));
    return nodes;
  }

  /// Returns whether the host is no member and has the address of no current member. No node connects to such a host.
  bool is_forgotten(const simulated_host& host) const {
    auto& members = latest().latest();
    auto can_find = [&](auto& member) {
      auto* listed = member.name == host.node_name() ? nullptr : host.file()->find(member.name);
      auto is_listed = listed && listed->address.host == member.host && listed->address.port == member.port;
      return host.members().is_member(member.id) || is_listed;
    };
    return host.alive() && !members.find(host.id()) && std::none_of(members.nodes().begin(), members.nodes().end(), can_find);
  }

  /// Waits until all replicas have caught up and all removed nodes have left, then checks the final state.
  void check_convergence() {
    if (checks->broken()) // No node may have started.
      return;
    for (auto& host : hosts)
      if (is_forgotten(*host))
        host->destroy();
    auto converged = [&] {
      return std::all_of(hosts.begin(), hosts.end(), [&](auto& host) {
        auto caught_up = host->inspect().slot_out().value_or(checks->expected().slot_out()) == checks->expected().slot_out();
        return host->has_left() || (caught_up && !host->members().was_removed(host->id()));
      });
    };
    run_until(time.now() + liveness_limit, converged);
    for (auto& host : hosts)
      if (host->members().was_removed(host->id()) && !host->has_left())
        checks->fail("members", fmt::format("node {} was removed but has not left", host->name()));
    if (!checks->broken())
      checks->check_end();
  }

  run_result result() const {
    run_result result;
    if (checks->broken() && checks->broken()->invariant != invariants::stated_limit)
      result.broken = checks->broken();
    result.last = tracer.last();
    result.faults = drawn.faults;
    result.clients = drawn.clients;
    result.acceptors = static_cast<unsigned>(drawn.initial_config->nodes_with("acceptor").size());
    auto virtual_ms = std::chrono::duration_cast<milliseconds>(time.now()).count();
    result.numbers = {1,
                      static_cast<uint64_t>(virtual_ms),
                      time.steps(),
                      net->messages(),
                      histories_.operations,
                      histories_.unknown,
                      checks->chosen(),
                      nemesis_->faults(),
                      0,
                      0,
                      static_cast<uint64_t>(std::chrono::duration_cast<milliseconds>(steady_->longest()).count()),
                      undecided_,
                      0};
    for (auto& host : hosts) {
      result.numbers.starts += host->starts();
      result.numbers.cuts += host->cuts();
      result.numbers.leased_rounds += host->leased_rounds();
    }
    return result;
  }

  client_histories histories_;
  std::vector<std::unique_ptr<workload_client>> clients_;
  std::unique_ptr<steady_client> steady_;
  std::unique_ptr<data_type_clients> data_types_;
  std::optional<local_readers> local_readers_;
  std::optional<interruptions> interruptions_;
  uint32_t interruptions_index_ = 0; // among the participants
  std::unique_ptr<nemesis> nemesis_;
  disasters disasters_{*this};
  stop_trials stop_trials_{*this};
  uint64_t undecided_ = 0;
};

} // namespace

run_result run(const run_options& options, const registry& known, tracing traced) {
  checks_costly_invariants = simulator_hooks::is_simulating = true;
  auto result = options.story ? run_scenario(options, known, traced) : simulation{options, known, traced}.run();
  simulator_hooks::is_simulating = false;
  auto& marks = simulator_hooks::all<simulator_hooks::mark>();
  for (size_t i = 0; i < std::min(marks.size(), max_marks); ++i)
    result.numbers.marks[i] = std::exchange(marks[i]->is_reached, false);
  return result;
}

} // namespace synod::simulation
