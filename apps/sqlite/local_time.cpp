#include "synod/apps/sqlite/local_time.hpp"

#include "synod/apps/sqlite/connection.hpp"

#include <spdlog/fmt/fmt.h>

#include <ctime>
#include <mutex>

namespace synod::sqlite {

namespace {

constinit thread_local const local_time* present_zone = nullptr;

} // namespace

void local_time::install() {
  static std::once_flag once;
  std::call_once(once, [] {
    constexpr int use_replacement = 2;
    sqlite3_test_control(SQLITE_TESTCTRL_LOCALTIME_FAULT, use_replacement, &convert);
    const database_options probe{.utc_offset = [](auto) { return std::chrono::seconds{7}; }};
    auto ignored = false;
    const local_time zone{probe, {2, 1}, ignored};
    if (connection{":memory:", SQLITE_OPEN_READWRITE}.number("SELECT unixepoch(1e9, 'unixepoch', 'localtime')") != 1'000'000'007)
      throw native_error{"this build cannot replace the time zone; use one without SQLITE_UNTESTABLE", SQLITE_CANTOPEN};
  });
}

// Peers and data directories compare this text, so it must never change. The odd step reaches each weekday and each hour.
std::string local_time::describe(const database_options& options) {
  using namespace std::chrono;
  constexpr sys_seconds end{sys_days{2027y / January / 1}};
  uint64_t checksum = 0;
  for (sys_seconds at{}; at < end; at += 49h)
    checksum = (checksum + static_cast<uint64_t>(options.utc_offset(at).count())) * 0x9e3779b97f4a7c15;
  return fmt::format("{} s at the start of 2027, checksum {:016x}", options.utc_offset(end).count(), checksum);
}

local_time::local_time(const database_options& options, cluster_version in_use, bool& has_used_host_zone)
  : options_{options}, in_use_{in_use}, has_used_host_zone_{has_used_host_zone} {
  present_zone = this;
}

local_time::~local_time() {
  present_zone = nullptr;
}

/// Replaces `localtime_r`. Returns 0 after a success.
int local_time::convert(const void* time, void* fields) noexcept {
  auto seconds = *static_cast<const std::time_t*>(time);
  auto* to = static_cast<std::tm*>(fields);
  if (auto* zone = present_zone; zone && zone->in_use_.rules >= 2) {
    if (auto& offset = zone->options_.utc_offset; offset && zone->in_use_.machine >= zone->options_.utc_offset_since.version)
      seconds += offset(std::chrono::sys_seconds{std::chrono::seconds{seconds}}).count();
    return ::gmtime_r(&seconds, to) == nullptr;
  }
  if (!::localtime_r(&seconds, to))
    return 1;
  if (present_zone && to->tm_gmtoff != 0)
    present_zone->has_used_host_zone_ = true;
  return 0;
}

} // namespace synod::sqlite
