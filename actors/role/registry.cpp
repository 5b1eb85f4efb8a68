#include "synod/actors/role/registry.hpp"

#include "synod/actors/role/definition.hpp"
#include "synod/messages/roles.hpp"

namespace synod {

namespace {

template <class Definition>
const Definition* find_definition(const std::map<std::string, Definition>& all, const std::string& name) {
  auto found = all.find(name);
  return found == all.end() ? nullptr : &found->second;
}

} // namespace

struct registry::content {
  std::map<std::string, role_definition> roles;
  std::map<std::string, state_machine_definition> machines;
  std::map<std::string, actor_type_definition> actor_types;
  std::vector<void (*)(caf::actor_system_config&)> message_types;
  std::string default_machine = cluster{}.state_machine;
  std::shared_ptr<const web_ui_factory> web_ui;
  reader_factory database_reader = nullptr;
  bool accepts_unknown = false;
};

registry::registry() : content_{std::make_unique<content>()} {}

registry::registry(const registry& other) : content_{std::make_unique<content>(*other.content_)} {}

registry& registry::operator=(const registry& other) {
  if (this != &other)
    *content_ = *other.content_;
  return *this;
}

registry::~registry() = default;

void registry::add(const role_definition& role) {
  content_->roles[role.name] = role;
}

void registry::add(const state_machine_definition& machine) {
  content_->machines[machine.name] = machine;
}

void registry::add_actor_definition(const actor_type_definition& type) {
  content_->actor_types[type.name] = type;
}

void registry::add_message_types(void (*add_to)(caf::actor_system_config&)) {
  content_->message_types.push_back(add_to);
}

/// CAF sends a type under its first name, so the names that the program has spelled out come first.
void registry::add_messages_to(caf::actor_system_config& config) const {
  register_message_types(config);
  for (auto* add_to : content_->message_types)
    add_to(config);
  for (auto& [name, defined] : content_->roles)
    if (defined.add_message_types)
      defined.add_message_types(config);
  for (auto& [name, defined] : content_->actor_types)
    defined.add_message_types(config);
}

void registry::set_default_machine(std::string name) {
  content_->default_machine = std::move(name);
}

const std::string& registry::default_machine() const {
  return content_->default_machine;
}

void registry::set_web_ui(std::shared_ptr<const web_ui_factory> web_ui) {
  content_->web_ui = std::move(web_ui);
}

const web_ui_factory* registry::web_ui() const {
  return content_->web_ui.get();
}

void registry::set_database_reader(reader_factory make) {
  content_->database_reader = make;
}

registry::reader_factory registry::database_reader() const {
  return content_->database_reader;
}

registry& registry::accept_unknown() {
  content_->accepts_unknown = true;
  return *this;
}

bool registry::accepts_unknown() const {
  return content_->accepts_unknown;
}

const role_definition* registry::role(const std::string& name) const {
  return find_definition(content_->roles, name);
}

const state_machine_definition* registry::machine(const std::string& name) const {
  return find_definition(content_->machines, name);
}

const actor_type_definition* registry::actor_type(const std::string& name) const {
  return find_definition(content_->actor_types, name);
}

const role_definition* registry::interceptor_among(const std::vector<std::string>& names) const {
  for (auto& name : names)
    if (auto* defined = role(name); defined && defined->intercepts)
      return defined;
  return nullptr;
}

const std::map<std::string, role_definition>& registry::roles() const {
  return content_->roles;
}

const std::map<std::string, state_machine_definition>& registry::machines() const {
  return content_->machines;
}

} // namespace synod
