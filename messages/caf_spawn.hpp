// Corrects CAF's `spawn` for a function without further arguments.
#pragma once

#include <caf/all.hpp>

#include <memory>
#include <tuple>
#include <utility>

namespace caf::detail {

/// CAF 0.17.6 dereferences a null pointer to the empty list of arguments. That aborts a program with the assertions of libstdc++,
/// which GCC 15 enables in every unoptimized build. This specialization provides a real list.
template <class Base, class F, bool ReturnsBehavior, bool HasSelfPtr>
class init_fun_factory_helper<Base, F, std::shared_ptr<std::tuple<>>, ReturnsBehavior, HasSelfPtr> final
  : public init_fun_factory_helper_base {
public:
  init_fun_factory_helper(F function, const std::shared_ptr<std::tuple<>>&) : general_{std::move(function), &no_arguments_} {}

  behavior operator()(local_actor* self) override {
    if (hook_ != nullptr)
      hook_(self);
    return general_(self);
  }

private:
  static inline std::tuple<> no_arguments_;

  init_fun_factory_helper<Base, F, std::tuple<>*, ReturnsBehavior, HasSelfPtr> general_;
};

} // namespace caf::detail
