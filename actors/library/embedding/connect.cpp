#include "synod/actors/library/embedding/connect.hpp"

#include "synod/actors/library/embedding/embedding.hpp"
#include "synod/actors/library/embedding/replica_finder.hpp"
#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/process/built_in.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"

#include <unistd.h>

#include <random>
#include <thread>

namespace synod {

namespace {

/// The part of an environment that a client actor needs.
class outside_environment : public environment {
public:
  outside_environment(caf::actor_system& actors, std::shared_ptr<spdlog::logger> log) : system_{actors}, log_{std::move(log)} {}

  caf::actor_system& system() override { return system_; }
  uint64_t random() override { return uint64_t{std::random_device{}()} << 32 | std::random_device{}(); }
  spdlog::logger& log() override { return *log_; }
  std::chrono::nanoseconds frozen_time(caf::actor_clock::time_point now) const override { return clock_.frozen_time(now); }
  /// The actor stops, and its calls fail. The process has no data that could be damaged.
  void fatal(const std::string& why) override { log_->critical("{}; the client has stopped", why); }

  int64_t wall_clock_us() const override { unsupported(); }
  std::chrono::nanoseconds boot_clock() const override { unsupported(); }
  disk& files() override { unsupported(); }
  const std::filesystem::path& data_directory() const override { unsupported(); }
  caf::expected<std::shared_ptr<sockets>> listen(const client_port&) override { unsupported(); }
  std::unique_ptr<state_machine> make_state_machine() override { unsupported(); }

private:
  [[noreturn]] static void unsupported() { throw std::logic_error{"a client has no clocks, files, ports or state machine"}; }

  caf::actor_system& system_;
  const loop_clock& clock_ = loop_scheduler::of(system_).clock();
  std::shared_ptr<spdlog::logger> log_;
};

/// The actors of a client outside the cluster.
class outside_client {
public:
  outside_client(const cluster& config, const connect_options& options) : log_{logger_or_none(options.logger)} {
    loop_scheduler::of(system_).on_warning([log = log_](const std::string& what) { log->warn("{}", what); });
    queue = std::make_shared<call_queue>(options.client, log_);
    caller_ = queue->attach(std::make_shared<outside_environment>(system_, log_), config, 0);
  }

  ~outside_client() {
    caf::scoped_actor waiter{system_};
    caf::anon_send_exit(caller_, caf::exit_reason::normal);
    waiter->wait_for(caller_); // The actor closes its session, for which it needs the links.
    caf::anon_send_exit(finder_, caf::exit_reason::user_shutdown);
  }

  caf::error await_first_replica(const cluster& config, const basic_machine* described, std::chrono::milliseconds timeout) {
    auto give_up = [calls = queue, to = caller_](const std::string& why) {
      calls->set_final_error(why);
      caf::anon_send_exit(to, caf::exit_reason::user_shutdown);
    };
    finder_ = spawn_replica_finder(system_, {config, described ? described->name() : "", described ? described->layout() : "",
                                             caller_, log_, bounded(timeout), give_up});
    caf::error problem;
    caf::scoped_actor asker{system_};
    asker->request(finder_, caf::infinite, caf::connect_atom::value)
      .receive([](caf::ok_atom) {}, [&](caf::error& why) { problem = std::move(why); });
    return problem;
  }

private:
  std::shared_ptr<spdlog::logger> log_;
  system_config settings_;
  caf::actor_system system_{settings_};
  caf::actor caller_;
  caf::actor finder_;

public:
  std::shared_ptr<call_queue> queue;
  const pid_t process_id = ::getpid();
};

/// A callback may drop the last copy of a client, and the loop cannot wait for its own end.
void destroy_outside_loop(outside_client* ended) {
  if (::getpid() != ended->process_id) // After `fork`, the threads and the links belong to the parent.
    return;
  if (loop_activity::current)
    std::thread{[ended] { delete ended; }}.detach();
  else
    run_in_own_thread([ended] { delete ended; });
}

} // namespace

std::shared_ptr<call_backend> connect_backend(const std::filesystem::path& config_file, const basic_machine* described,
                                              const connect_options& options) try {
  check_may_wait("connect");
  auto config = read_cluster(absolute_or_empty(config_file), built_in().accept_unknown(), absolute_or_empty(options.secret_file));
  if (!config)
    throw start_error{text_of(config.error()), true};
  std::shared_ptr<outside_client> started;
  run_in_own_thread([&] {
    probe_threads();
    started = {new outside_client{*config, options}, destroy_outside_loop};
    throw_start_error(started->await_first_replica(*config, described, options.timeout));
  });
  return {started, started->queue.get()};
} catch (const start_error&) {
  throw;
} catch (const std::runtime_error&) { // The process has too few threads or descriptors.
  throw start_error{text_of(std::current_exception()), false};
}

} // namespace synod
