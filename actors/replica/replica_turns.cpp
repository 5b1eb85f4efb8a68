// Part of class replica: long work, which takes several turns of the event loop.
#include "synod/actors/replica/replica.hpp"

namespace synod {

/// Continues after the other actors and the sockets have had their turn. A plain message could be handled before those.
void replica::yield() {
  constexpr std::chrono::microseconds pause{1};
  if (resumes_at_)
    return;
  resumes_at_ = clock().now() + pause;
  delayed_send(this, pause, wake_atom_v);
}

void replica::resume_work() {
  resumes_at_.reset();
  execution_->begin_turn();
  serve_reads();
  serve_all_held();
  serve_subscribers();
  take_snapshot();
  perform_decided();
  resume_learning();
  step_in_background();
}

void replica::step_in_background() {
  if (!resumes_at_ && execution_->state().machine->background_step())
    yield();
}

} // namespace synod
