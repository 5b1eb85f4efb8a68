#include "synod/apps/library/call_queue.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/library/numbered_queue.hpp"
#include "synod/apps/library/replies.hpp"
#include "synod/apps/library/singleton_threads.hpp"

#include <map>

namespace synod {

namespace {

using steady_time = std::chrono::steady_clock::time_point;

constexpr size_t word_overhead_bytes = 32; // Also keeps the words of a call below `operation::max_texts`.
constexpr size_t max_spare_calls = 4096;   // The memory for more calls is freed after a burst.

client::options options_of_client(const cluster& config, node_id local_node) {
  return {local_node,
          {.replica_timeout = config.times().client_patience(),
           .lifetime = config.options_of("replica").duration("session-lifetime"),
           .takes_packed = true}};
}

} // namespace

/// The client actor of a queue.
class call_queue::caller : public client {
public:
  caller(caf::actor_config& config, environment_ptr environment, options opts, std::shared_ptr<call_queue> queue,
         std::vector<caf::actor> others)
    : client{config, std::move(environment), opts}, queue_{std::move(queue)}, others_{std::move(others)} {}

  const char* name() const override { return "client callback"; }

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
    for (auto& [wanted, call] : queue_->detach(this))
      complete(call, [this, &state = *call.state] { state.fail(queue_->stop_error()); });
    client::on_exit(); // Fails the reads and writes.
    for (auto& [number, call] : std::exchange(subscribing_, {}))
      complete(call, [this, &state = *call.state] { state.fail(queue_->stop_error()); });
    queue_ = nullptr;
  }

protected:
  void on_peer(const peer& change) override {
    // A waiting node may get another id when it enters its cluster. The node announces its own roles first.
    if (!std::exchange(has_peers_, true) && local_node() != 0)
      set_local_node(change.node);
    for (auto& other : others_)
      caf::anon_send(other, change);
    if (adopt(change))
      client::on_peer(change);
  }
  /// Prepares the use of a role. Returns false if the client must not know it.
  virtual bool adopt(const peer&) { return true; }

  void on_wake() override { start_all(queue_->take(std::move(spare_))); }

  /// Returns why a command must not be sent, or null.
  virtual const char* admit(pending_call&) { return nullptr; }
  virtual reply_value result_of(const pending_call&, schema::Reply::Reader reply) const { return value_of(reply); }

  /// Fails all reads and unsent writes.
  void refuse_running(const char* why) {
    std::vector<uint64_t> all;
    running_.for_each([&](uint64_t number, const pending_call&) { all.push_back(number); });
    for (auto number : withdraw(all))
      if (auto found = running_.take(number))
        refuse(*found, why);
    flush();
  }

private:
  void start_all(std::vector<queued_call> calls) {
    auto now = clock().now();
    for (auto& [wanted, call] : calls)
      if (wanted.what == call_request::kind::subscribe)
        start_subscribe(wanted, std::move(call));
      else
        start_command(std::move(wanted.words), std::move(call), now);
    calls.clear();
    if (calls.capacity() <= max_spare_calls)
      spare_ = std::move(calls);
    flush();
  }

  void start_command(std::vector<std::string> words, pending_call&& call, steady_time now) {
    if (has_expired(call, now) || !call.state->claim())
      return complete(call, [&] { call.state->fail(expiry_error(call, true)); });
    if (auto* refusal = admit(call))
      return refuse(call, refusal);
    auto number = submit(words, !call.is_write, now);
    if (!number)
      return refuse(call, "too many calls are in flight");
    expire_at(next_check(call, now));
    running_.push(*number, std::move(call));
  }

  void refuse(const pending_call& call, const char* why) {
    complete(call, [&] { call.state->fail(std::make_exception_ptr(not_performed{why})); });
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
      complete(*found, [&] { found->state->succeed(result_of(*found, reply)); });
    quit_if_drained();
  }

  void fail(ticket origin, session_failure failure, std::string_view why) override {
    auto is_stop = is_exiting() && failure != session_failure::session_lost;
    if (auto found = running_.take(origin.connection))
      complete(*found, [&] { found->state->fail(is_stop ? queue_->stop_error() : exception_of(error_of(failure, why))); });
  }

  /// Frees the call's share of the limits first, because its callback may make the next call.
  void complete(const pending_call& call, const auto& set_outcome) {
    queue_->release(call.bytes);
    run_callback(set_outcome);
  }

