#include "synod/actors/transport/loop_scheduler.hpp"

#include "synod/actors/role/running/crash_report.hpp"

#include <spdlog/fmt/fmt.h>

#include <fcntl.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <stdexcept>
#include <tuple>
#include <utility>

namespace synod {

namespace {

thread_local const loop_scheduler* loop_of_this_thread = nullptr;

void require(int failure) {
  if (failure != 0)
    throw std::runtime_error{std::string{"cannot create the event loop: "} + uv_strerror(failure)};
}

/// The first libuv loop of a process opens one descriptor and then a signal pipe, and aborts if the pipe fails. Returns 0 if
/// three descriptors are available, or a libuv error code.
int probe_loop_descriptors() {
  int loop = ::eventfd(0, EFD_CLOEXEC), pipe[2] = {-1, -1};
  auto failure = loop < 0 || ::pipe2(pipe, O_CLOEXEC) != 0 ? uv_translate_sys_error(errno) : 0;
  for (auto descriptor : {loop, pipe[0], pipe[1]})
    if (descriptor >= 0)
      ::close(descriptor);
  return failure;
}

/// Resets the counter of an eventfd or a timerfd.
void drain_counter(int descriptor) {
  uint64_t times = 0;
  std::ignore = ::read(descriptor, &times, sizeof times);
}

/// Passes an actor of another system, such as that of the embedding program, to its own scheduler. Returns whether it did.
bool send_home(caf::resumable* actor, const caf::actor_system& here) {
  if (actor->subtype() != caf::resumable::scheduled_actor)
    return false;
  auto& home = static_cast<caf::scheduled_actor*>(actor)->home_system();
  if (&home != &here)
    home.scheduler().enqueue(actor);
  return &home != &here;
}

} // namespace

/// CAF's execution context for the actors in the loop.
class loop_scheduler::loop_unit : public caf::execution_unit {
public:
  explicit loop_unit(loop_scheduler& of) : execution_unit{&of.system()}, ready_{of.ready_} {}

