#include "synod/apps/library/singleton_threads.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/running/loop_activity.hpp"

#include <system_error>

namespace synod {

std::shared_ptr<singleton_threads> singleton_threads::start(std::shared_ptr<call_backend> backend,
                                                            singleton_election::options terms,
                                                            call_backend::singleton_function run,
                                                            std::shared_ptr<spdlog::logger> log) {
  auto self = std::make_shared<singleton_threads>(std::move(terms), std::move(log));
  self->elector_ = std::thread{[self, backend = std::move(backend), run = std::move(run)] { self->elect(self, *backend, run); }};
  return self;
}

singleton_threads::~singleton_threads() {
  if (elector_.joinable()) // No caller has waited, so the thread itself has held the last reference.
    elector_.detach();
}

void singleton_threads::elect(const std::shared_ptr<singleton_threads>& self, call_backend& backend,
                              const call_backend::singleton_function& run) {
  std::jthread worker;
  std::shared_ptr<call_state> call;
  std::optional<std::chrono::steady_clock::time_point> release_by;
  for (std::unique_lock guard{mutex_};; changed_.wait_for(guard, election_.tick_interval())) {
    if (call && call->is_ready())
      if (auto problem = election_.on_outcome(*std::exchange(call, nullptr)))
        log_->error("singleton {}: {}", name_, *problem);
    if (auto held = election_.current(); held && worker_id_ == std::thread::id{}) {
      worker = std::jthread{[this, held, &run] { work(*held, run); }};
      worker_id_ = worker.get_id();
    }
    if (is_stopping_ && !election_.current() && !release_by)
      release_by = std::chrono::steady_clock::now() + singleton_election::release_time;
    if (election_.has_stopped() || (release_by && std::chrono::steady_clock::now() >= *release_by)) {
      has_ended_ = true;
      return changed_.notify_all();
    }
    auto wall_clock = std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds{1};
    if (auto request = election_.next_call(wall_clock)) {
      call = backend.submit(std::move(*request));
      call->then([self] { self->changed_.notify_all(); }); // A missed notification only costs one tick.
    }
  }
}

void singleton_threads::work(tenure& held, const call_backend::singleton_function& run) {
  {
    std::lock_guard guard{mutex_}; // Waits until `worker_id_` is set.
    log_->info("singleton {} is active on this node: token={}", name_, held.fencing_token());
  }
  set_tenure_of_thread(&held);
  try {
    run(held);
  } catch (...) {
    log_->warn("singleton {} has thrown: {}", name_, text_of(std::current_exception()));
  }
  set_tenure_of_thread(nullptr);
  log_->info("singleton {} is no longer active on this node: token={}", name_, held.fencing_token());
  std::lock_guard guard{mutex_};
  election_.on_finished();
  worker_id_ = {};
  changed_.notify_all();
}

bool singleton_threads::is_active() {
  std::lock_guard guard{mutex_};
  auto held = election_.current();
  return held && held->is_held();
}

void singleton_threads::stop(std::chrono::nanoseconds limit) {
  if (::getpid() != process_id_) // After `fork`, the threads belong to the parent.
    return;
  {
    std::unique_lock guard{mutex_};
    is_stopping_ = true;
    election_.stop();
    changed_.notify_all();
    if (limit == limit.zero() || loop_activity::current || worker_id_ == std::this_thread::get_id()
        || !changed_.wait_for(guard, limit, [this] { return has_ended_; }))
      return;
  }
  if (std::lock_guard guard{join_mutex_}; elector_.joinable() && elector_.get_id() != std::this_thread::get_id())
    elector_.join();
}

running_singleton& running_singleton::operator=(running_singleton&& other) noexcept {
  if (this != &other) {
    stop();
    threads_ = std::move(other.threads_);
  }
  return *this;
}

bool running_singleton::is_active() const {
  return threads_ && threads_->is_active();
}

void running_singleton::stop() {
  if (threads_)
    threads_->stop(no_timeout);
}

} // namespace synod
