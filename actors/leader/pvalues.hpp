// Functions that build a leader's pvalues. A pvalue also reports to acceptors that all slots below `decided_below` are decided.
#pragma once

#include "synod/messages/roles.hpp"

namespace synod {

/// Returns a pvalue with an empty batch, to fill a hole. `configuration` is the number of the slot's configuration.
message<schema::Pvalue> no_op(ballot under, slot_number slot, slot_number decided_below, uint64_t configuration);

/// Returns the proposal with the ballot `under`. A proposal that already has this ballot is returned unchanged.
message<schema::Pvalue> under_ballot(ballot under, const message<schema::Pvalue>& proposal, slot_number decided_below);

} // namespace synod
