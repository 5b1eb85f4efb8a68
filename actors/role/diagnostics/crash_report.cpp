#include "synod/actors/role/diagnostics/crash_report.hpp"

#include "synod/actors/role/diagnostics/loop_activity.hpp"

#include <spdlog/fmt/fmt.h>

#include <signal.h>
#include <unistd.h>

namespace synod {

namespace {

constexpr const char* fail_slot_text =
  "if this command keeps stopping the cluster, stop all nodes and run synod-ctl restore --fail-slot=";

/// Must not allocate memory or use the logger, whose locks the crashed code may hold.
void on_fatal_signal(int number) {
  if (auto slot = loop_activity::current ? loop_activity::current->running_slot() : 0) {
    char line[256];
    auto end = fmt::format_to_n(line, sizeof line, "error: a command of slot {0} has crashed with signal {1}; {2}{0}\n", slot,
                                number, fail_slot_text);
    [[maybe_unused]] auto written = ::write(STDERR_FILENO, line, end.size);
  }
  ::raise(number);
}

} // namespace

std::string fail_slot_advice(uint64_t slot) {
  return fail_slot_text + std::to_string(slot);
}

void report_crashing_commands() {
  struct sigaction report {};
  report.sa_handler = on_fatal_signal;
  report.sa_flags = static_cast<int>(SA_ONSTACK | SA_RESETHAND);
  for (auto number : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT})
    if (struct sigaction before{}; ::sigaction(number, nullptr, &before) == 0 && before.sa_handler == SIG_DFL)
      ::sigaction(number, &report, nullptr);
}

signal_stack::signal_stack() {
  if (stack_t before{}; ::sigaltstack(nullptr, &before) != 0 || (before.ss_flags & SS_DISABLE) == 0)
    return;
  bytes_.resize(64u << 10);
  const stack_t own{.ss_sp = bytes_.data(), .ss_flags = 0, .ss_size = bytes_.size()};
  ::sigaltstack(&own, nullptr);
}

signal_stack::~signal_stack() {
  const stack_t none{.ss_sp = nullptr, .ss_flags = SS_DISABLE, .ss_size = 0};
  if (!bytes_.empty())
    ::sigaltstack(&none, nullptr);
}

} // namespace synod
