#include "synod/actors/replica/replica.hpp"

#include "synod/actors/role/check_invariant.hpp"
#include "synod/actors/role/error_handlers.hpp"
#include "synod/messages/batch.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>

namespace synod {

replica::replica(caf::actor_config& config, environment_ptr environment, memory before, options opts)
  : replica_actor::base{config},
    execution_{std::move(before.performed)},
    requests_{*execution_, opts.waiting_limit_bytes},
    proposer_{opts, requests_},
    decisions_{opts.ahead()},
    leaders_{opts.peer_limit_bytes},
    environment_{std::move(environment)},
    options_{std::move(opts)},
    acceptors_{options_.peer_limit_bytes},
    replicas_{options_.peer_limit_bytes},
    clients_{options_.peer_limit_bytes},
    reads_{execution_->members(), options_.node, options_.waiting_limit_bytes},
    catch_up_{execution_->members(), options_.window, options_.node},
    followers_{clients_},
    snapshots_{environment_->files(), options_.snapshots, std::move(before.snapshots), environment_->random()},
    copy_{environment_->files(), {options_.snapshots.directory, options_.snapshots.whose, options_.snapshot_bytes_per_second}},
    serving_{environment_->files(), options_.node, options_.snapshot_chunk_bytes} {}

replica::behavior_type replica::make_behavior() {
  install_error_handlers(*this, environment_);
  execution_->on_failed = [this](const std::string& text) {
    if (auto line = failed_told_.line(text, clock().now()))
      environment_->log().error("replica: {}", *line);
  };
  set_down_handler([this](const caf::down_msg& x) { on_down(x); });
  delayed_send(this, tick_interval, tick_atom_v);
  if (auto& members = execution_->members(); !members.empty()) {
    configured_ = members.latest().number();
    snapshots_.want(*configured_ > 0 ? members.latest_from() : 0);
  }
  return {
    [this](const peer& x) { on_peer(x); },
    [this](status_atom) { return status(); },
    [this](explain_atom, uint64_t slot) { return explain(slot); },
    [this](const request& x) { on_request(x); },
    [this](forward_atom, const request& x, uint64_t ack_offset) {
      note_ack_offset(ack_offset);
      on_forward(x);
    },
    [this](const message<schema::Query>& x) { on_query(x); },
    [this](decision_atom, const message<schema::Pvalue>& pvalue, uint64_t ack_offset) {
      note_ack_offset(ack_offset);
      on_decision(pvalue);
    },
    [this](const message<schema::Leading>& leading) { on_leading(leading); },
    [this](const message<schema::Received>& received) { on_received(received); },
    [this](const message<schema::Highest>& answer) { on_highest(answer); },
    [this](const message<schema::Leased>& told) { on_leased(told); },
    [this](const message<schema::Learned>& answer) { on_learned(answer); },
    [this](const message<schema::AskSnapshot>& asked) { on_ask_snapshot(asked); },
    [this](const message<schema::SnapshotChunk>& chunk) { on_snapshot_chunk(chunk); },
    [](const io_completed& x) { x.then(x.failure); },
    [this](wake_atom) {
      propose();
      serve_reads();
      schedule_expiry();
    },
    [this](follow_atom, uint64_t window_bytes) { on_follow(window_bytes); },
    [this](tick_atom) { on_tick(); },
  };
}

// Handles that roles hold of each other would keep all of them alive.
void replica::on_exit() {
  leaders_.clear();
  acceptors_.clear();
  replicas_.clear();
  requests_.clear();
  reads_.clear();
  clients_.clear();
  followers_.clear();
  serving_.clear();
  acks_.take();
  node_ = nullptr;
}

void replica::on_peer(const peer& x) {
  if (x.role == "replica")
    x.handle ? rules_.on_connected(x.node, x.rules) : rules_.on_disconnected(x.node);
  if (x.role == "leader") {
    leaders_.renew(x);
    told_slot_out_ = 0; // This one was not told.
    told_configuration_.reset();
    tell_performed();
  } else if (x.role == "node" && x.node == options_.node) {
    node_ = caf::actor_cast<node_actor>(x.handle);
    told_slot_out_ = 0;
    tell_performed();
  } else if (x.role == "acceptor") {
    acceptors_.renew(x);
    reached_ = acceptors_.nodes();
    told_durable_ = {}; // This one was not told.
    tell_durable();
    ask(catch_up_.on_acceptor(x.node, slot_out(), reached_));
    reads_.on_acceptor();
    serve_reads();
  } else if (x.role == "replica" && x.node != options_.node) {
    replicas_.renew(x);
    if (x.handle && active_ && x.node == active_->leader) // What was on its way is lost.
      resend_requests();
  }
}

// -- proposals ----------------------------------------------------------------

/// True beside the active leader; and where that has no replica beside it.
bool replica::proposes() const {
  auto& members = execution_->members();
  return active_ && !members.empty()
         && (active_->leader == options_.node || !members.for_slot(proposer_.slot_in()).replicas().contains(active_->leader));
}

const peers<leader_actor>::entry* replica::leader_to_ask() const {
  auto* found = active_ ? leaders_.find(active_->leader) : nullptr;
  return found ? found : leaders_.find(options_.node); // It hands on to the active one, if it reaches that.
}

// propose(): move requests into proposals while the window allows.
void replica::propose() {
  if (!proposes() || !leader_to_ask())
    return;
  auto now = clock().now();
  auto log_time = log_clock_.read(now);
  if (!log_time)
    return; // The leader will tell.
  auto deadline = execution_->state().machine->next_deadline();
  auto rules = rules_.choose(execution_->members().latest().replicas(), execution_->rules());
  const proposer::situation present{
    *active_, catch_up_.decided_below(), decisions_.all(), *execution_, *log_time, now, options_.node, rules};
  while (true) {
    auto time_is_due = deadline && *deadline <= *log_time && proposer_.in_flight() == 0;
    auto pvalue = proposer_.propose(present, time_is_due);
    if (!pvalue)
      break;
    send_proposals({pvalue});
  }
  if (auto next = proposer_.next_proposes())
    wake_at(*next);
}

/// Looks again at proposals, reads and deadlines at this time. Ignores a time that is past.
void replica::wake_at(time_point when) {
  auto now = clock().now();
  if (when <= now || (wakes_at_ > now && wakes_at_ <= when))
    return;
  wakes_at_ = when;
  delayed_send(this, when - now, wake_atom_v);
}

/// In the order of slots, as far as there is room on the way; the others are sent when marks come back.
void replica::send_proposals(const std::vector<message<schema::Pvalue>>& pvalues) {
  auto* leader = leader_to_ask();
  auto now = clock().now();
  for (auto& each : pvalues) {
    uint64_t ack_offset = 0;
    auto local = leader && leader->node == options_.node; // A pointer is handed over.
    if (!leader || (!local && !leader->flow->admit(each.size_bytes(), now, ack_offset)))
      return;
    send(leader->handle, propose_atom_v, each, ack_offset);
    proposer_.sent(each->getSlot(), now);
  }
}

// -- decisions ----------------------------------------------------------------

// decision: remember it; perform what is decided without a gap.
void replica::on_decision(const message<schema::Pvalue>& pvalue) {
  on_ballot(ballot_of(pvalue->getBallot()), 0);
  if (pvalue->getSlot() >= slot_out())
    history_.heard(pvalue->getSlot(), environment_->wall_clock_ms());
  take_decision(pvalue);
  perform_decided();
}

void replica::take_decision(const message<schema::Pvalue>& pvalue) {
  catch_up_.told_decided_below(pvalue->getDecidedBelow());
  if (!decisions_.take(pvalue, slot_out()))
    catch_up_.saw(pvalue->getSlot()); // It is learned when its turn comes.
}

void replica::perform_decided() {
  auto before = slot_out();
  replying to{*this};
  while (decisions_.has(slot_out()) && !execution_->members().empty()) { // One that joins needs a snapshot first.
    auto now = clock().now();
    if (clients_.catches_up(now))
      break; // Marks, or a tick, go on with it.
    auto decided = decisions_.next(slot_out());
    proposer_.on_decided(decided, now);
    settle(execution_->perform(decided, to), decided->getSlot());
    history_.performed(decided, environment_->wall_clock_ms());
    look_at_configuration();
    snapshots_.performed(decided.size_bytes());
    followers_.next(decided.size_bytes(), now, [&](auto& each, uint64_t ack_offset) {
      send(caf::actor_cast<follower_actor>(each), decision_atom_v, decided, ack_offset);
    });
  }
  if (slot_out() == before)
    return;
  log_clock_.saw(execution_->state().log_time, clock().now());
  send_requests();
  serve_reads();
  schedule_expiry();
  take_snapshot();
  if (catch_up_.is_through_with_leader(slot_out())) { // It goes on from what this replica has performed.
    tell_performed();
    ask(catch_up_.go_on_with_leader(slot_out(), target()));
  }
}

/// Updates the table of requests after a slot was performed, and answers clients whose replies are not results of commands.
void replica::settle(const std::vector<execution::outcome>& outcomes, slot_number slot) {
  using kind = execution::outcome::kind;
  for (auto& [what, session, number] : outcomes)
    switch (what) {
      case kind::opened:
        if (auto client = requests_.on_opened(number))
          send(caf::actor_cast<client_actor>(client), opened_as(number, session));
        break;
      case kind::configured:
        requests_.on_configured();
        break;
      case kind::performed:
        requests_.on_performed(session, number, clock().now());
        break;
      case kind::too_early:
        requests_.on_too_early(session, number, slot);
        break;
      case kind::ended:
        if (auto client = requests_.on_ended(session))
          send_session_ended(session, client);
    }
}

/// When nothing else carries the time, the proposer does, at the state machine's next deadline. Ticks look for one that is later
/// than the next tick, and for one that has passed: the time is on its way then, or cannot be decided now.
void replica::schedule_expiry() {
  auto deadline = execution_->state().machine->next_deadline();
  if (!deadline || !proposes())
    return;
  auto now = clock().now();
  auto log_time = log_clock_.read(now);
  if (log_time && *deadline > *log_time && *deadline - *log_time <= tick_interval.count())
    wake_at(now + std::chrono::milliseconds{*deadline - *log_time});
}

// -- configurations -----------------------------------------------------------

/// What a batch has decided concerns all who count votes, or ask those who voted (section 2.1).
void replica::look_at_configuration() {
  auto& members = execution_->members();
  if (members.empty() || members.latest().number() == configured_)
    return;
  configured_ = members.latest().number();
  environment_->log().info("replica: configuration {} rules from slot {}", *configured_, members.latest_from());
  reads_.reconfigure(members);
  catch_up_.reconfigure(members);
  snapshots_.want(members.latest_from()); // Nodes that it has not got may go when it is durable.
  told_slot_out_ = 0;
  tell_performed();
  told_durable_ = {};
  tell_durable();
}

// -- who leads ----------------------------------------------------------------

void replica::on_leading(const message<schema::Leading>& leading) {
  auto told = ballot_of(leading->getBallot());
  if (active_ && told < *active_) {
    // An idle leader asks no acceptor, and so is not preempted by them: it would keep candidates away for ever.
    if (auto stale = caf::actor_cast<leader_actor>(current_sender())) {
      builder<schema::HigherBallot> higher;
      write(*active_, higher->initBallot());
      send(stale, higher.finish());
    }
    return;
  }
  catch_up_.told_decided_below(leading->getDecidedBelow());
  full_.told(leading->getFull(), clock().now());
  if (auto time = leading->getClusterTime(); time.getAtLeast() > 0)
    log_clock_.told(time.getAtLeast(), time.getAtMost(), clock().now());
  on_ballot(told, leading->getFreeSlot());
}

/// A new leader: all requests go to it. It has proposals below `free_slot`. What an earlier leader had behind may be lost.
void replica::on_ballot(ballot active, slot_number free_slot) {
  if ((active_ && active <= *active_) || active.round > max_round)
    return;
  active_ = active;
  proposer_.restart(std::max(slot_out(), free_slot));
  resend_requests();
}

} // namespace synod
