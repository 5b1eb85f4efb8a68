#include "synod/apps/library/callers.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/library/numbered_queue.hpp"
#include "synod/apps/library/replies.hpp"

#include <map>

namespace synod {

namespace {

using steady_time = std::chrono::steady_clock::time_point;
using pending_call = call_queue::pending_call;
using queued_call = call_queue::queued_call;

constexpr size_t max_spare_calls = 4096; // The memory for more calls is freed after a burst.

bool is_stale(const pending_call& call) {
  return call.fence && !call.fence->is_held();
}
bool has_expired(const pending_call& call, steady_time now) {
  return call.deadline <= now || is_stale(call);
}
steady_time next_check(const pending_call& call, steady_time now) {
  return call.fence ? std::min(call.deadline, now + tenure_poll_interval) : call.deadline;
}

/// Takes the calls of a queue, and keeps the commands among them until their reply or their deadline.
class caller : public client {
public:
  caller(caf::actor_config& config, environment_ptr host, options opts, std::shared_ptr<call_queue> queue)
    : client{config, std::move(host), opts}, queue_{std::move(queue)} {}

  const char* name() const override { return "client callback"; }

  void on_exit() override {
    for (auto& [wanted, call] : queue_->detach(this))
      fail_call(call, queue_->stop_error());
    client::on_exit(); // Fails the reads and writes.
    queue_ = nullptr;
  }

protected:
  virtual void start(queued_call& taken, steady_time now) = 0;

  void on_wake() override { start_all(queue_->take(std::move(spare_))); }

  void start_all(std::vector<queued_call> calls) {
    auto now = clock().now();
    for (auto& taken : calls)
      start(taken, now);
    calls.clear();
    if (calls.capacity() <= max_spare_calls)
      spare_ = std::move(calls);
    flush();
  }

  void send_command(std::vector<std::string> words, pending_call&& call, steady_time now) {
    if (has_expired(call, now) || !call.state->claim())
      return fail_call(call, expiry_error(call, true));
    auto number = submit(words, !call.is_write, now);
    if (!number)
      return refuse(call, "too many calls are in flight");
    expire_at(next_check(call, now));
    running_.push(*number, std::move(call));
  }

  /// A waiting node may get another id when it enters its cluster. The node announces its own roles first.
  void note_own_node(const peer& change) {
    if (!std::exchange(has_peers_, true) && local_node() != 0)
      set_local_node(change.node);
  }

  void fail(ticket origin, session_failure failure, std::string_view why) override {
    auto is_stop = is_exiting() && failure != session_failure::session_lost;
    if (auto found = running_.take(origin.connection))
      fail_call(*found, is_stop ? queue_->stop_error() : exception_of(error_of(failure, why)));
  }

  void expire(steady_time now) override {
    std::vector<uint64_t> expired;
    auto earliest = steady_time::max();
    running_.for_each([&](uint64_t number, const pending_call& call) {
      if (has_expired(call, now))
        expired.push_back(number);
      else
        earliest = std::min(earliest, next_check(call, now));
    });
    auto withdrawn = withdraw(expired);
    for (auto number : expired) {
      auto& call = *running_.find(number);
      if (std::ranges::binary_search(withdrawn, number)) {
        fail_call(call, expiry_error(call, true));
        running_.take(number);
      } else {
        run_callback([&] { call.state->fail(expiry_error(call, false)); });
        call.deadline = steady_time::max();
        call.fence = nullptr;
      }
    }
    expire_at(earliest);
  }

  /// Frees the call's share of the limits first, because its callback may make the next call.
  void complete(const pending_call& call, const auto& set_outcome) {
    queue_->release(call.bytes);
    run_callback(set_outcome);
  }

  void fail_call(const pending_call& call, const std::exception_ptr& why) {
    complete(call, [&] { call.state->fail(why); });
  }

  void refuse(const pending_call& call, const char* why) { fail_call(call, std::make_exception_ptr(not_performed{why})); }

