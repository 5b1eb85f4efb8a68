// The state behind a `node` or a `local_cluster`.
#pragma once

#include "synod/actors/transport/watchdog.hpp"
#include "synod/apps/library/call_queue.hpp"
#include "synod/apps/library/embedding/cluster_source.hpp"
#include "synod/apps/library/embedding/local_cluster.hpp"
#include "synod/apps/library/embedding/named_loggers.hpp"
#include "synod/apps/library/embedding/program_hooks.hpp"
#include "synod/apps/library/start_errors.hpp"

#include <shared_mutex>

namespace synod {

/// Creates a directory whose name starts with `prefix`. Throws `start_error`.
std::filesystem::path make_temporary_directory(const std::string& prefix);
/// Runs `work` in a new thread, and waits for it. CAF keeps a reference to an actor system in each thread that has spawned one of
/// its actors, and the system's destructor waits for that reference. Threads of the user must therefore never spawn.
void run_in_own_thread(const std::function<void()>& work);
/// Returns a function that passes only the first call of all its copies on, for the `on_fatal` of several groups.
std::function<void(const std::string&)> once_only(std::function<void(const std::string&)> on_fatal);
/// Returns `given`, or a logger that writes nothing.
std::shared_ptr<spdlog::logger> logger_or_none(std::shared_ptr<spdlog::logger> given);

/// Owns a `process`, its registry and the queues of its clients, and turns its errors into exceptions. Thread-safe after `start`.
class embedding : public std::enable_shared_from_this<embedding> {
public:
  embedding(program_registry program, embedding_options options, const program_hooks* hooks);

  /// Makes each line of the log name the group, if `config` is one. Call it before `start`.
  void name_group_in_log(const cluster& config);
  /// Makes `wait` return after the node's removal, also with hooks. Call it before `start`.
  void end_at_removal();
  /// See `node_options::on_leader`. Call it before `start`.
  void watch_leader(std::function<void(const std::optional<leader_info>&)> on_leader);
  /// Creates the process and calls `start_nodes`, which throws or returns an error if it fails. Then cleans up and throws
  /// `start_error`.
  void start(std::shared_ptr<const cluster> config, const std::function<caf::error(process&)>& start_nodes);
  /// Makes `stop` delete this directory.
  void own_directory(std::filesystem::path temporary) { temporary_ = std::move(temporary); }

  /// Calls `use`, and delays `stop` meanwhile. Throws `stopped` if the process has stopped.
  void with_process(const char* caller, const std::function<void(process&)>& use);
  std::shared_ptr<call_queue> queue_of(const std::string& node);
  /// Returns whether `stop` waits for the callers of `with_process`.
  bool is_stopping() const { return is_stopping_; }
  void wait();
  void stop();
  /// Like `stop`, for a destructor. In the loop's thread, another thread does the work.
  void stop_at_end() noexcept;

  const std::shared_ptr<const basic_machine>& described() const { return program_.described; }
  std::chrono::milliseconds timeout() const { return options_.client.timeout; }
  const program_registry& program() const { return program_; }
  const program_hooks& hooks() const { return hooks_; }
  std::shared_ptr<spdlog::logger> log_of(const std::string& node) const { return hooks_.process_options.make_log(node); }

private:
  process::options library_options();
  void note_end(std::optional<std::string> failure);
  void remove_temporary() const;
  void stop_singletons(std::chrono::nanoseconds limit);
  void run(const std::function<void()>& work) const;

  program_registry program_;
  embedding_options options_;
  std::shared_ptr<named_loggers> loggers_ = std::make_shared<named_loggers>(logger_or_none(options_.logger));
  std::optional<watchdog::check> follows_level_;
  program_hooks hooks_;
  bool is_program_; // one of Synod's own
  pid_t process_id_;
  std::filesystem::path temporary_;

  std::atomic<bool> is_stopping_ = false;
  std::shared_mutex process_mutex_;
  std::unique_ptr<process> process_;

  std::mutex mutex_; // for the members below
  std::condition_variable ended_;
  std::map<std::string, std::shared_ptr<call_queue>> queues_; // by node
  bool has_ended_ = false;
  std::optional<std::string> failure_;
};

} // namespace synod
