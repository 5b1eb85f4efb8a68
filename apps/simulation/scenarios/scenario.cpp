#include "synod/apps/simulation/scenarios/scenario.hpp"

#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace {

/// Returns the scenario's cluster in one data center.
plan plan_of_scenario(const run_options& options, const registry& known) {
  plan fixed;
  fixed.options = options;
  fixed.idle_hosts = fixed.clones = scenario_cluster::idle_hosts;
  auto& shape = options.story->cluster;
  auto members = shape.members();
  auto* intercepting = known.interceptor_among(users_roles(known));
  auto parse = [&] {
    auto file = parse_cluster(fixed.cluster_file, options.story->name, known).value();
    for (node_id id = 0; auto& node : file.nodes) {
      node.id = ++id; // Each host draws this id at its first start.
      if (intercepting && node.has_paxos_role())
        node.roles.push_back(intercepting->name);
    }
    return std::make_shared<const cluster>(std::move(file));
  };
  fixed.cluster_file =
    fmt::format("cluster = \"scenario\"\nauto-bootstrap = true\n[acceptor]\nsegment-size = \"64KiB\"\n{}\n", shape.options);
  for (unsigned i = 0; i < members + fixed.idle_hosts; ++i) {
    if (i == members)
      fixed.initial_config = parse();
    if (i >= members)
      fixed.joiners.push_back(i);
    fixed.cluster_file +=
      fmt::format("[[node]]\nname = \"{}\"\naddress = \"127.0.0.1:{}\"\n", static_cast<char>('a' + i), 7301 + i);
    auto is_full = i < shape.full_nodes || i >= members;
    auto leads = shape.full_nodes_lead && (i < shape.full_nodes - shape.nodes_without_leader || i >= members);
    if (!is_full && i < shape.full_nodes + shape.witnesses)
      fixed.cluster_file += shape.full_nodes_lead ? "roles = [\"acceptor\"]\n" : "roles = [\"leader\", \"acceptor\"]\n";
    else
      fixed.cluster_file += fmt::format("resp = \"{}\"\nroles = [{}{}{}\"gateway\"]\n", 7201 + i, is_full ? "\"replica\", " : "",
                                        leads ? "\"leader\", " : "", is_full && shape.full_nodes_vote ? "\"acceptor\", " : "");
  }
  fixed.config = parse();
  fixed.first_release = shape.release;
  fixed.clients = 1;
  fixed.latency = std::chrono::microseconds{200};
  fixed.jitter = fixed.latency / 4;
  fixed.socket_buffer_bytes = 64u << 10;
  return fixed;
}

} // namespace

run_result run_scenario(const run_options& options, const registry& given, tracing traced) {
  auto known = given;
  if (auto* machine = options.story->cluster.machine) {
    known.add(machine());
    known.set_default_machine(machine().name);
  }
  if (auto* role = options.story->cluster.role)
    known.add(role());
  simulated_cluster world{plan_of_scenario(options, known), known, traced};
  scripted_cluster cluster{world};
  cluster.play(options.story->play);
  world.checks->conclude();
  run_result result{.broken = world.checks->broken(),
                    .last = world.tracer.last(),
                    .faults = {},
                    .clients = 1,
                    .acceptors = static_cast<unsigned>(world.drawn.initial_config->nodes.size()),
                    .numbers = {}};
  result.numbers.runs = 1;
  result.numbers.max_wait_ms =
    static_cast<uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(cluster.longest_wait()).count());
  for (auto& host : world.context.hosts)
    host->stop(simulated_host::stop_mode::quiet);
  return result;
}

} // namespace synod::simulation
