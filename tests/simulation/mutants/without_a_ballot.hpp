// The mutant forgets-ballot, which the simulator's unit tests also use.
#pragma once

#include "synod/actors/acceptor/acceptor_role.hpp"

namespace synod::test {

/// Spawns an acceptor that recovers its accepted pvalues but not its ballot.
inline caf::expected<caf::actor> without_a_ballot(const role_context& context) {
  auto before = acceptor_memory(context);
  if (!before)
    return before.error();
  before->promised = {};
  return caf::actor_cast<caf::actor>(
    context.environment->system().spawn<acceptor>(std::move(*before), acceptor_options(context), context.environment));
}

} // namespace synod::test
