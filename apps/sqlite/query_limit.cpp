#include "synod/apps/sqlite/query_limit.hpp"

#include "synod/actors/role/hosting/worker.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod::sqlite {

namespace {

constexpr std::chrono::milliseconds min_time{50}; // A short query may have waited behind long ones.

} // namespace

query_limit::query_limit(const connection& in, const file_system& files, milliseconds max_time, milliseconds waited,
                         machine_attempt* attempt)
  : handle_{in.get()},
    files_{files},
    max_time_{max_time},
    left_time_{std::max(max_time - waited, std::min(max_time, min_time))},
    attempt_{attempt},
    space_{files.directory(), started_} {
  constexpr int instructions_per_check = 100;
  auto check = [](void* self) { return int{static_cast<query_limit*>(self)->is_reached()}; };
  sqlite3_progress_handler(handle_, instructions_per_check, check, this);
}

std::string query_limit::reason() const {
  if (space_.was_exceeded() && has_written())
    return "the query was stopped, because its temporary files would fill the disk";
  auto text = fmt::format("the query was stopped after {} ms (max_query_time)", max_time_.count());
  auto waited = max_time_ - left_time_;
  return waited < min_time ? text : fmt::format("{}, of which it has waited {} ms for other queries", text, waited.count());
}

bool query_limit::is_reached() {
  auto now = clock::now();
  return (space_.is_exceeded(now) && has_written()) || now - started_ >= left_time_ || (attempt_ && attempt_->should_stop())
         || worker::is_awaited(); // A node that stops drops the result.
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

} // namespace synod::sqlite
