#include "synod/actors/library/roles/blocking_jobs.hpp"

#include "synod/actors/library/roles/role.hpp"
#include "synod/actors/role/error_text.hpp"

namespace synod {

namespace {

class job_runner : public caf::event_based_actor {
public:
  using event_based_actor::event_based_actor;

  caf::behavior make_behavior() override {
    return {[](const io_completed& posted) { posted.then(posted.failure); }};
  }
};

caf::error run_caught(absl::AnyInvocable<void()>& job) try {
  job();
  return caf::none;
} catch (...) {
  return runtime_failure(text_of(std::current_exception()));
}

} // namespace

std::shared_ptr<call_state> blocking_jobs::submit(absl::AnyInvocable<void()> job) {
  role_->check_thread("run_blocking()");
  if (role_->has_stopped())
    return failed_call(std::make_exception_ptr(stopped{"the role has stopped"}));
  if (unfinished_.size() >= basic_role::max_blocking_jobs)
    return failed_call(std::make_exception_ptr(not_performed{"the role has too many unfinished blocking jobs"}));
  unfinished_.emplace_back().job = std::move(job);
  if (unfinished_.size() == 1)
    role_->when_started([this] { start_first(); });
  return unfinished_.back().call.state;
}

/// The completion holds the role's handle, so the role's members outlive the job.
void blocking_jobs::start_first() {
  auto& self = role_->self();
  auto work = [job = std::make_shared<absl::AnyInvocable<void()>>(std::move(unfinished_.front().job))] {
    return run_caught(*job);
  };
  const disk::completion done{caf::actor_cast<caf::actor>(&self), [this](const caf::error& failure) { on_finished(failure); }};
  if (!environment_->has_threads())
    return environment_->files().submit(disk::lane::background, work, done);
  if (!thread_)
    thread_ = self.spawn<job_runner, caf::detached>();
  post_to(thread_.address(), [work, done] { done.notify(work()); });
}

void blocking_jobs::on_finished(const caf::error& failure) {
  auto& call = *unfinished_.front().call.state;
  failure ? call.fail(std::make_exception_ptr(error{text_of(failure)})) : call.succeed({});
  unfinished_.pop_front();
  if (!unfinished_.empty() && !role_->has_stopped())
    start_first();
}

void blocking_jobs::stop() {
  unfinished_.clear();
  caf::anon_send_exit(std::exchange(thread_, nullptr), caf::exit_reason::user_shutdown);
}

} // namespace synod
