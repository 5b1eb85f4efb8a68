// Runs a function as a singleton.
#pragma once

#include "synod/apps/library/boot_clock.hpp"
#include "synod/apps/library/singleton_election.hpp"

#include <spdlog/logger.h>

#include <unistd.h>

#include <thread>

namespace synod {

/// Runs the election in one thread, and the function in a second one during each tenure. Thread-safe.
class singleton_threads {
public:
  static std::shared_ptr<singleton_threads> start(std::shared_ptr<call_backend> backend, singleton_election::options terms,
                                                  call_backend::singleton_function run, std::shared_ptr<spdlog::logger> log);

  singleton_threads(singleton_election::options terms, std::shared_ptr<spdlog::logger> log)
    : name_{terms.name}, log_{std::move(log)}, election_{std::move(terms), real_boot_clock} {}
  ~singleton_threads();

  bool is_active();
  /// Like `running_singleton::stop`, but waits at most `limit`.
  void stop(std::chrono::nanoseconds limit);

private:
  void elect(const std::shared_ptr<singleton_threads>& self, call_backend& backend, const call_backend::singleton_function& run);
  void work(tenure& held, const call_backend::singleton_function& run);

  const std::string name_;
  const std::shared_ptr<spdlog::logger> log_;
  const pid_t process_id_ = ::getpid();
  std::mutex join_mutex_;
  std::thread elector_;
  std::mutex mutex_; // for the members below
  std::condition_variable changed_;
  singleton_election election_;
  std::thread::id worker_id_; // while the function runs
  bool is_stopping_ = false;
  bool has_ended_ = false;
};

} // namespace synod
