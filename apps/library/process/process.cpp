#include "synod/apps/library/process/process.hpp"

#include "synod/actors/node/config/config_files.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/diagnostics/never_destroyed.hpp"
#include "synod/actors/role/diagnostics/system_errors.hpp"
#include "synod/actors/role/running/crash_report.hpp"
#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/apps/library/process/memory_limits.hpp"
#include "synod/apps/library/process/own_thread.hpp"
#include "synod/apps/library/start_errors.hpp"

#include <caf/all.hpp>
#include <spdlog/spdlog.h>

#include <sys/resource.h>
#include <unistd.h>

#include <thread>

namespace synod {

namespace {

thread_local const process* owner_of_background_thread = nullptr;

uint64_t max_open_files() {
  rlimit limit{};
  return ::getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : RLIM_INFINITY;
}

std::unique_lock<std::timed_mutex> lock_within_a_second(std::timed_mutex& mutex) {
  return {mutex, std::chrono::seconds{1}};
}

std::shared_ptr<const cluster> with_own_memory(cluster config, const std::string& node) {
  config.memory_bytes = memory_limits{}.part_of(config, config.find(node));
  return std::make_shared<const cluster>(std::move(config));
}

} // namespace

// -- starting -------------------------------------------------------------------

process::process(program_registry program, cluster config, process_options options)
  : program_{std::move(program)},
    config_{with_own_memory(std::move(config), options.node)},
    options_{std::move(options)},
    process_id_{::getpid()} {
  try_to_start([this] {
    probe_threads();
    system_.emplace(system_config_).await_actors_before_shutdown(false); // `stop` waits, but with a limit.
    auto& loop = loop_scheduler::of(*system_);
    if (options_.logger)
      follows_level_.emplace(loop.shared_watchdog(), std::bind_front(&named_loggers::follow_level, loggers_));
    if (options_.on_fatal)
      loop.post(loop_task{[this, &loop] {
        loop.activity().fail = [this](const std::string& why) { fail(*log_of(config_->name), why, exit_status::failed); };
      }});
  });
}

void process::start(const std::function<std::filesystem::path(const std::string& node)>& directory_of) {
  try_to_start([&] {
    std::lock_guard guard{nodes_mutex_};
    for (auto& described : config_->nodes) {
      if (connects() && described.name != options_.node)
        continue;
      load_credentials(described.name);
      directories_[described.name] = directory_of(described.name);
      nodes_.emplace_back(make_node(described.name))->start([this](auto& found) { end_wait(found); });
    }
    for (auto& node : nodes_)
      announce_to_http(*node);
    introduce([](auto&) { return true; });
    for (auto& node : nodes_)
      node->publish();
    for (auto& node : nodes_)
      node->finish_start();
    is_running_ = true;
    if (nodes_.front()->is_waiting())
      starter_ = std::thread{[this] { enter_cluster(); }};
  });
}

/// A fatal error during the steps is the cause of any other error.
void process::try_to_start(const std::function<void()>& steps) {
  std::exception_ptr thrown;
  try {
    run_in_own_thread(steps);
  } catch (...) {
    thrown = std::current_exception();
  }
  if (std::lock_guard guard{state_mutex_}; failure_)
    thrown = std::make_exception_ptr(host_failure(*failure_));
  if (!thrown)
    return;
  if (options_.on_failed_start)
    options_.on_failed_start(thrown);
  stop();
  try {
    std::rethrow_exception(thrown);
  } catch (const start_error&) {
    throw;
  } catch (const std::runtime_error&) { // The process has too few threads or descriptors.
    throw host_failure(text_of(thrown));
  }
}

std::unique_ptr<hosted_node> process::make_node(const std::string& name) {
  auto log = log_of(name);
  auto open_own_http = [this, name] {
    try {
      if (auto& where = config_->find(name)->http)
        open_http(*where, {name});
    } catch (const start_error& why) {
      throw start_error{"node " + name + ": " + why.what(), why.is_bad_input()};
    }
  };
  auto service = options_.service;
  service.leave = [this] {
    if (options_.service.leave)
      options_.service.leave();
    if (options_.ends_at_removal)
      note_end();
  };
  return std::make_unique<hosted_node>(
    startup{config_, name, directories_.at(name)},
    hosted_node::options{program_.known, *system_, *credentials_, log, connects(), open_files_of_node(), observer_.get(),
                         open_own_http, [this, log](const std::string& why, int status) { fail(*log, why, status); }, service,
                         options_.client ? queue_of(name) : nullptr, [this](auto& spawned) { note_spawned(spawned); }});
}

std::shared_ptr<spdlog::logger> process::log_of(const std::string& name) const {
  return loggers_->get(config_->group ? fmt::format("{}/{}", name, *config_->group) : name);
}

uint64_t process::open_files_of_node() const {
  return max_open_files() / config_->groups_in_process / (connects() ? 1 : config_->nodes.size());
}

/// Loads only the files that the nodes of this process need, because a witness may lack the others.
void process::load_credentials(const std::string& node) {
  if (credentials_)
    return;
  std::vector<std::string> names;
  auto needs_users = false, needs_certificate = !connects() && config_->http_tls;
  // With open metrics, only the web UI needs the users, so a node without clients may lack their file.
  auto has_http_logins = !config_->metrics_open || ::access(config_->users_file.c_str(), R_OK) == 0
                         || system_failure(errno, {}) != caf::sec::invalid_argument;
  for (auto& hosted : config_->nodes) {
    if (connects() && hosted.name != node)
      continue;
    names.push_back(hosted.name);
    needs_users |= hosted.serves_clients() || (hosted.http && !is_loopback(hosted.http->host) && has_http_logins);
    needs_certificate |= hosted.serves_clients() || (hosted.http && config_->http_tls);
  }
  credentials_.emplace(config_, log_of(node), needs_users ? deniable_commands(*config_, program_.known) : std::set<std::string>{},
                       names);
  if (auto problem = credentials_->load(needs_users, needs_certificate)) {
    credentials_.reset();
    throw_if(problem);
  }
  credentials_->start_polling();
}

endpoint process::open_http(const endpoint& where, const std::vector<std::string>& nodes,
                            std::shared_ptr<http::web_ui_source> web_ui, bool waives_login) {
  for (auto& [address, port] : http_ports_)
    if (address == to_string(where) && std::ranges::contains(port.nodes, nodes.front()))
      return port.bound;
  auto log = log_of(nodes.front());
  auto fatal = [this, log](const std::string& why) { fail(*log, why, exit_status::failed); };
  if (!web_ui && program_.known.web_ui())
    web_ui = program_.known.web_ui()->for_one_node(config_);
  auto port =
    open_http_port(*system_, *config_, *credentials_, {where, nodes, open_files_of_node(), log, fatal, web_ui, waives_login});
  log->info("listening for health checks and metrics: address={}", to_string(port.bound));
  if (is_loopback(port.bound.host) && !is_loopback(where.host))
    log->warn("the name {0} resolves to a loopback address on this host (see /etc/hosts), so other hosts cannot connect; use the "
              "host 0.0.0.0 in the key 'http'; host={0}",
              where.host);
  return http_ports_.emplace_back(to_string(where), std::move(port)).second.bound;
}

endpoint process::open_dev_http(uint16_t port, bool in_container) {
  std::vector<std::string> names;
  for (auto& node : config_->nodes)
    names.push_back(node.name);
  auto control = [this](const std::string& node, bool runs) {
    try {
      set_running(node, runs);
      return caf::error{};
    } catch (const start_error& why) {
      return runtime_failure(why.what());
    }
  };
  web_ui_factory::observing_source web_ui;
  if (auto* factory = program_.known.web_ui())
    web_ui = factory->for_all_nodes(config_, loop_scheduler::of(*system_),
                                    {control, [this](auto& node, auto& key) { return clients_at(node, key); }}, log_of("steps"));
  observer_ = web_ui.observer;
  load_credentials(names.front());
  try {
    return open_http({in_container ? "0.0.0.0" : "127.0.0.1", port}, names, web_ui.source, in_container);
  } catch (const start_error& why) { // The cluster can run without this port, even a forbidden one.
    throw host_failure(why.what());
  }
}

/// A node's own port gets all nodes of the process too, so that its web UI shows the whole cluster.
void process::announce_to_http(const hosted_node& changed) {
  for (auto& [address, port] : http_ports_)
    caf::anon_send(port.actor, caf::add_atom_v, changed.self().name, changed.actor());
}

void process::end_wait(std::optional<initial_cluster> found) {
  std::call_once(wait_end_, [&] { found_.set_value(std::move(found)); });
}

void process::enter_cluster() {
  auto found = found_.get_future().get();
  if (!found)
    return;
  std::lock_guard guard{nodes_mutex_};
  auto& node = *nodes_.front();
  try {
    node.enter(*found);
  } catch (const start_error& why) {
    fail(node.log(), why.what(), why.is_bad_input() ? exit_status::bad_arguments : exit_status::failed);
  } catch (...) { // From the user's state machine, or for lack of threads.
    fail(node.log(), "node " + node.self().name + ": " + text_of(std::current_exception()), exit_status::failed);
  }
  announce_to_http(node);
}

void process::await_roles() {
  if (starter_.joinable())
    starter_.join();
}

/// Connects each pair of running nodes of which at least one is new.
void process::introduce(const std::function<bool(const hosted_node&)>& is_new) {
  std::vector<std::pair<hosted_node*, hosted_node*>> pairs;
  for (auto& to : nodes_)
    for (auto& of : nodes_)
      if (to != of && to->actor() && of->actor() && (is_new(*to) || is_new(*of)))
        pairs.emplace_back(to.get(), of.get());
  for (auto [to, of] : pairs)
    to->check_identity_of(*of);
  for (auto [to, of] : pairs)
    to->update_peer(*of);
}

// -- running --------------------------------------------------------------------

std::shared_ptr<call_queue> process::queue_of(const std::string& node) {
  std::lock_guard guard{state_mutex_};
  auto& queue = queues_[node];
  if (!queue)
    queue = std::make_shared<call_queue>(options_.client.value_or(client_options{}), log_of(node));
  return queue;
}

void process::with_system(const char* caller, const std::function<void(caf::actor_system&)>& use) {
  check_may_wait(caller);
  std::shared_lock guard{system_mutex_, std::defer_lock};
  if (!is_stopping_) // New readers would delay `stop` without a limit.
    guard.lock();
  if (is_stopping_)
    throw stopped{"the node has stopped"};
  run_in_own_thread([&] { use(*system_); });
}

void process::run_in_background(std::function<void()> work) try {
  std::lock_guard guard{state_mutex_};
  if (is_stopping_)
    throw stopped{"the node has stopped"};
  if (*background_threads_ >= max_background_threads)
    throw not_performed{fmt::format("the node is at its limit: {} operations are in flight", max_background_threads)};
  std::thread{[self = shared_from_this(), count = background_threads_, work = std::move(work)]() mutable {
    owner_of_background_thread = self.get();
    try {
      std::exchange(work, nullptr)();
    } catch (...) {
      self->log_of("synod")->error("the callback of an operation has thrown: {}", text_of(std::current_exception()));
    }
    std::unique_lock{self->state_mutex_}.unlock(); // The starter has counted this thread.
    self.reset();                                  // After `stop`, the program may exit.
    --*count;
    count->notify_all();
  }}.detach();
  ++*background_threads_;
} catch (const std::system_error& why) {
  throw not_performed{std::string{"the operation has no thread: "} + why.what()};
}

std::optional<endpoint> process::clients_at(const std::string& node, const std::string& key) const {
  std::lock_guard guard{nodes_mutex_};
  for (auto& hosted : nodes_)
    if (hosted->self().name == node)
      return hosted->clients_at(key);
  return std::nullopt;
}

caf::strong_actor_ptr process::actor_of(const std::string& name) const {
  std::lock_guard guard{nodes_mutex_};
  for (auto& node : nodes_)
    if (node->self().name == name)
      return caf::actor_cast<caf::strong_actor_ptr>(node->actor());
  return nullptr;
}

void process::reload_credentials() {
  auto guard = lock_within_a_second(nodes_mutex_);
  if (!guard || nodes_.empty()) // The node is a group that starts its roles, or that has left. Polling finds changed files too.
    return;
  nodes_.front()->log().info("reloading credentials: SIGHUP was received; a changed cluster file needs a restart");
  credentials_->request_reload();
}

void process::set_secrets(const std::vector<std::string>& secrets) {
  if (secrets.empty())
    throw not_performed{"secrets: is empty; expected at least one secret"};
  if (auto problem = check_secrets(secrets, "secrets"))
    throw not_performed{text_of(problem)};
  if (!config_->secret_file.empty())
    throw not_performed{"secrets: this node reads them from " + config_->secret_file.string() + "; change that file instead"};
  if (config_->secrets.empty()) // Its links are not encrypted, or have only certificates.
    throw not_performed{"secrets: this node has started without cluster_options::secrets; restart all nodes with them"};
  with_system("node::set_secrets", [&](auto&) {
    std::lock_guard guard{state_mutex_};
    credentials_->replace_secrets(secrets_ = secrets);
  });
}

std::vector<std::string> process::secrets() {
  std::lock_guard guard{state_mutex_};
  return secrets_;
}

void process::set_running(const std::string& name, bool runs) {
  std::lock_guard guard{nodes_mutex_};
  auto found = std::ranges::find_if(nodes_, [&](auto& node) { return node->self().name == name; });
  if (!is_running_ || found == nodes_.end())
    throw host_failure("the cluster is starting or stopping");
  auto& node = *found;
  if (runs == static_cast<bool>(node->actor()))
    return;
  if (!runs) {
    node->log().info("stopping at once, as if the node had crashed");
    return stop_alone(*node);
  }
  try {
    node = make_node(name);
    node->start({});
    introduce([&](auto& other) { return &other == node.get(); });
    node->publish();
    node->finish_start();
    announce_to_http(*node);
  } catch (const std::runtime_error& why) { // Also if there are no threads for the disk.
    node->log().error("cannot start: {}", why.what());
    stop_alone(*node);
    auto* known = dynamic_cast<const start_error*>(&why);
    throw known ? *known : host_failure(why.what());
  }
}

// -- failing --------------------------------------------------------------------

/// Exits without cleanup, so that nothing but the frontier notes is written after the failure.
void process::fail(spdlog::logger& log, const std::string& cause, int status) {
  auto why = config_->group ? fmt::format("group {}: {}", *config_->group, cause) : cause;
  if (!options_.on_fatal) {
    limit_exit_time();
    log.critical("{}; exiting", why);
    write_frontier_notes();
    if (auto line = "synod: fatal error: " + why + "\n"; !options_.before_exit)
      std::ignore = ::write(STDERR_FILENO, line.data(), line.size());
    else
      options_.before_exit();
    remove_temporary_directory();
    ::_exit(status);
  }
  if (std::lock_guard guard{state_mutex_}; std::exchange(has_failed_, true))
    return;
  log.critical("{}; stopping all roles", why);
  auto& loop = loop_scheduler::of(*system_);
  if (loop.in_loop())
    halt(why);
  else
    loop.post(loop_task{[this, why] { halt(why); }});
}

/// Stops the roles before they handle another message. An exit message alone would wait in their mailboxes.
void process::halt(const std::string& why) {
  auto& loop = loop_scheduler::of(*system_);
  std::unique_lock guard{state_mutex_};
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
  stop_singletons({});
  try {
    options_.on_fatal(why);
  } catch (...) {
    log_of("synod")->error("on_fatal has thrown: {}", text_of(std::current_exception()));
  }
  note_end(why);
}

void process::note_spawned(const caf::actor& spawned) {
  std::lock_guard guard{state_mutex_};
  if (has_failed_)
    caf::anon_send_exit(spawned, caf::exit_reason::kill);
  std::erase_if(spawned_, [](auto& weak) { return !weak.lock(); });
  spawned_.emplace_back(caf::actor_cast<caf::actor_control_block*>(spawned));
}

void process::note_end(std::optional<std::string> failure) {
  std::lock_guard guard{state_mutex_};
  has_ended_ = true;
  if (failure)
    failure_ = std::move(failure);
  ended_.notify_all();
}

// -- stopping -------------------------------------------------------------------

void process::wait() {
  check_may_wait("node::wait");
  std::unique_lock guard{state_mutex_};
  ended_.wait(guard, [this] { return has_ended_; });
  if (failure_)
    throw error{"the node has failed: " + *failure_};
}

void process::stop() {
  constexpr std::chrono::seconds leadership_transfer_time{3};
  check_may_wait("node::stop");
  stop_singletons({});
  stop_singletons(leadership_transfer_time); // A function may wait for a callback, which runs only when the roles stop.
  is_stopping_ = true;
  if (std::lock_guard alone{system_mutex_}; !std::exchange(has_stopped_, true)) {
    follows_level_.reset(); // The check would keep the watchdog's thread alive.
    run_in_own_thread([this] {
      if (system_ && !stop_nodes()) { // The remaining actors still use this object.
        never_destroyed(shared_from_this());
      } else if (!options_.keeps_actor_system) {
        system_.reset();
        credentials_.reset();
      }
    });
    remove_temporary_directory();
  }
  note_end();
  stop_singletons(no_timeout);
  for (size_t running = 0; owner_of_background_thread != this && (running = *background_threads_) > 0;) // A callback may stop it.
    background_threads_->wait(running);
}

void process::stop_at_end() noexcept {
  if (::getpid() != process_id_) // After `fork`, the threads and the files belong to the parent.
    never_destroyed(shared_from_this());
  else if (loop_activity::current)
    std::thread{[self = shared_from_this()] { self->stop(); }}.detach();
  else
    stop();
}

void process::stop_singletons(std::chrono::nanoseconds limit) {
  std::unique_lock guard{state_mutex_};
  auto queues = queues_;
  guard.unlock();
  for (auto& [node, queue] : queues)
    queue->stop_singletons(limit);
}

void process::stop_alone(hosted_node& stopping) {
  stopping.stop();
  for (auto& other : nodes_)
    if (other->actor())
      other->update_peer(stopping);
  announce_to_http(stopping);
}

void process::announce_stop(std::chrono::milliseconds drain_time) {
  auto guard = lock_within_a_second(nodes_mutex_);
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
  caf::scoped_actor waiter{*system_};
  waiter->wait_for(all);
}

/// Polls, because CAF can only wait without a limit.
bool process::await_other_actors() {
  auto deadline = std::chrono::steady_clock::now() + max_leftover_time;
  while (system_->registry().running() > 0 && std::chrono::steady_clock::now() < deadline)
    std::this_thread::sleep_for(std::chrono::milliseconds{1});
  auto left = system_->registry().running();
  if (left > 0)
    log_of(config_->name)
      ->warn("{} actors still run after their roles have stopped; unless they are blocking jobs, spawn them with caf::linked, or "
             "stop them in on_exit",
             left);
  return left == 0;
}

/// Returns false if other actors still run.
bool process::stop_nodes() {
  end_wait(std::nullopt);
  await_roles();
  std::lock_guard guard{nodes_mutex_};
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

void process::remove_temporary_directory() const {
  std::error_code ignored;
  if (!options_.temporary_directory.empty())
    std::filesystem::remove_all(options_.temporary_directory, ignored);
}

} // namespace synod
