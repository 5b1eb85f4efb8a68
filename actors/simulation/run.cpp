#include "synod/actors/simulation/run.hpp"

#include "synod/actors/role/check_invariant.hpp"
#include "synod/actors/simulation/checks/end_checks.hpp"
#include "synod/actors/simulation/faults/nemesis.hpp"
#include "synod/actors/simulation/workloads/resp_client.hpp"
#include "synod/actors/simulation/workloads/session_client.hpp"
#include "synod/actors/simulation/workloads/steady_client.hpp"

#include <numeric>
#include <stdexcept>

namespace synod::simulation {

namespace {

using std::chrono::milliseconds;

constexpr std::chrono::seconds settling_limit{5};
constexpr uint64_t max_steps_at_once = 2'000'000; // more steps without time passing count as a livelock

/// Thrown to abort the handler of a role that has detected a broken invariant.
struct role_aborted : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// While this object exists, a failed invariant check inside a role fails the run instead of aborting the process.
class role_violation_scope {
public:
  explicit role_violation_scope(invariants& checks)
    : before_{set_violation_handler([&checks](std::string_view invariant, const std::string& seen) {
        checks.fail(std::string{invariant}, "detected by a role: " + seen);
        throw role_aborted{std::string{invariant}};
      })} {}
  ~role_violation_scope() { set_violation_handler(std::move(before_)); }
  role_violation_scope(const role_violation_scope&) = delete;
  role_violation_scope& operator=(const role_violation_scope&) = delete;

private:
  violation_handler before_;
};

/// Owns all parts of one run. The order of the members matters for their destruction.
class simulation {
public:
  simulation(const run_options& options, const registry& known, tracing traced)
    : plan_{draw(options, known)}, time_{options.seed, known}, context_{time_, trace_, plan_, known}, histories_{plan_.groups} {
    if (traced.on)
      trace_.start(traced.file);
    auto& config = *plan_.config;
    auto* machine = known.machine(config.state_machine);
    checks_ = std::make_unique<invariants>(
      time_, trace_, simulated_host::start_time_ms(), config,
      reference{machine->make(config.machine_options, 1), config.options_of("replica").duration("session-lifetime"),
                plan_.initial_config->members(), static_cast<uint64_t>(config.options_of("replica").number("window"))});
    if (plan_.options.user_workload)
      checks_->expected().keep_replies();
    context_.checks = checks_.get();
    listener_ = std::make_unique<role_violation_scope>(*checks_);
    std::vector<participant*> all;
    for (uint32_t i = 0; i < config.nodes.size(); ++i) {
      hosts_.push_back(std::make_unique<simulated_host>(context_, i));
      all.push_back(hosts_.back().get());
    }
    std::vector<uint32_t> gateways;
    for (uint32_t i = 0; i < config.nodes.size(); ++i)
      if (config.nodes[i].has("gateway"))
        gateways.push_back(i);
    random_stream kinds{options.seed, "kinds of clients"};
    for (uint32_t i = 0; i < plan_.clients; ++i) {
      // Clients are created before the network and TCP, because the network needs the list of participants.
      auto participant_index = static_cast<uint32_t>(hosts_.size()) + i;
      if (!gateways.empty() && kinds.below(2) == 0)
        all.push_back(add<resp_client>(participant_index, gateways));
      else
        all.push_back(add<session_client>());
    }
    steady_ = std::make_unique<steady_client>(context_);
    all.push_back(steady_.get());
    network_ = std::make_unique<network>(time_, trace_, options.seed, all, hosts_.size());
    context_.net = network_.get();
    tcp_ = std::make_unique<tcp>(time_, *network_, plan_.socket_buffer_bytes);
    context_.connections = tcp_.get();
    network_->on_send = [this](uint32_t from, const caf::message& content) {
      auto is_leased = content.match_elements<message<schema::Leased>>();
      if (!is_leased || plan_.options.drift_beyond == 0) // Excessive drift must be detected in the clients' histories instead.
        checks_->on_send(from, content);
    };
    network_->on_unsendable = [this](const std::string& why) { checks_->fail("messages", why); };
    network_->on_arrival = [this](uint32_t to, const caf::message& content) {
      if (to < hosts_.size())
        checks_->on_arrival(to, content);
    };
    time_.on_step([this](strand& on) {
      for (uint32_t i = 0; i < hosts_.size(); ++i)
        if (hosts_[i]->runs_on(on) && hosts_[i]->alive())
          checks_->check_roles(i);
    });
    std::vector<simulated_host*> hosts;
    for (auto& host : hosts_)
      hosts.push_back(host.get());
    nemesis_ = std::make_unique<nemesis>(context_, hosts, all.size());
  }

