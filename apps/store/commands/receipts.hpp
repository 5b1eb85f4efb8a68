// The commands with which gateways pop elements and settle their receipts. `for_gateways` describes their arguments.
#pragma once

#include "synod/apps/store/state/machine.hpp"

namespace synod::redis {

/// Returns the number with which a gateway confirms this receipt.
int64_t checksum_of(const machine& m, const receipt& held);

/// These two functions require version 4 of the store.
void pop_with_receipt(machine& m, arguments args, reply result);
void recover_pop(machine& m, arguments args, reply result);

void settle_receipts(machine& m, arguments args, reply result);

/// Throws the `refusal` for a session whose receipts are at their bounds.
[[noreturn]] void refuse_receipt();

} // namespace synod::redis
