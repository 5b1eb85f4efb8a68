#include "synod/apps/library/process/process.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/diagnostics/system_errors.hpp"
#include "synod/actors/role/disk_errors.hpp"
#include "synod/actors/role/running/crash_report.hpp"
#include "synod/apps/library/command_line/command_line.hpp"

#include <caf/all.hpp>
#include <spdlog/spdlog.h>

#include <sys/resource.h>
#include <unistd.h>

#include <thread>

namespace synod {

namespace {

uint64_t max_open_files() {
  rlimit limit{};
  return ::getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : RLIM_INFINITY;
}

std::unique_lock<std::timed_mutex> lock_within_a_second(std::timed_mutex& mutex) {
  return {mutex, std::chrono::seconds{1}};
}

} // namespace

process::process(const registry& known, std::shared_ptr<const cluster> config, options opts)
  : known_{known}, config_{std::move(config)}, options_{std::move(opts)} {
  system_.await_actors_before_shutdown(false); // `stop` waits, but with a limit.
  if (auto& loop = loop_scheduler::of(system_); options_.on_fatal)
    loop.post(loop_task{[this, &loop] {
      loop.activity().fail = [this](const std::string& why) {
        fail(*options_.make_log(config_->name), why, exit_status::failed);
      };
    }});
}

/// Exits without cleanup, so that nothing but the frontier notes is written after the failure.
void process::fail(spdlog::logger& log, const std::string& cause, int status) {
  auto why = config_->group ? fmt::format("group {}: {}", *config_->group, cause) : cause;
  if (!options_.on_fatal) {
    limit_exit_time();
    log.critical("{}; exiting", why);
    write_frontier_notes();
    if (options_.before_exit)
      options_.before_exit(why);
    ::_exit(status);
  }
  if (std::lock_guard guard{halt_mutex_}; std::exchange(has_failed_, true))
    return;
  log.critical("{}; stopping all roles", why);
  auto& loop = loop_scheduler::of(system_);
  if (loop.in_loop())
    halt(why);
  else
    loop.post(loop_task{[this, why] { halt(why); }});
}

/// Stops the roles before they handle another message. An exit message alone would wait in their mailboxes.
void process::halt(const std::string& why) {
  auto& loop = loop_scheduler::of(system_);
  std::unique_lock guard{halt_mutex_};
  auto all = std::exchange(spawned_, {});
  guard.unlock();
  for (auto& weak : all)
    if (auto handle = caf::actor_cast<caf::actor>(weak.lock())) {
      auto* role = dynamic_cast<caf::scheduled_actor*>(caf::actor_cast<caf::abstract_actor*>(handle));
      if (!role || role->getf(caf::abstract_actor::is_detached_flag) || !role->has_behavior()) {
        caf::anon_send_exit(handle, caf::exit_reason::kill);
        continue;
      }
      role->quit(caf::exit_reason::kill);
      loop.post(loop_task{[&loop, handle, role] { // CAF would never resume the role. A handler of the role may be running now.
        role->context(&loop.unit());
        role->finalize();
      }});
    }
  options_.on_fatal(why);
}

void process::note_spawned(const caf::actor& spawned) {
  std::lock_guard guard{halt_mutex_};
  if (has_failed_)
    caf::anon_send_exit(spawned, caf::exit_reason::kill);
  std::erase_if(spawned_, [](auto& weak) { return !weak.lock(); });
  spawned_.emplace_back(caf::actor_cast<caf::actor_control_block*>(spawned));
}

uint64_t process::open_files_of_node(bool connects) const {
  return max_open_files() / config_->groups_in_process / (connects ? 1 : config_->nodes.size());
}

/// Loads only the files that the nodes of this process need, because a witness may lack the others.
caf::error process::load_credentials(const std::string& node, bool connects) {
  if (credentials_)
    return caf::none;
  auto needs_users = false, needs_certificate = !connects && config_->http_tls;
  // With open metrics, only the web UI needs the users, so a node without clients may lack their file.
  auto has_http_logins = !config_->metrics_open || ::access(config_->users_file.c_str(), R_OK) == 0
                         || system_failure(errno, {}) != caf::sec::invalid_argument;
  for (auto& hosted : config_->nodes) {
    if (connects && hosted.name != node)
      continue;
    needs_users |= hosted.serves_clients() || (hosted.http && !is_loopback(hosted.http->host) && has_http_logins);
    needs_certificate |= hosted.serves_clients() || (hosted.http && config_->http_tls);
  }
  credentials_.emplace(config_, options_.make_log(node),
                       needs_users ? deniable_commands(*config_, known_) : std::set<std::string>{});
  if (auto problem = credentials_->load(needs_users, needs_certificate)) {
    credentials_.reset();
    return problem;
  }
  credentials_->start_polling();
  return caf::none;
}

caf::expected<endpoint> process::open_http(const endpoint& where, const std::vector<std::string>& nodes, bool connects,
                                           std::shared_ptr<http::web_ui_source> web_ui, bool waives_login) {
  for (auto& [address, port] : http_ports_)
    if (address == to_string(where) && std::find(port.nodes.begin(), port.nodes.end(), nodes.front()) != port.nodes.end())
      return port.bound;
  if (auto problem = load_credentials(nodes.front(), connects))
    return problem;
  auto log = options_.make_log(nodes.front());
  auto fatal = [this, log](const std::string& why) { fail(*log, why, exit_status::failed); };
  if (!web_ui && known_.web_ui())
    web_ui = known_.web_ui()->for_one_node(config_);
  auto port = open_http_port(system_, *config_, *credentials_,
                             {where, nodes, open_files_of_node(connects), log, fatal, web_ui, waives_login});
  if (!port)
    return port.error();
  log->info("listening for health checks and metrics: address={}", to_string(port->bound));
  if (is_loopback(port->bound.host) && !is_loopback(where.host))
    log->warn("the name {0} resolves to a loopback address on this host (see /etc/hosts), so other hosts cannot connect; use the "
              "host 0.0.0.0 in the key 'http'; host={0}",
              where.host);
  return http_ports_.emplace_back(to_string(where), std::move(*port)).second.bound;
}

caf::expected<endpoint> process::open_dev_http(uint16_t port, bool in_container) {
  std::vector<std::string> names;
  for (auto& node : config_->nodes)
    names.push_back(node.name);
  web_ui_factory::observing_source web_ui;
  if (known_.web_ui())
    web_ui = known_.web_ui()->for_all_nodes(config_, loop_scheduler::of(system_),
                                            {[this](auto& node, bool runs) { return set_running(node, runs); },
                                             [this](auto& node, auto& key) { return clients_at(node, key); }},
                                            options_.make_log("steps"));
  observer_ = web_ui.observer;
  if (auto problem = load_credentials(names.front(), false))
    return problem;
  auto bound = open_http({in_container ? "0.0.0.0" : "127.0.0.1", port}, names, false, web_ui.source, in_container);
  return bound ? bound : runtime_failure(text_of(bound.error())); // The cluster can run without this port, even a forbidden one.
}

// -- starting -------------------------------------------------------------------

std::unique_ptr<hosted_node> process::make_node(startup prepared, bool connects) {
  auto self = prepared.self();
  auto log = options_.make_log(self.name);
  auto open_own_http = [this, self, connects]() -> caf::error {
    auto bound = self.http ? open_http(*self.http, {self.name}, connects) : endpoint{};
    return bound ? caf::error{} : with_context("node " + self.name, bound.error());
  };
  return std::make_unique<hosted_node>(
    std::move(prepared),
    hosted_node::options{known_, system_, *credentials_, log, connects, open_files_of_node(connects), observer_.get(),
                         open_own_http, [this, log](const std::string& why, int status) { fail(*log, why, status); },
                         options_.service, options_.spawn_client, [this](auto& spawned) { note_spawned(spawned); }});
}

caf::error process::start(startup prepared, bool connects) {
  std::lock_guard guard{mutex_};
  if (auto problem = load_credentials(prepared.self().name, connects))
    return problem;
  directories_[prepared.self().name] = prepared.path();
  auto& started = *nodes_.emplace_back(make_node(std::move(prepared), connects));
  if (auto problem = started.start([this](auto& found) { end_wait(found); }))
    return is_forbidden(problem) ? invalid_input(text_of(problem)) : problem;
  announce_to_http(started);
  return caf::none;
}

/// A node's own port gets all nodes of the process too, so that its web UI shows the whole cluster.
void process::announce_to_http(const hosted_node& changed) {
  for (auto& [address, port] : http_ports_)
    caf::anon_send(port.actor, caf::add_atom_v, changed.self().name, changed.actor());
}

caf::error process::publish() {
  std::lock_guard guard{mutex_};
  for (auto& node : nodes_)
    if (auto problem = node->publish())
      return problem;
  for (auto& node : nodes_)
    if (auto problem = node->finish_start())
      return problem;
  is_running_ = true;
  if (nodes_.front()->is_waiting())
    starter_ = std::thread{[this] { enter_cluster(); }};
  return caf::none;
}

void process::end_wait(std::optional<initial_cluster> found) {
  std::call_once(wait_end_, [&] { found_.set_value(std::move(found)); });
}

void process::enter_cluster() {
  auto found = found_.get_future().get();
  if (!found)
    return;
  std::lock_guard guard{mutex_};
  auto& node = *nodes_.front();
  try {
    if (auto problem = node.enter(*found))
      fail(node.log(), text_of(problem),
           problem == caf::sec::invalid_argument ? exit_status::bad_arguments : exit_status::failed);
  } catch (...) { // From the user's state machine, or for lack of threads.
    fail(node.log(), "node " + node.self().name + ": " + text_of(std::current_exception()), exit_status::failed);
  }
  announce_to_http(node);
}

void process::await_roles() {
  if (starter_.joinable())
    starter_.join();
}

caf::error process::introduce() {
  std::lock_guard guard{mutex_};
  for (auto& node : nodes_)
    announce_to_http(*node);
  return introduce([](auto&) { return true; });
}

/// Connects each pair of running nodes of which at least one is new.
caf::error process::introduce(const std::function<bool(const hosted_node&)>& is_new) {
  std::vector<std::pair<hosted_node*, hosted_node*>> pairs;
  for (auto& to : nodes_)
    for (auto& of : nodes_)
      if (to != of && to->actor() && of->actor() && (is_new(*to) || is_new(*of)))
        pairs.emplace_back(to.get(), of.get());
  for (auto [to, of] : pairs)
    if (auto problem = to->check_identity_of(*of))
      return problem;
  for (auto [to, of] : pairs)
    to->update_peer(*of);
  return caf::none;
}

// -- running --------------------------------------------------------------------

std::optional<endpoint> process::clients_at(const std::string& node, const std::string& key) const {
  std::lock_guard guard{mutex_};
  for (auto& hosted : nodes_)
    if (hosted->self().name == node)
      return hosted->clients_at(key);
  return std::nullopt;
}

caf::strong_actor_ptr process::actor_of(const std::string& name) const {
  std::lock_guard guard{mutex_};
  for (auto& node : nodes_)
    if (node->self().name == name)
      return caf::actor_cast<caf::strong_actor_ptr>(node->actor());
  return nullptr;
}

void process::reload_credentials() {
  auto guard = lock_within_a_second(mutex_);
  if (!guard || nodes_.empty()) // The node is a group that starts its roles, or that has left. Polling finds changed files too.
    return;
  nodes_.front()->log().info("reloading credentials: SIGHUP was received; a changed cluster file needs a restart");
  credentials_->request_reload();
}

caf::error process::set_running(const std::string& name, bool runs) {
  std::lock_guard guard{mutex_};
  auto found = std::find_if(nodes_.begin(), nodes_.end(), [&](auto& node) { return node->self().name == name; });
  if (!is_running_ || found == nodes_.end())
    return runtime_failure("the cluster is starting or stopping");
  auto& node = *found;
  if (runs == static_cast<bool>(node->actor()))
    return caf::none;
  if (!runs) {
    node->log().info("stopping at once, as if the node had crashed");
    stop_alone(*node);
    return caf::none;
  }
  caf::error problem;
  try {
    node = make_node({config_, name, directories_.at(name)}, false);
    problem = node->start({});
  } catch (const std::system_error& failure) { // There are no threads for the disk.
    problem = runtime_failure(failure.what());
  }
  if (!problem)
    problem = introduce([&](auto& other) { return &other == node.get(); });
  if (!problem)
    problem = node->publish();
  if (!problem)
    problem = node->finish_start();
  if (problem) {
    node->log().error("cannot start: {}", text_of(problem));
    stop_alone(*node);
  }
  announce_to_http(*node);
  return problem;
}

// -- stopping -------------------------------------------------------------------

void process::stop_alone(hosted_node& stopping) {
  stopping.stop();
  for (auto& other : nodes_)
    if (other->actor())
      other->update_peer(stopping);
  announce_to_http(stopping);
}

void process::announce_stop(std::chrono::milliseconds drain_time) {
  auto guard = lock_within_a_second(mutex_);
  if (!guard) // A node of synod-dev is starting or stopping. The caller must still be able to enforce its time limit.
    return;
  is_running_ = false;
  for (auto& node : nodes_) {
    node->announce_stop();
    if (drain_time.count() > 0)
      node->log().info(
        "this node is unready, and keeps serving before it stops; a second signal ends that time; drain_time_ms={}",
        drain_time.count());
  }
}

/// Gateways and singletons stop first and gracefully, because they need the other roles to finish their commands.
void process::drain_roles() {
  std::vector<caf::actor> all;
  for (auto& node : nodes_)
    for (auto& role : node->draining_roles()) {
      caf::anon_send_exit(role, caf::exit_reason::normal);
      all.push_back(role);
    }
  caf::scoped_actor waiter{system_};
  waiter->wait_for(all);
}

/// Polls, because CAF can only wait without a limit.
bool process::await_other_actors() {
  auto deadline = std::chrono::steady_clock::now() + max_leftover_time;
  while (system_.registry().running() > 0 && std::chrono::steady_clock::now() < deadline)
    std::this_thread::sleep_for(std::chrono::milliseconds{1});
  auto left = system_.registry().running();
  if (left > 0)
    options_.make_log(config_->name)
      ->warn("{} actors still run after their roles have stopped; unless they are blocking jobs, spawn them with caf::linked, or "
             "stop them in on_exit",
             left);
  return left == 0;
}

bool process::stop() {
  end_wait(std::nullopt);
  await_roles();
  std::lock_guard guard{mutex_};
  is_running_ = false;
  auto is_running = !nodes_.empty() && nodes_.front()->actor();
  for (auto& node : nodes_)
    if (node->actor())
      node->log().info("shutting down");
  if (nodes_.size() == 1 && is_running)
    nodes_.front()->transfer_leadership();
  drain_roles();
  for (auto& [address, port] : std::exchange(http_ports_, {}))
    caf::anon_send_exit(port.actor, caf::exit_reason::user_shutdown);
  for (auto& node : nodes_)
    node->ask_to_stop();
  for (auto& node : nodes_)
    node->stop_actors();
  auto is_clean = await_other_actors();
  for (auto& node : nodes_)
    node->stop();
  nodes_.clear();
  return is_clean;
}

} // namespace synod
