#include "synod/apps/library/call_queue.hpp"

#include "synod/apps/library/callers.hpp"
#include "synod/apps/library/singleton_threads.hpp"

namespace synod {

namespace {

using steady_time = std::chrono::steady_clock::time_point;

constexpr size_t word_overhead_bytes = 32; // Also keeps the words of a call below `operation::max_texts`.

client::options options_of_client(const cluster& config, node_id local_node) {
  return {local_node,
          {.replica_timeout = config.times().client_patience(),
           .lifetime = config.options_of("replica").duration("session-lifetime"),
           .takes_packed = true}};
}

} // namespace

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
  std::vector others{elections_->use(spawn_cluster_caller(environment, of_elections, elections_))};
  if (local_node != 0)
    others.push_back(local_reads()->attach_local(environment, config, local_node));
  return use(spawn_cluster_caller(environment, options, shared_from_this(), std::move(others)));
}

caf::actor call_queue::attach_local(const environment_ptr& environment, const cluster& config, node_id local_node) {
  if (!is_local_.exchange(true)) // The first start precedes every other use.
    group_ = config.group;
  return use(spawn_local_caller(environment, options_of_client(config, local_node), shared_from_this()));
}

std::shared_ptr<call_queue> call_queue::local_reads() {
  std::lock_guard guard{mutex_};
  if (!local_reads_)
    local_reads_ = std::make_shared<call_queue>(options_, log_);
  return local_reads_;
}

caf::actor call_queue::use(caf::actor caller) {
  std::lock_guard guard{mutex_};
  return actor_ = std::move(caller);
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
