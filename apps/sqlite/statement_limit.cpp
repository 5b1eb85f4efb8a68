#include "synod/apps/sqlite/statement_limit.hpp"

#include "synod/actors/role/hosting/worker.hpp"
#include "synod/actors/role/memory_budget.hpp"

#include <spdlog/fmt/fmt.h>

#include <ctime>

namespace synod::sqlite {

namespace {

constexpr std::chrono::milliseconds min_time{50}; // A short query may have waited behind long ones.

} // namespace

statement_limit::statement_limit(const connection& in) : handle_{in.get()} {
  constexpr int instructions_per_check = 100;
  auto check = [](void* self) { return int{static_cast<statement_limit*>(self)->is_reached()}; };
  sqlite3_progress_handler(handle_, instructions_per_check, check, this);
}

query_limit::query_limit(const connection& in, const file_system& files, milliseconds max_time, milliseconds waited,
                         machine_attempt* attempt, uint64_t memory_bytes)
  : statement_limit{in},
    files_{files},
    max_time_{max_time},
    left_time_{std::max(max_time - waited, std::min(max_time, min_time))},
    attempt_{attempt},
    space_{files.directory(), started_},
    growth_{memory_budget::query_bytes(memory_bytes), started_} {}

std::string query_limit::reason() const {
  if (space_.was_exceeded() && has_written())
    return "the query was stopped, because its temporary files would fill the disk";
  if (growth_.was_exceeded())
    return "the query was stopped, because it would fill the memory of this node";
  auto text = fmt::format("the query was stopped after {} ms (max_query_time)", max_time_.count());
  auto waited = max_time_ - left_time_;
  return waited < min_time ? text : fmt::format("{}, of which it has waited {} ms for other queries", text, waited.count());
}

bool query_limit::is_reached() {
  auto now = clock::now();
  return (space_.is_exceeded(now) && has_written()) || growth_.is_exceeded(now) || now - started_ >= left_time_
         || (attempt_ && attempt_->should_stop()) || worker::is_awaited(); // A node that stops drops the result.
}

// The interrupt lasts while any statement runs. With a second one, such as that of FTS5, it could reach the next write.
void query_limit::on_read() {
  if (!is_reached())
    return;
  int running = 0;
  for (auto* other = sqlite3_next_stmt(handle_, nullptr); other; other = sqlite3_next_stmt(handle_, other))
    running += sqlite3_stmt_busy(other) != 0;
  if (running == 1)
    sqlite3_interrupt(handle_);
}

void write_limit::allow_time(std::optional<milliseconds> time) {
  used_.max_time = std::max(used_.max_time, time.value_or(attempt_.longest_time()));
  if (time)
    attempt_.allow_time(used_.max_time);
}

/// A long gap between two checks is either an expensive step, or a pause of the host or of its disk. Only the former uses the
/// CPU.
void write_limit::count_time(space_watch::time_point now) {
  constexpr std::chrono::nanoseconds max_gap = std::chrono::seconds{1}, short_time = milliseconds{1};
  auto gap = now - std::exchange(used_.checked, now);
  used_.time += std::min(gap, max_gap);
  if (used_.first_cpu_time ? gap <= max_gap : used_.time < short_time)
    return;
  timespec read{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &read);
  auto cpu_time = std::chrono::seconds{read.tv_sec} + std::chrono::nanoseconds{read.tv_nsec};
  used_.first_cpu_time = used_.first_cpu_time.value_or(cpu_time);
  used_.time = std::max(used_.time, cpu_time - *used_.first_cpu_time);
}

bool write_limit::is_reached() {
  using limit = machine_attempt::limit;
  auto now = attempt_.now();
  count_time(now);
  auto is_late = std::chrono::floor<milliseconds>(used_.time) >= used_.max_time;
  return (used_.space.is_exceeded(now) && attempt_.should_stop(limit::space))
         || attempt_.should_stop(is_late ? limit::time : limit::none);
}

} // namespace synod::sqlite
