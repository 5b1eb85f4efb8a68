#include "synod/apps/library/process/hosted_node.hpp"

#include "synod/actors/leader/leader.hpp"
#include "synod/actors/node/actor/waiting_node.hpp"
#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/node/storage/private_directories.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/message_types.hpp"
#include "synod/actors/role/hosting/system_random.hpp"
#include "synod/actors/role/machine/snapshot_source.hpp"
#include "synod/actors/transport/actor_directory.hpp"
#include "synod/actors/transport/bounded_reader.hpp"
#include "synod/actors/transport/link_handshake.hpp"
#include "synod/actors/transport/message_writer.hpp"
#include "synod/actors/transport/remote_link.hpp"
#include "synod/actors/transport/socket_server.hpp"
#include "synod/actors/transport/tcp.hpp"
#include "synod/apps/library/boot_clock.hpp"
#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/apps/library/process/memory_limits.hpp"
#include "synod/apps/library/process/operation_watchdog.hpp"
#include "synod/apps/library/process/tmpfs_pages.hpp"
#include "synod/apps/library/start_errors.hpp"
#include "synod/messages/status.hpp"
#include "synod/messages/versions.hpp"

#include <caf/all.hpp>
#include <spdlog/fmt/ranges.h>
#include <spdlog/spdlog.h>

#include <fcntl.h>
#include <malloc.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <chrono>
#include <cstring>
#include <future>
#include <mutex>

// These functions are null unless the program links the allocator mimalloc.
extern "C" [[gnu::weak]] void mi_collect(bool force) noexcept;
extern "C" [[gnu::weak]] void mi_thread_done() noexcept;

namespace synod {

namespace {

/// Returns the address at which the node listens for other nodes.
endpoint peer_address_of(const node_description& node) {
  return {plain_host(node.node_port().host), node.node_port().port};
}

caf::error cannot_listen_for_nodes(const node_description& node, const caf::error& cause) {
  auto text =
    fmt::format("node {}: cannot listen at {} for other nodes: {}; check that the port is free and the address is local, "
                "or set the node's key 'listen'",
                node.name, to_string(node.node_port()), text_of(cause));
  return {cause.code(), cause.category(), caf::make_message(std::move(text))};
}

/// Throws if the node cannot listen at its ports. Skips port 0, which selects any free port.
void check_ports(const node_description& node) {
  if (node.address.port != 0)
    if (auto problem = try_bind(peer_address_of(node)))
      throw_if(cannot_listen_for_nodes(node, problem));
  for (auto& port : node.ports)
    if (auto problem = port.to_bind().port != 0 ? try_bind(port.to_bind()) : caf::error{})
      throw_if(
        with_context(fmt::format("node {}: cannot listen at {} for clients", node.name, to_string(port.to_bind())), problem));
}

/// Logs a bound address. Debian maps a host's own name to 127.0.1.1, so a name may be unreachable for other hosts.
void log_listening(spdlog::logger& log, const char* callers, const endpoint& wanted, const endpoint& bound,
                   const std::string& key) {
  log.info("listening for {}: address={}", callers, to_string(bound));
  if (is_loopback(bound.host) && !is_loopback(wanted.host))
    log.warn("the name {0} resolves to the loopback address {1} on this host (see /etc/hosts), so {2} on other hosts cannot "
             "connect; add {3} = \"0.0.0.0\" to this node's settings; host={0} address={4}",
             wanted.host, bound.host, callers, key, to_string(bound));
}

/// Waits until the loop has run `work`, and passes its exception on.
void run_in_loop(caf::actor_system& system, std::function<void()> work) {
  auto task = std::make_shared<std::packaged_task<void()>>(std::move(work));
  auto done = task->get_future();
  loop_scheduler::of(system).post(loop_task{[task] { (*task)(); }});
  done.get();
}

/// Serializes the message, and replaces it by the copy that is read back. Returns its size.
caf::expected<size_t> copy_through_bytes(caf::actor_system& system, caf::message& content) try {
  if (auto problem = check_sendable(system, content))
    return problem;
  std::vector<char> bytes;
  caf::scoped_execution_unit unit{&system};
  caf::binary_serializer sink{&unit, bytes};
  message_writer writer{sink};
  if (auto problem = content.save(writer))
    return problem;
  if (bytes.size() > message_limit_bytes)
    return invalid_input(fmt::format("the message is larger than {} MiB", message_limit_bytes >> 20));
  if (auto problem = bounded_reader{&unit, {bytes.data(), bytes.size()}}.read(content))
    return problem;
  return bytes.size();
} catch (...) { // From a user's `inspect`.
  return runtime_failure(text_of(std::current_exception()));
}

/// Returns 0 if the size is unknown.
uint64_t resident_bytes_of_process() {
  std::array<char, 100> text{};
  if (auto file = ::open("/proc/self/statm", O_RDONLY | O_CLOEXEC); file >= 0) {
    std::ignore = ::read(file, text.data(), text.size() - 1);
    ::close(file);
  }
  auto* second_field = std::strchr(text.data(), ' ');
  return second_field ? std::strtoull(second_field, nullptr, 10) * static_cast<uint64_t>(::sysconf(_SC_PAGESIZE)) : 0;
}

process_usage usage_of_process() {
  rusage used{};
  ::getrusage(RUSAGE_SELF, &used);
  auto time = [](timeval value) { return std::chrono::seconds{value.tv_sec} + std::chrono::microseconds{value.tv_usec}; };
  auto resident = resident_bytes_of_process();
  return {::getpid(), resident, std::max(resident, static_cast<uint64_t>(used.ru_maxrss) << 10), time(used.ru_utime),
          time(used.ru_stime)};
}

/// Also covers nodes without a replica, and memory that no state machine counts.
void describe_memory(uint64_t resident_bytes, uint64_t limit_bytes, status_entries& to) {
  to.gauge("memory limit bytes", in_bytes(limit_bytes), "Memory that the host and the cgroup allow the process; 0 means unknown")
    .problem(
      "memory-low", limit_bytes > 0 && resident_bytes > limit_bytes / 10 * 9,
      fmt::format("the process of this node uses {} MiB of its memory limit of {} MiB, so the kernel may kill it; add memory",
                  resident_bytes >> 20, limit_bytes >> 20));
}

} // namespace

/// The real clocks, disk, sockets and log for the roles of one node.
class hosted_node::local_environment : public environment {
public:
  local_environment(startup prepared, const options& opts) : start{std::move(prepared)}, options_{opts} {}