  std::shared_ptr<call_queue> queue_;
  numbered_queue<pending_call> running_; // by the number of the ticket

private:
  static std::exception_ptr expiry_error(const pending_call& call, bool is_withdrawn) {
    if (is_stale(call) && is_withdrawn)
      return std::make_exception_ptr(stale_token{"the tenure has ended"});
    if (is_stale(call))
      return std::make_exception_ptr(outcome_unknown{"the tenure has ended; the command may still be performed"});
    if (is_withdrawn && call.is_write)
      return std::make_exception_ptr(not_performed{call.state->error_prefix() + unsent_timeout_text});
    if (!call.is_write)
      return std::make_exception_ptr(outcome_unknown{
        call.state->error_prefix() + "the call has timed out, because the replica is busy or no majority answers"});
    return exception_of(caf::sec::request_timeout, call.state->error_prefix());
  }

  /// An exception of the program must not interrupt the session.
  void run_callback(const auto& set_outcome) try { set_outcome(); } catch (...) {
    queue_->log().error("the callback of a call has thrown: {}", text_of(std::current_exception()));
  }

  std::vector<queued_call> spare_; // empty
  bool has_peers_ = false;
};

class cluster_caller final : public caller {
public:
  cluster_caller(caf::actor_config& config, environment_ptr host, options opts, std::shared_ptr<call_queue> queue,
                 std::vector<caf::actor> others)
    : caller{config, std::move(host), opts, std::move(queue)}, others_{std::move(others)} {}

  behavior_type make_behavior() override {
    auto handlers = client::make_behavior();
    set_exit_handler([this](caf::exit_msg& exit_message) {
      if (exit_message.reason)
        quit(exit_message.reason);
      else
        drain();
    });
    return handlers;
  }

  void on_exit() override {
    for (auto& other : std::exchange(others_, {}))
      caf::anon_send_exit(other, caf::exit_reason::user_shutdown);
    for (auto& [number, call] : std::exchange(subscribing_, {}))
      fail_call(call, queue_->stop_error());
    caller::on_exit();
  }

private:
  void on_peer(const peer& change) override {
    note_own_node(change);
    for (auto& other : others_)
      caf::anon_send(other, change);
    client::on_peer(change);
  }

  void start(queued_call& taken, steady_time now) override {
    auto& [wanted, call] = taken;
    if (wanted.what == call_request::kind::subscribe)
      start_subscribe(wanted, std::move(call));
    else
      send_command(std::move(wanted.words), std::move(call), now);
  }

  void start_subscribe(const call_request& wanted, pending_call call) {
    auto finish = [this, number = ++subscribes_](auto outcome) {
      if (auto found = subscribing_.extract(number))
        complete(found.mapped(), [&] { outcome(*found.mapped().state); });
    };
    request(caf::actor_cast<session_actor>(this), caf::infinite, subscribe_atom_v, subscribe_of(wanted))
      .then(
        [finish](const message<schema::Notifications>& reply) {
          finish([&](call_state& state) { complete_subscribe(state, *reply); });
        },
        [finish](const caf::error& why) { finish([&](call_state& state) { state.fail(exception_of(why)); }); });
    subscribing_.emplace(subscribes_, std::move(call));
  }

  void deliver(ticket origin, schema::Reply::Reader reply) override {
    if (auto found = running_.take(origin.connection))
      complete(*found, [&] { found->state->succeed(value_of(reply)); });
    quit_if_drained();
  }

  void expire(steady_time now) override {
    caller::expire(now);
    expire_at(drained_at_);
    quit_if_drained();
  }

  void drain() {
    drained_at_ = clock().now() + call_queue::drain_time;
    start_all(queue_->detach(this));
    expire_at(drained_at_);
    quit_if_drained();
  }

  void quit_if_drained() {
    if (drained_at_ != steady_time::max() && (session().waiting() == 0 || clock().now() >= drained_at_))
      quit(caf::exit_reason::user_shutdown);
  }

  std::vector<caf::actor> others_; // further callers of the node
  std::map<uint64_t, pending_call> subscribing_;
  uint64_t subscribes_ = 0;
  steady_time drained_at_ = steady_time::max(); // the end of the wait, once a stop was requested
};

/// Uses only the replica of its node, and sends a read only while that replica has a proof of its age.
class local_caller final : public caller {
public:
  local_caller(caf::actor_config& config, const environment_ptr& host, options opts, std::shared_ptr<call_queue> queue)
    : caller{config, host, opts, std::move(queue)}, host_{*host} {}

