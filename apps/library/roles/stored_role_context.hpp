// A role's context that outlives the call of `spawn`.
#pragma once

#include "synod/actors/role/definition.hpp"

namespace synod {

/// Owns copies of the objects that a `role_context` refers to. Leaves out `jobs`, which must end with the role.
class stored_role_context {
public:
  explicit stored_role_context(const role_context& from)
    : self_{from.self},
      options_{from.options},
      context_{self_, options_, from.environment, from.has_stored, from.actors, from.role, from.known, from.tenure} {}
  stored_role_context(const stored_role_context&) = delete;

  const role_context& get() const { return context_; }
  const role_context* operator->() const { return &context_; }
  /// Call it when the role stops, because the actor directory may hold the role's handle.
  void drop_handles() { context_.actors = {}; }

private:
  identity self_;
  option_values options_;
  role_context context_;
};

} // namespace synod
