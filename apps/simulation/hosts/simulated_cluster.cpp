#include "synod/apps/simulation/hosts/simulated_cluster.hpp"

#include "synod/actors/role/hosting/message_types.hpp"
#include "synod/apps/simulation/hosts/simulated_database.hpp"
#include "synod/apps/simulation/hosts/user_roles.hpp"
#include "synod/apps/web_ui/status_json.hpp"

#include <stdexcept>

namespace synod::simulation {

namespace {

constexpr std::chrono::milliseconds sample_interval{250};
constexpr uint64_t max_steps_at_once = 2'000'000; // more steps without time passing count as a livelock

/// Thrown to abort the handler of a role that has detected a broken invariant.
struct role_aborted : std::runtime_error {
  using std::runtime_error::runtime_error;
};

} // namespace

simulated_cluster::simulated_cluster(plan given, const registry& known, tracing traced)
  : drawn{std::move(given)}, time{drawn.options.seed, known}, context{time, tracer, drawn, known} {
  if (traced.on)
    tracer.start(traced.file);
  if ((tracer.recorder = traced.recorder ? traced.recorder : traced.on ? &trace_recorder_ : nullptr)) {
    std::function print = [this](const std::string& line) { tracer.record(time.now(), "{}", line); };
    tracer.recorder->start(
      {[this] { return time.now(); }, [this] { return running_place(); }, drawn.config, traced.on ? print : nullptr});
  }
  auto& config = *drawn.config;
  auto& replicas = config.options_of("replica");
  auto latest = drawn.first_release ? std::optional{orders_release{.is_later = true}} : std::nullopt;
  auto machine = simulated_database::opened(drawn.make_machine(known, config, latest, 1));
  checks =
    std::make_unique<invariants>(time, tracer, host_clocks::start_time_ms, config,
                                 reference{std::move(machine), replicas.duration("session-lifetime"),
                                           drawn.initial_config->members(), static_cast<uint64_t>(replicas.number("window"))});
  context.checks = checks.get();
  previous_handler_ = set_violation_handler([this](std::string_view invariant, const std::string& seen) {
    checks->fail(std::string{invariant}, "detected by a role: " + seen);
    throw role_aborted{std::string{invariant}};
  });
  for (uint32_t i = 0; i < config.nodes.size(); ++i) {
    context.hosts.push_back(hosts.emplace_back(std::make_unique<simulated_host>(context, i, config.nodes[i].name)).get());
    hosts.back()->installed = drawn.first_release;
    if (i < config.nodes.size() - drawn.idle_hosts)
      hosts.back()->assign(drawn.joins(i) ? drawn.config : drawn.initial_config, config.nodes[i].name);
  }
}

simulated_cluster::~simulated_cluster() {
  if (tracer.recorder)
    tracer.recorder->stop();
  set_violation_handler(std::move(previous_handler_));
}

std::optional<steps::recorder::place> simulated_cluster::running_place() const {
  if (!time.current())
    return std::nullopt;
  for (auto* host : context.hosts)
    if (host->runs_on(*time.current()))
      return host->alive() && host->recorder() ? std::optional{steps::recorder::place{host->name(), host->spawning()}}
                                               : std::nullopt;
  return steps::recorder::place{"client", ""};
}

void simulated_cluster::connect(const std::vector<participant*>& clients) {
  std::vector<participant*> all;
  all.reserve(hosts.size());
  for (auto& host : hosts)
    all.push_back(host.get());
  all.insert(all.end(), clients.begin(), clients.end());
  while (clones.size() < drawn.clones) {
    auto index = static_cast<uint32_t>(all.size());
    clones.push_back(std::make_unique<simulated_host>(context, index, fmt::format("clone-{}", clones.size() + 1)));
    clones.back()->runs_copy = true;
    all.push_back(context.hosts.emplace_back(clones.back().get()));
  }
  net = std::make_unique<network>(time, tracer, drawn.options.seed, all, hosts.size(), clones.size());
  net->tamper = drawn.options.tamper;
  net->on_impostor_admitted = [this, all](uint32_t from, uint32_t to) {
    checks->fail("identities",
                 fmt::format("a role of {} sent a message to {}, although {} has a wiped or copied data directory",
                             all[from]->name(), all[to]->name(), all[all[from]->is_impostor() ? from : to]->name()));
  };
  context.net = net.get();
  connections = std::make_unique<tcp>(time, *net, drawn.socket_buffer_bytes);
  context.connections = connections.get();
  net->on_send = [this](const network::transmission& sent) {
    auto from = sent.from;
    auto& content = sent.content;
    if (from >= hosts.size() || hosts[from]->runs_copy)
      return;
    if (sent.role_session != 0)
      checks->expected().ignore_session(sent.role_session);
    if (sent.to < hosts.size() && !context.is_disturbed) {
      traffic.on_send(sent);
      elections.on_send(sent);
    }
    silences_.on_send(from, content);
    auto is_leased = content.match_elements<message<schema::Leased>>();
    if (!is_leased || drawn.options.drift_beyond == 0) // Excessive drift must be detected in the clients' histories instead.
      checks->on_send(from, content);
  };
  net->on_unsendable = [this](const std::string& why) { checks->fail("messages", why); };
  net->on_arrival = [this](uint32_t to, const caf::message& content) {
    silences_.on_arrival(to, content);
    if (to >= hosts.size() || hosts[to]->runs_copy)
      return;
    // An interceptor reports the moment at which the built-in role gets the message.
    if (!hosts[to]->process_environment().hooks().interceptor() || content.empty() || !is_paxos_message(*content.cvals()))
      checks->on_arrival(to, content);
  };
  auto* user = drawn.options.user_workload;
  time.on_step([this, check = user ? user->check_step : step_check{}](strand& on) {
    for (uint32_t i = 0; i < hosts.size(); ++i)
      if (hosts[i]->runs_on(on) && hosts[i]->alive() && !hosts[i]->is_waiting()) {
        const simulated_disk::inspection by_checks;
        checks->check_roles(i);
        checks->check_snapshot(i, hosts[i]->process_environment().files(),
                               [&] { return simulated_database::opened(hosts[i]->make_machine(0)); });
        if (drawn.options.user_workload)
          check_user_step(context, *hosts[i], check);
      }
  });
}

void simulated_cluster::sample_health() {
  next_sample_ = time.now() + sample_interval;
  auto by_number = [](auto& a, auto& b) { return a->members().number() < b->members().number(); };
  auto& latest = (*std::max_element(hosts.begin(), hosts.end(), by_number))->members();
  std::vector<node_report> reports;
  for (auto& host : hosts)
    if (!host->is_idle() && (latest.number() == 0 ? !drawn.joins(host->index()) : latest.is_member(host->id())))
      reports.push_back(host->report());
  tracer.recorder->set_health(health_json(reports, *drawn.config));
}

bool simulated_cluster::step(duration end) {
  auto before = time.now();
  try {
    if (!time.step(end))
      return false;
  } catch (const role_aborted&) { // Thrown outside an actor, for example while a starting process reads an invalid log.
  }
  if (tracer.recorder && time.now() >= next_sample_ && !checks->broken())
    sample_health();
  if (time.has_threads())
    checks->fail("roles", "a role has spawned a detached or blocking actor, whose thread the simulator cannot run; spawn an "
                          "event-based actor without caf::detached, or use run_blocking");
  steps_at_once_ = time.now() == before ? steps_at_once_ + 1 : 0;
  if (steps_at_once_ > max_steps_at_once)
    checks->fail("liveness", "livelock: roles keep exchanging messages without time passing");
  return true;
}

} // namespace synod::simulation
