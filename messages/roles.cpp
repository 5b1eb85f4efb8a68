#include "synod/messages/roles.hpp"

namespace synod {

void register_message_types(caf::actor_system_config& config) {
  config.add_message_types<caf::id_block::synod>();
  config.add_message_type<std::vector<caf::strong_actor_ptr>>("std::vector<caf::strong_actor_ptr>");
}

} // namespace synod
