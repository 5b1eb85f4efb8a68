#include "synod/apps/store/import/operator_input.hpp"

#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/apps/store/import/redis_client.hpp"

#include <poll.h>
#include <unistd.h>

#include <csignal>

namespace synod::ctl {

namespace {

volatile std::sig_atomic_t has_stop_signal = 0;

void handle_stop_signals(void (*handler)(int)) {
  for (auto number : {SIGHUP, SIGINT, SIGPIPE, SIGTERM})
    if (std::signal(number, handler) == SIG_IGN && number == SIGHUP) // under nohup
      std::signal(number, SIG_IGN);
}

} // namespace

operator_input::operator_input() {
  handle_stop_signals([](int) { has_stop_signal = 1; });
}

operator_input::~operator_input() {
  handle_stop_signals(SIG_DFL);
}

void operator_input::poll() {
  if (has_stop_signal)
    throw import_failure{"a signal has interrupted the import"};
  pollfd input{STDIN_FILENO, POLLIN, 0};
  for (size_t i = 0; i < max_line_bytes && !has_requested_pause_ && ::poll(&input, 1, 0) > 0; ++i)
    read_byte();
}

void operator_input::read_byte() {
  char byte = 0;
  if (::read(STDIN_FILENO, &byte, 1) <= 0)
    throw import_failure{"standard input is closed, but --follow waits there for the line \"pause\""};
  if (byte == '\n') {
    has_requested_pause_ = line_ == "pause";
    if (!has_requested_pause_)
      print_warning("expected the line \"pause\"; writes continue");
    line_.clear();
  } else if (line_.size() < max_line_bytes) {
    line_ += byte;
  }
}

} // namespace synod::ctl
