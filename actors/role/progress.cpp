#include "synod/actors/role/progress.hpp"

#include "synod/actors/role/environment.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>

namespace synod {

void progress_reporter::operator()(uint64_t bytes, uint64_t total_bytes) {
  auto now = now_();
  if (now - reported_at_ < interval.count() && now >= reported_at_)
    return;
  reported_at_ = now;
  constexpr uint64_t mib = 1u << 20;
  bytes = std::min(bytes, total_bytes);
  print_(fmt::format("{}: {} %, {} of {} MiB", label_, total_bytes == 0 ? 100 : bytes * 100 / total_bytes, bytes / mib,
                     total_bytes / mib));
}

progress log_progress(environment& host, std::string label) {
  return progress_reporter{std::move(label), [&host] { return host.wall_clock_us(); },
                           [&host](const std::string& text) { host.log().info("{}", text); }};
}

} // namespace synod
