// Part of class execution: the commands of messages/reserved_commands.hpp.
#include "synod/actors/replica/state/execution.hpp"

namespace synod {

namespace {

bool is_fenced(arguments command) {
  return command[0] == reserved::fenced && command.size() > reserved::fence_words;
}

} // namespace

/// Also runs in a batch that is marked as failed. Without its tenure, a singleton's later commands would be refused.
void execution::apply_reserved(arguments command, reply result) {
  if (!is_fenced(command))
    return state_.singletons.apply(command, result);
  if (!passes_fence(command))
    return refuse(result, reserved::stale_error, error_kind::STALE);
  apply_to_machine(command.subspan(reserved::fence_words), result);
}

void execution::answer_reserved(arguments command, reply result, query_mode mode) const {
  if (command[0] == reserved::at) {
    result.array(2);
    result.element(0).bulk(to_string(state_.notifications.end(slot_out())));
    command = command.subspan(1);
    result = result.element(1);
  }
  if (command.empty())
    return;
  if (!reserved::includes(command))
    return query_machine(command, result, mode);
  if (!is_fenced(command)) {
    state_.singletons.query(command, result);
    return result.mark_error(error_kind::FAILED);
  }
  if (!passes_fence(command))
    return refuse(result, reserved::stale_error, error_kind::STALE);
  query_machine(command.subspan(reserved::fence_words), result, mode);
}

bool execution::passes_fence(arguments command) const {
  return state_.singletons.is_current(command[1], command[2]);
}

} // namespace synod
