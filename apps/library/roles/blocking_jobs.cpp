#include "synod/apps/library/roles/blocking_jobs.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/library/roles/role.hpp"

namespace synod {

namespace {

class job_runner : public caf::event_based_actor {
public:
  using event_based_actor::event_based_actor;

  caf::behavior make_behavior() override {
    return {[](const io_completed& posted) { posted.then(posted.failure); }};
  }
};

caf::error run_unless_dropped(const std::weak_ptr<std::move_only_function<void()>>& job) try {
  if (auto held = job.lock())
    (*held)();
  return caf::none;
} catch (...) {
  return runtime_failure(text_of(std::current_exception()));
}

/// The job may hold the last handle of a stopped role. The clock takes that handle to the loop, where the role must be destroyed.
void notify_through_clock(disk::completion done, caf::error failure) {
  auto& clock = done.role->home_system().clock();
  clock.schedule_message(
    clock.now(), caf::actor_cast<caf::strong_actor_ptr>(std::move(done.role)),
    caf::make_mailbox_element(nullptr, caf::make_message_id(), {}, io_completed{done.then, std::move(failure)}));
}

} // namespace

job_thread::~job_thread() {
  caf::anon_send_exit(runner_, caf::exit_reason::user_shutdown);
}

void job_thread::run(caf::actor_system& system, std::function<void()> work) {
  if (!runner_)
    runner_ = system.spawn<job_runner, caf::detached>();
  post_to(runner_.address(), std::move(work));
}

blocking_jobs::blocking_jobs(role_lifecycle_ptr role, const role_context& context)
  : role_{std::move(role)},
    environment_{context.environment},
    thread_{context.jobs ? context.jobs : std::make_shared<job_thread>()} {}

std::shared_ptr<call_state> blocking_jobs::submit(std::move_only_function<void()> job) {
  role_->check_thread("run_blocking()");
  if (role_->has_stopped())
    return failed_call(std::make_exception_ptr(stopped{"the role has stopped"}));
  if (unfinished_.size() >= basic_role::max_blocking_jobs)
    return refuse();
  unfinished_.emplace_back().job = std::make_shared<std::move_only_function<void()>>(std::move(job));
  if (unfinished_.size() == 1)
    role_->when_started([this] { start_first(); });
  return unfinished_.back().call.state;
}

/// The call fails in a later step, or a callback that tries again would overflow the stack.
std::shared_ptr<call_state> blocking_jobs::refuse() {
  auto call = std::make_shared<open_call>();
  auto fail = [call] {
    call->state->fail(std::make_exception_ptr(not_performed{"the role has too many unfinished blocking jobs"}));
  };
  role_->when_started([this, fail] { post_to(role_->self().address(), fail); });
  return call->state;
}

/// The completion holds the role's handle, so the role's members outlive the job.
void blocking_jobs::start_first() {
  auto& self = role_->self();
  auto work = [job = std::weak_ptr{unfinished_.front().job}] { return run_unless_dropped(job); };
  disk::completion done{caf::actor_cast<caf::actor>(&self), [this](const caf::error& failure) { on_finished(failure); }};
  if (!environment_->has_threads())
    return environment_->files().submit(disk::lane::background, work, done);
  thread_->run(self.system(), [work, held = std::make_shared<disk::completion>(std::move(done))] {
    auto failure = work();
    notify_through_clock(std::move(*held), std::move(failure));
  });
}

void blocking_jobs::on_finished(const caf::error& failure) {
  auto& call = *unfinished_.front().call.state;
  if (failure)
    call.fail(std::make_exception_ptr(error{text_of(failure)}));
  else
    call.succeed({});
  unfinished_.pop_front();
  if (!unfinished_.empty())
    role_->when_started([this] { start_first(); });
}

void blocking_jobs::stop(const std::string& role_name) {
  if (!unfinished_.empty())
    environment_->log().info("role {} stops with unfinished blocking jobs; only a running one continues; jobs={}", role_name,
                             unfinished_.size());
  unfinished_.clear();
  thread_ = nullptr;
}

} // namespace synod
