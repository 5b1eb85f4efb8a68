#include "synod/apps/simulation/plan/plan.hpp"

#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/machine/command_table.hpp"
#include "synod/actors/transport/link_lanes.hpp"
#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/apps/simulation/plan/workload.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <sstream>

namespace synod::simulation {

using std::chrono::microseconds;
using std::chrono::milliseconds;

const std::array<fault_description, fault_count>& fault_descriptions() {
  static const std::array<fault_description, fault_count> all{{
    {"drop", "messages between roles are lost"},
    {"delay", "some links are temporarily slow"},
    {"duplicate", "messages arrive twice"},
    {"reorder", "messages overtake each other"},
    {"cut", "a link is temporarily blocked in one or both directions; connections break"},
    {"partition", "nodes split into two groups, isolated or connected through a single node"},
    {"flap", "a link fails and recovers many times in a row"},
    {"kill", "processes are killed, or stopped after a leadership transfer, and started again"},
    {"power", "one host or all hosts lose power; unsynced data may be lost"},
    {"torn", "any subset of the unsynced writes survives a power cut"},
    {"stall", "a disk is temporarily slow"},
    {"disk-error", "a write or a sync fails"},
    {"lost-disk", "a host restarts with an empty disk, and must become a member again"},
    {"clock", "one wall clock at a time jumps and drifts"},
    {"slow-node", "every step of a node is slow"},
    {"pause", "processes are paused and resumed"},
    {"slow-client", "clients and their connections are slow"},
    {"duel", "leaders have short timeouts and preempt each other"},
    {"members", "nodes are added, removed and replaced"},
    {"full", "one disk or all disks are temporarily full or nearly full"},
    {"drift", "lease clocks run fast or slow, within lease-clock-drift"},
    {"rollback", "a host temporarily starts with an older copy of its data directory"},
    {"clone", "copies of data directories run on other hosts, as a second cluster or with the real peers' addresses"},
    {"reused-name", "with members: a new node gets the name of a lost or removed one"},
    {"releases", "nodes change between two releases of the state machine, and an operator raises the version"},
    {"lost-majority", "a cluster is restored from copies of a minority of the disks, some with a flipped bit"},
    {"volume-snapshots", "a cluster is restored from copies of all disks, taken at different moments"},
    {"damage", "a bit of any file flips, or a block becomes zero or unreadable"},
    {"narrow", "all hosts temporarily have little bandwidth, but enough for the leader's deadline"},
    {"slow-disk", "some or all disks temporarily write few bytes per second"},
    {"trickle", "the links of one host temporarily have too little bandwidth"},
    {"lossy", "the links of one host stall again and again, as TCP does after lost packets"},
    {"interrupt", "commands crash all replicas, some of them, or all attempts but one"},
    {"disk-outage", "one disk or all disks refuse reads, writes or syncs for a while, also across five starts"},
    {"eviction", "the page cache drops the data of failed syncs"},
  }};
  return all;
}

std::optional<std::string> parse_faults(const std::string& text, fault_set& chosen) {
  chosen.reset();
  if (text.starts_with('-'))
    chosen.set();
  std::stringstream words{text + ','};
  for (std::string word; std::getline(words, word, ',');) {
    auto out = word.starts_with('-');
    auto name = out ? word.substr(1) : word;
    if (name == "all" || name == "none") {
      if ((name == "all") != out)
        chosen.set();
      else
        chosen.reset();
      continue;
    }
    auto found = std::find_if(fault_descriptions().begin(), fault_descriptions().end(),
                              [&](auto& description) { return name == description.name; });
    if (found == fault_descriptions().end())
      return "unknown fault '" + name + "'";
    chosen.set(static_cast<size_t>(found - fault_descriptions().begin()), !out);
  }
  return std::nullopt;
}

std::optional<std::string> set_faults(run_options& options, const std::string& text) {
  options.draws_faults = text.starts_with("all") || text.starts_with('-');
  return parse_faults(text, options.faults);
}

std::string faults_text(const run_options& options) {
  auto text = options.draws_faults ? std::string{"all"} : to_string(options.faults);
  for (size_t i = 0; i < fault_count && options.draws_faults; ++i)
    if (!options.faults.test(i))
      text += std::string{",-"} + fault_descriptions()[i].name;
  return text;
}

std::string to_string(const fault_set& faults) {
  std::string text;
  for (size_t i = 0; i < fault_count; ++i)
    if (faults.test(i))
      text += std::string{text.empty() ? "" : ","} + fault_descriptions()[i].name;
  return text.empty() ? "none" : text;
}

namespace {

fault_set harmless_faults() {
  return fault_set{}.set(static_cast<size_t>(fault::narrow)).set(static_cast<size_t>(fault::slow_disk));
}

fault_set draw_faults(const run_options& options) {
  if (!options.draws_faults)
    return options.faults;
  if (random_stream{options.seed, "is only slow"}.below(8) == 0) // Other faults would justify most elections and copies.
    return options.faults & harmless_faults();
  fault_set drawn;
  for (size_t i = 0; i < fault_count; ++i) // Each fault has its own stream, so that disabling one does not affect the others.
    drawn.set(i, random_stream{options.seed, "has fault", i}.chance(450'000));
  return options.faults & drawn;
}

/// A value of 3 kB then counts as 1.5 MB do in a real cluster.
void scale_down(limit_values& limits) {
  set_limit(limits, timing::allowance_bytes_per_second, 2000);
  set_limit(limits, lane_turns::chunk_bytes, 128);
}

/// Draws the roles of each node.
std::vector<std::vector<std::string>> draw_layout(random_stream& random, unsigned acceptors) {
  std::vector<std::vector<std::string>> nodes;
  auto kind = random.below(10);
  if (kind < 6) { // Every role on every node, with gateways or without.
    nodes.assign(acceptors, {"replica", "leader", "acceptor"});
    for (auto& node : nodes)
      if (kind > 0)
        node.push_back("gateway");
  } else if (kind < 8) { // Dedicated acceptor nodes; replicas share nodes with leaders.
    nodes.assign(acceptors, {"acceptor"});
    for (auto i = random.between(2, 3); i > 0; --i)
      nodes.push_back({"replica", "leader"});
    nodes.push_back({"gateway"});
  } else { // Leaders without a replica, replicas without a leader, acceptors with either.
    for (unsigned i = 0; i < acceptors; ++i)
      nodes.push_back(i % 2 == 0 ? std::vector<std::string>{"acceptor", "leader"}
                                 : std::vector<std::string>{"acceptor", "replica"});
    nodes.push_back({"replica", "gateway"});
  }
  return nodes;
}

void remove_gateways(std::vector<std::vector<std::string>>& nodes) {
  for (auto& roles : nodes)
    std::erase(roles, "gateway");
  std::erase(nodes, std::vector<std::string>{});
}

/// Adds a role to at least one node.
void assign_role(random_stream random, const std::string& role, std::vector<std::vector<std::string>>& nodes) {
  nodes[random.below(nodes.size())].push_back(role);
  for (auto& node : nodes)
    if (node.back() != role && random.below(3) == 0)
      node.push_back(role);
}

/// Gives a random one of the interceptors to all nodes in half of the runs, and otherwise to some nodes.
void assign_interceptor(random_stream random, const std::vector<std::string>& roles,
                        std::vector<std::vector<std::string>>& nodes) {
  auto& role = roles[random.below(roles.size())];
  if (random.below(2) == 0)
    return assign_role(random, role, nodes);
  for (auto& node : nodes)
    node.push_back(role);
}

void assign_roles(const workload& user, const registry& known, uint64_t seed, std::vector<std::vector<std::string>>& nodes) {
  auto built_in = nodes;
  std::vector<std::string> interceptors;
  for (auto& role : user.roles) {
    if (!user.places && known.interceptor_among({role}))
      interceptors.push_back(role);
    else if (!user.places)
      assign_role(random_stream{seed, "user's role " + role}, role, nodes);
    for (size_t i = 0; i < nodes.size() && user.places; ++i)
      if (user.places(role, {std::string(1, static_cast<char>('a' + i)), 0, {}, {}, built_in[i]}))
        nodes[i].push_back(role);
  }
  if (!interceptors.empty())
    assign_interceptor({seed, "interceptor"}, interceptors, nodes);
}

/// Returns the keys for the ports that the roles of the node with that index require.
std::string write_ports(const registry& known, const std::vector<std::string>& roles, size_t index) {
  std::string text;
  for (auto& [name, role] : known.roles())
    for (auto& port : role.ports)
      if (!port.is_optional && std::ranges::contains(roles, name))
        text += fmt::format("{} = \"127.0.0.1:{}\"\n", port.key, port.key == "resp" ? 6001 + index : 0);
  return text;
}

std::string write_cluster(random_stream& random, const plan& plan, const registry& known,
                          const std::vector<std::vector<std::string>>& nodes) {
  std::string text = "cluster = \"simulated\"\nauto-bootstrap = true\n";
  auto add_option = [&](const char* what, auto value, const char* unit = "") {
    auto quote = *unit ? "\"" : "";
    text += fmt::format("{} = {}{}{}{}\n", what, quote, value, unit, quote);
  };
  add_option("healing-interval", 5, "s");
  auto duel = plan.has(fault::duel);
  text += "\n[replica]\n";
  auto window = random.of<int>({1, 2, 4, 16, 64, 256});
  add_option("window", window);
  add_option("batch-limit", random.of<int>({1, 4, 64, 1024}), "KiB");
  // With fewer requests in flight, the load exceeds the throughput, and the backlog delays the final operations.
  constexpr int min_in_flight = 16;
  add_option("batch-count", std::max(random.of<int>({1, 2, 8, 64, 4096}), min_in_flight / window));
  add_option("session-lifetime", random.of<int>({20, 3600, 3600, 3600, 3600}), "s");
  random_stream snapshots{plan.options.seed, "snapshots"};
  add_option("snapshot-after", snapshots.of<int>({4, 16, 64, 65536}), "KiB");
  add_option("snapshot-rate", snapshots.of<int>({64, 1024, 65536}), "KiB");
  add_option("snapshot-chunk", snapshots.of<int>({1, 4, 256}), "KiB");
  add_option("compare-interval", snapshots.of<int>({0, 200, 2000, 600'000}), "ms");
  text += "\n[leader]\n";
  add_option("ping-interval", duel ? 20 : 100, "ms");
  add_option("min-timeout",
             duel ? random.between(40, 100) : random_stream{plan.options.seed, "timeouts"}.of<int>({500, 500, 500, 2000}), "ms");
  add_option("max-timeout", duel ? 1000 : 5000, "ms");
  if (random_stream preference{plan.options.seed, "preferred leader"}; preference.below(4) == 0)
    if (auto index = preference.below(nodes.size()); std::ranges::contains(nodes[index], "leader"))
      text += fmt::format("preferred = \"{}\"\n", static_cast<char>('a' + index));
  random_stream leases{plan.options.seed, "leases"};
  if (auto lease = leases.of<int>({0, 0, 0, 200, 1000, 5000}); lease > 0) {
    add_option("lease", lease, "ms");
    add_option("lease-clock-drift", leases.of<int>({1000, 10'000, 100'000, 300'000}));
  }
  text += "\n[acceptor]\n";
  add_option("segment-size", 64, "KiB");
  add_option("disk-reserve", random_stream{plan.options.seed, "disk reserve"}.of<int>({0, 64, 256}), "KiB");
  add_option("cache-size", random.of<int>({0, 4, 64, 65536}), "KiB");
  add_option("piece-size", random.of<int>({4, 64, 1024}), "KiB");
  if (plan.knows_gateway) {
    text += "\n[gateway]\n";
    add_option("request-timeout", random.of<int>({1000, 5000}), "ms");
  }
  if (auto* user = plan.options.user_workload) {
    text += fmt::format("\n[state-machine]\nname = \"{}\"\n", user->machine);
    for (auto& [name, value] : user->options)
      text += fmt::format("{} = {}\n", name, value);
    for (auto& [role, table] : user->role_options) {
      text += fmt::format("\n[{}]\n", role);
      for (auto& [name, value] : table)
        text += fmt::format("{} = {}\n", name, value);
    }
  }
  for (size_t i = 0; i < nodes.size(); ++i) {
    std::string roles;
    for (auto& node : nodes[i])
      roles += (roles.empty() ? "\"" : ", \"") + node + "\"";
    text += fmt::format("\n[[node]]\nname = \"{}\"\naddress = \"127.0.0.1:{}\"\nroles = [{}]\n", static_cast<char>('a' + i),
                        7001 + i, roles);
    text += write_ports(known, nodes[i], i);
  }
  return text;
}

/// Sets some limits below the minimum that a cluster file allows, so that the small simulated load reaches them.
void make_limits_small(random_stream random, plan& plan, std::map<std::string, option_values>& options) {
  auto set = [&](const char* role, const char* name, int64_t bytes) {
    options[role].set(name, bytes);
    plan.cluster_file += fmt::format("\n# set without validation: [{}] {} = {}", role, name, bytes);
  };
  auto max_request = 1024 + int64_t{9} * plan.large_value_bytes; // three operations with three values each, or a user's request
  if (plan.has(fault::members))
    max_request = std::max<int64_t>(max_request, 4096);          // a configuration
  int64_t healing_bytes = plan.has(fault::lost_disk) ? 2048 : 0; // the configuration that replaces a node
  if (random.below(3) == 0)
    set("replica", "waiting-limit", std::max(healing_bytes, random.between(max_request, 4 * max_request)));
  if (random.below(3) == 0) {
    set("gateway", "command-limit", 16384);
    set("gateway", "outstanding-limit", random.between(1024, 16384));
  }
  if (random.below(3) == 0)
    set("gateway", "unread-limit", random.between(2 * max_request, 8 * max_request));
  auto chunk = random.below(3) == 0 ? random.between(256, 4096) : 0;
  if (chunk > 0 && plan.latency < milliseconds{1}) // With high latency, tiny chunks make catching up exceed the liveness limit.
    set("acceptor", "piece-size", chunk);
  if (random.below(3) == 0)
    for (auto role : {"leader", "replica"})
      set(role, "peer-limit", max_request + random.between(4096, 65536));
}

/// Returns a random minimal set of nodes with which the cluster can make progress.
std::vector<uint32_t> draw_spared(random_stream random, const cluster& config) {
  std::vector<uint32_t> spared, order;
  for (uint32_t i = 0; i < config.nodes.size(); ++i) {
    spared.push_back(i);
    order.insert(order.begin() + static_cast<long>(random.below(order.size() + 1)), i);
  }
  auto with = [&](const std::vector<uint32_t>& nodes, const char* role) {
    return static_cast<size_t>(std::count_if(nodes.begin(), nodes.end(), [&](auto i) { return config.nodes[i].has(role); }));
  };
  for (auto index : order) {
    auto fewer = spared;
    std::erase(fewer, index);
    if (2 * with(fewer, "acceptor") > config.nodes_with("acceptor").size() && with(fewer, "leader") > 0
        && with(fewer, "replica") > 0)
      spared = fewer;
  }
  return spared;
}

} // namespace

std::vector<std::string> users_roles(const registry& known) {
  std::vector<std::string> names;
  for (auto& [name, role] : known.roles())
    if (name != "acceptor" && name != "leader" && name != "replica" && name != "gateway")
      names.push_back(name);
  return names;
}

std::unique_ptr<state_machine> plan::make_machine(const registry& known, const cluster& file,
                                                  std::optional<orders_release> release, uint64_t seed) const {
  if (release && !release->is_later && options.user_workload)
    return options.user_workload->earlier->machine.make(file.machine_options, seed);
  auto made = known.machine(file.state_machine)->make(file.machine_options, seed);
  return release && !options.user_workload ? with_orders(std::move(made), *release) : std::move(made);
}

bool plan::is_only_slow() const {
  return !options.story && !options.is_swept && (faults & ~harmless_faults()).none();
}

plan draw(const run_options& options, const registry& known) {
  plan plan;
  plan.options = options;
  random_stream shape{options.seed, "shape"};
  plan.faults = draw_faults(options);
  plan.is_scaled = plan.has(fault::narrow) || plan.has(fault::slow_disk) || plan.has(fault::trickle);
  auto drawn_nodes = static_cast<unsigned>(shape.of<int>({3, 3, 3, 5, 7}));
  auto layout = draw_layout(shape, options.nodes.value_or(drawn_nodes));
  plan.knows_gateway = known.role("gateway") != nullptr;
  if (!plan.knows_gateway)
    remove_gateways(layout);
  if (plan.has(fault::members)) {
    random_stream more{options.seed, "joiners"};
    plan.idle_hosts = plan.has(fault::reused_name) ? 2 : 0;
    for (auto count = more.between(1, 4) + plan.idle_hosts; count > 0; --count) {
      plan.joiners.push_back(static_cast<uint32_t>(layout.size()));
      layout.push_back({"replica", "leader", "acceptor"});
      if (more.below(2) == 0 && plan.knows_gateway)
        layout.back().push_back("gateway");
    }
    plan.faults.reset(static_cast<size_t>(fault::lost_disk)); // Both faults together could destroy the majority.
    plan.faults.reset(static_cast<size_t>(fault::rollback));  // A node that has just joined cannot recognize an older copy.
  }
  if (options.user_workload && !options.user_workload->earlier)
    plan.faults.reset(static_cast<size_t>(fault::releases));
  if (plan.has(fault::releases))
    plan.first_release.emplace();
  plan.clones = plan.has(fault::clone) ? 3 : plan.has(fault::lost_majority) || plan.has(fault::volume_snapshots) ? 1 : 0;
  if (options.user_workload)
    assign_roles(*options.user_workload, known, options.seed, layout);
  else
    assign_roles({{}, {}, users_roles(known), {}, {}}, known, options.seed, layout);
  plan.cluster_file = write_cluster(shape, plan, known, layout);
  auto config = parse_cluster(plan.cluster_file, "simulated cluster", known);
  if (!config) { // The generated text or the user's options are invalid.
    std::_Exit(bad_arguments(text_of(config.error()) + "; check the options of the workload"));
  }
  for (auto& node : config->nodes) // Each host draws this id at its first start.
    node.id = static_cast<node_id>(shape.next() | 1);
  random_stream load{options.seed, "load"};
  auto drawn_clients = static_cast<unsigned>(load.between(1, 12));
  plan.clients = options.clients.value_or(drawn_clients);
  plan.latency = load.below(5) == 0 ? duration{milliseconds{load.between(2, 30)}} : duration{microseconds{load.between(20, 500)}};
  plan.jitter = plan.latency / load.between(1, 8);
  // The pause grows with the number of clients, which limits the total to about a hundred requests per second.
  plan.think = milliseconds{load.of<int>({50, 100, 200, 400}) + 10 * plan.clients};
  plan.client_timeout = milliseconds{load.of<int>({300, 1000, 3000})};
  plan.groups = static_cast<unsigned>(load.between(1, 5));
  plan.pipeline = static_cast<unsigned>(load.of<int>({1, 1, 2, 4}));
  plan.reads_percent = static_cast<unsigned>(load.between(10, 70));
  plan.large_value_bytes = static_cast<unsigned>(load.of<int>({0, 0, 300, 3000}));
  if (plan.is_only_slow())
    plan.large_value_bytes = 3000;
  plan.socket_buffer_bytes = random_stream{options.seed, "sockets"}.of<size_t>({64u << 10, 64u << 10, 1024, 100});
  plan.has_data_types =
    !options.user_workload && (options.always_has_data_types || random_stream{options.seed, "has data types"}.below(2) == 0);
  if (options.user_workload)
    plan.groups = 1; // Any command may touch any key.
  make_limits_small(random_stream{options.seed, "limits"}, plan, config->role_options);
  plan.small_limits = draw_small_limits(options.seed, !options.user_workload);
  if (plan.is_scaled)
    scale_down(plan.small_limits);
  // A gateway without a replica gets one page in each round trip. On slow links, tiny pages would carry less than the load emits.
  auto has_remote_gateway =
    std::ranges::any_of(config->nodes, [](auto& node) { return node.has("gateway") && !node.has("replica"); });
  if (has_remote_gateway && plan.latency >= milliseconds{1})
    std::erase_if(plan.small_limits,
                  [](auto& drawn) { return std::string_view{drawn.first->name} == "notifications: bytes of a page"; });
  for (auto [limit, value] : plan.small_limits)
    plan.cluster_file += fmt::format("\n# small limit: {} = {}", limit->name, value);
  // Many commands are performed during a slow snapshot, as during that of a large state.
  plan.bulk_job_time = milliseconds{random_stream{options.seed, "bulk jobs"}.of<int>({2, 2, 10, 20})};
  if (random_stream spare{options.seed, "spared"}; spare.below(3) == 0)
    plan.spared = draw_spared(spare, *config);
  if (plan.has(fault::members) || options.is_swept)
    plan.spared.clear(); // Any node may be removed, or fail.
  auto has_risky_command = !options.user_workload || !options.user_workload->runaway_command.empty();
  if (!options.draws_faults && plan.has(fault::interrupt) && has_risky_command)
    plan.spared.clear();
  if (!plan.spared.empty() || !has_risky_command) // The fault stops every replica.
    plan.faults.reset(static_cast<size_t>(fault::interrupt));
  if (random_stream width{options.seed, "width"}; width.below(3) == 0)
    plan.bytes_per_second = width.of<uint64_t>({1'000'000, 10'000'000});
  auto initial = *config;
  std::erase_if(initial.nodes,
                [&](auto& node) { return plan.joins(static_cast<uint32_t>(config->find(node.id) - config->nodes.data())); });
  plan.initial_config = std::make_shared<const cluster>(std::move(initial));
  plan.config = std::make_shared<const cluster>(std::move(*config));
  return plan;
}

} // namespace synod::simulation
