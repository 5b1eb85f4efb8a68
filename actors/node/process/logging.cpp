#include "synod/actors/node/process/logging.hpp"

#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/base_sink.h>

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <climits>
#include <cstdio>
#include <mutex>
#include <string_view>

namespace synod {

namespace {

// Writes to a pipe are atomic up to this size.
constexpr size_t max_bytes = PIPE_BUF;
constexpr std::string_view truncation_marker = "...";

bool begins_character(char c) {
  return (static_cast<unsigned char>(c) & 0xC0) != 0x80; // UTF-8
}

/// Escapes the message for a JSON string, and truncates it so that the line fits into `max_bytes`.
class json_message : public spdlog::custom_flag_formatter {
public:
  void format(const spdlog::details::log_msg& message, const std::tm&, spdlog::memory_buf_t& out) override {
    constexpr size_t escaped_bytes = 6, end_bytes = 8; // one escaped character; the end of the line
    for (char c : message.payload) {
      if (begins_character(c) && out.size() + 2 * escaped_bytes + truncation_marker.size() + end_bytes > max_bytes) {
        out.append(truncation_marker);
        break;
      }
      auto code = static_cast<unsigned char>(c);
      if (c == '"' || c == '\\') {
        out.push_back('\\');
        out.push_back(c);
      } else if (code < 0x20) {
        char escaped[8];
        std::snprintf(escaped, sizeof escaped, "\\u%04x", code);
        out.append(escaped, escaped + escaped_bytes);
      } else {
        out.push_back(c);
      }
    }
  }

  std::unique_ptr<custom_flag_formatter> clone() const override { return std::make_unique<json_message>(); }
};

/// Writes to standard error without blocking, even if its reader has stopped reading. Setting O_NONBLOCK would affect other
/// processes that share the descriptor, so a pipe or terminal is reopened instead.
class standard_error {
public:
  standard_error() {
    struct stat what {};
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
    dropped_ = put(with_color(message, {line.data(), line.size()})) ? 0 : 1;
  }
  void flush_() override {}

private:
  bool report_dropped(spdlog::string_view_t node) {
    auto text = fmt::format("{} log lines were dropped: standard error was not writable", dropped_);
    spdlog::memory_buf_t line;
    line.push_back('\n'); // The previous line may be incomplete.
    formatter_->format({node, spdlog::level::warn, text}, line);
    return put({line.data(), line.size()});
  }

  bool put(std::string line) {
    if (line.size() > max_bytes) {
      auto end = max_bytes - truncation_marker.size() - 1;
      while (!begins_character(line[end]))
        --end;
      line.resize(end);
      line.append(truncation_marker).append("\n");
    }
    return out_.put(line);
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
  auto formatter = std::make_unique<spdlog::pattern_formatter>();
  formatter->add_flag<json_message>('*');
  formatter->set_pattern(json ? R"({"time":"%Y-%m-%dT%H:%M:%S.%e%z","level":"%l","node":"%n","message":"%*"})"
                              : "%Y-%m-%dT%H:%M:%S.%e%z %^%L%$ %n: %v");
  logger->set_formatter(std::move(formatter));
  logger->set_level(spdlog::level::from_str(level));
  logger->flush_on(spdlog::level::trace);
  return logger;
}

} // namespace synod
