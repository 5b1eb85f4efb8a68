#include "synod/apps/library/roles/role.hpp"

#include "synod/apps/library/roles/role_runtime.hpp"

namespace synod {

namespace {

constinit thread_local const role_construction* construction_of_thread = nullptr;

} // namespace

/// The observer is notified only in `finish`, because it keeps a handle, and the user's constructor may throw.
role_construction::role_construction(caf::actor_config& for_caf, const role_context& for_synod)
  : config{for_caf}, context{for_synod}, observer_{std::exchange(step_observer::current, nullptr)} {
  construction_of_thread = this;
  if (!loop_activity::current) // A wait for a call would never end, because the node has not started.
    loop_activity::current = &forbids_waits_;
}

role_construction::~role_construction() {
  construction_of_thread = nullptr;
  step_observer::current = observer_;
  if (loop_activity::current == &forbids_waits_)
    loop_activity::current = nullptr;
}

const role_construction& role_construction::current() {
  if (!construction_of_thread)
    throw std::logic_error{"only a node can create a role; register the class with synod::role_of"};
  return *construction_of_thread;
}

void role_construction::finish(caf::scheduled_actor& constructed) const {
  if (observer_)
    observer_->on_spawn(constructed);
}

role<void>::role() = default;

role<void>::~role() = default;

role<void>::behavior_type role<void>::make_behavior() {
  return {[](caf::atom_constant<caf::atom("no_message")>) {}};
}

basic_role::basic_role(caf::scheduled_actor& self)
  : runtime_{std::make_unique<role_runtime>(*this, self, role_construction::current().context)} {
  construction_of_thread = nullptr; // A member of this role must not be another role.
}

basic_role::~basic_role() = default;

const option_values& basic_role::options() const {
  return runtime_->context().options;
}

const std::string& basic_role::node_name() const {
  return runtime_->context().self.self().name;
}

node_id basic_role::own_id() const {
  return runtime_->context().self.node;
}

key_group basic_role::group() const {
  return runtime_->context().self.config->own_group();
}

std::string basic_role::node_name(node_id node) const {
  return name_or_id(node, &runtime_->names(), runtime_->context().self.config.get());
}

std::string basic_role::ballot_name(ballot value) const {
  return synod::ballot_name(value, &runtime_->names(), runtime_->context().self.config.get());
}

spdlog::logger& basic_role::log() const {
  return runtime_->context().environment->log();
}

std::chrono::system_clock::time_point basic_role::wall_clock() const {
  return std::chrono::system_clock::time_point{std::chrono::microseconds{runtime_->context().environment->wall_clock_us()}};
}

uint64_t basic_role::random() const {
  return runtime_->context().environment->random();
}

timer_id basic_role::after(std::chrono::nanoseconds delay, std::function<void()> callback) {
  return runtime_->add_timer(bounded(delay), {}, std::move(callback));
}

timer_id basic_role::every(std::chrono::nanoseconds interval, std::function<void()> callback) {
  if (interval <= interval.zero())
    throw std::invalid_argument{"the interval of every() must be positive"};
  return runtime_->add_timer(bounded(interval), bounded(interval), std::move(callback));
}

void basic_role::cancel(timer_id timer) {
  runtime_->cancel(timer);
}

const remote_actors& basic_role::actors() const {
  return runtime_->context().actors;
}

void basic_role::observe(std::vector<paxos_event::kind> kinds, std::function<void(const paxos_event&)> callback) {
  runtime_->observe(std::move(kinds), std::move(callback));
}

void basic_role::watch_leader(std::function<void(const std::optional<leader_info>&)> callback) {
  runtime_->watch_leader(std::move(callback));
}

void basic_role::set_unready(std::string reason) {
  if (reason.empty())
    reason = "not ready";
  runtime_->set_unready_reason(reason);
}

void basic_role::set_ready() {
  runtime_->set_unready_reason({});
}

bool basic_role::is_cut_off() const {
  return runtime_->is_cut_off();
}

const tenure& basic_role::tenure() const {
  if (!runtime_->context().tenure)
    throw std::logic_error{"only a singleton has a tenure; register the role with role_of(...).singleton()"};
  return *runtime_->context().tenure;
}

void basic_role::listen(const std::string& key, std::function<void(client_connection)> on_connect) {
  runtime_->listen(key, std::move(on_connect));
}

std::shared_ptr<call_backend> basic_role::client_backend() const {
  return runtime_->backend();
}

std::vector<peer> basic_role::peers_with(const std::vector<std::type_index>& signatures) const {
  return runtime_->peers_with(signatures);
}

void basic_role::watch_peers_with(std::vector<std::type_index> signatures, std::function<void(const peer&)> callback) {
  runtime_->watch_peers(std::move(signatures), std::move(callback));
}

std::shared_ptr<call_state> basic_role::submit_blocking(std::move_only_function<void()> job) {
  return runtime_->submit_blocking(std::move(job));
}

void basic_role::start_runtime() {
  runtime_->start();
}

std::optional<caf::invoke_message_result> basic_role::offer_to_runtime(caf::mailbox_element& element, bool awaits_response) {
  return runtime_->consume(element, awaits_response);
}

/// Returns the reason that linked actors get. They would ignore a normal exit, and outlive the tenure of a singleton.
caf::error basic_role::stop_runtime(caf::error reason) {
  runtime_->stop();
  return !reason && runtime_->context().tenure ? caf::exit_reason::user_shutdown : std::move(reason);
}

} // namespace synod
