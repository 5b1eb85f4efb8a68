#include "synod/apps/simulation/faults/interruptions.hpp"

#include "synod/apps/simulation/plan/workload.hpp"

namespace synod::simulation {

using std::chrono::milliseconds;
using std::chrono::seconds;

interruptions::interruptions(run_context& context, std::function<void(uint32_t)> restart)
  : context_{context},
    restart_{std::move(restart)},
    random_{context.drawn.options.seed, "interruptions"},
    replicas_(context.drawn.config->nodes.size()) {
  strand_.process = ++context.processes;
  roles_.push_back({"client",
                    make_client_endpoint(context.time, [this](uint64_t, const caf::message& content) { on_message(content); }),
                    &strand_});
}

void interruptions::on_peer(uint32_t other, const std::string& role_name, const caf::strong_actor_ptr& handle) {
  if (role_name == "replica" && other < replicas_.size())
    replicas_[other] = handle;
}

void interruptions::start() {
  context_.checks->interrupts = [this](uint32_t node, const std::string& key) { return interrupts(node, key); };
  next_request_ = random_.around(seconds{8});
  on_timer();
}

void interruptions::stop() {
  is_stopped_ = true;
  harmless_from_ = {};
}

// -- the client ---------------------------------------------------------------

void interruptions::on_timer() {
  context_.time.after(milliseconds{500}, [this] { on_timer(); });
  auto now = context_.time.now();
  if (now >= harmless_from_)
    restart_stuck_nodes();
  if (is_stopped_)
    return;
  if (session_ != 0 && answered_below_ == end_cid_ && now >= next_request_) {
    first_cid_ = end_cid_;
    for (auto count = random_.of<int>({1, 1, 1, 2, 3}); count > 0; --count)
      commands_[key_of(end_cid_++)] = {
        random_.of<pattern>({pattern::all_attempts, pattern::all_attempts, pattern::some_hosts, pattern::all_but_one}),
        random_.next(), random_.between(0, 5), random_.below(3) == 0};
  }
  if (session_ == 0 || answered_below_ < end_cid_)
    send_request();
}

void interruptions::send_request() {
  builder<schema::Request> request;
  if (session_ == 0) {
    request->initOpen().setNumber(opening_);
    request->getOpen().setKeepResults(true);
  } else {
    operation_writer operations;
    auto* own = context_.drawn.options.user_workload;
    for (auto cid = first_cid_; cid < end_cid_; ++cid) {
      if (own)
        operations.command({own->runaway_command, key_of(cid), "1"});
      else
        operations.command({"DEL", key_of(cid)});
    }
    request->initCommands().setSession(session_);
    request->getCommands().setFirstCid(first_cid_);
    operations.write(request->getCommands().initOperations());
  }
  auto connected = replicas_;
  std::erase(connected, nullptr);
  if (!connected.empty())
    send_as_client(roles_.front().handle, random_.of(connected), request.finish());
}

void interruptions::on_message(const caf::message& content) {
  if (content.match_elements<message<schema::CommandReplies>>())
    return on_replies(*content.get_as<message<schema::CommandReplies>>(0));
  if (!content.match_elements<message<schema::Opened>>())
    return;
  if (auto& opened = content.get_as<message<schema::Opened>>(0);
      opened->getNumber() == opening_ && opened->isSession() && !session_)
    context_.checks->expected().ignore_session(session_ = opened->getSession());
}

void interruptions::on_replies(schema::CommandReplies::Reader replies) {
  if (replies.getSession() != session_ || replies.getRefused())
    return;
  if (replies.getSessionEnded()) {
    opening_ = random_.next();
    session_ = 0;
    first_cid_ = end_cid_ = answered_below_ = 1;
    return;
  }
  for (uint32_t i = 0; i < replies.getReplyCount(); ++i) {
    auto reply = replies.getReplies()[i];
    auto has_failed = reply.isError() && std::string_view{reply.getError().cStr()}.starts_with(interrupted_prefix);
    if (has_failed || reply.isInteger())
      context_.checks->on_risky_reply(key_of(replies.getFirstCid() + i), has_failed);
  }
  if (auto end = replies.getFirstCid() + replies.getReplyCount(); end > answered_below_) {
    answered_below_ = end;
    next_request_ = context_.time.now() + random_.around(seconds{8});
  }
}

std::string interruptions::key_of(uint64_t cid) const {
  return fmt::format("{}{}-{}", interruption_check::prefix, session_, cid);
}

// -- the fault ----------------------------------------------------------------

bool interruptions::interrupts(uint32_t node, const std::string& key) {
  auto now = context_.time.now();
  auto& command = commands_.at(key);
  if (is_stopped_)
    return false;
  if (!command.corrected_at) {
    command.corrected_at = now + random_.between(seconds{4}, seconds{15});
    harmless_from_ = std::max(harmless_from_, *command.corrected_at);
  }
  if (now >= *command.corrected_at)
    return false;
  auto is_spared = command.interrupts == pattern::some_hosts    ? (command.hosts >> node & 1) != 0
                   : command.interrupts == pattern::all_but_one ? command.until_success-- == 0
                                                                : false;
  auto& host = *context_.hosts[node];
  if (is_spared && command.interrupts == pattern::all_but_one && random_.below(3) > 0) {
    host.exit("it is killed after a risky command");
    if (random_.below(2) == 0)
      host.lose_pages();
  } else if (!is_spared && command.is_sudden) {
    host.exit_during_command();
  }
  host.lacks_pages = random_.below(8) == 0;
  return !is_spared;
}

/// A replica that has abstained waits for the others, so its restart would only hide a fault.
void interruptions::restart_stuck_nodes() {
  for (uint32_t node = 0; node < replicas_.size(); ++node) {
    auto& host = *context_.hosts[node];
    auto* role = host.has_roles() && !host.is_paused() ? host.inspect().find<replica>() : nullptr;
    if (auto found = role ? role->parts().failures.standstill() : std::nullopt; found && found->ends_at)
      restart_(node);
  }
}

} // namespace synod::simulation
