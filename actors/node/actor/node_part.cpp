#include "synod/actors/node/actor/node_part.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"

namespace synod {

caf::actor find_role(const std::vector<local_role>& roles, std::string_view name) {
  auto found = std::find_if(roles.begin(), roles.end(), [&](auto& role) { return role.name == name; });
  return found == roles.end() ? caf::actor{} : found->handle;
}

disk::completion node_part::when_stored(std::function<void()> then, std::function<void()> when_full) {
  return {caf::actor_cast<caf::actor>(&actor_), [this, then = std::move(then), when_full = std::move(when_full)](auto& failure) {
            if (when_full && is_disk_full(failure))
              when_full();
            else if (failure)
              options_.fatal("node: " + text_of(failure));
            else
              then();
          }};
}

} // namespace synod
