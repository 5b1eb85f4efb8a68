#include "synod/apps/library/roles/role_lifecycle.hpp"

#include "synod/messages/roles.hpp"

namespace synod {

void role_lifecycle::start() {
  thread_ = std::this_thread::get_id();
  has_started_ = true;
  for (auto& work : std::exchange(waiting_, {}))
    work();
}

void role_lifecycle::stop() {
  self_ = nullptr;
  waiting_.clear();
}

void role_lifecycle::when_started(std::function<void()> work) {
  if (has_stopped())
    return;
  if (has_started_ && !self_->getf(caf::abstract_actor::is_shutting_down_flag))
    work();
  else
    waiting_.push_back(std::move(work));
}

void role_lifecycle::check_thread(const char* what) const {
  if (thread_.load() != std::this_thread::get_id())
    throw std::logic_error{std::string{what}
                           + " was used outside the handlers of its role; let a blocking job return its result"};
}

void post_to(const caf::actor_addr& role, std::function<void()> work) {
  if (auto to = caf::actor_cast<caf::actor>(role))
    caf::anon_send(to, io_completed{[work = std::move(work)](const caf::error&) { work(); }, {}});
}

} // namespace synod