  /// Called when the running actor sends a message to an idle actor.
  void exec_later(caf::resumable* actor) override {
    if (!send_home(actor, system()))
      ready_.push_back(actor);
  }

private:
  std::vector<caf::resumable*>& ready_;
};

loop_scheduler::loop_scheduler(caf::actor_system& system)
  : abstract_coordinator{system},
    clock_{[this] { return in_loop(); }, [this] { queue_and_wake([] {}); }, [this](auto when) { wake_at(when); }},
    unit_{std::make_unique<loop_unit>(*this)} {
  require(probe_loop_descriptors());
  require(uv_loop_init(&loop_));
  require(uv_loop_configure(&loop_, UV_METRICS_IDLE_TIME));
  // With a uv_async_t, the loop spins until the waking thread continues. That thread may be waiting for the same CPU.
  arrival_fd_ = ::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
  poll_readable(arrival_, arrival_fd_, [](uv_poll_t* poll, int, int) {
    auto& self = *static_cast<loop_scheduler*>(poll->data);
    drain_counter(self.arrival_fd_);
    self.take_arrived();
  });
  alarm_fd_ = ::timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
  poll_readable(alarm_, alarm_fd_, [](uv_poll_t* poll, int, int) {
    auto& self = *static_cast<loop_scheduler*>(poll->data);
    drain_counter(self.alarm_fd_); // Reads nothing if the timer was set again in the meantime.
    self.run_timers();
  });
}

/// Must run in the loop's thread, because closing an io_uring interrupts a blocking call of the thread that created it.
void loop_scheduler::make_ring() {
  ring_ = std::make_unique<disk_ring>();
  if (!ring_->problem())
    poll_readable(ring_poll_, ring_->descriptor(),
                  [](uv_poll_t* poll, int, int) { static_cast<loop_scheduler*>(poll->data)->ring_->reap_completions(); });
}

void loop_scheduler::poll_readable(uv_poll_t& handle, int descriptor, uv_poll_cb then) {
  require(descriptor < 0 ? uv_translate_sys_error(errno) : uv_poll_init(&loop_, &handle, descriptor));
  handle.data = this;
  require(uv_poll_start(&handle, UV_READABLE, then));
}

loop_scheduler::~loop_scheduler() {
  uv_close(reinterpret_cast<uv_handle_t*>(&arrival_), nullptr);
  uv_close(reinterpret_cast<uv_handle_t*>(&alarm_), nullptr);
  uv_run(&loop_, UV_RUN_DEFAULT); // Completes the closes.
  uv_loop_close(&loop_);
  ::close(arrival_fd_);
  ::close(alarm_fd_);
}

void loop_scheduler::start() {
  activity_.warn = [this](const std::string& warning) { warn(warning); };
  watchdog_ = std::make_shared<watchdog>();
  blocked_loop_check_.emplace(watchdog_, activity_);
  thread_ = std::thread{[this] {
    ::pthread_setname_np(::pthread_self(), "synod.loop");
    run();
  }};
  abstract_coordinator::start();
}

/// Releases the remaining actors without resuming them. Detached actors that are stopping may still send down messages.
void loop_scheduler::stop() {
  stop_actors();
  post(loop_task{[this] { ended_ = true; }});
  thread_.join();
  blocked_loop_check_.reset();
  clock_.stop();
  auto left = std::exchange(ready_, {});
  // Destroyed outside the lock: a task may hold the last reference to an actor, whose down messages need the lock.
  std::vector<loop_task> dropped;
  {
    std::lock_guard guard{mutex_};
    left.insert(left.end(), arrived_.begin(), arrived_.end());
    arrived_.clear();
    dropped.swap(posted_);
  }
  dropped.clear();
  for (auto* remaining : left)
    cleanup_and_release(remaining);
}

void loop_scheduler::run() {
  loop_of_this_thread = this;
  loop_activity::current = &activity_;
  const signal_stack for_crashes;
  sigset_t broken_pipe; // A write to a closed socket then returns EPIPE.
  sigemptyset(&broken_pipe);
  sigaddset(&broken_pipe, SIGPIPE);
  pthread_sigmask(SIG_BLOCK, &broken_pipe, nullptr);
  make_ring();
  auto busy_ns = [this] { return static_cast<int64_t>(uv_hrtime() - uv_metrics_idle_time(&loop_)); };
  for (auto before = busy_ns(); !ended_;) {
    uv_run(&loop_, ready_.empty() ? UV_RUN_ONCE : UV_RUN_NOWAIT);
    for (auto& handler : handlers_)
      handler->on_polled();
    int turns = 0;
    do {
      resume_actors();
      for (auto& handler : handlers_)
        handler->on_turn_end();
    } while (++turns < max_turns && is_next_turn_short());
    auto after = busy_ns();
    pauses_.add(std::chrono::nanoseconds{after - std::exchange(before, after)});
  }
  end();
}

void loop_scheduler::end() {
  uv_unref(reinterpret_cast<uv_handle_t*>(&arrival_));
  uv_unref(reinterpret_cast<uv_handle_t*>(&alarm_));
  if (!ring_->problem())
    uv_unref(reinterpret_cast<uv_handle_t*>(&ring_poll_));
  do { // Waits until the handles of all handlers are closed. New handlers may still be added here.
    for (auto& handler : std::vector{handlers_})
      handler->on_loop_end();
    uv_run(&loop_, UV_RUN_ONCE);
  } while (uv_loop_alive(&loop_) != 0);
  uv_poll_stop(&arrival_); // From here on no handler can be added.
  ring_->finish();         // The disks wait for their writes in flight.
  if (!ring_->problem()) {
    uv_close(reinterpret_cast<uv_handle_t*>(&ring_poll_), nullptr);
    uv_run(&loop_, UV_RUN_DEFAULT); // Completes the close.
  }
  ring_.reset();
}

bool loop_scheduler::in_loop() const {
  return loop_of_this_thread == this;
}

caf::execution_unit& loop_scheduler::unit() {
  return *unit_;
}

void loop_scheduler::remove_handler(const loop_handler& handler) {
  std::erase_if(handlers_, [&](auto& other) { return other.get() == &handler; });
}

/// Resumes each ready actor once.
void loop_scheduler::resume_actors() {
  is_overloaded_ = false;
  running_.swap(ready_);
  for (auto* resumable : running_)
    switch (resumable->resume(unit_.get(), max_throughput_)) {
      case caf::resumable::resume_later:
        is_overloaded_ = true;
        ready_.push_back(resumable);
        break;
      case caf::resumable::awaiting_message:
      case caf::resumable::done:
        caf::intrusive_ptr_release(resumable);
        break;
      case caf::resumable::shutdown_execution_unit:
        break;
    }
  running_.clear();
}

// -- other threads ------------------------------------------------------------

void loop_scheduler::enqueue(caf::resumable* actor) {
  if (send_home(actor, system()))
    return;
  if (in_loop())
    ready_.push_back(actor);
  else
    queue_and_wake([&] { arrived_.push_back(actor); });
}

void loop_scheduler::post(loop_task task) {
  queue_and_wake([&] { posted_.push_back(std::move(task)); });
}

void loop_scheduler::on_warning(std::function<void(const std::string&)> sink) {
  std::lock_guard guard{mutex_};
  warning_sink_ = std::move(sink);
}

void loop_scheduler::warn(const std::string& warning) {
  std::unique_lock guard{mutex_};
  auto sink = warning_sink_;
  guard.unlock();
  if (sink)
    sink(warning);
}

/// Runs `add` under the lock, and wakes the loop unless a wake-up is pending.
template <class Add>
void loop_scheduler::queue_and_wake(Add add) {
  {
    std::lock_guard guard{mutex_};
    add();
    if (std::exchange(is_wake_pending_, true))
      return;
  }
  uint64_t once = 1;
  std::ignore = ::write(arrival_fd_, &once, sizeof once);
}

void loop_scheduler::take_arrived() {
  std::vector<loop_task> posted;
  {
    std::lock_guard guard{mutex_};
    is_wake_pending_ = false;
    ready_.insert(ready_.end(), arrived_.begin(), arrived_.end());
    arrived_.clear();
    posted.swap(posted_);
  }
  for (auto& task : posted)
    task();
  run_timers();
}

// -- time -----------------------------------------------------------------------

void loop_scheduler::run_timers() {
  auto freeze = std::chrono::ceil<std::chrono::milliseconds>(clock_.advance());
  if (freeze.count() == 0)
    return;
  auto* blocker = activity_.blocker.exchange(nullptr);
  if (freeze > max_quiet_freeze_.load())
    warn(fmt::format(
      "this process was paused or overloaded for {} ms, which can cause elections; check the host's load and slow commands{}{}",
      freeze.count(), blocker ? "; running_role=" : "", blocker ? blocker : ""));
}

/// Replaces the previous deadline. Uses a relative time, because the actor clock and the timerfd may have different epochs.
void loop_scheduler::wake_at(caf::actor_clock::time_point when) {
  auto left = std::max<caf::actor_clock::duration_type>(when - clock_.now(), std::chrono::nanoseconds{1}); // 0 would disarm it.
  auto seconds = std::chrono::floor<std::chrono::seconds>(left);
  itimerspec at{};
  at.it_value.tv_sec = seconds.count();
  at.it_value.tv_nsec = std::chrono::nanoseconds{left - seconds}.count();
  ::timerfd_settime(alarm_fd_, 0, &at, nullptr);
}

} // namespace synod