  /// An exception of the program must not interrupt the session.
  void run_callback(const auto& set_outcome) try { set_outcome(); } catch (...) {
    queue_->log_->error("the callback of a call has thrown: {}", text_of(std::current_exception()));
  }

  static bool is_stale(const pending_call& call) { return call.fence && !call.fence->is_held(); }
  static bool has_expired(const pending_call& call, steady_time now) { return call.deadline <= now || is_stale(call); }
  static steady_time next_check(const pending_call& call, steady_time now) {
    return call.fence ? std::min(call.deadline, now + tenure_poll_interval) : call.deadline;
  }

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

  void expire(steady_time now) override {
    std::vector<uint64_t> expired;
    auto earliest = drained_at_;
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
        complete(call, [&] { call.state->fail(expiry_error(call, true)); });
        running_.take(number);
      } else {
        run_callback([&] { call.state->fail(expiry_error(call, false)); });
        call.deadline = steady_time::max();
        call.fence = nullptr;
      }
    }
    expire_at(earliest);
    quit_if_drained();
  }

  void drain() {
    drained_at_ = clock().now() + drain_time;
    start_all(queue_->detach(this));
    expire_at(drained_at_);
    quit_if_drained();
  }

  void quit_if_drained() {
    if (drained_at_ != steady_time::max() && (session().waiting() == 0 || clock().now() >= drained_at_))
      quit(caf::exit_reason::user_shutdown);
  }

  std::shared_ptr<call_queue> queue_;
  std::vector<caf::actor> others_;       // further callers of the node, which get its peers and stop with this one
  numbered_queue<pending_call> running_; // by the number of the ticket
  std::map<uint64_t, pending_call> subscribing_;
  std::vector<queued_call> spare_; // empty
  uint64_t subscribes_ = 0;
  bool has_peers_ = false;
  steady_time drained_at_ = steady_time::max(); // the end of the wait, once a stop was requested
};

/// The client actor for local reads. It has its own limits and flow control, so that no read waits for one that needs a majority.
class call_queue::local_caller : public caller {
public:
  local_caller(caf::actor_config& config, const environment_ptr& environment, options opts, std::shared_ptr<call_queue> queue,
               std::vector<caf::actor> others)
    : caller{config, environment, opts, std::move(queue), std::move(others)}, host_{*environment} {}

private:
  static constexpr local_proof no_replica{.refusal = "this node has no replica, or waits for its cluster"};

  bool adopt(const peer& change) override {
    auto replica = change.as<replica_actor>();
    if (!replica || replica->node != local_node())
      return false;
    on_local_proof(no_replica);
    if (replica->handle)
      send(replica->handle, read_locally{});
    return true;
  }

  void on_local_proof(const local_proof& proof) override {
    proof_ = proof;
    if (proof.refusal)
      refuse_running(proof.refusal);
  }

  void on_wake() override {
    if (!std::exchange(is_used_, true))
      schedule_tick();
    caller::on_wake();
  }

  /// Most programs never read locally, and need no timer.
  void schedule_tick() override {
    if (is_used_)
      caller::schedule_tick();
  }

  /// A proof that arrives later may concern a later state than the one that answers this read.
  const char* admit(pending_call& call) override {
    call.proven_time = proof_.time;
    return proof_.refusal;
  }

  reply_value result_of(const pending_call& call, schema::Reply::Reader reply) const override {
    reply_value both{.type = reply_value::kind::array, .elements = std::vector<reply_value>(2)};
    both.elements[0] = value_of(reply);
    both.elements[1].integer = std::chrono::ceil<std::chrono::milliseconds>(host_.boot_clock() - call.proven_time).count();
    return both;
  }

  environment& host_; // The base class keeps it alive.
  local_proof proof_ = no_replica;
  bool is_used_ = false;
};

caf::actor call_queue::attach(const environment_ptr& environment, const cluster& config, node_id local_node) {
  auto options = options_of_client(config, local_node);
  auto of_elections = options;
  of_elections.session.replica_timeout = std::chrono::milliseconds{250};
  of_elections.session.max_busy_time = {}; // A faster replica may confirm a renewal in time.
  options.session.max_in_flight = std::max<size_t>(1, options_.max_in_flight);
  if (!elections_) { // The first start precedes every other use.
    elections_ = std::make_shared<call_queue>(client_options{}, log_);
    group_ = config.group;
    drift_per_million_ = config.options_of("leader").number("lease-clock-drift");
  }
  is_member_.store(environment->is_member());
  std::vector others{elections_->spawn_caller<caller>(environment, of_elections)};
  if (local_node != 0)
    others.push_back(local_reads()->attach_local(environment, config, local_node));
  return spawn_caller<caller>(environment, options, std::move(others));
}