  caf::actor_system& system() override { return options_.system; }

  int64_t wall_clock_us() const override {
    return std::chrono::duration_cast<std::chrono::microseconds>(std::chrono::system_clock::now().time_since_epoch()).count();
  }

  std::chrono::nanoseconds boot_clock() const override { return real_boot_clock(); }
  std::chrono::nanoseconds frozen_time(caf::actor_clock::time_point now) const override { return clock_.frozen_time(now); }

  /// Thread-safe.
  uint64_t random() override { return system_random(); }

  disk& files() override { return files_; }
  const std::filesystem::path& data_directory() const override { return start.path(); }

  caf::expected<std::shared_ptr<sockets>> listen(const client_port& port) override {
    auto& where = port.to_bind();
    auto& of_role = start.config()->options_of(port.role);
    auto max_clients = of_role.all().contains(port_spec::max_clients_option)
                         ? static_cast<size_t>(of_role.number(port_spec::max_clients_option))
                         : socket_server::max_unauthenticated;
    auto clients = socket_server::make(
      options_.system, log_, [&from = options_.secrets] { return from.client_tls(); }, options_.open_files, max_clients);
    if (auto problem = clients->listen(where.host, where.port))
      return with_context(port.role, problem);
    log_listening(*log_, "clients", where, clients->bound(), port.key + "-listen");
    if (auto& config = *start.config(); !is_loopback(clients->bound().host) && config.users_file.empty()
                                        && (!config.resp_tls || config.resp_tls->authorities.empty()))
      log_->warn("clients need no password, so everybody who reaches this port can read and change all data; set users-file, or "
                 "restrict access with a firewall; address={}",
                 to_string(clients->bound()));
    clients_at[port.key] = {port.address.host, port.address.port != 0 ? port.address.port : clients->port()};
    return std::shared_ptr<sockets>{std::move(clients)};
  }

