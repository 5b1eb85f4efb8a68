// Builds the messages of reminder.capnp.
#pragma once

#include "synod/messages/ballot.hpp"
#include "synod/messages/message.hpp"
#include "synod/messages/reminder.capnp.h"

namespace synod {

/// Returns a reminder that names the message. `copy` must change whenever that message is sent again.
message<schema::Reminder> reminder_of(const message<schema::Pvalue>& pvalue, uint32_t copy);
message<schema::Reminder> reminder_of(const message<schema::P1a>& p1a, uint32_t copy);
/// The request must open a session or have commands.
message<schema::Reminder> reminder_of(const message<schema::Request>& request, uint32_t copy);

/// Returns the reply with which the role on `node` asks for another copy.
message<schema::Resend> resend_for(schema::Reminder::Reader reminder, node_id node);

} // namespace synod