caf::actor call_queue::attach_local(const environment_ptr& environment, const cluster& config, node_id local_node) {
  if (!is_local_.exchange(true)) // The first start precedes every other use.
    group_ = config.group;
  return spawn_caller<local_caller>(environment, options_of_client(config, local_node));
}

std::shared_ptr<call_queue> call_queue::local_reads() {
  std::lock_guard guard{mutex_};
  if (!local_reads_)
    local_reads_ = std::make_shared<call_queue>(options_, log_);
  return local_reads_;
}

template <class Caller>
caf::actor call_queue::spawn_caller(const environment_ptr& environment, client::options options, std::vector<caf::actor> others) {
  auto spawned = environment->system().spawn<Caller>(environment, options, shared_from_this(), std::move(others));
  std::lock_guard guard{mutex_};
  return actor_ = caf::actor_cast<caf::actor>(spawned);
}

void call_queue::set_final_error(const std::string& text) {
  std::lock_guard guard{mutex_};
  final_error_ = text;
}

std::exception_ptr call_queue::stop_error() {
  std::lock_guard guard{mutex_};
  return final_error_.empty() ? std::make_exception_ptr(stopped{"the client's node is not running"})
                              : std::make_exception_ptr(not_performed{final_error_});
}

std::shared_ptr<call_state> call_queue::submit(call_request request) {
  auto state = std::make_shared<call_state>();
  size_t bytes = 0;
  for (auto& word : request.words)
    bytes += word.size() + word_overhead_bytes;
  auto timeout = request.timeout.value_or(options_.timeout);
  auto max_bytes = std::min(options_.max_bytes, client::session_options{}.outstanding_limit_bytes);
  std::unique_lock guard{mutex_};
  if (!actor_) {
    guard.unlock();
    state->fail(stop_error());
  } else if (calls_ >= options_.max_calls || bytes_ + bytes > max_bytes) {
    state->fail(std::make_exception_ptr(not_performed{
      fmt::format("the client is at its limit: {} of {} calls and {} of {} bytes have no reply, and this call has {} bytes",
                  calls_.load(), options_.max_calls, bytes_.load(), max_bytes, bytes)}));
  } else {
    auto deadline = timeout < no_timeout ? actor_->home_system().clock().now() + std::max(timeout, {}) : steady_time::max();
    pending_call call{state, std::move(request.fence), deadline, bytes, request.what == call_request::kind::write};
    state->set_deadline(deadline, call.is_write, group_);
    if (++calls_ == 1 && is_local_)
      state->expect_soon();
    bytes_ += bytes;
    waiting_.emplace_back(std::move(request), std::move(call));
    if (waiting_.size() == 1) // The lock keeps the actor's system alive.
      caf::anon_send(actor_, wake_atom_v);
  }
  return state;
}

std::vector<call_queue::queued_call> call_queue::take(std::vector<queued_call> spare) {
  std::lock_guard guard{mutex_};
  return std::exchange(waiting_, std::move(spare));
}

std::vector<call_queue::queued_call> call_queue::detach(const caf::abstract_actor* stopping) {
  std::lock_guard guard{mutex_};
  if (caf::actor_cast<caf::abstract_actor*>(actor_) == stopping) // A restarted node may have attached the next actor.
    actor_ = nullptr;
  return std::exchange(waiting_, {});
}

void call_queue::release(size_t bytes) {
  --calls_;
  bytes_ -= bytes;
}

running_singleton call_queue::start_singleton(std::shared_ptr<call_backend> owner, std::string name, singleton_options options,
                                              singleton_function run) {
  auto started = singleton_threads::start(
    {owner, elections_.get()}, {std::move(name), options.ttl, drift_per_million_, [this] { return is_member_.load()->load(); }},
    std::move(run), log_);
  std::lock_guard guard{mutex_};
  std::erase_if(singletons_, [](auto& earlier) { return earlier.expired(); });
  singletons_.push_back(started);
  return running_singleton{started};
}

void call_queue::stop_singletons(std::chrono::nanoseconds limit) {
  std::unique_lock guard{mutex_};
  auto all = singletons_;
  guard.unlock();
  for (auto& weak : all)
    if (auto running = weak.lock())
      running->stop(limit);
}

} // namespace synod
