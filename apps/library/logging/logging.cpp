#include "synod/apps/library/logging/logging.hpp"

#include "synod/apps/library/logging/log_format.hpp"
#include "synod/apps/library/logging/service_manager.hpp"

#include <spdlog/sinks/base_sink.h>

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <mutex>
#include <string_view>

namespace synod {

namespace {

/// Writes to standard error without blocking, even if its reader has stopped reading. Setting O_NONBLOCK would affect other
/// processes that share the descriptor, so a pipe or terminal is reopened instead.
class standard_error {
public:
  standard_error() {
    struct stat what{};
    if (::fstat(STDERR_FILENO, &what) != 0)
      return;
    is_socket_ = S_ISSOCK(what.st_mode);
    if (S_ISFIFO(what.st_mode) || ::isatty(STDERR_FILENO) == 1)
      reopened_ = ::open("/proc/self/fd/2", O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
  }
  ~standard_error() {
    if (reopened_ >= 0)
      ::close(reopened_);
  }
  standard_error(const standard_error&) = delete;
  standard_error& operator=(const standard_error&) = delete;

  /// Returns whether the whole line was written.
  bool put(std::string_view line) {
    if (!is_writable())
      return false;
    auto written = reopened_ >= 0 ? ::write(reopened_, line.data(), line.size())
                   : is_socket_   ? ::send(STDERR_FILENO, line.data(), line.size(), MSG_DONTWAIT | MSG_NOSIGNAL)
                                  : ::write(STDERR_FILENO, line.data(), line.size());
    return written == static_cast<ssize_t>(line.size());
  }

private:
  static bool is_writable() {
    pollfd at{STDERR_FILENO, POLLOUT, 0};
    return ::poll(&at, 1, 0) == 1 && (at.revents & POLLOUT) != 0;
  }

  int reopened_ = -1; // the reopened descriptor; -1 for files and sockets, or if reopening failed
  bool is_socket_ = false;
};

/// Drops lines while standard error is not writable, and logs their number afterwards.
class standard_error_sink : public spdlog::sinks::base_sink<std::mutex> {
protected:
  void sink_it_(const spdlog::details::log_msg& message) override {
    if (dropped_ > 0 && !report_dropped(message.logger_name)) {
      ++dropped_;
      return;
    }
    spdlog::memory_buf_t line;
    formatter_->format(message, line);
    dropped_ = out_.put(with_color(message, {line.data(), line.size()})) ? 0 : 1;
  }
  void flush_() override {}

private:
  bool report_dropped(spdlog::string_view_t node) {
    auto text = fmt::format("{} log lines were dropped: standard error was not writable", dropped_);
    spdlog::memory_buf_t line;
    line.push_back('\n'); // The previous line may be incomplete.
    formatter_->format({node, spdlog::level::warn, text}, line);
    return out_.put({line.data(), line.size()});
  }

  std::string with_color(const spdlog::details::log_msg& message, std::string_view line) const {
    auto begin = message.color_range_start, end = message.color_range_end;
    if (!colored_ || message.level < spdlog::level::warn || begin >= end || end > line.size())
      return std::string{line};
    auto color = message.level == spdlog::level::warn ? "\33[33m" : "\33[31m";
    return fmt::format("{}{}{}\33[0m{}", line.substr(0, begin), color, line.substr(begin, end - begin), line.substr(end));
  }

  standard_error out_;
  bool colored_ = ::isatty(STDERR_FILENO) == 1;
  uint64_t dropped_ = 0;
};

} // namespace

std::shared_ptr<spdlog::logger> make_logger(const std::string& node, const std::string& level, bool json) {
  auto logger = std::make_shared<spdlog::logger>(node, std::make_shared<standard_error_sink>());
  logger->set_formatter(make_log_formatter(json, logs_to_journal()));
  logger->set_level(spdlog::level::from_str(level));
  logger->flush_on(spdlog::level::trace);
  return logger;
}

} // namespace synod
