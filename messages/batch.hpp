// The value of a slot.
#pragma once

#include "synod/messages/message.hpp"
#include "synod/messages/paxos.capnp.h"

#include <algorithm>

namespace synod {

/// Maximum number of requests in a batch. A new session gets the id slot * max_requests + the index of its request.
constexpr uint64_t max_requests = 65536;

/// The largest request that a replica accepts, and the largest pvalue that a leader accepts. The margins ensure that the
/// enclosing messages, up to a p1b, stay below `message_limit_bytes`.
constexpr size_t request_limit_bytes = message_limit_bytes - (4u << 20);
constexpr size_t pvalue_limit_bytes = message_limit_bytes - (2u << 20);

/// Limits a time from another host, in milliseconds since 1970, so that computing with it cannot overflow. The limit is after the
/// year 10000.
constexpr int64_t bounded_time(int64_t ms) {
  return std::clamp<int64_t>(ms, 0, int64_t{1} << 48);
}

/// Returns a hash of the value that is independent of its layout in the message. Different values may collide.
uint64_t fingerprint(schema::Batch::Reader value);

/// Returns whether two values are equal, regardless of their layout.
bool same_value(schema::Batch::Reader a, schema::Batch::Reader b);

/// Returns whether the batch opens a session or has commands.
bool has_client_requests(schema::Batch::Reader value);
/// Returns whether the batch has a new configuration and nothing else.
bool is_membership_change(schema::Batch::Reader value);

/// Copies a request from a batch into a separate message.
message<schema::Request> copy_of(schema::Request::Reader source);

} // namespace synod
