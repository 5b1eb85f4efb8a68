// Part of class replica: long work, which takes several turns of the event loop.
#include "synod/actors/replica/replica.hpp"
#include "synod/actors/role/simulator_hooks.hpp"

namespace synod {

/// Continues after the other actors and the sockets have had their turn. A plain message could be handled before those.
void replica::yield(std::chrono::nanoseconds pause) {
  if (resumes_at_)
    return;
  resumes_at_ = clock().now() + pause;
  delayed_send(this, pause, wake_atom_v);
}

/// After a very long command, the other actors first get a sixteenth of its counted work. Each message of their exchanges
/// would otherwise wait for a further long command, and the node would conclude that no majority answers.
void replica::resume_work() {
  constexpr uint64_t long_work = 8 * state_machine::work_per_turn;
  constexpr uint64_t max_work = 1'000'000'000; // A user's state machine may count too much.
  resumes_at_.reset();
  if (auto work = execution_->take_excess_work(); work >= long_work) {
    mark_rare<"replica: pauses after a long command">();
    return yield(std::chrono::nanoseconds{std::min(work, max_work) / 16});
  }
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
