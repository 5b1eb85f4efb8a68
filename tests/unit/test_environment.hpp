// The environment of a role under test.
#pragma once

#include "recent_log.hpp"

#include "synod/actors/role/environment.hpp"

#include <spdlog/sinks/ostream_sink.h>
#include <spdlog/spdlog.h>

#include <sstream>

namespace synod::test {

/// Provides clocks that the test sets, and records the log and the events. Has no sockets and no state machine.
class test_environment : public environment {
public:
  /// `files` may be null if the role does not use the disk.
  explicit test_environment(caf::actor_system& system, synod::disk* files = nullptr) : system_{system}, files_{files} {
    log_.set_pattern("%v");
    if (recent_)
      log_.sinks().push_back(recent_);
  }

  caf::actor_system& system() override { return system_; }
  int64_t wall_clock_us() const override { return wall_clock_ms * 1000; }
  std::chrono::nanoseconds boot_clock() const override { return boot_time; }
  std::chrono::nanoseconds frozen_time(caf::actor_clock::time_point) const override { return frozen; }
  uint64_t random() override { return ++randoms_; }
  disk& files() override { return *files_; }
  const std::filesystem::path& data_directory() const override { return directory_; }
  caf::expected<std::shared_ptr<sockets>> listen(const client_port&) override { return caf::sec::cannot_open_port; }
  std::unique_ptr<state_machine> make_state_machine() override { return nullptr; }
  spdlog::logger& log() override { return log_; }
  bool wants_events() override { return true; }
  void report(const event& reported) override {
    auto line = to_string(reported);
    if (recent_)
      recent_->log({"test", spdlog::level::debug, line});
    events += line + '\n';
  }
  void fatal(const std::string& why) override { ended = why; }

  /// Returns all log lines so far.
  std::string logged() const { return text_.str(); }

  /// Returns whether the line of an event contains `text`.
  bool reported(std::string_view text) const { return events.contains(text); }

  std::string events; ///< one line for each event
  int64_t wall_clock_ms = 1'000'000;
  std::chrono::nanoseconds boot_time = std::chrono::hours{1};
  std::chrono::nanoseconds frozen{0};
  std::string ended; ///< the reason passed to `fatal`; empty if it was not called

private:
  caf::actor_system& system_;
  synod::disk* files_;
  uint64_t randoms_ = 0;
  std::filesystem::path directory_ = "/data";
  spdlog::sink_ptr recent_ = recent_log;
  std::ostringstream text_;
  spdlog::logger log_{"test", std::make_shared<spdlog::sinks::ostream_sink_mt>(text_)};
};

} // namespace synod::test