  run_result run() {
    trace_.record(time_.now(), "seed {}, faults {}, {} clients\n{}", plan_.options.seed, to_string(plan_.faults), plan_.clients,
                  plan_.cluster_file);
    nemesis_->start();
    random_stream random{plan_.options.seed, "begin"};
    context_.ask_member = [this](uint32_t asker) -> std::optional<configurations> {
      std::vector<const simulated_host*> reachable;
      for (uint32_t i = 0; i < hosts_.size(); ++i)
        if (i != asker && hosts_[i]->alive() && hosts_[i]->has_started())
          reachable.push_back(hosts_[i].get());
      random_stream which{plan_.options.seed, "who is asked", context_.processes};
      return reachable.empty() ? std::nullopt : std::optional{reachable[which.below(reachable.size())]->members().all()};
    };
    for (auto& host : hosts_)
      time_.after(random.between(milliseconds{0}, milliseconds{300}), [&host] {
        if (!host->runs())
          host->start();
      });
    for (uint32_t i = 0; i < clients_.size(); ++i) {
      network_->on_start(static_cast<uint32_t>(hosts_.size()) + i);
      clients_[i]->start();
    }
    network_->on_start(static_cast<uint32_t>(hosts_.size() + clients_.size()));
    steady_->start();
    run_until(plan_.options.virtual_time, [] { return false; });
    steady_->finish();
    nemesis_->stop();
    for (auto& client : clients_)
      client->finish();
    wait_until_idle("operations are still pending");
    check_reads_after_restart();
    for (auto& client : clients_)
      client->send_final_operations();
    wait_until_idle("the last operations are still pending");
    check_convergence();
    if (!checks_->broken())
      check_histories(histories_, *checks_, plan_.options.user_workload, undecided_);
    for (auto& host : hosts_)
      host->stop(simulated_host::stop_mode::quiet);
    for (auto& client : clients_)
      client->end_process();
    if (time_.running() > 0)
      checks_->fail("bounds", fmt::format("{} actors outlive their processes", time_.running()));
    return result();
  }

private:
  template <class Client, class... Ts>
  Client* add(Ts&&... values) {
    auto made =
      std::make_unique<Client>(context_, static_cast<uint32_t>(clients_.size()), histories_, std::forward<Ts>(values)...);
    auto* added = made.get();
    clients_.push_back(std::move(made));
    return added;
  }

  template <class Done>
  bool run_until(duration end, Done done) {
    auto before = time_.now();
    uint64_t steps = 0;
    while (!checks_->broken() && !done()) {
      if (!step(end))
        return false;
      if (time_.now() != before) {
        before = time_.now();
        steps = 0;
      } else if (++steps > max_steps_at_once) {
        checks_->fail("liveness", "livelock: roles keep exchanging messages without time passing");
      }
    }
    return true;
  }

  bool step(duration end) {
    try {
      return time_.step(end);
    } catch (const role_aborted&) {
      return true; // Thrown outside an actor, for example while a starting process reads an invalid log.
    }
  }

  bool idle() const {
    return std::all_of(clients_.begin(), clients_.end(), [](auto& client) { return client->describe_pending().empty(); });
  }

  void wait_until_idle(const char* what) {
    auto begin = time_.now();
    auto is_idle = run_until(begin + liveness_limit, [&] { return idle(); });
    if (is_idle || checks_->broken())
      return;
    for (auto& client : clients_)
      if (!client->describe_pending().empty())
        return checks_->fail("liveness", fmt::format("{} {} s after the faults have ended: {}", what, liveness_limit.count(),
                                                     client->describe_pending()));
  }

  /// Kills all nodes and restarts a majority. Each restarted replica must answer a read before any client writes, because a write
  /// could fill the slot that a stuck read waits for. Then starts the other nodes.
  void check_reads_after_restart() {
    // Once the cluster is settled, the acceptors of earlier configurations are no longer needed.
    run_until(time_.now() + settling_limit, [this] { return is_settled(); });
    if (checks_->broken())
      return;
    auto members = latest().latest();
    auto nodes = some_majority(members);
    nemesis_->restart(nodes);
    std::erase_if(nodes, [&](auto node) { return !members.replicas().contains(hosts_[node]->id()); });
    steady_->start_final_reads(nodes);
    auto performed = slots_performed();
    while (!run_until(time_.now() + liveness_limit, [this] { return steady_->describe_pending().empty(); })) {
      auto before = std::exchange(performed, slots_performed());
      if (before != performed) // Progress extends the limit, because catching up is slow with a WINDOW of one slot.
        continue;
      if (auto now = latest().latest(); now.number() > members.number()) {
        // Another configuration was decided just before all nodes stopped, and its majority may be missing.
        members = now;
        nemesis_->start_all();
      } else {
        checks_->fail(
          "liveness",
          fmt::format(
            "a majority has restarted, but no slot was performed for {} s and these replicas have not answered a read: {}",
            liveness_limit.count(), steady_->describe_pending()));
      }
    }
    nemesis_->start_all();
  }

