#include "synod/apps/library/embedding/run.hpp"

#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/config/config_files.hpp"
#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/config/key_tables.hpp"
#include "synod/actors/node/health/crash_count.hpp"
#include "synod/actors/node/storage/group_directories.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/node/storage/membership.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/own_process.hpp"
#include "synod/actors/role/running/crash_report.hpp"
#include "synod/actors/transport/socket_server.hpp"
#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/apps/library/command_line/program_options.hpp"
#include "synod/apps/library/embedding/cluster_source.hpp"
#include "synod/apps/library/embedding/hosting.hpp"
#include "synod/apps/library/embedding/local_directories.hpp"
#include "synod/apps/library/embedding/service_reports.hpp"
#include "synod/apps/library/logging/logging.hpp"
#include "synod/apps/library/logging/service_manager.hpp"
#include "synod/apps/library/process/process.hpp"
#include "synod/apps/library/start_errors.hpp"
#include "synod/messages/versions.hpp"

#include <spdlog/fmt/fmt.h>

#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <exception>
#include <filesystem>
#include <future>
#include <iostream>
#include <latch>
#include <mutex>
#include <thread>

namespace synod {

namespace fs = std::filesystem;

namespace {

constexpr std::chrono::seconds max_shutdown_time{8};  // after the drain time
constexpr std::chrono::seconds default_drain_time{2}; // for a node with an HTTP port
constexpr std::chrono::seconds max_return_time{3};    // of a `node_function`, within the shutdown
constexpr int removal_tries = 5;

// Set before the second thread starts.
std::string error_prefix;        // "node NAME: "
std::string temporary_directory; // synod-dev's temporary data directory, or empty

/// Tries several times, because roles may still be writing when a failure stops the process.
void remove_temporary_directory() try {
  if (temporary_directory.empty())
    return;
  std::error_code problem;
  for (int i = 0; i < removal_tries; ++i)
    if (fs::remove_all(temporary_directory, problem); !problem)
      return;
  print_warning("cannot delete " + temporary_directory + ": " + problem.message());
} catch (...) { // Out of memory. The process is already exiting and reports its original reason.
}

/// Exits like a crash. Works from any thread, even if other threads are blocked.
[[noreturn]] void exit_now(int status) {
  remove_temporary_directory();
  ::_exit(status);
}

/// Exits with status 0 while nodes are still starting.
[[noreturn]] void abandon_start() {
  // exec stops all other threads first. Otherwise they would report the deleted files as errors, or create them again.
  if (!temporary_directory.empty()) {
    ::unshare(CLONE_FS); // While exec prepares, Linux refuses new threads that would share this thread's working directory.
    ::execl("/bin/rm", "rm", "-rf", "--", temporary_directory.c_str(), static_cast<char*>(nullptr));
  }
  exit_now(exit_status::clean);
}

/// Exits after all roles have stopped or failed to start. Skips CAF's shutdown, which waits until every detached actor is freed;
/// messages in flight can keep those actors alive.
[[noreturn]] void flush_and_exit(int status) {
  std::cout.flush();
  exit_now(status);
}

/// Makes an uncaught exception in any thread print its reason and exit the process. A crashing command is named too.
void report_crashes() {
  report_crashing_commands();
  std::set_terminate([] {
    auto thrown = std::current_exception();
    report_interruption("was running");
    exit_now(failure(error_prefix + (thrown ? text_of(thrown) : "a thread was still running at exit")));
  });
}

/// Makes errors at the start appear as log lines, if a program reads them. Does not need valid options.
void choose_error_format(int argc, char** argv) {
  std::string node = fs::path{argv[0]}.filename();
  auto json = false;
  for (int i = 1; i < argc; ++i) {
    std::string_view word{argv[i]};
    json |= word == "--log-json";
    if (word.starts_with("--node=") || std::string_view{argv[i - 1]} == "--node")
      node = word.substr(word.find('=') + 1);
  }
  if (json || logs_to_journal())
    print_errors_with(make_logger(node, "warn", json));
}

enum class on_hangup { reload, stop };

/// Blocks the signals, so that only `signal_waiter` receives them. Call it before starting any thread.
sigset_t block_signals(on_hangup hangup) {
  sigset_t waited_for;
  sigemptyset(&waited_for);
  sigaddset(&waited_for, SIGTERM);
  sigaddset(&waited_for, SIGINT);
  struct sigaction inherited{};
  ::sigaction(SIGHUP, nullptr, &inherited);
  if (hangup == on_hangup::reload || inherited.sa_handler != SIG_IGN) // nohup must prevent a stop.
    sigaddset(&waited_for, SIGHUP);
  pthread_sigmask(SIG_BLOCK, &waited_for, nullptr);
  ::signal(SIGPIPE, SIG_IGN);
  ::signal(SIGXFSZ, SIG_IGN); // Exceeding the file size limit then fails the write with an error.
  return waited_for;
}

/// Raises the limit on open files to the hard limit. Returns how many clients each port may have. Exits with an error if the
/// limit is too low to start, because a library might otherwise abort without a message. The counts are those in this process.
rlim_t raise_descriptor_limit(const cluster& config, size_t nodes, size_t client_ports, size_t http_ports) {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0)
    return RLIM_INFINITY;
  if (auto raised = rlimit{limit.rlim_max, limit.rlim_max}; ::setrlimit(RLIMIT_NOFILE, &raised) == 0)
    limit = raised;
  constexpr rlim_t min_clients = 2;
  // Reserve descriptors for logs, segments, snapshots, links, handshakes and clients without a login.
  auto reserved_of = [&](rlim_t open_files) {
    auto share = open_files / nodes;
    auto unauthenticated = config.users_file.empty() ? 0 : socket_server::spare_sockets_for(share);
    return (24 + 2 * config.nodes.size()) * config.groups_in_process + nodes * (11 + listener::max_pending_for(share))
           + client_ports * (socket_server::max_arriving_for(share) + unauthenticated)
           + http_ports * descriptors_of_http_port(share);
  };
  auto min_open_files = reserved_of(0) + client_ports * min_clients;
  if (limit.rlim_cur < min_open_files)
    flush_and_exit(failure(fmt::format("{}the limit on open files is too low: found {} (ulimit -n), expected at least {}",
                                       error_prefix, limit.rlim_cur, min_open_files)));
  if (limit.rlim_cur == RLIM_INFINITY || client_ports == 0)
    return RLIM_INFINITY;
  auto reserved = std::max<rlim_t>(reserved_of(limit.rlim_cur), std::min<rlim_t>(256, limit.rlim_cur / 4));
  return std::max(min_clients, (limit.rlim_cur - std::min(limit.rlim_cur, reserved)) / client_ports);
}

/// Shares the open files of this process among the ports of the nodes that it hosts, and lowers max-clients to fit. Returns a
/// text for each lowered option.
std::vector<std::string> fit_into_descriptors(cluster& config, const std::vector<node_description>& hosted, size_t http_ports) {
  std::vector<client_port> ports;
  for (auto& node : hosted)
    ports.insert(ports.end(), node.ports.begin(), node.ports.end());
  auto for_clients = raise_descriptor_limit(config, hosted.size(), ports.size(), http_ports);
  std::vector<std::string> lowered;
  auto* name = port_spec::max_clients_option;
  for (auto& port : ports) {
    auto& options = config.role_options.at(port.role);
    if (!options.all().contains(name) || static_cast<rlim_t>(options.number(name)) <= for_clients)
      continue;
    lowered.push_back(fmt::format("this process is limited to {} open files (ulimit -n): {}.max-clients is {}, not {}",
                                  ::sysconf(_SC_OPEN_MAX), port.role, for_clients, options.number(name)));
    options.set(name, static_cast<int64_t>(for_clients));
  }
  return lowered;
}

/// Waits for SIGTERM, SIGINT or SIGHUP on its own thread, for the life of the process.
///
/// Starting can take long, so a stop signal during the start exits at once; data directories tolerate a crash at any time.
/// After the start, a stop signal makes the nodes unready. The drain time or a second signal then wakes `wait`, and the shutdown
/// must finish within `max_shutdown_time`.
class signal_waiter {
public:
  signal_waiter(const sigset_t& waited_for, on_hangup hangup) : waited_for_{waited_for}, hangup_{hangup} {
    std::thread{[this] { run(); }}.detach();
  }

