// The forged messages that an interceptor can send in the simulator.
#pragma once

namespace synod {
class paxos_message;
struct ballot;
} // namespace synod

namespace synod::simulation {

// Each function returns a changed message for `basic_interceptor::pass`, and needs synod/role.hpp. It throws `std::logic_error`
// on a real node, and for a message of another kind.

/// Returns a p1b that reports no accepted pvalue. A new leader may then propose another value for a chosen slot (C2).
paxos_message without_pvalues(const paxos_message& p1b);

/// Returns the p2b that votes for a p2a from `on_receive`, although the acceptor has not accepted it (A3).
paxos_message vote_for(const paxos_message& p2a);

/// Returns any message under another ballot.
paxos_message with_ballot(const paxos_message& original, const ballot& under);

} // namespace synod::simulation
