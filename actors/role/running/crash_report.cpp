#include "synod/actors/role/running/crash_report.hpp"

#include <spdlog/fmt/fmt.h>

#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include <tuple>

namespace synod {

namespace {

constinit std::array<std::atomic<tracked_replica*>, tracked_replica::max_count> all_replicas{};

constinit thread_local const char* called_function = nullptr;
constinit thread_local slot_number called_slot = 0;

template <class Use>
void for_each_replica(Use use) {
  for (auto& entry : all_replicas)
    if (auto* replica = entry.load(); replica && replica->process_id == ::getpid())
      use(*replica);
}

template <class... Ts>
void write_line(fmt::format_string<const Ts&...> format, const Ts&... args) {
  std::array<char, 600> line;
  write_last_words({line.data(), fmt::format_to_n(line.data(), line.size(), format, args...).out});
}

/// Returns false between operations.
bool name_command(const tracked_replica& replica, const char* event) {
  auto running = replica.tracker.running();
  if (std::array<char, 200> advice; running)
    write_line("error: {}the command '{:.100}' of slot {}{} {:.100}; {}\n", replica.prefix, running->command, running->id.slot,
               running->by_user.data(), event, replica.tracker.advice(running->id.slot, advice));
  return running.has_value();
}

/// Also unblocks the signal in this thread.
void use_handler(int number, void (*handler)(int)) {
  sigset_t only;
  ::sigemptyset(&only);
  ::sigaddset(&only, number);
  ::signal(number, handler);
  ::pthread_sigmask(SIG_UNBLOCK, &only, nullptr);
}

/// As process 1 of a container, the process ignores the signals that have no handler.
void exit_for_signal(int number) {
  ::_exit(128 + number);
}

/// Must not allocate memory or use the logger, whose locks the crashed code may hold. The handler stays until the notes are
/// written, because several groups often crash at the same time.
void on_fatal_signal(int number) {
  std::array<char, 60> event{};
  fmt::format_to_n(event.data(), event.size() - 1, "was running at a crash with signal {}", number);
  report_interruption(event.data());
  use_handler(number, SIG_DFL);
  ::raise(number);
  exit_for_signal(number);
}

} // namespace

// Each crashing thread blames its own operation first, so at least one of them succeeds.
void report_interruption(const char* event) noexcept {
  limit_exit_time();
  auto is_explained = false;
  for_each_replica([&](tracked_replica& replica) {
    if (called_function || !replica.tracker.runs_in_this_thread())
      return;
    replica.tracker.freeze(interruption_cause::CRASH);
    is_explained |= name_command(replica, event);
  });
  if (called_function)
    write_line(
      "error: the state machine's {} at slot {} {:.100}; no command is to blame, so correct the program; see the runbook\n",
      called_function, called_slot, event);
  if (!called_function && !is_explained) {
    write_line("error: a thread without a command {:.100}\n", event);
    for_each_replica([&](tracked_replica& replica) {
      replica.tracker.freeze_unexplained();
      name_command(replica, event);
    });
  }
  write_frontier_notes();
}

void write_frontier_notes() noexcept {
  limit_exit_time();
  for_each_replica([](tracked_replica& replica) { replica.tracker.freeze(std::nullopt); });
  for_each_replica([](tracked_replica& replica) {
    replica.tracker.write_note();
    limit_exit_time();
  });
}

void limit_exit_time() noexcept {
  constexpr unsigned max_seconds = 5;
  use_handler(SIGALRM, exit_for_signal);
  ::alarm(max_seconds);
}

void write_last_words(std::string_view text) noexcept {
  constexpr int max_wait_ms = 200;
  if (pollfd out{STDERR_FILENO, POLLOUT, 0}; ::poll(&out, 1, max_wait_ms) == 1 && out.revents == POLLOUT)
    std::ignore = ::write(STDERR_FILENO, text.data(), text.size()); // A failed write cannot be reported anywhere.
}

machine_call::machine_call(const char* function, slot_number slot) noexcept {
  called_function = function;
  called_slot = slot;
}

machine_call::~machine_call() {
  called_function = nullptr;
}

tracked_replica::tracked_replica(operation_tracker& tracked, std::optional<unsigned> group)
  : tracker{tracked}, prefix{group ? fmt::format("group {}: ", *group) : ""}, process_id{::getpid()} {
  for (auto& entry : all_replicas)
    if (tracked_replica* unused = nullptr; !entry_ && entry.compare_exchange_strong(unused, this))
      entry_ = &entry;
}

tracked_replica::~tracked_replica() {
  if (entry_)
    entry_->store(nullptr);
}

void report_crashing_commands() {
  struct sigaction report{};
  report.sa_handler = on_fatal_signal;
  report.sa_flags = SA_ONSTACK;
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
