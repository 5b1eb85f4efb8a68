#include "synod/actors/node/process/process.hpp"

#include "synod/actors/leader/leader.hpp"
#include "synod/actors/node/members/shared_settings.hpp"
#include "synod/actors/node/process/command_line.hpp"
#include "synod/actors/node/process/logging.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/node/transport/actor_directory.hpp"
#include "synod/actors/node/transport/link_handshake.hpp"
#include "synod/actors/node/transport/remote_link.hpp"
#include "synod/actors/node/transport/socket_server.hpp"
#include "synod/actors/node/transport/tcp.hpp"
#include "synod/actors/role/internal/error_text.hpp"
#include "synod/messages/status.hpp"
#include "synod/messages/versions.hpp"

#include <caf/all.hpp>

#include <sys/resource.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <fstream>
#include <system_error>

namespace synod {

namespace {

uint64_t max_open_files() {
  rlimit limit{};
  return ::getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : RLIM_INFINITY;
}

/// Returns the address at which the node listens for other nodes.
endpoint peer_address_of(const node_description& node) {
  return {plain_host(node.node_port().host), node.node_port().port};
}

caf::error cannot_listen_for_nodes(const node_description& node, const caf::error& cause) {
  return runtime_failure(
    fmt::format("node {}: cannot listen at {} for other nodes: {}; check that the port is free and the address is local, "
                "or set the node's key 'listen'",
                node.name, to_string(node.node_port()), text_of(cause)));
}

/// Returns an error if the node cannot listen at its ports. Skips port 0, which selects any free port.
caf::error check_ports(const node_description& node) {
  if (node.address.port != 0)
    if (auto problem = try_bind(peer_address_of(node)))
      return cannot_listen_for_nodes(node, problem);
  if (node.has("gateway") && node.client_port().port != 0)
    if (auto problem = try_bind(node.client_port()))
      return with_context(fmt::format("node {}: cannot listen at {} for clients", node.name, to_string(node.client_port())),
                          problem);
  return caf::none;
}

/// Logs a bound address. Debian maps a host's own name to 127.0.1.1, so a name may be unreachable for other hosts.
void log_listening(spdlog::logger& log, const char* callers, const endpoint& wanted, const endpoint& bound, const char* key) {
  log.info("listening for {}: address={}", callers, to_string(bound));
  if (is_loopback(bound.host) && !is_loopback(wanted.host))
    log.warn("the name {0} resolves to the loopback address {1} on this host (see /etc/hosts), so {2} on other hosts cannot "
             "connect; add {3} = \"0.0.0.0\" to this node in the cluster file; host={0} address={4}",
             wanted.host, bound.host, callers, key, to_string(bound));
}

process_usage usage_of_process() {
  uint64_t all_pages = 0, resident_pages = 0;
  std::ifstream{"/proc/self/statm"} >> all_pages >> resident_pages;
  rusage used{};
  ::getrusage(RUSAGE_SELF, &used);
  auto time = [](timeval value) { return std::chrono::seconds{value.tv_sec} + std::chrono::microseconds{value.tv_usec}; };
  auto resident = resident_pages * static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
  return {::getpid(), resident, std::max(resident, static_cast<uint64_t>(used.ru_maxrss) << 10), time(used.ru_utime),
          time(used.ru_stime)};
}

} // namespace

/// The real clocks, disk, sockets and log for the roles of one node.
class process::local_environment : public environment {
public:
  local_environment(process& in, node_start prepared)
    : start{std::move(prepared)},
      process_{in},
      self_{start.self()},
      log_{make_logger(self_.name, in.options_.log_level, in.options_.log_json)} {}

  caf::error open(bool connects) {
    if (auto problem = start.check(files_))
      return problem;
    if (auto problem = lock_.acquire(start.path()))
      return problem;
    // Check the ports before changing the directory, because another process may still be running as this node.
    if (auto problem = check_ports(self_))
      return problem;
    if (self_.http)
      if (auto bound = process_.open_http(*self_.http, {self_.name}, connects); !bound)
        return with_context("node " + self_.name, bound.error());
    return start.open(files_, random());
  }