  /// `work` runs if a signal ends the start. It gets at most a second, because a disk may hang.
  void on_abandoned_start(std::function<void()> work) {
    std::lock_guard guard{mutex_};
    on_abandoned_ = std::move(work);
  }

  /// Call it after all nodes have started. An earlier SIGHUP needs no reload, because changed files are also found by polling.
  void mark_started(std::vector<std::shared_ptr<process>> running, std::chrono::milliseconds drain_time) {
    std::lock_guard guard{mutex_};
    drain_time_ = drain_time;
    running_ = std::move(running);
  }

  void wait() { has_drained_.wait(); }

private:
  [[noreturn]] void run() {
    for (int received = 0; sigwait(&waited_for_, &received) == 0 && received == SIGHUP && hangup_ == on_hangup::reload;) {
      std::lock_guard guard{mutex_};
      std::ranges::for_each(running_, &process::reload_credentials);
    }
    if (std::lock_guard guard{mutex_}; running_.empty()) {
      auto done = std::async(std::launch::async, on_abandoned_);
      done.wait_for(std::chrono::seconds{1});
      abandon_start();
    }
    drain();
    has_drained_.count_down();
    std::this_thread::sleep_for(max_shutdown_time);
    write_frontier_notes(); // An endless command may have prevented the shutdown. Without the note, it could never fail.
    exit_now(exit_status::failed);
  }