  std::shared_ptr<const user_table> users() const override { return options_.secrets.users(); }

  process_usage usage() const override { return usage_of_process(); }

  std::optional<uint64_t> memory_limit() const override {
    auto replicas = options_.connects ? 1 : std::max<size_t>(1, start.config()->nodes_with("replica").size());
    auto of_process = memory.lowest();
    return of_process ? std::optional{*of_process / replicas / start.config()->groups_in_process} : std::nullopt;
  }

  void share_freed_memory() override {
    if (loop_scheduler::of(options_.system).in_loop()) {
      if (mi_collect)
        mi_collect(false);
    } else if (mi_thread_done) {
      mi_thread_done(); // Other threads can then reuse the free parts of this thread's pages.
    } else {
      ::malloc_trim(0);
    }
  }

  caf::expected<size_t> copy_like_link(caf::message& content) override {
    auto bytes = copy_through_bytes(options_.system, content);
    if (auto text = bytes ? "" : text_of(bytes.error()); !bytes)
      if (std::lock_guard guard{lost_mutex_}; std::exchange(last_loss_, text) != text)
        log_->warn("a message for another node is dropped: {}", text);
    return bytes;
  }

  std::unique_ptr<state_machine> make_state_machine() override {
    return options_.known.machine(start.config()->state_machine)->make(start.config()->machine_options, random());
  }

  void watch_operations(const std::shared_ptr<operation_tracker>& tracker) override {
    watchdog_.emplace(
      loop_scheduler::of(options_.system).shared_watchdog(), tracker, start.config()->group,
      operation_watchdog::callbacks{[this](auto& text) { log_->warn("{}", text); }, [this](auto& why) { fatal(why); }});
  }

  /// The nodes of a cluster in one process are not restarted one by one, and their directories are often temporary.
  shared_pages* pages() override { return options_.connects ? &pages_ : nullptr; }

  uint64_t program_id() const override {
    struct stat program{};
    if (::stat("/proc/self/exe", &program) != 0)
      return 0;
    return hash_for_digest(fmt::format("{} {} {}", program.st_size, program.st_mtim.tv_sec, program.st_mtim.tv_nsec)) | 1;
  }
  retry_gate& retries() override {
    static retry_gate& of_process = *new retry_gate; // A node may stop during the exit of the process.
    return of_process;
  }

  spdlog::logger& log() override { return *log_; }

  /// Waits for pending disk jobs, and releases the directory. Call it after the roles have stopped.
  void finish() {
    files_.finish();
    if (watchdog_)
      watchdog_->leave_note();
    watchdog_.reset(); // A crash must not write into the directory once another process may use it.
    lock.reset();
  }

  bool wants_events() override { return options_.observer || environment::wants_events(); }

  void report(const event& reported) override {
    if (options_.observer)
      options_.observer->on_event(reported);
    if (log_->should_log(spdlog::level::debug))
      log_->debug(to_string(reported, start.config().get()));
  }

  void fatal(const std::string& why) override { options_.exit(why, exit_status::failed); }

