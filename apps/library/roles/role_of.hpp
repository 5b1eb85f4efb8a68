// Turns classes into the roles and actor types of a registry.
#pragma once

#include "synod/actors/role/registry.hpp"
#include "synod/apps/library/roles/interceptor.hpp"

namespace synod {

/// Describes a role for `registry::add`. A `role_spec` is an immutable value. Each function returns an extended copy.
class [[nodiscard]] role_spec {
public:
  /// Adds a key to the role's table in the cluster file, for `basic_role::options`. Replaces an option of the same name. Throws
  /// `std::invalid_argument` if the default is invalid.
  role_spec option(option_spec added) const;

  /// Adds a port for `basic_role::listen`. Each node with the role then needs `KEY = "HOST:PORT"`, and may have `KEY-listen`.
  /// Also adds the options `max-clients`, by default 1000, and `port-idle-timeout`, by default off. They apply to each port.
  role_spec port(std::string key) const;

  /// Lets only one of the role's nodes run it at a time. Each tenure gets a new object, which stops when the tenure ends. `quit`
  /// ends the tenure earlier. On the other nodes, requests to the role fail, and other messages are dropped.
  ///
  /// Adds the option `singleton-ttl`. A singleton can have no port, and is no interceptor.
  role_spec singleton(singleton_options options = {}) const;

  /// \cond
  explicit role_spec(role_definition defined);
  operator role_definition() const;
  /// \endcond

private:
  role_definition definition_;
  std::optional<singleton_options> singleton_;
};

/// \cond
namespace internal {

void add_message_type(caf::actor_system_config& config, const std::type_info& type, caf::type_erased_value_ptr (*make)());

template <class Type>
void add_message_type(caf::actor_system_config& config) {
  if constexpr (!std::is_void_v<Type>)
    if constexpr (caf::type_nr<Type>::value == 0 && !caf::allowed_unsafe_message_type<Type>::value) {
      constexpr bool can_travel = caf::detail::is_serializable<Type>::value && std::is_default_constructible_v<Type>;
      static_assert(can_travel, "A message type needs a default constructor, and a function in its namespace such as: "
                                "auto inspect(auto& f, your_type& x) { return f(x.first_field, x.second_field); }");
      if constexpr (can_travel)
        add_message_type(config, typeid(Type), [] { return caf::make_type_erased_value<Type>(); });
    }
}

template <class... Inputs, class... Outputs>
void add_message_types(caf::actor_system_config& config,
                       caf::typed_mpi<caf::detail::type_list<Inputs...>, caf::output_tuple<Outputs...>>) {
  (add_message_type<Inputs>(config), ...);
  (add_message_type<Outputs>(config), ...);
}

/// Registers the types in the signatures of a typed actor.
template <class... Signatures>
void add_message_types(caf::actor_system_config& config, caf::detail::type_list<Signatures...>) {
  (add_message_types(config, Signatures{}), ...);
}

/// A dynamically typed actor has no signatures.
inline void add_message_types(caf::actor_system_config&, caf::none_t) {}

/// Gives a user's role the constructor that CAF calls.
template <class Role>
class spawned_role final : public Role {
public:
  template <class... Arguments>
  spawned_role(caf::actor_config& config, const role_context& context, const Arguments&... values)
    : spawned_role{role_construction{config, context}, values...} {}

private:
  template <class... Arguments>
  explicit spawned_role(const role_construction& with, const Arguments&... values) : Role(values...) {
    with.finish(*this);
  }
};

template <class... Inputs, class... Outputs>
constexpr bool has_status_message(caf::detail::type_list<caf::typed_mpi<Inputs, Outputs>...>) {
  return (std::is_same_v<Inputs, caf::detail::type_list<status_atom>> || ...);
}

/// Reports only the first mistake.
template <class Role, class... Arguments>
constexpr bool check_role() {
  constexpr bool is_role = std::is_convertible_v<Role*, basic_role*> && !std::is_final_v<Role>;
  constexpr bool has_handlers = !std::is_abstract_v<Role>;
  constexpr bool can_make = std::is_constructible_v<Role, const Arguments&...>;
  static_assert(is_role, "A role must derive publicly from synod::role<> or synod::role<your_interface>, and must not be final.");
  static_assert(
    !is_role || has_handlers,
    "A role with an interface needs behavior_type make_behavior() override, and a learner needs on_decision and on_gap.");
  static_assert(!is_role || !has_handlers || can_make,
                "A role needs a public constructor for the arguments after the help text of role_of, without caf::actor_config.");
  return is_role && can_make;
}

template <class Actor, class... Arguments, size_t... Indexes>
caf::strong_actor_ptr spawn_from(const environment_ptr& environment, const std::string& name, const caf::message& values,
                                 std::index_sequence<Indexes...>) {
  if (!values.match_elements<Arguments...>())
    return nullptr;
  return caf::actor_cast<caf::strong_actor_ptr>(
    environment->system().spawn<hosted_actor<Actor>>(environment, name, values.get_as<Arguments>(Indexes)...));
}

} // namespace internal
/// \endcond

/// Describes the class `Role`, which derives from `role`. Cluster files, logs and metrics use `name`, and --help prints `help`.
/// Copies of `values` go to the constructor of each object. Throws `std::invalid_argument` unless `name` consists of lower-case
/// letters, digits, `-` and `_`, and differs from the names of Synod's own roles.
///
/// The types in the role's interface can travel between hosts, under their C++ names. Each needs a function `inspect`.
template <class Role, class... Arguments>
role_spec role_of(std::string name, std::string help, Arguments... values) {
  role_definition defined{std::move(name), std::move(help), {}, {}};
  if constexpr (internal::check_role<Role, Arguments...>()) {
    static_assert(!internal::has_status_message(typename Role::signatures{}),
                  "The node sends the atom 'status' to each role; rename yours.");
    defined.spawn = [values...](const role_context& context) {
      return caf::actor_cast<caf::actor>(context.environment->system().spawn<internal::spawned_role<Role>>(context, values...));
    };
    defined.intercepts = std::is_base_of_v<basic_interceptor, Role>;
    defined.signatures = internal::ids_of(typename Role::signatures{});
    defined.add_message_types = [](auto& config) { internal::add_message_types(config, typename Role::signatures{}); };
  }
  return role_spec{std::move(defined)};
}

/// \cond
template <class Actor, class... Arguments>
void registry::add_actor_type(const std::string& name) {
  auto spawn = [name](const environment_ptr& environment, const caf::message& values) {
    return internal::spawn_from<Actor, std::decay_t<Arguments>...>(environment, name, values,
                                                                   std::index_sequence_for<Arguments...>{});
  };
  auto add_types = [](caf::actor_system_config& config) {
    internal::add_message_types(config, typename Actor::signatures{});
    (internal::add_message_type<std::decay_t<Arguments>>(config), ...);
  };
  add_actor_definition({name, spawn, add_types});
}
/// \endcond

} // namespace synod