  void drain() {
    notify_service_manager(
      fmt::format("STOPPING=1\nEXTEND_TIMEOUT_USEC={}", 2 * (drain_time_ + max_shutdown_time) / std::chrono::microseconds{1}));
    for (auto& one : running_)
      one->announce_stop(drain_time_);
    auto end = std::chrono::steady_clock::now() + drain_time_;
    for (std::chrono::nanoseconds left; (left = end - std::chrono::steady_clock::now()).count() > 0;) {
      timespec limit{left / std::chrono::seconds{1}, (left % std::chrono::seconds{1}).count()};
      if (auto received = sigtimedwait(&waited_for_, nullptr, &limit); received == SIGTERM || received == SIGINT)
        return;
    }
  }

  sigset_t waited_for_;
  on_hangup hangup_;
  std::chrono::milliseconds drain_time_{0};
  std::mutex mutex_;
  std::vector<std::shared_ptr<process>> running_; // one for each group; empty during the start
  std::function<void()> on_abandoned_ = [] {};
  std::latch has_drained_{1};
};

/// A node counts as crashed as soon as it runs. Returns the function that corrects this if a signal ends a long start.
std::function<void()> crash_undo_for(const std::vector<fs::path>& directories) {
  local_disk files;
  std::map<fs::path, uint32_t> before;
  for (auto& directory : directories)
    before[directory] = crash_count::read(files, directory);
  return [before] {
    local_disk later;
    for (auto& [directory, count] : before)
      crash_count::take_back_start(later, directory, count);
  };
}

void print_dev_banner(const registry& known, const process& running, const cluster& config, const std::string& where,
                      const std::optional<endpoint>& http) {
  std::cout << "Synod " << release_version << ": " << config.nodes.size() << " nodes in this process, data in " << where << "\n";
  std::optional<endpoint> first;
  for (auto& node : config.nodes)
    for (auto& port : node.ports)
      if (auto clients = running.clients_at(node.name, port.key)) {
        auto is_redis = port.key == "resp";
        std::cout << "  node " << node.name << ": " << (is_redis ? "Redis" : port.key) << " clients at " << to_string(*clients)
                  << "\n";
        if (is_redis && !first)
          first = clients;
      }
  if (auto address = http ? (config.http_tls ? "https://" : "http://") + to_string(*http) : ""; http)
    std::cout << "  health and metrics: " << address << "/readyz, " << address << "/metrics\n"
              << (known.web_ui() ? "Watch Paxos at work: " + address + "\n" : "");
  if (first)
    std::cout << "Try: redis-cli -h " << first->host << " -p " << first->port
              << (config.state_machine == "key-value" ? " set greeting hello\n" : " command list\n");
  std::cout << "Ctrl-C stops the cluster. The option --log-level=info shows what the nodes do." << std::endl;
}

/// Lets a container publish the ports for clients. Sentinel still names their loopback addresses, which then work on the host.
void listen_on_every_address(cluster& config) {
  for (auto& node : config.nodes)
    for (auto& port : node.ports)
      if (!port.listen && is_loopback(port.address.host))
        port.listen = endpoint{"0.0.0.0", port.address.port};
}

/// Opens the port that serves all nodes of synod-dev. A busy default port is no error, because the user may not need it.
std::optional<endpoint> open_dev_http(process& running, const cluster& config, std::optional<uint16_t> wanted,
                                      bool in_container) {
  auto first = std::find_if(config.nodes.begin(), config.nodes.end(),
                            [](auto& node) { return node.serves_clients() && node.ports.front().address.port > 0; });
  auto port = wanted.value_or(first == config.nodes.end() ? 0 : first->ports.front().address.port - 1);
  auto is_used = std::any_of(config.nodes.begin(), config.nodes.end(), [port](auto& node) {
    return node.node_port().port == port
           || std::ranges::any_of(node.ports, [port](auto& other) { return other.to_bind().port == port; });
  });
  try {
    return endpoint{"127.0.0.1", running.open_dev_http(is_used && !wanted ? uint16_t{0} : port, in_container).port};
  } catch (const start_error& why) {
    if (wanted || why.is_bad_input())
      throw;
    print_warning(std::string{why.what()} + "; choose another port with --http-port");
    return std::nullopt;
  }
}

/// Reports that a removed node cannot start. Returns the exit status. A service that stays enabled must not fail at each boot.
int report_removed(const std::string& name, const fs::path& directory) {
  auto text = removed_node_error(name, directory);
  if (!has_service_manager())
    return bad_arguments(text);
  print_warning(text + ". This service can be disabled");
  notify_service_manager("READY=1\nSTATUS=this node was removed from the cluster");
  return exit_status::clean;
}

/// Exits after a failed start. Skips the shutdown, which would only delay the report.
[[noreturn]] void exit_after(const std::exception_ptr& thrown) {
  try {
    std::rethrow_exception(thrown);
  } catch (const start_error& why) {
    flush_and_exit(report_error(why));
  } catch (...) {
    flush_and_exit(failure(error_prefix + text_of(thrown)));
  }
}

/// Adapts the options to a program that logs to standard error, and exits after its nodes.
process_options until_exit(process_options options) {
  options.before_exit = remove_temporary_directory;
  options.on_failed_start = exit_after;
  options.keeps_actor_system = true;
  return options;
}

/// Returns the data directories that exist for the node: its own, or those of the groups that it should run.
std::vector<fs::path> directories_of(const node_program_options& options) {
  std::vector<fs::path> all;
  for (auto& [group, path] : value_or_throw(find_group_directories(options.data_directory)))
    if (!options.group || group == options.group)
      all.push_back(path);
  return all.empty() && options.group.value_or(0) == 0 ? std::vector<fs::path>{options.data_directory} : all;
}

/// For a node that its cluster file still names, the start decides. It also reports or heals a file that cannot be read.
bool stays_removed(const registry& known, const node_program_options& options, const std::vector<fs::path>& directories) {
  local_disk files;
  if (directories.empty() || !std::ranges::all_of(directories, [&](auto& one) { return membership::has_left(files, one); }))
    return false;
  auto file = read_cluster(options.config_file, known, options.secret_file);
  if (!file && file.error() != caf::sec::invalid_argument) // The file may name the node.
    throw_if(file.error());
  if (file && options.group)
    file = select_group(*file, options.group);
  return !file || !file->find(options.node) || !file->self_healing;
}

/// Creates the process of one group of `run_node`. A cluster without groups counts as one.
std::shared_ptr<process> make_process(const program_registry& program, cluster config, const node_options& given, bool has_client,
                                      service_reports& reports) {
  auto self = *config.find(given.name);
  if (config.group && !given.group && self.has("gateway")) // A user might expect that it routes keys.
    throw bad_input(fmt::format("{} has {} groups, and a gateway serves only one of them: select one with --group",
                                config.path.string(), config.group_count));
  auto count = config.groups_in_process;
  for (auto& text : fit_into_descriptors(config, std::vector(count, self), self.http ? count : 0))
    if (reports.empty())
      print_warning(text);
  auto options = until_exit(process_options_of(given));
  options.service = reports.add(config.group.value_or(0));
  options.ends_at_removal = count > 1; // The program continues with its other groups.
  if (!has_client)
    options.client.reset();
  return std::make_shared<process>(program, std::move(config), std::move(options));
}

/// Call it when all groups have started.
void announce_start(const std::vector<std::shared_ptr<process>>& groups, signal_waiter& signal) {
  auto& first = *groups.front();
  auto& self = *first.config().find(first.options().node);
  // With further groups or with clients, the program has work while a group waits for its cluster.
  auto is_plain = groups.size() == 1 && !first.options().client;
  if (is_plain && first.has_waited()) { // The service counts as started, because the boot would otherwise wait too.
    notify_service_manager("READY=1");
    first.await_roles();
  }
  signal.mark_started(groups, first.config().drain_time.value_or(self.http ? default_drain_time : std::chrono::seconds{0}));
  std::cout << "ready node=" << self.name;
  for (auto& port : self.ports)
    if (auto clients = is_plain ? first.clients_at(self.name, port.key) : std::nullopt)
      std::cout << ' ' << port.key << '=' << to_string(*clients);
  std::cout << std::endl;
  notify_service_manager("READY=1");
}

} // namespace

