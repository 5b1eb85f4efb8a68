#include "synod/apps/library/roles/role_runtime.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/registry.hpp"

namespace synod {

namespace {

constexpr auto role_timeout_type = caf::atom("timer");
constexpr int max_timers_per_step = 64;

bool has_signatures(const role_definition& defined, const role_runtime::signature_ids& wanted) {
  return std::ranges::all_of(wanted, [&](auto& signature) { return std::ranges::contains(defined.signatures, signature); });
}

} // namespace

role_runtime::role_runtime(const basic_role& user, caf::scheduled_actor& self, const role_context& context)
  : user_{user},
    self_{self},
    context_{context},
    lifecycle_{std::make_shared<role_lifecycle>(self)},
    backend_{std::make_shared<role_backend>(lifecycle_, context)},
    jobs_{lifecycle_, context} {
  for (auto& port : context.known->role(context.role)->ports) {
    auto bound = context.listen(port.key);
    if (!bound)
      throw start_error{text_of(bound.error()), false};
    auto max_clients = static_cast<size_t>(context.options.number(port_spec::max_clients_option));
    ports_[port.key] = std::make_shared<role_port>(role_port::options{*bound, context.environment, lifecycle_, max_clients,
                                                                      context.options.duration(role_port::idle_timeout_option),
                                                                      timers_for_part()});
  }
}

void role_runtime::stop() {
  if (context_->tenure && !std::exchange(unready_reason_, {}).empty()) // The node outlives a tenure.
    report_readiness();
  lifecycle_->stop();
  for (auto& [key, port] : ports_)
    port->stop();
  for (auto& callbacks : file_callbacks_)
    callbacks.clear();
  backend_->stop();
  jobs_.stop(context_->role);
  timers_ = {};
  decisions_.reset();
  peers_.clear();
  watches_.clear();
  leader_watches_.clear();
  events_.reset();
  if (interception_)
    interception_->stop();
  node_ = nullptr;
  context_.drop_handles();
}

// -- messages -----------------------------------------------------------------

/// Status and health count as dropped, because they would otherwise restart the idle timeout of the role's behavior.
std::optional<caf::invoke_message_result> role_runtime::consume(caf::mailbox_element& element, bool awaits_response) {
  if (element.mid.is_response() || !self_.has_behavior())
    return std::nullopt;
  self_.current_mailbox_element(&element);
  auto& content = element.content();
  if (content.match_elements<status_atom>()) {
    auto reply = status();
    self_.make_response_promise().deliver(std::move(reply));
    return caf::invoke_message_result::dropped;
  }
  if (content.match_elements<message<schema::Health>>()) {
    on_health(*content.get_as<message<schema::Health>>(0));
    return caf::invoke_message_result::dropped;
  }
  if (interception_ && content.match_elements<message<schema::Envelope>, message<schema::Pvalue>>()) {
    interception_->on_envelope(*content.get_as<message<schema::Envelope>>(0), content.get_as<message<schema::Pvalue>>(1));
    return caf::invoke_message_result::dropped;
  }
  if (interception_ && content.match_elements<message<schema::SlowRelay>>()) {
    interception_->on_slow_relay(content.get_as<message<schema::SlowRelay>>(0)->getNode());
    return caf::invoke_message_result::dropped;
  }
  // During `await`, CAF keeps all other messages for later.
  return !awaits_response && handle(element) ? std::optional{caf::invoke_message_result::consumed} : std::nullopt;
}

/// Returns false if the message is for the role's behavior.
bool role_runtime::handle(caf::mailbox_element& element) {
  auto& content = element.content();
  if (content.match_elements<peer>())
    on_peer(content.get_as<peer>(0));
  else if (content.match_elements<io_completed>())
    content.get_as<io_completed>(0).then(content.get_as<io_completed>(0).failure);
  else if (content.match_elements<caf::timeout_msg>() && content.get_as<caf::timeout_msg>(0).type == role_timeout_type)
    on_timeout();
  else if (decisions_ && content.match_elements<decision_atom, message<schema::Pvalue>, uint64_t>())
    decisions_->on_decision(element.sender, content.get_as<message<schema::Pvalue>>(1), content.get_as<uint64_t>(2));
  else
    return false;
  return true;
}

status_entries role_runtime::own_entries() const {
  status_entries all;
  user_.describe(all);
  return all;
}

message<schema::RoleStatus> role_runtime::status() const {
  auto all = own_entries();
  for (auto& [key, port] : ports_)
    port->describe(ports_.size() == 1 ? "port" : key + " port", all);
  if (decisions_)
    decisions_->describe(all);
  if (events_)
    events_->describe(all);
  builder<schema::RoleStatus> built;
  if (interception_)
    interception_->describe(all, built->initInterceptor());
  all.write(context_->role.c_str(), *built);
  return built.finish();
}

// -- peers --------------------------------------------------------------------

void role_runtime::on_peer(const peer& change) {
  backend_->on_peer(change);
  if (interception_)
    interception_->on_peer(change);
  if (!change.node_name.empty() && !names_.find(change.node))
    names_.nodes.push_back({change.node_name, change.node, {}, {}, {}});
  if (auto own = change.as<node_actor>()) {
    node_ = own->handle;
    report_readiness();
  }
  if (auto replica = change.as<replica_actor>(); replica && decisions_)
    decisions_->on_replica(*replica);
  if (auto lost = peers_.extract({change.node, change.role})) { // A new handle also ends the old connection.
    lost.mapped().handle = nullptr;
    notify_watches(lost.mapped());
  }
  if (change.handle)
    notify_watches(peers_[{change.node, change.role}] = change);
}

/// A watch that a callback adds has already seen this change.
void role_runtime::notify_watches(const peer& change) {
  for (size_t i = 0, count = watches_.size(); i < count && self_.has_behavior(); ++i)
    if (matches(change, watches_[i].wanted))
      watches_[i].callback(change);
}

/// Handles carry no interface between hosts, so this program's definition of the role decides.
bool role_runtime::matches(const peer& other, const signature_ids& wanted) const {
  auto* defined = context_->known->role(other.role);
  auto is_this_role = other.node == context_->self.node && other.role == context_->role;
  return defined && !is_this_role && has_signatures(*defined, wanted);
}

std::vector<peer> role_runtime::peers_with(const signature_ids& wanted) {
  lifecycle_->check_thread("peers()");
  if (std::ranges::none_of(context_->known->roles(), [&](auto& entry) { return has_signatures(entry.second, wanted); })
      && !std::exchange(has_warned_of_interface_, true))
    context_->environment->log().warn("role {} looks for peers with an interface that no role of this program has; register the "
                                      "other role too, even if it runs on other nodes",
                                      context_->role);
  std::vector<peer> found;
  for (auto& [key, other] : peers_)
    if (matches(other, wanted))
      found.push_back(other);
  return found;
}

void role_runtime::watch_peers(signature_ids wanted, std::function<void(const peer&)> callback) {
  auto present = peers_with(wanted);
  auto& added = watches_.emplace_back(peer_watch{std::move(wanted), std::move(callback)});
  for (auto& other : present)
    added.callback(other);
}

// -- watching Paxos -----------------------------------------------------------

void role_runtime::observe(std::vector<paxos_event::kind> kinds, event_feed::callback callback) {
  lifecycle_->check_thread("observe()");
  lifecycle_->when_started([this, wanted = std::move(kinds), deliver = std::move(callback)] {
    if (!events_)
      events_.emplace(lifecycle_, context_.get());
    events_->add(wanted, deliver);
  });
}

void role_runtime::watch_leader(leader_callback callback) {
  lifecycle_->check_thread("watch_leader()");
  leader_watches_.push_back({std::move(callback)});
}

/// The callbacks take the way through the mailbox, because Health arrives during `await` too.
void role_runtime::on_health(schema::Health::Reader health) {
  is_cut_off_ = health.getIsCutOff();
  if (interception_)
    interception_->on_health(health);
  auto leader = leader_in(health);
  for (auto& watch : leader_watches_)
    if (std::exchange(watch.reported, leader) != leader)
      post_to(self_.address(), [&watch, leader] { watch.callback(leader); });
}

// -- readiness ----------------------------------------------------------------

void role_runtime::set_unready_reason(const std::string& unready_reason) {
  lifecycle_->check_thread("set_ready() or set_unready()");
  if (std::exchange(unready_reason_, unready_reason) != unready_reason)
    report_readiness();
}

void role_runtime::report_readiness() const {
  if (node_)
    caf::anon_send(node_, role_readiness{context_->role, unready_reason_});
}

// -- timers -------------------------------------------------------------------

timer_id role_runtime::add_timer(std::chrono::nanoseconds delay, std::chrono::nanoseconds interval,
                                 std::function<void()> callback) {
  lifecycle_->check_thread("a timer");
  if (timers_.size() >= basic_role::max_timers)
    throw std::length_error{fmt::format("the role has {} timers; cancel those that it no longer needs", timers_.size())};
  auto deadline = self_.clock().now() + delay;
  auto id = timers_.add(deadline, interval, std::move(callback));
  if (timers_.next_deadline() == deadline)
    lifecycle_->when_started([this] { set_timeout(); });
  return timer_id{id};
}

void role_runtime::cancel(timer_id timer) {
  lifecycle_->check_thread("a timer");
  timers_.cancel(static_cast<uint64_t>(timer));
}

/// Replaces the earlier timeout.
void role_runtime::set_timeout() {
  if (auto deadline = timers_.next_deadline())
    self_.clock().set_ordinary_timeout(*deadline, &self_, role_timeout_type, 0);
}

void role_runtime::on_timeout() {
  auto now = self_.clock().now();
  for (int i = 0; i < max_timers_per_step; ++i) {
    // After a pause of the process, the timeout can arrive before the message that ends a singleton.
    if (!self_.has_behavior() || (context_->tenure && !context_->tenure->is_held()))
      return;
    auto due = timers_.take(now);
    if (!due)
      break;
    (*due)();
  }
  set_timeout();
}

delayed_call role_runtime::timers_for_part() {
  return [this](std::chrono::nanoseconds delay, std::function<void()> callback) { add_timer(delay, {}, std::move(callback)); };
}

// -- parts that few roles use -------------------------------------------------

void role_runtime::listen(const std::string& key, std::function<void(client_connection)> on_connect) {
  lifecycle_->check_thread("listen()");
  if (!ports_.contains(key))
    throw std::logic_error{fmt::format("the role has no port '{0}'; register it with role_of(...).port(\"{0}\")", key)};
  ports_.at(key)->start(std::move(on_connect));
}

interception& role_runtime::intercept(std::function<void(paxos_message&)> callback) {
  return interception_.emplace(lifecycle_, context_.get(), peers_, std::move(callback));
}

void role_runtime::learn(decision_feed::callbacks learner) {
  decisions_.emplace(self_, context_->self, timers_for_part(), std::move(learner));
}

} // namespace synod
