// Notifies a user's actor of a message that did not reach another node.
#pragma once

#include <caf/all.hpp>

#include <cstddef>

namespace synod {

/// The limit for the unsent messages of users' actors on a link.
constexpr size_t max_unsent_bytes = 16u << 20;

/// Returns the error for a message beyond `max_unsent_bytes`.
caf::error link_full_error();

/// Fails a request. For any other message but a response, sends `why` to the sender's error handler. If the sender monitors the
/// receiver, it also gets a down message, because CAF loses no message without one. `sender` may be null.
void report_loss(const caf::strong_actor_ptr& sender, caf::abstract_actor& receiver, caf::message_id id, const caf::error& why);

} // namespace synod
