// Part of class scripted_cluster: what an operator does.
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

#include "synod/actors/node/health/ok_to_stop.hpp"

namespace synod::simulation {

simulated_host& scripted_cluster::idle_host(const std::vector<std::unique_ptr<simulated_host>>& among) {
  auto found = std::find_if(among.begin(), among.end(), [](auto& host) { return host->is_idle(); });
  check(found != among.end(), "an idle host is left");
  return **found;
}

scripted_cluster::node scripted_cluster::join() {
  auto& joiner = idle_host(world_.hosts);
  joiner.assign(world_.drawn.config, joiner.name());
  joiner.start();
  wait_until("the new node finds the cluster", patience, [&] { return joiner.has_roles(); });
  return joiner.index();
}

scripted_cluster::node scripted_cluster::join_as(node predecessor, bool takes_address) {
  auto& joiner = idle_host(world_.hosts);
  joiner.assign_successor_of(host(predecessor), takes_address);
  joiner.start();
  wait_until("the new node finds the cluster", patience, [&] { return joiner.has_roles(); });
  return joiner.index();
}

std::shared_ptr<change_command> scripted_cluster::start_ctl(const std::string& words, std::optional<node> asked) {
  return change_command::run(world_.context, words, asked ? &host(*asked) : nullptr);
}

void scripted_cluster::ctl(const std::string& words, duration limit) {
  auto command = start_ctl(words);
  run_until(now() + limit, [&] { return !command->is_waiting(); });
  check(command->is_done(), fmt::format("'{}' succeeds in time (it has printed '{}')", words, command->text()));
}

void scripted_cluster::ctl_fails(const std::string& words, const std::string& reason) {
  auto command = start_ctl(words);
  run_until(now() + patience, [&] { return !command->is_waiting(); });
  check(!command->is_waiting() && !command->is_done() && command->text().contains(reason),
        fmt::format("'{}' fails with '{}' (it has printed '{}')", words, reason, command->text()));
}

slot_number scripted_cluster::request_comparison(node asked) {
  auto above = *host(nodes().leader).inspect().slot_out();
  builder<schema::Compare> request;
  request->setAbove(above);
  host(asked).ask(caf::make_message(request.finish()), [](const caf::message&) {});
  return above;
}

message<schema::NodeStatus> scripted_cluster::status(node at) {
  auto reply = std::make_shared<message<schema::NodeStatus>>();
  host(at).ask(caf::make_message(status_atom_v), [reply](const caf::message& content) {
    if (content.match_elements<message<schema::NodeStatus>>())
      *reply = content.get_as<message<schema::NodeStatus>>(0);
  });
  wait_until(host(at).name() + " reports its status", patience, [&] { return static_cast<bool>(*reply); });
  return *reply;
}

std::string scripted_cluster::readiness(node at, bool for_writes) {
  auto health = std::make_shared<message<schema::Health>>();
  host(at).ask(caf::make_message(health_atom_v), [health](const caf::message& content) {
    if (content.match_elements<message<schema::Health>>())
      *health = content.get_as<message<schema::Health>>(0);
  });
  wait_until(host(at).name() + " reports its health", patience, [&] { return static_cast<bool>(*health); });
  auto reason = for_writes ? (*health)->getNoWrites() : (*health)->getNoReads();
  return reason.size() == 0 ? "ok" : reason.cStr();
}

std::string scripted_cluster::ok_to_stop(node victim) {
  std::vector<message<schema::NodeStatus>> reached;
  for (auto& asked : world_.hosts)
    if (asked->alive() && !asked->is_paused())
      reached.push_back(status(asked->index()));
  return why_not_stop(host(victim).node_name(), reached).value_or("yes");
}

std::string scripted_cluster::problems(node at) {
  auto reported = status(at);
  std::string text;
  for (auto problem : reported->getProblems())
    text += fmt::format("{}: {}\n", problem.getCode().cStr(), problem.getText().cStr());
  for (auto link : reported->getConnections())
    if (!link.getUp())
      text += fmt::format("not connected to {}: {}\n", link.getNode().cStr(), link.getProblem().cStr());
  return text;
}

scripted_cluster::node scripted_cluster::clone(node original, clone_file kind) {
  auto& copy = idle_host(world_.clones);
  world_.tracer.note("fault", now(), "{} IS A CLONE of {}", copy.name(), host(original).name());
  start_clone(copy, host(original), kind);
  return copy.index();
}

scripted_cluster::node scripted_cluster::start(const simulated_restore& restored) {
  check(!restored.refusal, fmt::format("the restore succeeds (it has printed '{}')", restored.refusal.value_or("")));
  auto& further = idle_host(world_.clones);
  restored.start_on(further);
  return further.index();
}

void scripted_cluster::roll_back(node victim, const simulated_disk::image& copy) {
  kill(victim);
  world_.tracer.note("fault", now(), "{} IS ROLLED BACK to an older copy", host(victim).name());
  host(victim).disk().put_back(copy);
  host(victim).runs_copy = true;
}

} // namespace synod::simulation
