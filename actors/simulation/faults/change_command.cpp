#include "synod/actors/simulation/faults/change_command.hpp"

#include "synod/actors/node/members/change.hpp"

#include <sstream>

namespace synod::simulation {

namespace {

constexpr std::chrono::milliseconds command_poll_interval{200};

message<schema::Change> change_of(const std::string& words) {
  std::string verb, name, argument;
  std::istringstream{words} >> verb >> name >> argument;
  builder<schema::Change> request;
  if (verb == "add-node") {
    request->setAddNode(name);
  } else if (verb == "remove-node") {
    request->setRemoveNode(name);
  } else if (verb == "replace-node") {
    request->initReplaceNode().setNode(name);
    request->getReplaceNode().setBy(argument.empty() ? name : argument);
  } else if (verb == "set-address") {
    request->initSetAddress().setNode(name);
    request->getSetAddress().setHost("127.0.0.1");
    request->getSetAddress().setPort(static_cast<uint16_t>(std::stoi(argument)));
  } else if (verb == "raise-version") {
    request->setRaiseVersion();
  } else if (verb == "move-leader") {
    request->setMoveLeader();
  } else {
    throw std::invalid_argument{"unknown command: " + words};
  }
  return request.finish();
}

} // namespace

change_command::change_command(run_context& context, message<schema::Change> request, simulated_host* first,
                               std::function<void()> on_done)
  : context_{context}, request_{std::move(request)}, asked_{first}, on_done_{std::move(on_done)}, token_{++context.processes} {}

std::shared_ptr<change_command> change_command::run(run_context& context, const std::string& words, simulated_host* first,
                                                    std::function<void()> on_done) {
  context.tracer.note("operator", context.time.now(), "THE OPERATOR RUNS synod-ctl {}", words);
  return run(context, change_of(words), first, std::move(on_done));
}

std::shared_ptr<change_command> change_command::run(run_context& context, message<schema::Change> request, simulated_host* first,
                                                    std::function<void()> on_done) {
  std::shared_ptr<change_command> command{new change_command{context, std::move(request), first, std::move(on_done)}};
  command->poll();
  return command;
}

std::string change_command::leaving() const {
  return leaving_node(*request_);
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
  if (!asked_ || !asked_->alive())
    asked_ = find_proposer();
  if (!asked_)
    return;
  builder<schema::Change> request{1024};
  request.setRoot(*request_);
  *request = request.getRoot<schema::Change>();
  request->setToken(token_);
  request->setConfiguration(configuration_);
  asked_->ask(caf::make_message(request.finish()), [weak = weak_from_this(), host = asked_](const caf::message& reply) {
    if (auto command = weak.lock(); command && host->alive() && reply.match_elements<message<schema::ChangeState>>())
      command->on_state(*reply.get_as<message<schema::ChangeState>>(0));
  });
}

void change_command::on_state(schema::ChangeState::Reader state) {
  if (!is_waiting())
    return;
  configuration_ = std::max(configuration_, state.getConfiguration());
  outcome_ = state.getOutcome();
  if (std::string text = state.getText().cStr(); std::exchange(text_, text) != text)
    context_.tracer.note("operator", context_.time.now(), "synod-ctl {}: {}",
                         is_waiting() ? "waits"
                         : is_done()  ? "is done"
                                      : "fails",
                         text);
  if (is_done() && on_done_) // Not within the node's step, because the callback may stop that node.
    context_.time.after(duration{0}, on_done_);
}

} // namespace synod::simulation