  void on_exit() override {
    for (auto& [slot_out, early] : std::exchange(early_, {}))
      fail_call(early.second, queue_->stop_error());
    replica_ = nullptr;
    caller::on_exit();
  }

private:
  static constexpr local_proof no_replica{.refusal = "this node has no replica, or waits for its cluster"};

  void on_peer(const peer& change) override {
    note_own_node(change);
    auto replica = change.as<replica_actor>();
    if (!replica || replica->node != local_node())
      return;
    on_local_proof(no_replica);
    replica_ = replica->handle;
    ask_for_proof();
    client::on_peer(change);
  }

  void ask_for_proof() {
    if (replica_)
      send(replica_, read_locally{early_.empty() ? 0 : early_.begin()->first});
  }

  void on_local_proof(const local_proof& proof) override {
    auto has_advanced = std::exchange(proof_, proof).slot_out < proof.slot_out;
    if (proof.refusal)
      refuse_running();
    std::vector<queued_call> due;
    while (!early_.empty() && (proof.refusal || early_.begin()->first <= proof.slot_out))
      due.push_back(std::move(early_.extract(early_.begin()).mapped()));
    if (has_advanced && !early_.empty())
      ask_for_proof();
    if (!due.empty())
      start_all(std::move(due));
  }

  void refuse_running() {
    std::vector<uint64_t> all;
    running_.for_each([&](uint64_t number, const pending_call&) { all.push_back(number); });
    for (auto number : withdraw(all))
      if (auto found = running_.take(number))
        refuse(*found, proof_.refusal);
    flush();
  }

  void start(queued_call& taken, steady_time now) override {
    auto& [wanted, call] = taken;
    if (!std::exchange(is_used_, true))
      schedule_tick();
    if (proof_.refusal)
      return refuse(call, proof_.refusal);
    auto slot_out = wanted.after.slot;
    if (wanted.after.index > 0 && slot_out < UINT64_MAX) // A notification lies within its slot.
      ++slot_out;
    if (slot_out > proof_.slot_out) {
      expire_at(call.deadline);
      if (auto added = early_.emplace(slot_out, std::move(taken)); added == early_.begin())
        ask_for_proof();
      return;
    }
    call.proven_time = proof_.time; // A proof that arrives later may concern a later state than the one that answers this read.
    send_command(std::move(wanted.words), std::move(call), now);
  }

  /// Most programs never read locally, and need no timer.
  void schedule_tick() override {
    if (is_used_)
      client::schedule_tick();
  }

  void deliver(ticket origin, schema::Reply::Reader reply) override {
    auto found = running_.take(origin.connection);
    if (!found)
      return;
    reply_value both{.type = reply_value::kind::array, .elements = std::vector<reply_value>(2)};
    both.elements[1].integer = std::chrono::ceil<std::chrono::milliseconds>(host_.boot_clock() - found->proven_time).count();
    complete(*found, [&] {
      both.elements[0] = value_of(reply);
      found->state->succeed(std::move(both));
    });
  }

  void expire(steady_time now) override {
    caller::expire(now);
    for (auto next = early_.begin(); next != early_.end();)
      if (auto deadline = next->second.second.deadline; deadline <= now) {
        refuse(early_.extract(next++).mapped().second, "the replica of this node has not reached the position in time");
      } else {
        expire_at(deadline);
        ++next;
      }
  }

  environment& host_; // The base class keeps it alive.
  replica_actor replica_;
  local_proof proof_ = no_replica;
  std::multimap<slot_number, queued_call> early_; // reads that wait for a position, by the slot_out that they need
  bool is_used_ = false;
};

} // namespace

caf::actor spawn_cluster_caller(const environment_ptr& host, client::options options, std::shared_ptr<call_queue> queue,
                                std::vector<caf::actor> others) {
  return caf::actor_cast<caf::actor>(host->system().spawn<cluster_caller>(host, options, std::move(queue), std::move(others)));
}

caf::actor spawn_local_caller(const environment_ptr& host, client::options options, std::shared_ptr<call_queue> queue) {
  return caf::actor_cast<caf::actor>(host->system().spawn<local_caller>(host, options, std::move(queue)));
}

} // namespace synod
