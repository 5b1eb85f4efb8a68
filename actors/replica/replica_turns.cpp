// Part of class replica: long work, which takes several turns of the event loop.
#include "synod/actors/replica/replica.hpp"

namespace synod {

namespace {

constexpr uint64_t long_turn_work = 8 * state_machine::work_per_turn;
constexpr uint64_t max_counted_work = 1'000'000'000; // A user's state machine may count too much.

} // namespace

/// Continues after the other actors and the sockets have had their turn. A plain message could be handled before those.
///
/// After a very long command, the others get a sixteenth of its time. Each message of their exchanges would otherwise wait for a
/// further long command, and the node would conclude that no majority answers.
void replica::yield() {
  using std::chrono::nanoseconds;
  if (resumes_at_)
    return;
  auto work = std::min(execution_->turn_work(), max_counted_work);
  auto pause = work >= long_turn_work ? nanoseconds{work / 16} : nanoseconds{1000};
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
