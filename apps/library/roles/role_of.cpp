#include "synod/apps/library/roles/role_of.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/message_types.hpp"
#include "synod/apps/library/roles/role_port.hpp"
#include "synod/apps/library/roles/singleton.hpp"

namespace synod {

namespace {

void check_role_name(const std::string& name) {
  if (name.empty() || name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") != name.npos)
    throw std::invalid_argument{"role '" + name + "': expected a name of lower-case letters, digits, '-' and '_'"};
  // A role's name is also that of its metrics, of its table in the cluster file, and of an entry in the data directory.
  for (auto* taken :
       {"acceptor", "leader", "replica", "gateway", "node", "process", "cluster", "state-machine", "exports", "previous"})
    if (name == taken)
      throw std::invalid_argument{"role '" + name + "': Synod uses this name; choose another one"};
}

} // namespace

role_spec::role_spec(role_definition defined) : definition_{std::move(defined)} {
  check_role_name(definition_.name);
  definition_.wants_health = true;
  definition_.reports_readiness = true;
  definition_.spawn = [spawn = std::move(definition_.spawn)](const role_context& context) -> caf::expected<caf::actor> {
    try {
      return spawn(context);
    } catch (const start_error& why) {
      return why.is_bad_input() ? invalid_input(why.what()) : runtime_failure(why.what());
    } catch (...) {
      return runtime_failure(text_of(std::current_exception()));
    }
  };
}

role_spec role_spec::option(option_spec added) const {
  const option_values checks_default{{added}};
  auto extended = *this;
  std::erase_if(extended.definition_.options, [&](auto& earlier) { return earlier.name == added.name; });
  extended.definition_.options.push_back(std::move(added));
  return extended;
}

role_spec role_spec::port(std::string key) const {
  auto extended = *this;
  extended.definition_.ports.push_back({std::move(key)});
  const option_spec usual[] = {
    {port_spec::max_clients_option, option_spec::kind::number, "1000", "further clients are refused", 1},
    {role_port::idle_timeout_option, option_spec::kind::duration, "0s",
     "a connection without input or output for this time is closed; 0 means never"}};
  for (auto& added : usual)
    if (!std::ranges::contains(definition_.options, added.name, &option_spec::name))
      extended = extended.option(added);
  return extended;
}

role_spec role_spec::singleton(singleton_options options) const {
  if (definition_.intercepts)
    throw std::invalid_argument{"role '" + definition_.name
                                + "': an interceptor cannot be a singleton, because it belongs to its node"};
  auto extended = *this;
  extended.singleton_ = options;
  return extended;
}

role_spec::operator role_definition() const {
  return singleton_ ? synod::singleton(definition_, *singleton_) : definition_;
}

/// CAF's own function would also compile vectors and streams of the type, which takes seconds.
void internal::add_message_type(caf::actor_system_config& config, const std::type_info& type,
                                caf::type_erased_value_ptr (*make)()) {
  auto name = readable_name(type);
  if (!config.type_names_by_rtti.emplace(type, name).second)
    return;
  if (!config.value_factories_by_name.emplace(name, make).second)
    throw std::invalid_argument{"two message types have the name " + name + "; rename one"};
  config.value_factories_by_rtti.emplace(type, make);
}

} // namespace synod