  caf::actor_system& system() override { return process_.system_; }

  int64_t wall_clock_us() const override {
    return std::chrono::duration_cast<std::chrono::microseconds>(std::chrono::system_clock::now().time_since_epoch()).count();
  }

  std::chrono::nanoseconds boot_clock() const override {
    timespec now{};
    if (::clock_gettime(CLOCK_BOOTTIME, &now) != 0) // With a frozen clock, a lease would never expire.
      throw std::system_error{errno, std::generic_category(), "the clock that leases need (CLOCK_BOOTTIME) cannot be read"};
    return std::chrono::seconds{now.tv_sec} + std::chrono::nanoseconds{now.tv_nsec};
  }

  uint64_t random() override { return process_.random(); }
  disk& files() override { return files_; }
  const std::filesystem::path& data_directory() const override { return start.path(); }

  caf::expected<std::shared_ptr<sockets>> listen(const endpoint& where) override {
    auto& tables = process_.config_->role_options;
    auto max_clients = tables.contains("gateway") ? static_cast<size_t>(tables.at("gateway").number("max-clients")) : 0;
    auto clients = socket_server::make(
      process_.system_, log_, [&from = *process_.credentials_] { return from.client_tls(); }, open_files, max_clients);
    if (auto problem = clients->listen(where.host, where.port))
      return with_context("gateway", problem);
    log_listening(*log_, "clients", where, clients->bound(), "resp-listen");
    if (auto& config = *process_.config_; !is_loopback(clients->bound().host) && config.users_file.empty()
                                          && (!config.resp_tls || config.resp_tls->authorities.empty()))
      log_->warn("clients need no password, so everybody who reaches this port can read and change all data; set users-file, or "
                 "restrict access with a firewall; address={}",
                 to_string(clients->bound()));
    auto announced = self_.resp && to_string(self_.client_port()) == to_string(where) ? *self_.resp : where;
    clients_at = {announced.host, announced.port != 0 ? announced.port : clients->port()};
    return std::shared_ptr<sockets>{std::move(clients)};
  }

  std::shared_ptr<const user_table> users() const override { return process_.credentials_->users(); }

  process_usage usage() const override { return usage_of_process(); }

  std::unique_ptr<state_machine> make_state_machine() override {
    return process_.known_.machine(process_.config_->state_machine)->make(process_.config_->machine_options, random());
  }

  spdlog::logger& log() override { return *log_; }
  std::shared_ptr<spdlog::logger> shared_log() const { return log_; }
  /// Waits for pending disk jobs. Call it after the roles have stopped.
  void finish() { files_.finish(); }

  void report(const event& reported) override { log_->debug(to_string(reported, process_.config_.get())); }
  void fatal(const std::string& why) override { exit_now(why, exit_status::failed); }

  [[noreturn]] void exit_now(const std::string& why, int status) { process_.exit_now(*log_, why, status); }

