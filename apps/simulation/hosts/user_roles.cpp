#include "synod/apps/simulation/hosts/user_roles.hpp"

#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/hosting/hosted_flag.hpp"
#include "synod/apps/library/replies.hpp"
#include "synod/apps/library/roles/export_file.hpp"
#include "synod/apps/library/roles/singleton_host.hpp"
#include "synod/apps/simulation/plan/workload.hpp"

namespace synod::simulation {

namespace {

bool takes_part(const simulated_host& host) {
  return host.alive() && !host.is_impostor();
}

const basic_role* object_of(const caf::actor& role) {
  auto* actor = caf::actor_cast<caf::abstract_actor*>(role);
  if (auto* host = dynamic_cast<const singleton_host*>(actor))
    return host->active() ? object_of(host->active()) : nullptr;
  return dynamic_cast<const basic_role*>(actor);
}

std::string read_export(environment& host, const std::string& role, const std::string& name) {
  const simulated_disk::inspection by_check;
  auto file = host.files().open(export_path(host.data_directory(), role, name));
  std::string content(file ? (*file)->size() : 0, '\0');
  return file && !(*file)->read(0, std::as_writable_bytes(std::span{content})) ? content : "";
}

void add_roles(const workload& user, simulated_host& host, bool with_status, std::vector<running_role>& to) {
  for (auto& role : host.roles()) {
    if (!takes_part(host) || std::find(user.roles.begin(), user.roles.end(), role.name) == user.roles.end())
      continue;
    auto status = std::make_shared<std::map<std::string, std::string>>();
    if (with_status)
      host.ask_now(role.handle, caf::make_message(status_atom_v), [status](const caf::message& reply) {
        if (reply.match_elements<message<schema::RoleStatus>>())
          for (auto entry : reply.get_as<message<schema::RoleStatus>>(0)->getEntries())
            (*status)[entry.getName().cStr()] = value_text(entry);
      });
    auto exported = [&](const std::string& name) { return read_export(host.process_environment(), role.name, name); };
    to.push_back({host.name(), role.name, object_of(role.handle), *status, exported, host.members().is_member(host.id())});
  }
}

std::shared_ptr<const tenure> held_tenure(const participant::role& role) {
  auto* actor = caf::actor_cast<caf::abstract_actor*>(role.handle);
  auto* host = is_hosted(*actor) ? dynamic_cast<const singleton_host*>(actor) : nullptr;
  auto held = host ? host->current() : nullptr;
  return held && held->is_held() ? held : nullptr;
}

void check_singletons(run_context& context, const simulated_host& host) {
  for (auto& role : host.roles())
    if (auto held = held_tenure(role))
      for (auto* other : context.hosts)
        for (auto& rival : other->roles())
          if (other != &host && rival.name == role.name && takes_part(*other) && held_tenure(rival))
            context.checks->fail("singleton", fmt::format("nodes {} and {} both hold {}", host.name(), other->name(), role.name));
}

} // namespace

reply_value query_words(const state_machine& state, const std::vector<std::string>& words, const machine_context& at) {
  builder<schema::Reply> output;
  state.query(std::vector<std::string_view>{words.begin(), words.end()}, reply{*output}, at);
  return unless_error(value_of(output->asReader()));
}

void check_user_step(run_context& context, simulated_host& host, const step_check& check) {
  auto& user = *context.drawn.options.user_workload;
  if (!takes_part(host))
    return;
  check_singletons(context, host);
  if (!check)
    return;
  std::vector<running_role> roles;
  add_roles(user, host, false, roles);
  if (auto problem = check(roles))
    context.checks->fail("workload", *problem);
}

std::optional<std::string> check_user_roles(run_context& context) {
  auto& user = *context.drawn.options.user_workload;
  std::vector<running_role> roles;
  for (auto* host : context.hosts)
    add_roles(user, *host, true, roles);
  return user.check_roles(context.checks->expected().machine(), roles);
}

} // namespace synod::simulation
