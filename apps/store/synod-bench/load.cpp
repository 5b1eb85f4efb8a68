#include "load.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstring>
#include <tuple>
#include <utility>

namespace synod::bench {

namespace {

using std::chrono::duration;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr milliseconds tick_interval{200};
constexpr std::chrono::microseconds due_together{100};
constexpr seconds connect_limit{5}; // since the last successful connect
constexpr seconds stall_limit{30};  // since the last reply
constexpr seconds end_limit{10};    // for commands in flight after the measurement
constexpr size_t read_bytes = 64u << 10;
constexpr uint32_t max_fill_pipeline = 64;
constexpr size_t fill_bytes = 1u << 20; // in flight on each connection

double microseconds(load::clock::duration length) {
  return std::chrono::duration<double, std::micro>(length).count();
}

/// Returns the first word of an error, with unprintable bytes replaced.
std::string kind_of(std::string_view error) {
  constexpr size_t limit = 32;
  std::string kind{error.substr(0, std::min(error.find(' '), limit))};
  std::replace_if(kind.begin(), kind.end(), [](char c) { return c < '!' || c > '~'; }, '?');
  return kind.empty() ? "(no text)" : kind;
}

} // namespace

// -- setup and phases -------------------------------------------------------------

load::load(const options& opts, progress on_progress)
  : options_{opts}, on_progress_{std::move(on_progress)}, commands_{opts}, buffer_(read_bytes) {
  uv_loop_init(&loop_);
}

load::~load() {
  uv_loop_close(&loop_);
  if (due_timer_ >= 0)
    ::close(due_timer_);
}

/// Resolves the addresses of the targets.
caf::error load::resolve() {
  for (auto& target : options_.targets) {
    addrinfo hints{}, *found = nullptr;
    hints.ai_socktype = SOCK_STREAM;
    if (auto failure = ::getaddrinfo(target.host.c_str(), target.port.c_str(), &hints, &found); failure != 0)
      return runtime_failure(target.name() + ": " + ::gai_strerror(failure));
    auto& address = addresses_.emplace_back();
    std::memcpy(&address, found->ai_addr, found->ai_addrlen);
    ::freeaddrinfo(found);
  }
  return caf::none;
}

caf::error load::run() {
  if (auto problem = resolve())
    return problem;
  due_timer_ = ::timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
  if (due_timer_ < 0)
    return runtime_failure(std::strerror(errno));
  uv_timer_init(&loop_, &timer_);
  uv_poll_init(&loop_, &due_poll_, due_timer_);
  timer_.data = due_poll_.data = this;
  for (size_t i = 0; auto number : {SIGINT, SIGTERM}) {
    auto& handle = signals_[i++];
    uv_signal_init(&loop_, &handle);
    handle.data = this;
    uv_signal_start(&handle, [](uv_signal_t* signal, int) { static_cast<load*>(signal->data)->stop(); }, number);
  }
  uv_timer_start(
    &timer_, [](uv_timer_t* timer) { static_cast<load*>(timer->data)->on_tick(); }, tick_interval.count(), tick_interval.count());
  uv_poll_start(&due_poll_, UV_READABLE, [](uv_poll_t* poll, int, int) {
    auto* self = static_cast<load*>(poll->data);
    uint64_t passed = 0;
    std::ignore = ::read(self->due_timer_, &passed, sizeof passed);
    self->waits_for_due_ = false;
    self->send_due();
  });
  phase_start_ = last_tick_ = last_progress_ = clock::now();
  for (uint32_t i = 0; i < options_.clients; ++i) {
    auto target = i % addresses_.size();
    connection::owner& self = *this;
    connections_.push_back(
      std::make_unique<connection>(self, loop_, buffer_, options_, options_.targets[target], addresses_[target]));
    connections_.back()->connect();
  }
  uv_run(&loop_, UV_RUN_DEFAULT);
  end_measurement();
  for (auto& connection : connections_) {
    for (auto [read, due] : connection->unanswered())
      note_lost(read, due, "(not answered)");
    connection->close();
  }
  uv_walk(
    &loop_,
    [](uv_handle_t* handle, void*) {
      if (!uv_is_closing(handle))
        uv_close(handle, nullptr);
    },
    nullptr);
  uv_run(&loop_, UV_RUN_DEFAULT);
  connections_.clear();
  return problem_;
}

void load::fail(const std::string& why) {
  if (!problem_)
    problem_ = runtime_failure(why);
  uv_stop(&loop_);
}

/// Handles SIGINT and SIGTERM. The first signal during the measurement waits for commands in flight; any other stops at once.
void load::stop() {
  results_.interrupted |= phase_ != phase::ending;
  if (is_measuring())
    begin(phase::ending);
  else
    uv_stop(&loop_);
}

void load::end_measurement() {
  if (!is_measuring())
    return;
  results_.seconds = duration<double>(clock::now() - phase_start_).count();
  if (has_rate() && !options_.requests) {
    send_due(); // Commands that only waited for the timer must not count as unsent.
    note_not_sent();
  }
}

/// Records how long each unsent command has been overdue. Above `max_noted` commands, one sample represents several.
void load::note_not_sent() {
  constexpr uint64_t max_noted = 100'000;
  auto now = clock::now();
  auto count = static_cast<uint64_t>(std::max(options_.rate * results_.seconds - static_cast<double>(sent_), 0.0));
  auto together = count / max_noted + 1;
  for (uint64_t i = 0; i < count; i += together)
    (commands_.next().read ? results_.reads : results_.writes)
      .add(microseconds(now - due_at(sent_ + i)), std::min(together, count - i));
  results_.not_sent = count;
}

void load::begin(phase next) {
  end_measurement();
  phase_ = next;
  phase_start_ = last_progress_ = clock::now();
  sent_ = 0;
  if (is_measuring())
    measured_from_ = phase_start_;
  if (next == phase::ending)
    return end_if_done();
  if (has_rate())
    return send_due();
  for (auto& connection : connections_)
    on_capacity(*connection);
}

void load::on_connected(connection& conn) {
  last_progress_ = clock::now();
  if (phase_ == phase::connecting
      && std::all_of(connections_.begin(), connections_.end(), [](auto& connection) { return connection->connected(); })
      && connections_.size() == options_.clients)
    return begin(options_.fill ? phase::filling : phase_after_fill());
  on_capacity(conn);
}

// -- sending ----------------------------------------------------------------------

/// Appends the next command of this phase. Returns false if the phase has none left.
bool load::append_next(connection& on, clock::time_point due) {
  switch (phase_) {
    case phase::filling:
      if (filled_ == options_.keys)
        return false;
      on.append(commands_.fill(filled_++), due);
      break;
    case phase::measuring:
      if (options_.requests && sent_ == *options_.requests)
        return false;
      [[fallthrough]];
    case phase::warming_up:
      on.append(commands_.next(), due);
      break;
    default:
      return false;
  }
  ++in_flight_;
  ++sent_;
  return true;
}

/// Without a rate, a connection sends a full pipeline after all its earlier commands were answered.
void load::on_capacity(connection& conn) {
  if (!conn.connected())
    return;
  auto now = clock::now();
  if (has_rate()) {
    send_due(conn, now);
    if (due_at(sent_) > now)
      wait_for_due(now);
    return;
  }
  if (conn.in_flight() > 0)
    return;
  auto fill_pipeline = std::clamp<size_t>(fill_bytes / (options_.max_value_bytes + 1), 1, max_fill_pipeline);
  auto limit = phase_ == phase::filling ? static_cast<uint32_t>(fill_pipeline) : options_.pipeline;
  for (uint32_t i = 0; i < limit && append_next(conn, now); ++i)
    ;
  conn.flush();
}

/// With a rate: returns when the command with this number is due.
load::clock::time_point load::due_at(uint64_t number) const {
  return phase_start_
         + std::chrono::duration_cast<clock::duration>(duration<double>(static_cast<double>(number) / options_.rate));
}

/// With a rate: sends the commands that are due. Fills the pipeline of one connection, in one write, before it uses the next.
/// If all pipelines are full, the next connection that receives a reply continues.
void load::send_due() {
  if (!has_rate())
    return;
  auto now = clock::now();
  for (size_t number = 0; number < connections_.size() && due_at(sent_) <= now; ++number) {
    auto& connection = *connections_[next_free_];
    next_free_ = (next_free_ + 1) % connections_.size();
    if (connection.connected())
      send_due(connection, now);
  }
  if (due_at(sent_) > now)
    wait_for_due(now);
}

void load::send_due(connection& on, clock::time_point now) {
  while (on.in_flight() < options_.pipeline && due_at(sent_) <= now && append_next(on, due_at(sent_)))
    ;
  on.flush();
}

/// Sets the timer for the next command. Commands within `due_together` are sent together, because a timer costs more than a
/// command and takes CPU time from servers on the same machine.
void load::wait_for_due(clock::time_point now) {
  if (std::exchange(waits_for_due_, true))
    return;
  auto at = std::max(due_at(sent_), now + due_together).time_since_epoch();
  auto seconds = std::chrono::floor<std::chrono::seconds>(at);
  itimerspec when{{0, 0}, {seconds.count(), std::chrono::nanoseconds{at - seconds}.count()}};
  ::timerfd_settime(due_timer_, TFD_TIMER_ABSTIME, &when, nullptr);
}

// -- recording results --------------------------------------------------------------

void load::on_answered(bool read, clock::time_point due, const std::optional<std::string>& error) {
  --in_flight_;
  ++answered_;
  last_progress_ = clock::now();
  if (phase_ == phase::filling && error)
    return fail("a key was not written: " + *error);
  if (is_measured(due)) {
    results_.in_time += is_measuring() && !error;
    if (error)
      results_.add_error(kind_of(*error));
    (error ? results_.failed : read ? results_.reads : results_.writes).add(microseconds(last_progress_ - due));
  }
  end_if_done();
}

/// Commands that were due before the measurement started do not count.
bool load::is_measured(clock::time_point due) const {
  return measured_from_ && due >= *measured_from_;
}

/// Records the waiting time of a lost command as its latency. Omitting it would make a stalled server look fast.
void load::note_lost(bool read, clock::time_point due, const char* how) {
  if (!is_measured(due))
    return;
  results_.add_error(how);
  (read ? results_.reads : results_.writes).add(microseconds(clock::now() - due));
}

void load::on_unreachable(const std::string& why) {
  if (phase_ == phase::connecting)
    fail(why);
}

void load::on_lost(const std::string& why, const std::deque<sent>& unanswered) {
  on_unreachable(why); // A connection that is lost before the load starts fails the run.
  in_flight_ -= unanswered.size();
  if (phase_ == phase::filling && !unanswered.empty())
    return fail("--fill failed: a connection was lost with writes in flight");
  results_.lost_connections += measured_from_.has_value();
  for (auto [read, due] : unanswered)
    note_lost(read, due, "(connection lost)");
  end_if_done();
}

void load::end_if_done() {
  auto all_sent = is_measuring() && options_.requests && sent_ == *options_.requests;
  if (phase_ == phase::filling && filled_ == options_.keys && in_flight_ == 0)
    begin(phase_after_fill());
  else if (all_sent && in_flight_ == 0)
    begin(phase::ending);
  else if (phase_ == phase::ending && in_flight_ == 0)
    uv_stop(&loop_);
}

double load::share_done() const {
  auto passed = duration<double>(clock::now() - phase_start_);
  switch (phase_) {
    case phase::filling:
      return static_cast<double>(filled_) / static_cast<double>(options_.keys);
    case phase::warming_up:
      return options_.warm_up.count() > 0 ? passed / options_.warm_up : 1;
    case phase::measuring:
      return options_.requests ? static_cast<double>(sent_) / static_cast<double>(*options_.requests)
                               : passed / options_.duration;
    default:
      return 0;
  }
}

void load::on_tick() {
  auto now = clock::now();
  auto passed = duration<double>(now - std::exchange(last_tick_, now)).count();
  auto rate = static_cast<double>(answered_ - std::exchange(answered_at_last_tick_, answered_)) / passed;
  static constexpr const char* names[] = {"connecting", "filling", "warming up", "measuring", "ending"};
  on_progress_(names[static_cast<size_t>(phase_)], std::min(share_done(), 1.0), rate);
  auto in_phase = now - phase_start_;
  if (phase_ == phase::connecting && now - last_progress_ > connect_limit) {
    fail("connecting timed out after " + std::to_string(connect_limit.count()) + " s");
  } else if (phase_ != phase::ending && now - last_progress_ > stall_limit && (in_flight_ > 0 || !has_rate())) {
    fail("no reply was received for " + std::to_string(stall_limit.count()) + " s");
  } else if (phase_ == phase::warming_up && share_done() >= 1) {
    begin(phase::measuring);
  } else if (is_measuring() && !options_.requests && share_done() >= 1) {
    begin(phase::ending);
  } else if (phase_ == phase::ending && in_phase > end_limit) {
    uv_stop(&loop_);
  }
}

} // namespace synod::bench