  node_start start;
  std::optional<endpoint> clients_at;
  uint64_t open_files = 0; // this node's share of the limit

private:
  process& process_;
  const node_description& self_;
  std::shared_ptr<spdlog::logger> log_;
  directory_lock lock_;
  local_disk files_{&loop_scheduler::of(process_.system_)};
};

process::process(const registry& known, std::shared_ptr<const cluster> config, options opts)
  : known_{known}, config_{std::move(config)}, options_{std::move(opts)}, random_{(uint64_t{device_()} << 32) | device_()} {}

process::~process() = default;

/// Thread-safe.
uint64_t process::random() {
  std::lock_guard guard{random_mutex_};
  return random_();
}

/// Exits without cleanup, so that nothing is sent or written after the failure.
void process::exit_now(spdlog::logger& log, const std::string& why, int status) const {
  log.critical("{}; exiting", why);
  if (options_.before_exit)
    options_.before_exit();
  ::_exit(status);
}

uint64_t process::open_files_of_node(bool connects) const {
  return max_open_files() / (connects ? 1 : config_->nodes.size());
}

/// Loads only the files that the nodes of this process need, because a witness may lack the others.
caf::error process::load_credentials(const std::string& node, bool connects) {
  if (credentials_)
    return caf::none;
  auto needs_users = false, needs_certificate = !connects && config_->http_tls;
  for (auto& hosted : config_->nodes) {
    if (connects && hosted.name != node)
      continue;
    needs_users |= hosted.has("gateway") || (hosted.http && !is_loopback(hosted.http->host) && !config_->metrics_open);
    needs_certificate |= hosted.has("gateway") || (hosted.http && config_->http_tls);
  }
  credentials_.emplace(config_, make_logger(node, options_.log_level, options_.log_json));
  if (auto problem = credentials_->load(needs_users, needs_certificate)) {
    credentials_.reset();
    return invalid_input(text_of(problem));
  }
  credentials_->start_polling();
  return caf::none;
}

caf::expected<endpoint> process::open_http(const endpoint& where, const std::vector<std::string>& nodes, bool connects) {
  for (auto& [address, port] : http_ports_)
    if (address == to_string(where) && std::find(port.nodes.begin(), port.nodes.end(), nodes.front()) != port.nodes.end())
      return port.bound;
  if (auto problem = load_credentials(nodes.front(), connects))
    return problem;
  auto log = make_logger(nodes.front(), options_.log_level, options_.log_json);
  auto fatal = [this, log](const std::string& why) { exit_now(*log, why, exit_status::failed); };
  auto port = open_http_port(system_, *config_, *credentials_, {where, nodes, open_files_of_node(connects), log, fatal});
  if (!port)
    return port.error();
  log->info("listening for health checks and metrics: address={}", to_string(port->bound));
  if (is_loopback(port->bound.host) && !is_loopback(where.host))
    log->warn("the name {0} resolves to a loopback address on this host (see /etc/hosts), so other hosts cannot connect; use the "
              "host 0.0.0.0 in the key 'http'; host={0}",
              where.host);
  return http_ports_.emplace_back(to_string(where), std::move(*port)).second.bound;
}

/// Runs in the loop.
void process::describe(schema::NodeStatus::Builder status, status_entries& entries) {
  auto used = usage_of_process();
  status.setResidentBytes(used.resident_bytes);
  entries.gauge("resident bytes", in_bytes(used.resident_bytes), "Memory of the process")
    .counter("cpu us", used.user_time + used.system_time, "Processor time of all threads of the process")
    .histogram("loop pause", loop_scheduler::of(system_).pauses(), "Time for which the event loop works without polling");
  credentials_->describe(status, entries);
}

caf::error process::start(node_start prepared, bool connects) {
  if (nodes_.empty())
    config_ = prepared.config();
  auto& started = nodes_.emplace_back();
  started.environment = std::make_shared<local_environment>(*this, std::move(prepared));
  auto& start = started.environment->start;
  auto& self = *(started.self = &start.self());
  started.environment->open_files = open_files_of_node(connects);
  auto& loop = loop_scheduler::of(system_);
  loop.post(loop_task{[&loop, log = started.environment->shared_log()] {
    loop.on_warning([log](const std::string& what) { log->warn("{}", what); });
  }});
  if (auto problem = load_credentials(self.name, connects))
    return problem;
  if (auto problem = started.environment->open(connects))
    return problem;
  identity who{config_, self.id, start.directory().incarnation()};
  started.roles.push_back({actor_directory_name, spawn_actor_directory(known_, started.environment, self.id)});
  remote_actors actors{started.roles.back().handle, self.id};
  for (auto& name : self.roles)
    if (auto problem = start_role(started, name, who, actors))
      return with_context(fmt::format("node {}: role {} failed to start", self.name, name), problem);
  if (auto problem = start.seal(started.environment->files(), random(), started.record))
    return problem;
  started.environment->log().info("started Synod {}: node={} id={} cluster={} incarnation={} roles={} data-dir={}",
                                  release_version, self.name, self.id, config_->name, start.directory().incarnation(),
                                  fmt::join(self.roles, ","), start.path().string());
  loop.post(loop_task{[&loop, log = started.environment->shared_log()] {
    if (auto& why = loop.ring().problem())
      log->info("io_uring cannot be used here, so a thread writes the acceptor's log: {}", *why);
  }});
  for (auto& warning : start.warnings())
    started.environment->log().warn("{}", warning);
  auto options = start.node_options();
  options.leave = options_.leave;
  options.report_status = options_.report_status;
  options.roles = started.roles;
  options.connects = connects;
  options.links.make_connector = [this, &self](const std::string& peer) {
    return spawn_connector(system_, credentials_->keys(), self.name, peer);
  };
  options.own_release = release{*started.environment->make_state_machine()};
  options.host = started.environment.get();
  options.files = &started.environment->files();
  options.seed = random();
  options.log = started.environment->shared_log();
  options.report_alive = options_.report_alive;
  options.describe_process = [this](auto status, auto& entries) { describe(status, entries); };
  options.fatal = [environment = started.environment.get()](const std::string& why) { environment->fatal(why); };
  options.refuse_directory = [environment = started.environment.get()](const std::string& why) {
    environment->exit_now(why, exit_status::bad_arguments);
  };
  started.actor = caf::actor_cast<caf::actor>(system_.spawn<node>(options));
  for (auto& [address, port] : http_ports_)
    caf::anon_send(port.actor, caf::add_atom_v, self.name, started.actor);
  return caf::none;
}

/// Waits until the role answers a status request, because a node must not run with a role missing.
caf::error process::start_role(hosted_node& of, const std::string& name, const identity& own_identity,
                               const remote_actors& actors) {
  caf::expected<caf::actor> spawned{caf::sec::runtime_error};
  try {
    spawned = known_.role(name)->spawn(
      {own_identity, config_->options_of(name), of.environment, of.environment->start.directory().has_stored(name), actors});
  } catch (...) {
    return caf::make_error(caf::sec::runtime_error, text_of(std::current_exception()));
  }
  if (!spawned)
    return spawned.error();
  of.roles.push_back({name, *spawned, known_.role(name)->explains});
  caf::scoped_actor asker{system_};
  asker->monitor(*spawned);
  caf::error problem;
  auto on_error = [&](caf::error& why) { problem = std::move(why); };
  asker->request(*spawned, caf::infinite, status_atom_v).receive([](const message<schema::RoleStatus>&) {}, on_error);
  if (!problem && name == "acceptor")
    asker->request(*spawned, caf::infinite, record_atom_v).receive([&](uint64_t record) { of.record = record; }, on_error);
  if (problem == caf::sec::request_receiver_down)
    asker->receive([&](caf::down_msg& down) { problem = std::move(down.reason); });
  if (problem)
    problem = caf::make_error(caf::sec::runtime_error, "the actor stopped or does not respond: " + text_of(problem));
  return problem;
}

caf::error process::publish() {
  for (auto& node : nodes_) {
    auto& where = node.self->address;
    if (where.port == 0) // synod-dev without a cluster file has no peer ports.
      continue;
    link_handshake::options own{credentials_->keys(), node.self->name, to_string(system_.node())};
    auto on_accepted = [this, &node, actor = caf::actor_cast<caf::strong_actor_ptr>(node.actor)](
                         peer_connection with, const listener::arrival& proved) {
      node.peer_listener->on_proved(proved);
      remote_link::accept(system_, std::move(with), actor);
    };
    node.peer_listener = std::make_unique<listener>(
      listener::options{.port_name = "node",
                        .make_handshake = [own] { return std::make_unique<link_handshake>(tls_side::accepts, own); },
                        .on_accepted = std::move(on_accepted),
                        .log = node.environment->shared_log(),
                        .max_pending = listener::max_pending_for(node.environment->open_files),
                        .config = config_});
    if (auto problem = node.peer_listener->open(peer_address_of(*node.self)))
      return cannot_listen_for_nodes(*node.self, problem);
    log_listening(node.environment->log(), "nodes", node.self->node_port(), node.peer_listener->bound(), "listen");
  }
  return caf::none;
}

caf::error process::introduce() {
  for (auto& to : nodes_)
    for (auto& of : nodes_)
      if (&to != &of)
        if (auto problem = check_identity(to, of))
          return problem;
  for (auto& to : nodes_)
    for (auto& of : nodes_)
      if (&to != &of)
        for (auto& role : of.roles)
          caf::anon_send(to.actor, peer{of.self->id, role.name, caf::actor_cast<caf::strong_actor_ptr>(role.handle)});
  return caf::none;
}

/// Checks and stores the identity of `other`, as the hello does between processes.
caf::error process::check_identity(hosted_node& one, const hosted_node& other) {
  if (!is_remembered(*other.self))
    return caf::none;
  auto& known = one.environment->start.known();
  auto& history = other.environment->start.known().own;
  auto token = other.environment->start.directory().token();
  if (auto* entry = known.find(other.self->id); entry && entry->token != token)
    return invalid_input(replaced_directory_error(other.self->name, token, entry->token));
  if (known.is_older_copy(other.self->id, history))
    return invalid_input(older_copy_error(other.self->name));
  known.accept(other.self->id, other.self->name, token, history.current());
  auto problem = known.store_now(one.environment->files());
  return problem ? runtime_failure(text_of(problem)) : caf::error{};
}

std::optional<endpoint> process::clients_at(const node_description& node) const {
  for (auto& hosted : nodes_)
    if (hosted.self == &node)
      return hosted.environment->clients_at;
  return std::nullopt;
}

void process::reload_credentials() {
  nodes_.front().environment->log().info("reloading credentials: SIGHUP was received; a changed cluster file needs a restart");
  credentials_->request_reload();
}

void process::announce_stop(std::chrono::milliseconds drain_time) {
  for (auto& node : nodes_) {
    caf::anon_send(node.actor, stopping_atom_v, node.self->id);
    if (drain_time.count() > 0)
      node.environment->log().info(
        "this node is unready, and keeps serving before it stops; a second signal ends that time; drain_time_ms={}",
        drain_time.count());
  }
}

/// Lets another node lead first. Otherwise the other nodes would have to treat the stop as a crash.
void process::hand_over(const hosted_node& stopping) {
  caf::scoped_actor asker{system_};
  auto warn = [&](const caf::error&) {
    stopping.environment->log().warn("no other leader has taken over in time; stopping anyway");
  };
  for (auto& role : stopping.roles)
    if (role.name == "leader")
      asker->request(caf::actor_cast<leader_actor>(role.handle), leader::max_handover_time, caf::close_atom::value)
        .receive([](caf::ok_atom) {}, warn);
}

/// Gateways stop first and gracefully, because they need the other roles to finish their clients' commands.
void process::stop_gateways() {
  std::vector<caf::actor> gateways;
  for (auto& node : nodes_)
    for (auto& role : node.roles)
      if (role.name == "gateway")
        gateways.push_back(role.handle);
  for (auto& gateway : gateways)
    caf::anon_send_exit(gateway, caf::exit_reason::normal);
  caf::scoped_actor {
    system_
    } -> wait_for(gateways);
}

void process::stop() {
  for (auto& node : nodes_)
    if (node.actor)
      node.environment->log().info("shutting down");
  if (nodes_.size() == 1)
    hand_over(nodes_.front());
  stop_gateways();
  for (auto& node : nodes_)
    if (node.peer_listener)
      node.peer_listener->close();
  for (auto& [address, port] : std::exchange(http_ports_, {}))
    caf::anon_send_exit(port.actor, caf::exit_reason::user_shutdown);
  for (auto& node : nodes_)
    caf::anon_send_exit(node.actor, caf::exit_reason::user_shutdown);
  for (auto& node : nodes_)
    for (auto& role : node.roles)
      caf::anon_send_exit(role.handle, caf::exit_reason::user_shutdown);
  for (auto& node : nodes_) {
    node.roles.clear();
    node.actor = nullptr;
  }
  system_.await_all_actors_done();
  for (auto& node : nodes_)
    node.environment->finish();
  nodes_.clear(); // Releases the directory locks, after the last write.
}

} // namespace synod