  startup start;
  const memory_limits memory;
  std::optional<directory_lock> lock{std::in_place};
  std::map<std::string, endpoint> clients_at; // by key

private:
  options options_;
  const loop_clock& clock_ = loop_scheduler::of(options_.system).clock();
  std::shared_ptr<spdlog::logger> log_ = options_.log;
  std::mutex lost_mutex_;
  std::string last_loss_;
  tmpfs_pages pages_{tmpfs_pages::usual_directories()};
  local_disk files_{&loop_scheduler::of(options_.system)};
  std::optional<operation_watchdog> watchdog_; // only with a replica
};

hosted_node::hosted_node(startup prepared, options opts)
  : options_{std::move(opts)}, environment_{std::make_shared<local_environment>(std::move(prepared), options_)} {}

const node_description& hosted_node::self() const {
  return environment_->start.self();
}

std::optional<endpoint> hosted_node::clients_at(const std::string& key) const {
  if (!actor_ || !environment_->clients_at.contains(key))
    return std::nullopt;
  return environment_->clients_at.at(key);
}

// -- starting -------------------------------------------------------------------

void hosted_node::start(std::function<void(const initial_cluster&)> on_found) {
  auto& start = environment_->start;
  loop_scheduler::of(options_.system).on_warning([log = options_.log](const std::string& what) { log->warn("{}", what); });
  claim();
  loop_scheduler::of(options_.system).warn_of_freezes(start.config()->times().min_timeout);
  throw_if(start.open(environment_->files(), random_node_id, environment_->random()));
  if (is_waiting() && !options_.connects)
    throw bad_input(start.defect().value_or(start.path().string() + ": was wiped"));
  if (options_.calls) // Calls wait in the client until the node actor gives it a replica.
    add_role({embedded_client_name, options_.calls->attach(environment_, *start.config(), start.next_id())});
  if (!is_waiting())
    return start_roles();
  actor_ = spawn_waiting_node(
    {start.rule(), transport(), environment_, options_.service, std::move(on_found), start.reread(environment_->files())});
  options_.on_spawned(actor_);
}

bool hosted_node::is_waiting() const {
  return environment_->start.must_wait();
}

void hosted_node::enter(const initial_cluster& found) {
  peer_listener_->close();
  auto entered = environment_->start;
  if (auto defect = entered.defect())
    log().warn("{}; a majority serves, so this node moves its data into the directory {}, and joins with a new id", *defect,
               data_directory::previous_directory);
  throw_if(entered.enter(environment_->files(), found));
  run_in_loop(options_.system, [&] { environment_->start = std::move(entered); }); // The client already uses the environment.
  start_roles();
  publish();
  finish_start();
}

void hosted_node::start_roles() {
  auto& start = environment_->start;
  auto& loop = loop_scheduler::of(options_.system);
  if (auto limit = environment_->memory.lowest()) // The kernel may kill the process while it loads its snapshot.
    log().info("the host and the cgroup allow this process {} MiB of memory", *limit >> 20);
  throw_if(start.start_roles(options_.known, environment_, *environment_->make_state_machine(), *this));
  log().info("started Synod {}: node={} id={} cluster={} incarnation={} roles={} data-dir={}", release_version, self().name,
             self().id, start.config()->name, start.directory().incarnation(), fmt::join(self().roles, ","),
             start.path().string());
  loop.post(loop_task{[&loop, log = options_.log] {
    if (auto& why = loop.ring().problem())
      log->info("io_uring cannot be used here, so a thread writes the acceptor's log: {}", *why);
  }});
  for (auto& warning : start.warnings())
    log().warn("{}", warning);
  spawn_node();
}

void hosted_node::claim() {
  throw_if(environment_->start.load(environment_->files()));
  throw_if(environment_->lock->acquire(environment_->start.path()));
  // Check the ports before changing the directory, because another process may still be running as this node.
  check_ports(self());
  if (environment_->start.config()->group)
    make_parent_private(environment_->start.path(), *options_.log);
  make_private(environment_->start.path(), self().roles, *options_.log);
  options_.open_http();
}

remote_actors hosted_node::start_actor_directory() {
  if (options_.observer)
    options_.observer->on_start(self());
  add_role({actor_directory_name, spawn_actor_directory(options_.known, environment_, self().id)});
  return {roles_.back().handle, self().id};
}

/// Waits until the role answers a status request, because a node must not run with a role missing.
caf::error hosted_node::start_role(const std::string& name, const spawn_function& spawn) {
  caf::expected<caf::actor> spawned{caf::sec::runtime_error};
  try {
    spawned = spawn();
  } catch (...) {
    return runtime_failure(text_of(std::current_exception()));
  }
  if (!spawned)
    return spawned.error();
  add_role({name, *spawned, options_.known.role(name)->explains});
  if (options_.observer)
    options_.observer->on_role(self().name, name, *spawned);
  caf::scoped_actor asker{options_.system};
  asker->monitor(*spawned);
  caf::error problem;
  auto on_error = [&](caf::error& why) { problem = std::move(why); };
  asker->request(*spawned, caf::infinite, status_atom_v).receive([](const message<schema::RoleStatus>&) {}, on_error);
  if (problem == caf::sec::request_receiver_down)
    asker->receive([&](caf::down_msg& down) { problem = std::move(down.reason); });
  if (problem)
    problem = runtime_failure("the actor stopped or does not respond: " + text_of(problem));
  return problem;
}

caf::expected<uint64_t> hosted_node::last_record() {
  caf::expected<uint64_t> last{uint64_t{0}};
  caf::scoped_actor asker{options_.system};
  asker->request(find_role(roles_, "acceptor"), caf::infinite, record_atom_v)
    .receive([&](uint64_t number) { last = number; },
             [&](const caf::error& why) { last = runtime_failure("the acceptor has stopped: " + text_of(why)); });
  return last;
}

void hosted_node::add_role(local_role role) {
  options_.on_spawned(role.handle);
  roles_.push_back(std::move(role));
}

link_table::transport hosted_node::transport() const {
  return {[&system = options_.system, &secrets = options_.secrets, name = self().name](auto& peer) {
    return spawn_connector(system, secrets.keys(), name, peer);
  }};
}

void hosted_node::spawn_node() {
  auto options = environment_->start.node_options(*environment_);
  options.service = options_.service;
  options.roles = roles_;
  options.definitions = &options_.known;
  options.connects = options_.connects;
  options.links = transport();
  options.read_file = [&known = options_.known, file = options.file] {
    auto read = read_cluster(file->path, known, file->secret_file);
    return read ? select_group(*read, file->group) : read;
  };
  options.log = options_.log;
  options.describe_process = [&loop = loop_scheduler::of(options_.system), &secrets = options_.secrets,
                              memory = environment_->memory](auto status, auto& entries) {
    auto used = usage_of_process();
    status.setResidentBytes(used.resident_bytes);
    entries.gauge("resident bytes", in_bytes(used.resident_bytes), "Memory of the process")
      .counter("cpu us", used.user_time + used.system_time, "CPU time of all threads of the process")
      .histogram("loop pause", loop.pauses(), "Time for which the event loop works without polling");
    describe_memory(used.resident_bytes, memory.lowest().value_or(0), entries);
    secrets.describe(status, entries);
  };
  options.fatal = [exit = options_.exit](const std::string& why) { exit(why, exit_status::failed); };
  options.exit_for_good = [exit = options_.exit](const std::string& why) { exit(why, exit_status::bad_arguments); };
  options.refuse_directory = [exit = options_.exit](const std::string& why, bool heals) {
    if (heals) // systemd does not restart a node after `bad_arguments`.
      exit(why + ". Start the node again: it then sets this data aside, once a majority serves without it", exit_status::failed);
    else
      exit(why
             + ". Otherwise put the latest directory back. If that is lost and a majority serves, move this one aside, keep "
               "it, start the node, and add it",
           exit_status::bad_arguments);
  };
  caf::anon_send_exit(actor_, caf::exit_reason::user_shutdown); // The waiting node, if any, has served the HTTP port until now.
  actor_ = caf::actor_cast<caf::actor>(options_.system.spawn<node_manager>(options));
  options_.on_spawned(actor_);
}

void hosted_node::publish() {
  if (self().address.port == 0) // synod-dev without a cluster file has no peer ports.
    return;
  link_handshake::options own{options_.secrets.keys(), self().name, to_string(options_.system.node())};
  auto on_accepted = [this, actor = caf::actor_cast<caf::strong_actor_ptr>(actor_)](peer_connection with,
                                                                                    const listener::arrival& proved) {
    peer_listener_->on_proved(proved);
    remote_link::accept(options_.system, std::move(with), actor);
  };
  peer_listener_ = std::make_unique<listener>(
    listener::options{.port_name = "node",
                      .make_handshake = [own] { return std::make_unique<link_handshake>(tls_side::accepts, own); },
                      .on_accepted = std::move(on_accepted),
                      .log = options_.log,
                      .max_pending = listener::max_pending_for(options_.open_files),
                      .config = environment_->start.config()});
  if (auto problem = peer_listener_->open(peer_address_of(self())))
    throw_if(cannot_listen_for_nodes(self(), problem));
  log_listening(log(), "nodes", self().node_port(), peer_listener_->bound(), "listen");
}

void hosted_node::finish_start() {
  if (is_waiting())
    return;
  caf::error loaded;
  if (caf::scoped_actor asker{options_.system}; find_role(roles_, "replica"))
    asker->request(find_role(roles_, "replica"), caf::infinite, loaded_atom_v)
      .receive([](caf::ok_atom) {}, [&](const caf::error& why) { loaded = why; });
  throw_if(environment_->start.finish(environment_->files(), loaded));
}

// -- other nodes of the process -------------------------------------------------

/// The node actor reads the identities, so they are changed in the loop. The write blocks only the caller.
void hosted_node::check_identity_of(const hosted_node& other) {
  if (!is_remembered(other.self()))
    return;
  auto& known = environment_->start.known();
  std::function<caf::error()> store;
  uint64_t revision = 0;
  run_in_loop(options_.system, [&] {
    if (known.is_older_copy(other.self().id, other.environment_->start.known().own))
      throw bad_input(older_copy_error(other.self().name));
    store = environment_->start.accept_peer(other.environment_->start, environment_->files());
    revision = known.revision();
  });
  if (auto failure = store())
    throw host_failure(text_of(failure));
  run_in_loop(options_.system, [&] { environment_->start.note_stored(revision); });
}

void hosted_node::update_peer(const hosted_node& other) {
  if (options_.observer)
    options_.observer->on_link(self().name, other.self().name, other.actor_ != nullptr);
  auto announce = [&](const std::string& role, const caf::actor& actor) {
    auto handle = caf::actor_cast<caf::strong_actor_ptr>(actor);
    caf::anon_send(actor_, peer{.node = other.self().id, .role = role, .handle = handle, .node_name = other.self().name});
  };
  announce("node", other.actor_);
  announce(actor_directory_name, find_role(other.roles_, actor_directory_name));
  for (auto& name : other.self().roles)
    announce(name, find_role(other.roles_, name));
}

// -- stopping -------------------------------------------------------------------

void hosted_node::announce_stop() {
  caf::anon_send(actor_, stopping_atom_v, self().id);
}

void hosted_node::transfer_leadership() {
  auto warn = [this](const caf::error&) { log().warn("no other leader has taken over in time; stopping anyway"); };
  if (caf::scoped_actor asker{options_.system}; find_role(roles_, "leader"))
    asker
      ->request(caf::actor_cast<leader_actor>(find_role(roles_, "leader")), leader::max_leadership_transfer_time,
                caf::close_atom::value)
      .receive([](caf::ok_atom) {}, warn);
}

std::vector<caf::actor> hosted_node::draining_roles() const {
  std::vector<caf::actor> found;
  for (auto& role : roles_)
    if (auto* defined = options_.known.role(role.name); defined ? defined->drains : role.name == embedded_client_name)
      found.push_back(role.handle);
  return found;
}

void hosted_node::ask_to_stop() {
  if (options_.observer)
    options_.observer->on_stop(self().name);
  if (peer_listener_)
    peer_listener_->close();
  caf::anon_send_exit(actor_, caf::exit_reason::user_shutdown);
  for (auto& role : roles_)
    caf::anon_send_exit(role.handle, caf::exit_reason::user_shutdown);
}

/// Drops the handles, because a role may hold the last reference to another actor, which then stops too.
void hosted_node::stop_actors() {
  ask_to_stop();
  std::vector<caf::actor> all;
  if (actor_)
    all.push_back(std::exchange(actor_, nullptr));
  for (auto& role : std::exchange(roles_, {}))
    all.push_back(role.handle);
  caf::scoped_actor waiter{options_.system};
  waiter->wait_for(all);
}

void hosted_node::stop() {
  stop_actors();
  environment_->finish();
}

} // namespace synod
