#include "synod/apps/simulation/faults/change_command.hpp"

#include <sstream>

namespace synod::simulation {

namespace {

constexpr std::chrono::milliseconds command_poll_interval{200};

message<schema::Change> change_of(const run_context& context, const std::string& words) {
  std::string verb, name;
  std::istringstream rest{words};
  rest >> verb;
  builder<schema::Change> request;
  if (verb == "apply") {
    std::vector<member> file;
    while (rest >> name) {
      request->setIsDryRun(request->getIsDryRun() || name == "--dry-run");
      for (auto* host : context.hosts)
        if (host->name() == name) {
          auto& node = host->description();
          auto answers = host->listens_at(node.address) && !host->is_paused();
          file.push_back({answers ? host->id() : 0, node.name, node.address.host, node.address.port, node.roles});
        }
    }
    write(configuration{0, std::move(file)}, request->initApply());
  } else if (verb == "remove-node" && rest >> name) {
    request->setRemoveNode(name);
  } else if (verb == "raise-version") {
    request->setRaiseVersion();
  } else if (verb == "release-engine") {
    request->setReleaseEngine();
  } else if (verb == "move-leader") {
    request->setMoveLeader();
  } else {
    throw std::invalid_argument{"unknown command: " + words};
  }
  return request.finish();
}

} // namespace

change_command::change_command(run_context& context, const std::string& words, simulated_host* first,
                               std::function<void()> on_done)
  : context_{context}, words_{words}, goal_{change_of(context, words)}, asked_{first}, on_done_{std::move(on_done)} {}

std::shared_ptr<change_command> change_command::run(run_context& context, const std::string& words, simulated_host* first,
                                                    std::function<void()> on_done) {
  context.tracer.note("operator", context.time.now(), "THE OPERATOR RUNS synod-ctl {}", words);
  std::shared_ptr<change_command> command{new change_command{context, words, first, std::move(on_done)}};
  command->poll();
  return command;
}

/// Returns a running member with a replica, or null. Prefers a node that stays.
simulated_host* change_command::find_proposer() const {
  simulated_host* found = nullptr;
  for (auto* host : context_.hosts)
    if (host->alive() && !host->is_impostor() && host->members().is_member(host->id()) && host->has("replica")
        && (!found || found->node_name() == leaving()))
      found = host;
  return found;
}

void change_command::poll() {
  if (!is_waiting())
    return;
  context_.time.after(command_poll_interval, [weak = weak_from_this()] {
    if (auto command = weak.lock())
      command->poll();
  });
  if (!asked_ || !asked_->alive()) {
    asked_ = find_proposer();
    poller_.restart();
  }
  if (!asked_)
    return;
  if (poller_.state().getLacksNode())
    goal_ = change_of(context_, words_);
  auto request = poller_.next(*goal_, change_poller::time_point{context_.time.now()});
  asked_->ask(caf::make_message(request), [weak = weak_from_this(), host = asked_](const caf::message& reply) {
    if (auto command = weak.lock(); command && host->alive() && reply.match_elements<message<schema::ChangeState>>())
      command->on_state(reply.get_as<message<schema::ChangeState>>(0));
  });
}

void change_command::on_state(const message<schema::ChangeState>& state) {
  if (!is_waiting())
    return;
  auto before = text();
  poller_.on_reply(state);
  if (text() != before)
    context_.tracer.note("operator", context_.time.now(), "synod-ctl {}: {}",
                         is_waiting() ? "waits"
                         : is_done()  ? "is done"
                                      : "fails",
                         text().substr(0, text().find('\n'))); // Further lines concern the cluster file.
  if (is_done() && on_done_) // Not within the node's step, because the callback may stop that node.
    context_.time.after(duration{0}, on_done_);
}

} // namespace synod::simulation