  slot_number slots_performed() const {
    return std::accumulate(hosts_.begin(), hosts_.end(), slot_number{0},
                           [](auto sum, auto& host) { return sum + host->slot_out().value_or(0); });
  }

  const configurations& latest() const {
    auto by_number = [](auto& a, auto& b) { return a->members().number() < b->members().number(); };
    return (*std::max_element(hosts_.begin(), hosts_.end(), by_number))->members().all();
  }

  /// Returns whether enough replicas durably hold all slots of earlier configurations.
  bool is_settled() const {
    auto& members = latest().latest();
    auto holds = [&](auto& entry) {
      return members.replicas().contains(entry->id()) && entry->durable_below() >= latest().latest_from();
    };
    return members.number() == 0
           || static_cast<size_t>(std::count_if(hosts_.begin(), hosts_.end(), holds)) >= members.durable_needed();
  }

  /// Returns the nodes to restart, normally a random majority. Returns all members if their roles differ, and all nodes if
  /// acceptors of earlier configurations are still needed.
  std::vector<uint32_t> some_majority(const configuration& members) {
    auto settled = is_settled();
    std::vector<uint32_t> nodes;
    for (uint32_t i = 0; i < hosts_.size(); ++i)
      if ((members.find(hosts_[i]->id()) || !settled) && !hosts_[i]->has_lost_its_disk() && !hosts_[i]->has_left())
        nodes.push_back(i);
    if (members.replicas() != members.acceptors() || members.leaders() != members.acceptors() || !settled)
      return nodes;
    random_stream random{plan_.options.seed, "some majority"};
    while (nodes.size() > members.acceptors().size() / 2 + 1)
      nodes.erase(nodes.begin() + static_cast<long>(random.below(nodes.size())));
    return nodes;
  }

  /// Waits until all replicas have caught up and all removed nodes have left, then checks the final state.
  void check_convergence() {
    auto converged = [&] {
      return std::all_of(hosts_.begin(), hosts_.end(), [&](auto& host) {
        auto caught_up = host->slot_out().value_or(checks_->expected().slot_out()) == checks_->expected().slot_out();
        return host->has_lost_its_disk() || host->has_left() || (caught_up && !host->members().was_removed(host->id()));
      });
    };
    run_until(time_.now() + liveness_limit, converged);
    for (auto& host : hosts_)
      if (host->members().was_removed(host->id()) && !host->has_left() && !host->has_lost_its_disk())
        checks_->fail("members", fmt::format("node {} was removed but has not left", host->name()));
    if (!checks_->broken())
      checks_->check_end();
  }

  run_result result() const {
    run_result result;
    result.broken = checks_->broken();
    result.last = trace_.last();
    result.faults = plan_.faults;
    result.clients = plan_.clients;
    result.acceptors = static_cast<unsigned>(plan_.initial_config->nodes_with("acceptor").size());
    auto virtual_ms = std::chrono::duration_cast<milliseconds>(time_.now()).count();
    result.numbers = {1,
                      static_cast<uint64_t>(virtual_ms),
                      time_.steps(),
                      network_->messages(),
                      histories_.operations,
                      histories_.unknown,
                      checks_->chosen(),
                      nemesis_->faults(),
                      0,
                      0,
                      static_cast<uint64_t>(std::chrono::duration_cast<milliseconds>(steady_->longest()).count()),
                      undecided_,
                      0};
    for (auto& host : hosts_) {
      result.numbers.starts += host->starts();
      result.numbers.cuts += host->cuts();
      result.numbers.leased_rounds += host->leased_rounds();
    }
    return result;
  }

  plan plan_;
  trace trace_;
  timeline time_;
  run_context context_;
  client_histories histories_;
  std::unique_ptr<invariants> checks_;
  std::unique_ptr<role_violation_scope> listener_;
  std::vector<std::unique_ptr<workload_client>> clients_;
  std::unique_ptr<steady_client> steady_;
  std::unique_ptr<network> network_;
  std::unique_ptr<tcp> tcp_;
  std::vector<std::unique_ptr<simulated_host>> hosts_;
  std::unique_ptr<nemesis> nemesis_;
  uint64_t undecided_ = 0;
};

} // namespace

void run_statistics::add(const run_statistics& other) {
  runs += other.runs;
  virtual_ms += other.virtual_ms;
  steps += other.steps;
  messages += other.messages;
  operations += other.operations;
  unknown += other.unknown;
  slots += other.slots;
  fault_events += other.fault_events;
  starts += other.starts;
  cuts += other.cuts;
  max_wait_ms = std::max(max_wait_ms, other.max_wait_ms);
  undecided += other.undecided;
  leased_rounds += other.leased_rounds;
}

run_result run(const run_options& options, const registry& known, tracing traced) {
  return simulation{options, known, traced}.run();
}

} // namespace synod::simulation