int internal::node_program::run(int argc, char** argv) const try {
  hold_standard_descriptors();
  choose_error_format(argc, argv);
  report_crashes();
  is_own_process = !serve;
  const program_registry program{known, described};
  node_program_options options;
  if (auto problem = parse_options(options, cluster_file_help(program.known), argc, argv))
    return report_error(problem);
  error_prefix = "node " + options.node + (options.group ? fmt::format(", group {}: ", *options.group) : ": ");
  auto& signal =
    *new signal_waiter{block_signals(on_hangup::reload), on_hangup::reload}; // Never freed, because its thread never ends.
  if (!options.allows_core_dumps)
    forbid_core_dumps();

  auto directories = directories_of(options);
  if (stays_removed(program.known, options, directories))
    return report_removed(options.node, directories.front());
  signal.on_abandoned_start(crash_undo_for(directories));
  auto of_node = node_options_of(options);
  of_node.client = client;
  of_node.logger = make_logger(options.node, options.log_level, options.log_json);
  service_reports reports{{.leave = [] { ::kill(::getpid(), SIGTERM); },
                           .report_status = [](const std::string& text) { notify_service_manager("STATUS=" + text); },
                           .report_alive = feed_watchdog}};
  std::vector<std::shared_ptr<process>> groups;
  auto node = start(of_node, [&](cluster group, const node_options& given) {
    return groups.emplace_back(make_process(program, std::move(group), given, serve != nullptr, reports));
  });
  announce_start(groups, signal);

  std::stop_source stop;
  auto served = std::async(serve ? std::launch::async : std::launch::deferred, [&] {
    try {
      serve(*node, stop.get_token());
    } catch (...) {
      if (stop.stop_requested()) // Its calls fail when the node stops.
        return of_node.logger->warn("the function of run_program has thrown: {}", text_of(std::current_exception()));
      write_frontier_notes();
      exit_after(std::current_exception());
    }
  });
  signal.wait();
  stop.request_stop();
  if (served.wait_for(max_return_time) == std::future_status::timeout)
    of_node.logger->warn("the function of run_program has not returned within {} s; stopping anyway", max_return_time.count());
  node->stop();
  flush_and_exit(exit_status::clean);
} catch (...) {
  exit_after(std::current_exception());
}

