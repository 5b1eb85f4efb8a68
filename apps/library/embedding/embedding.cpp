#include "synod/apps/library/embedding/embedding.hpp"

#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/config/config_files.hpp"
#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/storage/group_directories.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/diagnostics/never_destroyed.hpp"
#include "synod/actors/role/disk_errors.hpp"
#include "synod/actors/transport/loop_scheduler.hpp"
#include "synod/apps/library/process/built_in.hpp"

#include <spdlog/fmt/ranges.h>

#include <unistd.h>

#include <future>
#include <thread>

namespace synod {

std::filesystem::path make_temporary_directory(const std::string& prefix) {
  std::error_code missing;
  std::string pattern = (std::filesystem::temp_directory_path(missing) / (prefix + "-XXXXXX")).string();
  if (missing || !::mkdtemp(pattern.data()))
    throw start_error{"cannot create a temporary directory " + pattern, false};
  return pattern;
}

void run_in_own_thread(const std::function<void()>& work) {
  std::future<void> done;
  try {
    done = std::async(std::launch::async, work);
  } catch (const std::system_error&) { // There are no further threads. This one must then also destroy the system.
    return work();
  }
  done.get();
}

std::function<void(const std::string&)> once_only(std::function<void(const std::string&)> on_fatal) {
  return [on_fatal = std::move(on_fatal), was_called = std::make_shared<std::atomic<bool>>(false)](const std::string& why) {
    if (!was_called->exchange(true))
      on_fatal(why);
  };
}

std::shared_ptr<spdlog::logger> logger_or_none(std::shared_ptr<spdlog::logger> given) {
  if (given)
    return given;
  auto none = std::make_shared<spdlog::logger>("synod");
  none->set_level(spdlog::level::off);
  return none;
}

embedding::embedding(program_registry program, embedding_options options, const program_hooks* hooks)
  : program_{std::move(program)},
    options_{std::move(options)},
    hooks_{hooks ? *hooks : program_hooks{library_options()}},
    is_program_{hooks != nullptr},
    process_id_{::getpid()} {
  if (hooks_.has_client)
    hooks_.process_options.spawn_client = library_options().spawn_client;
}

process::options embedding::library_options() {
  process::options made;
  made.make_log = std::bind_front(&named_loggers::get, loggers_);
  made.before_exit = [this](const std::string& why) {
    auto line = "synod: fatal error: " + why + "\n";
    std::ignore = ::write(STDERR_FILENO, line.data(), line.size());
    remove_temporary();
  };
  if (options_.on_fatal)
    made.on_fatal = [this](const std::string& why) {
      stop_singletons({});
      try {
        options_.on_fatal(why);
      } catch (...) {
        log_of("synod")->error("on_fatal has thrown: {}", text_of(std::current_exception()));
      }
      note_end(why);
    };
  made.spawn_client = [this](const std::string& node, const environment_ptr& host, const cluster& config, node_id id) {
    return queue_of(node)->attach(host, config, id);
  };
  made.service.leave = [this] { note_end(std::nullopt); };
  return made;
}

void embedding::name_group_in_log(const cluster& config) {
  if (auto& make_log = hooks_.process_options.make_log; config.group)
    make_log = [plain = make_log, group = *config.group](auto& node) { return plain(fmt::format("{}/{}", node, group)); };
}

void embedding::end_at_removal() {
  auto& leave = hooks_.process_options.service.leave;
  leave = [this, of_program = leave] {
    of_program();
    note_end(std::nullopt);
  };
}

void embedding::watch_leader(std::function<void(const std::optional<leader_info>&)> on_leader) {
  hooks_.process_options.service.report_leader = [this, notify = std::move(on_leader)](auto& leader) {
    try {
      notify(leader);
    } catch (...) {
      log_of("synod")->error("on_leader has thrown: {}", text_of(std::current_exception()));
    }
  };
}

void embedding::start(std::shared_ptr<const cluster> config, const std::function<caf::error(process&)>& start_nodes) try {
  caf::error problem;
  run([&] {
    probe_threads();
    process_ = std::make_unique<process>(program_.known, config, hooks_.process_options);
    if (options_.logger)
      follows_level_.emplace(loop_scheduler::of(process_->system()).shared_watchdog(),
                             std::bind_front(&named_loggers::follow_level, loggers_));
    if (hooks_.before_start)
      hooks_.before_start(*process_, *config);
    problem = start_nodes(*process_);
  });
  if (std::lock_guard guard{mutex_}; failure_)
    problem = runtime_failure(*failure_);
  throw_if(problem);
} catch (...) {
  if (hooks_.on_failure)
    hooks_.on_failure(std::current_exception());
  stop();
  try {
    throw;
  } catch (const start_error&) {
    throw;
  } catch (const std::runtime_error&) { // The process has too few threads or descriptors.
    throw start_error{text_of(std::current_exception()), false};
  }
}

std::shared_ptr<call_queue> embedding::queue_of(const std::string& node) {
  std::lock_guard guard{mutex_};
  auto& queue = queues_[node];
  if (!queue)
    queue = std::make_shared<call_queue>(options_.client, log_of(node));
  return queue;
}

void embedding::with_process(const char* caller, const std::function<void(process&)>& use) {
  check_may_wait(caller);
  std::shared_lock guard{process_mutex_, std::defer_lock};
  if (!is_stopping_) // New readers would delay `stop` without a limit.
    guard.lock();
  if (is_stopping_ || !process_)
    throw stopped{"the node has stopped"};
  run([&] { use(*process_); });
}

void embedding::note_end(std::optional<std::string> failure) {
  std::lock_guard guard{mutex_};
  has_ended_ = true;
  if (failure)
    failure_ = std::move(failure);
  ended_.notify_all();
}

void embedding::wait() {
  check_may_wait("node::wait");
  std::unique_lock guard{mutex_};
  ended_.wait(guard, [this] { return has_ended_; });
  if (failure_)
    throw error{"the node has failed: " + *failure_};
}

void embedding::stop() {
  constexpr std::chrono::seconds leadership_transfer_time{3};
  check_may_wait("node::stop");
  stop_singletons({});
  stop_singletons(leadership_transfer_time); // A function may wait for a callback, which runs only when the roles stop.
  is_stopping_ = true;
  {
    std::lock_guard stopping{process_mutex_};
    follows_level_.reset(); // The check would keep the watchdog's thread alive.
    run([this] {
      if (process_ && !process_->stop()) { // The remaining actors still use these objects.
        static_cast<void>(process_.release());
        never_destroyed(shared_from_this());
      } else if (!is_program_) { // Synod's programs exit next, and their other threads may still use the process.
        process_.reset();
      }
    });
    remove_temporary();
  }
  note_end(std::nullopt);
  stop_singletons(no_timeout);
}

void embedding::stop_singletons(std::chrono::nanoseconds limit) {
  std::unique_lock guard{mutex_};
  auto queues = queues_;
  guard.unlock();
  for (auto& [node, queue] : queues)
    queue->stop_singletons(limit);
}

void embedding::run(const std::function<void()>& work) const {
  if (is_program_)
    work();
  else
    run_in_own_thread(work);
}

void embedding::stop_at_end() noexcept {
  if (::getpid() != process_id_) // After `fork`, the threads and the files belong to the parent.
    never_destroyed(shared_from_this());
  else if (loop_activity::current)
    std::thread{[self = shared_from_this()] { self->stop(); }}.detach();
  else
    stop();
}

void embedding::remove_temporary() const {
  std::error_code ignored;
  if (!temporary_.empty())
    std::filesystem::remove_all(temporary_, ignored);
}

} // namespace synod
