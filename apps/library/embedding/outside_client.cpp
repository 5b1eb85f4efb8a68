#include "synod/apps/library/embedding/outside_client.hpp"

#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/system_random.hpp"
#include "synod/actors/transport/loop_scheduler.hpp"
#include "synod/actors/transport/system_config.hpp"
#include "synod/actors/transport/watchdog.hpp"
#include "synod/apps/library/call_queue.hpp"
#include "synod/apps/library/embedding/replica_finder.hpp"
#include "synod/apps/library/logging/named_loggers.hpp"
#include "synod/apps/library/process/own_thread.hpp"
#include "synod/apps/library/start_errors.hpp"

#include <unistd.h>

#include <thread>

namespace synod {

namespace {

/// The part of an environment that a client actor needs.
class outside_environment : public environment {
public:
  outside_environment(caf::actor_system& actors, std::shared_ptr<spdlog::logger> log) : system_{actors}, log_{std::move(log)} {}

  caf::actor_system& system() override { return system_; }
  uint64_t random() override { return system_random(); }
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

class outside_client {
public:
  outside_client(const cluster& config, const basic_machine* described, const connect_options& options,
                 std::function<void(const caf::error&)> on_outcome, std::function<void(bool)> on_contact,
                 std::function<std::vector<std::string>()> present_secrets)
    : log_{logger_or_none(options.logger)} {
    if (config.group) {
      auto loggers = std::make_shared<named_loggers>(log_);
      log_ = loggers->get(fmt::format("{}/{}", log_->name(), *config.group));
      follows_level_.emplace(loop_scheduler::of(system_).shared_watchdog(), [loggers] { loggers->follow_level(); });
    }
    secrets_ = std::make_shared<credentials>(std::make_shared<const cluster>(config), log_);
    throw_if(secrets_->load(false, false));
    secrets_->start_polling();
    loop_scheduler::of(system_).on_warning([log = log_](const std::string& what) { log->warn("{}", what); });
    queue = std::make_shared<call_queue>(options.client, log_);
    caller_ = queue->attach(std::make_shared<outside_environment>(system_, log_), config, 0);
    auto give_up = [calls = queue, to = caller_](const std::string& why) {
      calls->set_final_error(why);
      caf::anon_send_exit(to, caf::exit_reason::user_shutdown);
    };
    finder_ = spawn_replica_finder(system_, {config, secrets_, described ? described->name() : "",
                                             described ? described->layout() : "", caller_, log_, bounded(options.timeout),
                                             give_up, std::move(on_outcome), std::move(on_contact), std::move(present_secrets)});
  }

  ~outside_client() {
    caf::scoped_actor waiter{system_};
    caf::anon_send_exit(caller_, caf::exit_reason::normal);
    waiter->wait_for(caller_); // The actor closes its session, for which it needs the links.
    caf::anon_send_exit(finder_, caf::exit_reason::user_shutdown);
  }

private:
  std::shared_ptr<spdlog::logger> log_;
  std::shared_ptr<credentials> secrets_; // Outlives the loop, which must not wait for its thread.
  system_config settings_;
  caf::actor_system system_{settings_};
  caf::actor caller_;
  caf::actor finder_;
  std::optional<watchdog::check> follows_level_;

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

std::shared_ptr<call_backend> start_outside_client(const cluster& config, const basic_machine* described,
                                                   const connect_options& options,
                                                   std::function<void(const caf::error&)> on_outcome,
                                                   std::function<void(bool)> on_contact,
                                                   std::function<std::vector<std::string>()> present_secrets) try {
  std::shared_ptr<outside_client> started;
  run_in_own_thread([&] {
    probe_threads();
    started = {
      new outside_client{config, described, options, std::move(on_outcome), std::move(on_contact), std::move(present_secrets)},
      destroy_outside_loop};
  });
  return {started, started->queue.get()};
} catch (const start_error&) {
  throw;
} catch (const std::runtime_error&) {
  throw start_error{text_of(std::current_exception()), false};
}

} // namespace synod