int run_node(const registry& known, int argc, char** argv) {
  return internal::node_program::of<void>(&known, nullptr, {}, {}).run(argc, argv);
}

int run_dev(const registry& known, int argc, char** argv) try {
  hold_standard_descriptors();
  choose_error_format(argc, argv);
  report_crashes();
  is_own_process = true;
  dev_program_options options;
  if (auto problem = parse_options(options, argc, argv))
    return report_error(problem);
  if (!options.allows_core_dumps && !options.config_file.empty()) // The default cluster has no secrets.
    forbid_core_dumps();

  if (options.config_file.empty() && !(known.role("gateway") && known.machine(known.default_machine())))
    return bad_arguments("this program needs --config-file, because it lacks the gateway or the state machine '"
                         + known.default_machine() + "'");
  auto config = options.config_file.empty() ? dev_cluster(options.nodes, options.first_port, known)
                                            : read_cluster(options.config_file, known);
  if (!config)
    return report_error(config.error());
  const auto file = *config;
  *config = value_or_throw(select_group(file, options.group));
  if (options.in_container)
    listen_on_every_address(*config);
  auto waited_for = block_signals(on_hangup::stop); // The terminal was closed.
  auto http_ports = std::count_if(config->nodes.begin(), config->nodes.end(), [](auto& node) { return node.http.has_value(); });
  auto lowered = fit_into_descriptors(*config, config->nodes, 1 + static_cast<size_t>(http_ports));
  if (options.data_directory.empty())
    options.data_directory = temporary_directory = make_temporary_directory("synod-dev");
  for (auto& node : file.nodes)
    check_node(file, node.name, fs::path{options.data_directory} / node.name);
  auto& signal = *new signal_waiter{waited_for, on_hangup::stop}; // Never freed, because its thread never ends.
  prepare_directories(*config, options.data_directory);
  auto log = make_logger(config->name, options.log_level, options.log_json);
  // Never freed, because the web UI's threads may use it until the exit.
  auto& running = *new auto{std::make_shared<process>(program_registry{&known, nullptr}, *config, until_exit({.logger = log}))};
  auto http = open_dev_http(*running, *config, options.http_port, options.in_container);
  running->start([&](const std::string& name) { return directory_of(*config, fs::path{options.data_directory} / name); });
  signal.mark_started({running}, {}); // All nodes stop together, so clients have nowhere else to go.
  print_dev_banner(known, *running, *config, options.data_directory + (temporary_directory.empty() ? "" : " (deleted at exit)"),
                   http);
  // Without a cluster file, the user has not asked for that many clients. A gateway warns when it refuses one.
  auto level = options.config_file.empty() ? spdlog::level::info : spdlog::level::warn;
  for (auto& text : lowered)
    log->log(level, text);
  signal.wait();
  running->stop();
  flush_and_exit(exit_status::clean);
} catch (...) {
  exit_after(std::current_exception());
}

} // namespace synod
