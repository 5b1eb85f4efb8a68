#include "synod/actors/role/hosting/lost_messages.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"

#include <caf/default_attachable.hpp>

namespace synod {

caf::error link_full_error() {
  return runtime_failure("the link has " + std::to_string(max_unsent_bytes >> 20)
                         + " MiB of unsent messages from users' roles; send less, or wait for responses");
}

void report_loss(const caf::strong_actor_ptr& sender, caf::abstract_actor& receiver, caf::message_id id, const caf::error& why) {
  if (!sender || id.is_response())
    return;
  sender->enqueue(nullptr, id.is_request() ? id.response_id() : caf::make_message_id(), caf::make_message(why), nullptr);
  const caf::default_attachable::observe_token monitor{sender->address(), caf::default_attachable::monitor};
  if (!id.is_request() && receiver.detach(monitor) > 0)
    sender->enqueue(nullptr, caf::make_message_id(), caf::make_message(caf::down_msg{receiver.address(), why}), nullptr);
}

} // namespace synod
