#include "synod/apps/library/roles/singleton.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/error_handlers.hpp"
#include "synod/apps/library/roles/singleton_host.hpp"
#include "synod/messages/status.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

constexpr const char* ttl_option = "singleton-ttl";

/// Returns the status of the role's actor, with the entries of `added` after its own.
message<schema::RoleStatus> with_entries(schema::RoleStatus::Reader status, schema::RoleStatus::Reader added) {
  builder<schema::RoleStatus> both;
  both->setRole(added.getRole());
  both->setProblems(status.getProblems());
  auto entries = both->initEntries(status.getEntries().size() + added.getEntries().size());
  unsigned i = 0;
  for (auto part : {status, added})
    for (auto entry : part.getEntries())
      entries.setWithCaveats(i++, entry);
  return both.finish();
}

} // namespace

role_definition singleton(role_definition role, singleton_options options) {
  const singleton_election trial{{role.name, options.ttl, 0}, nullptr}; // Throws if the name or the ttl is invalid.
  if (!role.ports.empty())
    throw std::invalid_argument{"singleton '" + role.name + "' cannot have a port, because it runs on only one of its nodes"};
  role.options.push_back({ttl_option, option_spec::kind::duration, std::to_string(options.ttl.count()) + "ms",
                          "another node takes over after it has seen no renewal for this time",
                          singleton_election::min_ttl.count(), singleton_election::max_ttl.count()});
  role.spawn = [spawn_active = std::move(role.spawn)](const role_context& context) {
    return spawn_role<singleton_host>(context, context, spawn_active);
  };
  role.explains = false;
  role.reports_readiness = false; // The other nodes have no actor that could report.
  role.drains = true;
  return role;
}

singleton_host::singleton_host(caf::actor_config& config, const role_context& context, spawn_function spawn_active)
  : event_based_actor{config},
    context_{context},
    spawn_active_{std::move(spawn_active)},
    election_{{context.role, context.options.duration(ttl_option),
               context.self.config->options_of("leader").number("lease-clock-drift"),
               [flag = context.environment->is_member()] { return flag->load(); }},
              [host = context.environment] { return host->boot_clock(); }},
    backend_{lifecycle_, context,
             std::min<std::chrono::milliseconds>(context.options.duration(ttl_option) / 4, std::chrono::seconds{1})} {}

caf::behavior singleton_host::make_behavior() {
  set_down_handler([this](const caf::down_msg& down) { on_down(down); });
  set_exit_handler([this](const caf::exit_msg& exit_message) {
    if (exit_message.source == address())
      on_stop_request(exit_message.reason);
  });
  set_default_handler([this](caf::scheduled_actor*, caf::message_view& view) { return forward(view.move_content_to_message()); });
  lifecycle_->start();
  send(this, tick_atom_v);
  return {
    [this](const peer& change) { on_peer(change); },
    [this](status_atom) { return on_status(); },
    [this](tick_atom) -> caf::result<caf::message> {
      if (current_sender().get() != ctrl()) // The role may have an atom of the same name.
        return forward(caf::make_message(tick_atom_v));
      delayed_send(this, election_.tick_interval(), tick_atom_v);
      advance();
      return caf::delegated<caf::message>{};
    },
  };
}

void singleton_host::on_exit() {
  election_.stop();
  caf::anon_send_exit(std::exchange(active_, nullptr), caf::exit_reason::user_shutdown);
  peers_.clear();
  backend_.stop();
  jobs_ = nullptr;
  context_.drop_handles();
}

void singleton_host::on_peer(const peer& change) {
  backend_.on_peer(change);
  peers_.erase({change.node, change.role});
  if (change.handle)
    peers_.emplace(std::pair{change.node, change.role}, change);
  if (active_)
    caf::anon_send(active_, change);
}

void singleton_host::on_stop_request(const caf::error& reason) {
  if (reason)
    return quit(reason);
  election_.stop();
  stop_by_ = clock().now() + singleton_election::release_time;
  advance();
}

void singleton_host::on_down(const caf::down_msg& down) {
  if (down.source != active_)
    return;
  context_->environment->log().info("singleton {} is no longer active on this node: token={}", context_->role,
                                    election_.current()->fencing_token());
  active_ = nullptr;
  election_.on_finished();
  advance();
}

void singleton_host::advance() {
  if (auto held = election_.current(); held && !active_)
    start_active(held);
  else if (held && !held->is_held() && !std::exchange(is_active_stopping_, true))
    caf::anon_send_exit(active_, caf::exit_reason::user_shutdown);
  if (stop_by_ && (election_.has_stopped() || clock().now() >= *stop_by_))
    return quit(caf::exit_reason::user_shutdown);
  auto request = election_.next_call(context_->environment->wall_clock_ms());
  if (!request)
    return;
  auto call = backend_.submit(std::move(*request));
  call->then([this, &outcome = *call] {
    if (auto problem = election_.on_outcome(outcome))
      context_->environment->log().error("singleton {}: {}", context_->role, *problem);
    advance();
  });
}

void singleton_host::start_active(std::shared_ptr<const tenure> held) {
  context_->environment->log().info("singleton {} is active on this node: token={}", context_->role, held->fencing_token());
  auto context = context_.get();
  context.tenure = std::move(held);
  context.jobs = jobs_;
  auto spawned = spawn_active_(context);
  if (!spawned) // The role's exception handler stops the node.
    throw std::runtime_error{"failed to start: " + text_of(spawned.error())};
  active_ = std::move(*spawned);
  is_active_stopping_ = false;
  ++tenures_;
  monitor(active_);
  for (auto& [key, change] : peers_)
    caf::anon_send(active_, change);
}

caf::result<caf::message> singleton_host::forward(caf::message content) {
  if (active_) {
    delegate(active_, std::move(content));
    return caf::delegated<caf::message>{};
  }
  if (current_message_id().is_request())
    return runtime_failure("singleton " + context_->role + " is not active on node " + context_->self.self().name);
  return caf::message{};
}

caf::response_promise singleton_host::on_status() {
  auto held = election_.current();
  status_entries all;
  all.flag("singleton active", held && held->is_held(), "Whether this node holds the singleton")
    .gauge("singleton token", held ? held->fencing_token() : 0, "Fencing token of this node's tenure, or 0")
    .counter("singleton tenures", tenures_, "Tenures that this node has started");
  auto own = role_status(context_->role.c_str(), all);
  auto promise = make_response_promise();
  if (active_)
    request(active_, caf::infinite, status_atom_v)
      .then([promise, own](const message<schema::RoleStatus>& status) mutable { promise.deliver(with_entries(*status, *own)); },
            [promise, own](const caf::error&) mutable { promise.deliver(own); });
  else
    promise.deliver(own);
  return promise;
}

} // namespace synod
