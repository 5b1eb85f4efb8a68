#include "synod/apps/library/embedding/administration.hpp"

#include "synod/actors/http/metrics_text.hpp"
#include "synod/actors/node/config/config_files.hpp"
#include "synod/actors/node/health/cluster_status.hpp"
#include "synod/actors/node/members/change_requests.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/diagnostics/system_errors.hpp"
#include "synod/actors/role/hosting/system_random.hpp"
#include "synod/actors/role/replica_lag.hpp"
#include "synod/apps/library/admin/comparison.hpp"
#include "synod/apps/library/admin/goals.hpp"
#include "synod/apps/library/admin/snapshot_fetch.hpp"
#include "synod/apps/library/admin/status_request.hpp"
#include "synod/apps/library/admin/stop_verdict.hpp"
#include "synod/apps/library/process/own_thread.hpp"
#include "synod/messages/facts.hpp"

#include <spdlog/fmt/fmt.h>

#include <thread>

namespace synod::administration {

namespace {

void with_node(process& host, const std::string& node, const std::function<void(ctl::node_connection&)>& use) {
  host.with_system("an operation of a node", [&](caf::actor_system& system) {
    caf::scoped_actor self{system};
    ctl::node_connection local{self, host.actor_of(node)};
    if (!local.node())
      throw stopped{"the node has stopped"};
    use(local);
  });
}

std::chrono::milliseconds timeout_of(const process& host) {
  return host.options().client.value_or(client_options{}).timeout;
}

/// Returns null if the node does not answer.
message<schema::Hello> hello_of(process& host, const std::string& node) {
  message<schema::Hello> own;
  with_node(host, node, [&](auto& local) { own = local.hello(); });
  return own;
}

/// For the end of a change, so it throws `outcome_unknown` if the node does not answer.
bool is_member(process& host, const std::string& node, node_id id) try {
  if (auto own = hello_of(host, node))
    return configurations_of(own->getConfigurations()).latest().find(id) != nullptr;
  throw outcome_unknown{"the node does not answer after the change"};
} catch (const stopped&) {
  throw outcome_unknown{"the node has stopped during the change"};
}

/// The node repeats its checks and its proposal whenever it is asked. `write_goal` also gets the latest reply.
std::string await_change(process& host, const std::string& node,
                         const std::function<void(schema::Change::Builder, schema::ChangeState::Reader)>& write_goal) {
  using clock = std::chrono::steady_clock;
  constexpr std::chrono::milliseconds poll_interval{50};
  check_may_wait("an operation of a node");
  change_poller poller;
  auto was_sent = false;
  for (auto start = clock::now();; std::this_thread::sleep_for(poll_interval)) {
    builder<schema::Change> goal{4096};
    write_goal(*goal, poller.state());
    try {
      with_node(host, node, [&](auto& local) {
        was_sent = true;
        if (auto reply = local.ask(poller.next(goal->asReader(), clock::now())))
          poller.on_reply(reply);
      });
    } catch (const stopped&) {
      if (was_sent)
        throw outcome_unknown{"the node has stopped during the change"};
      throw;
    }
    std::string text = poller.state().getText().cStr();
    if (poller.state().getOutcome() == schema::ChangeState::Outcome::DONE)
      return text;
    if (poller.state().getOutcome() == schema::ChangeState::Outcome::REFUSED)
      throw not_performed{text};
    if (std::chrono::ceil<std::chrono::milliseconds>(clock::now() - start) >= timeout_of(host))
      throw outcome_unknown{"the change has not finished in time: " + (text.empty() ? "the node does not answer" : text)};
  }
}

std::vector<node_status::member> members_in(schema::NodeStatus::Reader status) {
  std::vector<node_status::member> all;
  auto latest = configuration_of(status.getMembers());
  for (auto& known : latest.nodes()) {
    auto is_connected = known.id == status.getId();
    for (auto link : status.getConnections())
      is_connected |= link.getNode() == known.name.c_str() && link.getUp();
    all.push_back({known.name, to_string(endpoint{known.host, known.port}), known.roles, is_connected});
  }
  std::ranges::sort(all, {}, &node_status::member::name);
  return all;
}

std::vector<node_status::joiner> joiners_in(schema::NodeStatus::Reader status) {
  auto is_new = status.getHealth().getSlotOut() == 1; // Before the first slot, there is nothing to fetch.
  std::vector<node_status::joiner> all;
  for (auto link : status.getConnections())
    if (link.hasJoiner())
      all.push_back({link.getJoiner().cStr(), link.getHasCaughtUp() || is_new});
  std::ranges::sort(all, {}, &node_status::joiner::name);
  return all;
}

/// Runs `use` in a separate actor system, because the peers allow only one link for the node's own.
void with_own_links(const std::function<void(caf::scoped_actor&)>& use) {
  run_in_own_thread([&] {
    system_config settings;
    caf::actor_system system{settings};
    caf::scoped_actor self{system};
    use(self);
  });
}

/// Returns the cluster with its present secrets. The earlier ones remain if the secret file cannot be read.
cluster present_config(process& host) {
  auto config = host.config();
  config.secrets = host.secrets();
  if (!config.secret_file.empty())
    if (auto secrets = read_secrets(config.secret_file))
      config.secrets = std::move(*secrets);
  return config;
}

/// Returns the result of `ask`, which connects with the nodes as synod-ctl does. The call does not delay a stop.
template <class Ask>
auto ask_cluster(process& host, Ask ask) {
  check_may_wait("an operation of a node");
  if (host.is_stopping())
    throw stopped{"the node has stopped"};
  std::invoke_result_t<Ask, cluster> result{};
  run_in_own_thread([&] { result = ask(present_config(host)); });
  return result;
}

ctl::goal_options until_timeout(process& host) {
  return {.patience = timeout_of(host), .is_cancelled = [&host] { return host.is_stopping(); }};
}

std::string text_or_exception(const ctl::goal_result& result) {
  if (result.what == ctl::goal_result::late || result.what == ctl::goal_result::unanswered)
    throw outcome_unknown{result.text};
  if (result.what != ctl::goal_result::reached)
    throw not_performed{result.text};
  return result.text;
}

/// Returns why the process that has sent `theirs` cannot become `wanted` in the cluster of `own`, or an empty text.
std::string check_joiner(const member& wanted, schema::Hello::Reader theirs, schema::Hello::Reader own) {
  if (theirs.getNode() != wanted.name.c_str())
    return fmt::format("cluster_node::name: expected '{}', which is the name of the node at that address",
                       theirs.getNode().cStr());
  if (theirs.getHost() != wanted.host.c_str() || theirs.getPort() != wanted.port)
    return fmt::format("cluster_node::address: expected {}, which that node announces",
                       to_string(endpoint{theirs.getHost().cStr(), theirs.getPort()}));
  if (theirs.getClusterId() != 0 && theirs.getClusterId() != own.getClusterId())
    return fmt::format("node {} already has the data of another cluster, perhaps from its own bootstrap(); move its data "
                       "directory aside, and start it empty",
                       wanted.name);
  if (theirs.getStanding() != schema::Standing::RUNNING)
    return fmt::format("node {} has not found this cluster; its list of nodes needs a running member, and its settings must be "
                       "equal; see its status",
                       wanted.name);
  return {};
}

/// Returns the problem, or `nullopt` if the file is complete.
std::optional<std::string> write_backup(ctl::node_connection& local, const ctl::fetch_options& options, disk& files,
                                        unfinished_file& to) {
  if (node_report source{{}, local.status(), {}}; !source.answers("replica") || source.is_quarantined())
    return "the replica of this node is missing, has not started, or is quarantined";
  return ctl::fetch_backup(local, files, to, options).problem;
}

} // namespace

node_status status(process& host, const std::string& node) {
  message<schema::NodeStatus> reply;
  with_node(host, node, [&](auto& local) { reply = local.status(); });
  node_status typed;
  if (!reply) {
    typed.why_not_ready = "the node does not answer";
    return typed;
  }
  auto health = reply->getHealth();
  typed.is_ready = why_unready(health).empty();
  typed.is_ready_for_writes = typed.is_ready && why_unready(health, true).empty();
  typed.why_not_ready = why_unready(health, typed.is_ready);
  if (health.getLeader().size() > 0)
    typed.leader = health.getLeader().cStr();
  typed.failures_tolerated = health.getFailuresTolerated();
  typed.members = members_in(*reply);
  for (auto problem : reply->getProblems())
    typed.problems.push_back({problem.getCode().cStr(), problem.getText().cStr(), node});
  typed.slot = health.getSlotOut();
  if (typed.slot != 0 && health.getHasMajority() && health.getLagMs() != unknown_lag_ms)
    typed.lag = std::chrono::milliseconds{health.getLagMs()};
  typed.joiners = joiners_in(*reply);
  auto replica = node_report{{}, reply, {}}.replica();
  typed.release = reply->getVersion().cStr();
  typed.version = cluster_version::of(replica.getVersion());
  typed.newest_version = cluster_version::of(replica.getNewestVersion());
  return typed;
}

std::vector<node_status::problem> cluster_problems(process& host, const std::string& node) {
  if (!host.connects())
    return status(host, node).problems;
  auto reports = ask_cluster(host, [](const cluster& present) { return ctl::ask_nodes(present, {}); });
  std::vector<node_status::problem> causes;
  for (auto& found : status_problems(reports, static_cast<uint64_t>(host.config().options_of("replica").number("window"))))
    if (!found.is_consequence)
      causes.push_back({found.code, found.text, found.node});
  return causes;
}

std::optional<std::string> why_not_stop(process& host, const std::string& node) {
  return ask_cluster(host, [&](const cluster& present) -> std::optional<std::string> {
    return host.connects() ? ctl::ask_about_stop(present, node).refusal : "the cluster has no other node";
  });
}

comparison_report compare_states(process& host) {
  auto report = ask_cluster(host, [&](const cluster& present) { return ctl::compare_replicas(present, until_timeout(host)); });
  return host.is_stopping() ? throw stopped{"the node has stopped during the comparison"} : report;
}

std::string step_down(process& host, const std::string& node) {
  auto result = ask_cluster(host, [&](const cluster& present) { return ctl::step_down(present, node, until_timeout(host)); });
  return result.what == ctl::goal_result::unnecessary ? result.text : text_or_exception(result);
}

std::string metrics(process& host, const std::string& node) {
  http::metrics_text all;
  with_node(host, node, [&](auto& local) {
    auto reply = local.status();
    if (!reply)
      throw not_performed{"the node does not answer"};
    all.add(host.config().name, *reply, {});
  });
  return all.text();
}

std::string lead(process& host, const std::string& node) {
  ctl::goal_result result{};
  with_node(host, node, [&](auto& local) { result = ctl::take_leadership(local, node, until_timeout(host)); });
  return text_or_exception(result);
}

namespace {

/// The bootstrap node uses its own list. Returns a remark for each node that only the list in `config` has.
std::string describe_omitted(process& host, const std::string& node, const cluster& config) try {
  std::string text;
  auto members = status(host, node).members;
  for (auto& listed : config.nodes)
    if (!members.empty() && !std::ranges::contains(members, listed.name, &node_status::member::name))
      text += fmt::format("; node {} needs add_node(), because the list of node {} lacks it", listed.name,
                          config.bootstrap_node().name);
  return text;
} catch (const stopped&) { // The bootstrap may still have succeeded.
  return {};
}

} // namespace

std::string bootstrap(process& host, const std::string& node) {
  auto& config = host.config();
  if (!status(host, node).members.empty())
    throw not_performed{"cluster '" + config.name + "' exists; nothing was changed"};
  for (auto* role : {"acceptor", "leader", "replica"})
    if (config.nodes_with(role).empty())
      throw not_performed{fmt::format("cluster_options::nodes: no node has the role '{}', which a new cluster needs", role)};
  auto options = until_timeout(host);
  options.is_cancelled = [&] { return host.is_stopping() || !describe_omitted(host, node, config).empty(); };
  auto result = ask_cluster(host, [&](const cluster& present) { return ctl::bootstrap(present, options); });
  auto omitted = result.what == ctl::goal_result::unnecessary ? "" : describe_omitted(host, node, config);
  return omitted.empty() ? text_or_exception(result) : "cluster '" + config.name + "' exists" + omitted;
}

std::string add_node(process& host, const std::string& node, const cluster_node& added) {
  auto& config = host.config();
  auto where = parse_endpoint(added.address);
  if (!where || where->port == 0 || where->port + config.group.value_or(0) > UINT16_MAX)
    throw not_performed{"cluster_node::address: expected HOST:PORT, found '" + added.address + "'"};
  where->port = static_cast<uint16_t>(where->port + config.group.value_or(0));
  auto own = hello_of(host, node);
  if (!own)
    throw not_performed{"the node does not answer"};
  if (auto known = configurations_of(own->getConfigurations());
      known.empty() || !known.latest().replicas().contains(own->getId()))
    throw not_performed{"only a member with a replica can add a node, and node " + node + " is none"};
  member wanted{0, added.name, where->host, where->port, added.roles};
  std::string problem; // The node's own refusal would name no field.
  node_id last_seen = 0;
  auto identify = [&](caf::scoped_actor& self) {
    ctl::node_connection other{self, present_config(host), *where};
    auto hello = other.hello();
    problem = hello ? check_joiner(wanted, *hello, *own)
                    : fmt::format("cluster_node::address: no node of this cluster answers at {}: {}", to_string(*where),
                                  text_of(other.problem()));
    wanted.id = problem.empty() ? hello->getId() : 0;
    if (wanted.id != 0)
      last_seen = wanted.id;
  };
  try {
    await_change(host, node, [&](auto goal, auto reply) {
      if (wanted.id == 0 || reply.getLacksNode())
        with_own_links(identify);
      write(configuration{0, {wanted}}, goal.initApply());
    });
  } catch (const not_performed& refusal) {
    throw not_performed{problem.empty() ? refusal.what() : problem};
  }
  // A member has this name and address. It may be the one that the caller wants to replace, or the new one, which has stopped.
  if (!problem.empty() && (last_seen == 0 || !is_member(host, node, last_seen)))
    throw not_performed{problem};
  return fmt::format("node {} at {} is a member", added.name, to_string(*where));
}

void backup(process& host, const std::string& node, const std::filesystem::path& file) {
  auto check_name = [&]() -> std::optional<std::string> {
    auto exists = path_exists(file);
    if (!exists)
      return text_of(exists.error());
    if (*exists || !file.has_filename())
      return "expected the name of a new file, found '" + file.string() + "'";
    return std::nullopt;
  };
  if (auto problem = check_name())
    throw not_performed{"backup failed: " + *problem};
  with_node(host, node, [&](ctl::node_connection& local) {
    ctl::fetch_options options{host.config().options_of("replica").bytes("snapshot-rate")};
    options.is_cancelled = [&] { return host.is_stopping() || host.actor_of(node) != local.node(); };
    local_disk files;
    auto suffix = fmt::format(".{:016x}", system_random());
    unfinished_file unfinished{files, std::filesystem::absolute(file), suffix.c_str()};
    auto problem = write_backup(local, options, files, unfinished);
    if (!problem)
      problem = check_name();
    if (auto failure = problem ? caf::error{} : unfinished.finish())
      problem = text_of(failure);
    if (!problem)
      return local.report_backup();
    unfinished.discard();
    if (options.is_cancelled())
      throw stopped{"the node has stopped during the backup"};
    throw not_performed{"backup failed: " + *problem};
  });
}

std::string raise_version(process& host, const std::string& node) {
  return await_change(host, node, [](auto goal, auto) { goal.setRaiseVersion(); });
}

std::string release_engine(process& host, const std::string& node) {
  return await_change(host, node, [](auto goal, auto) { goal.setReleaseEngine(); });
}

std::string apply(process& host, const std::string& node, const cluster& file) {
  configuration wanted;
  return await_change(host, node, [&](auto goal, auto reply) {
    if (wanted.nodes().empty() || reply.getLacksNode())
      with_own_links([&](auto& self) { wanted = ctl::identify_nodes(self, file); });
    write(wanted, goal.initApply());
  });
}

std::string remove_node(process& host, const std::string& node, const std::string& removed) {
  return await_change(host, node, [&](auto goal, auto) { goal.setRemoveNode(removed); });
}

} // namespace synod::administration
