#include "synod/actors/library/embedding/administration.hpp"

#include "synod/actors/node/admin/snapshot_fetch.hpp"
#include "synod/actors/node/health/node_report.hpp"
#include "synod/actors/node/members/change_requests.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/replica/snapshots/snapshot_file.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/system_random.hpp"
#include "synod/messages/facts.hpp"

#include <spdlog/fmt/fmt.h>

#include <thread>

namespace synod::administration {

namespace {

void with_node(embedding& host, const std::string& node, const std::function<void(ctl::node_connection&, process&)>& use) {
  host.with_process("an operation of a node", [&](process& running) {
    caf::scoped_actor self{running.system()};
    ctl::node_connection local{self, running.actor_of(node)};
    if (!local.node())
      throw stopped{"the node has stopped"};
    use(local, running);
  });
}

/// The node repeats its checks and its proposal whenever it is asked. `write_goal` also gets the latest reply.
std::string await_change(embedding& host, const std::string& node,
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
      with_node(host, node, [&](auto& local, auto&) {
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
    if (std::chrono::ceil<std::chrono::milliseconds>(clock::now() - start) >= host.timeout())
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

/// Returns the problem, or `nullopt` if the file is complete.
std::optional<std::string> write_backup(ctl::node_connection& local, const ctl::fetch_options& options, disk& files,
                                        unfinished_file& to) {
  if (node_report source{{}, local.status(), {}}; !source.answers("replica") || source.is_quarantined())
    return "the replica of this node is missing, has not started, or is quarantined";
  if (auto problem = to.append({})) // Detects an unwritable file before the replica takes a snapshot.
    return text_of(problem);
  if (auto problem = ctl::fetch_snapshot(local, to, options).problem)
    return problem;
  auto path = to.flush();
  if (!path)
    return text_of(path.error());
  if (auto checked = check_snapshot(files, *path, {}, {}); !checked)
    return text_of(checked.error());
  return std::nullopt;
}

} // namespace

node_status status(embedding& host, const std::string& node) {
  message<schema::NodeStatus> reply;
  with_node(host, node, [&](auto& local, auto&) { reply = local.status(); });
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
    typed.problems.push_back({problem.getCode().cStr(), problem.getText().cStr()});
  return typed;
}

void backup(embedding& host, const std::string& node, const std::filesystem::path& file) {
  auto check_name = [&]() -> std::optional<std::string> {
    if (std::error_code ignored; !file.has_filename() || std::filesystem::exists(file, ignored))
      return "expected the name of a new file, found '" + file.string() + "'";
    return std::nullopt;
  };
  if (auto problem = check_name())
    throw not_performed{"backup failed: " + *problem};
  with_node(host, node, [&](ctl::node_connection& local, process& running) {
    ctl::fetch_options options{running.config().options_of("replica").bytes("snapshot-rate")};
    options.is_cancelled = [&] { return host.is_stopping() || running.actor_of(node) != local.node(); };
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

std::string raise_version(embedding& host, const std::string& node) {
  return await_change(host, node, [](auto goal, auto) { goal.setRaiseVersion(); });
}

std::string release_engine(embedding& host, const std::string& node) {
  return await_change(host, node, [](auto goal, auto) { goal.setReleaseEngine(); });
}

std::string apply(embedding& host, const std::string& node, const cluster& file) {
  configuration wanted;
  auto identify = [&] { // In a separate actor system, because the peers allow only one link for the node's own.
    system_config settings;
    caf::actor_system system{settings};
    caf::scoped_actor self{system};
    wanted = ctl::identify_nodes(self, file);
  };
  return await_change(host, node, [&](auto goal, auto reply) {
    if (wanted.nodes().empty() || reply.getLacksNode())
      run_in_own_thread(identify);
    write(wanted, goal.initApply());
  });
}

std::string remove_node(embedding& host, const std::string& node, const std::string& removed) {
  return await_change(host, node, [&](auto goal, auto) { goal.setRemoveNode(removed); });
}

} // namespace synod::administration
