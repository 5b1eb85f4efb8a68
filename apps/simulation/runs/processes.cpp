#include "synod/apps/simulation/runs/processes.hpp"

#include "synod/apps/library/command_line/command_line.hpp"

#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <cstring>
#include <memory>
#include <vector>

namespace synod::simulation {

namespace {

using clock = std::chrono::steady_clock;

/// A report from a child to its parent. Must fit into PIPE_BUF bytes, so that the write to the pipe is atomic.
struct report_line {
  uint64_t seed = 0;
  bool starting = false; // true: the run starts; false: it has finished
  outcome result;
};
static_assert(sizeof(report_line) <= PIPE_BUF);

report_line line_of(uint64_t seed, const run_result& result) {
  report_line line;
  line.seed = seed;
  line.result.what = result.broken ? outcome::kind::broken : outcome::kind::passed;
  line.result.numbers = result.numbers;
  if (result.broken)
    std::strncpy(line.result.invariant, result.broken->invariant.c_str(), sizeof line.result.invariant - 1);
  line.result.faults = result.faults.to_ulong();
  line.result.clients = result.clients;
  line.result.acceptors = result.acceptors;
  return line;
}

void send_report(int pipe, const report_line& line) {
  if (::write(pipe, &line, sizeof line) != sizeof line)
    ::_exit(1); // The parent has closed the pipe.
}

void print_failure(const run_options& options, const run_result& result) {
  print_to(stdout, "seed {} breaks {}: {}\n\nThe last steps:\n", options.seed, result.broken->invariant, result.broken->text);
  for (auto& line : result.last)
    print_to(stdout, "{}\n", line);
  std::fflush(stdout);
}

/// A child process that sends reports through a pipe.
class child {
public:
  template <class Do>
  explicit child(const Do& work) {
    int ends[2];
    std::fflush(stdout);
    if (::pipe(ends) != 0 || (process_ = ::fork()) < 0) {
      std::perror("error: cannot start a process");
      std::exit(exit_status::failed);
    }
    if (process_ == 0) {
      ::close(ends[0]);
      work(ends[1]);
      std::fflush(stdout);
      ::_exit(0);
    }
    ::close(ends[1]);
    pipe_ = ends[0];
  }
  ~child() {
    end();
    ::close(pipe_);
  }
  child(const child&) = delete;
  child& operator=(const child&) = delete;

  int pipe() const { return pipe_; }

  /// Waits for the next report. Returns `nullopt` if the child has exited.
  std::optional<report_line> next() {
    report_line line;
    for (;;) {
      auto size = ::read(pipe_, &line, sizeof line);
      if (size < 0 && errno == EINTR)
        continue;
      if (size != sizeof line)
        return std::nullopt;
      return line;
    }
  }

  /// Waits for the child, after killing it if `kill` is set. Returns the signal that terminated it, or 0.
  int end(bool kill = true) {
    if (process_ <= 0)
      return 0;
    if (kill)
      ::kill(process_, SIGKILL);
    int status = 0;
    while (::waitpid(process_, &status, 0) < 0 && errno == EINTR) {
    }
    process_ = 0;
    return WIFSIGNALED(status) ? WTERMSIG(status) : 0;
  }

private:
  pid_t process_ = 0;
  int pipe_ = -1;
};

} // namespace

outcome run_in_child(const run_options& options, const registry& known, bool report) {
  child runs{[&](int pipe) {
    auto result = run(options, known, {report, nullptr});
    if (report && result.broken)
      print_failure(options, result);
    send_report(pipe, line_of(options.seed, result));
  }};
  pollfd wait{runs.pipe(), POLLIN, 0};
  outcome result;
  if (::poll(&wait, 1, static_cast<int>(std::chrono::milliseconds{max_run_time}.count())) == 0) {
    result.what = outcome::kind::hung;
    return result;
  }
  if (auto line = runs.next())
    return line->result;
  result.what = outcome::kind::crashed;
  result.signal = runs.end(false);
  return result;
}

namespace {

/// Distributes seeds over several child processes.
class pool {
public:
  /// `options_of` gets the numbers from `first` on.
  pool(const std::function<run_options(uint64_t)>& options_of, uint64_t first, uint64_t runs, unsigned jobs,
       const registry& known)
    : first_seed_{options_of(first).seed}, runs_{runs}, started_at_{clock::now()} {
    jobs = static_cast<unsigned>(std::min<uint64_t>(jobs, runs));
    for (unsigned job = 0; job < jobs; ++job)
      workers_.push_back({std::make_unique<child>([=, &known](int pipe) {
                            for (auto i = uint64_t{job}; i < runs; i += jobs) {
                              report_line starting;
                              starting.seed = first + i;
                              starting.starting = true;
                              send_report(pipe, starting);
                              send_report(pipe, line_of(first + i, run(options_of(first + i), known)));
                            }
                          }),
                          first + job, (runs - job + jobs - 1) / jobs, clock::now()});
  }

