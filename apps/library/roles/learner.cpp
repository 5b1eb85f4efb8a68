#include "synod/apps/library/roles/learner.hpp"

#include "synod/apps/library/roles/role_runtime.hpp"

namespace synod {

void start_learning(basic_role& self, std::function<void(const decision&)> on_decision,
                    std::function<void(uint64_t, uint64_t)> on_gap) {
  role_runtime::of(self).learn({std::move(on_decision), std::move(on_gap)});
}

} // namespace synod