  /// Returns the first failure, or `nullopt` when all runs have passed.
  std::optional<failure> wait() {
    while (!workers_.empty()) {
      std::vector<pollfd> waits;
      waits.reserve(workers_.size());
      for (auto& worker : workers_)
        waits.push_back({worker.process->pipe(), POLLIN, 0});
      ::poll(waits.data(), waits.size(), 1000);
      for (size_t i = workers_.size(); i-- > 0;) {
        if (waits[i].revents != 0) {
          if (auto failed = read_report(i))
            return failed;
        } else if (clock::now() - workers_[i].since > max_run_time) {
          outcome hangs;
          hangs.what = outcome::kind::hung;
          return failure{workers_[i].seed, hangs};
        }
      }
      show_progress(false);
    }
    show_progress(true);
    return std::nullopt;
  }

  const run_statistics& numbers() const { return numbers_; }

private:
  struct worker {
    std::unique_ptr<child> process;
    uint64_t seed; // of the current run
    uint64_t left; // remaining runs
    clock::time_point since;
  };

  std::optional<failure> read_report(size_t index) {
    auto& from = workers_[index];
    auto line = from.process->next();
    if (!line) {
      auto signal = from.process->end(false);
      auto seed = from.seed;
      auto left = from.left;
      workers_.erase(workers_.begin() + static_cast<long>(index));
      if (left == 0)
        return std::nullopt; // The worker has finished all its seeds.
      outcome crash;
      crash.what = outcome::kind::crashed;
      crash.signal = signal;
      return failure{seed, crash};
    }
    from.seed = line->seed;
    from.since = clock::now();
    if (line->starting)
      return std::nullopt;
    --from.left;
    numbers_.add(line->result.numbers);
    if (line->result.what != outcome::kind::passed)
      return failure{line->seed, line->result};
    return std::nullopt;
  }

  void show_progress(bool last) {
    auto terminal = ::isatty(STDERR_FILENO) == 1;
    auto now = clock::now();
    if (!last && now - shown_ < (terminal ? std::chrono::seconds{1} : std::chrono::seconds{30}))
      return;
    shown_ = now;
    auto seconds = std::chrono::duration<double>(now - started_at_).count();
    if (!last || terminal)
      print_to(stderr, "{}{} of {} runs passed, seeds from {}, {:.0f} virtual seconds in {:.0f} s{}", terminal ? "\r" : "",
               numbers_.runs, runs_, first_seed_, static_cast<double>(numbers_.virtual_ms) / 1000, seconds,
               terminal && !last ? "" : "\n");
    std::fflush(stderr);
  }

  uint64_t first_seed_;
  uint64_t runs_;
  clock::time_point started_at_;
  clock::time_point shown_ = clock::now();
  std::vector<worker> workers_;
  run_statistics numbers_;
};

} // namespace

std::optional<failure> run_all(const run_options& options, uint64_t runs, unsigned jobs, const registry& known,
                               run_statistics& numbers) {
  auto with_seed = [&](uint64_t seed) {
    auto one = options;
    one.seed = seed;
    return one;
  };
  pool all{with_seed, options.seed, runs, jobs, known};
  auto failed = all.wait();
  numbers = all.numbers();
  return failed;
}

std::optional<failure> run_each(const run_options& options, std::span<const failing_operation> operations, unsigned jobs,
                                const registry& known, run_statistics& numbers) {
  auto with_failure = [&](uint64_t index) {
    auto one = options;
    one.failing = operations[index];
    return one;
  };
  pool all{with_failure, 0, operations.size(), jobs, known};
  auto failed = all.wait();
  numbers = all.numbers();
  return failed;
}

} // namespace synod::simulation
