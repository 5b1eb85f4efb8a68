#include "synod/actors/replica/snapshots/file_conversion.hpp"

#include <spdlog/spdlog.h>

namespace synod {

void file_conversion::on_tick(const stored_commit& latest, bool is_serving, time_point now) {
  using enum conversion_turns::stage;
  // Sorting for an index needs temporary files.
  needed_bytes_ = latest.is_outdated ? latest.directory_bytes + latest.directory_bytes / 2 + reserve_bytes_ : 0;
  if (latest.is_outdated)
    check_space(now);
  auto is_wanted = latest.is_outdated && *free_bytes_ != unknown && !lacks_space() && retry_.due(now);
  turns_.set_own(!is_serving ? UNAVAILABLE : is_wanted ? WANTED : NONE, now);
}

void file_conversion::check_space(time_point now) {
  if (now < next_space_check_)
    return;
  next_space_check_ = now + space_interval;
  auto measure = [&files = host_.files(), directory = directory_, result = free_bytes_] {
    auto found = files.free_bytes(directory);
    *result = found ? *found : unknown;
    return caf::error{};
  };
  host_.files().submit(disk::lane::background, measure, {});
}

void file_conversion::on_started(time_point now) {
  host_.log().info("replica: converting its database to the new file format; it serves no clients meanwhile");
  turns_.set_own(conversion_turns::stage::UNAVAILABLE, now);
}

void file_conversion::on_finished(std::string problem, time_point now) {
  problem_ = std::move(problem);
  if (problem_.empty())
    return host_.log().info("replica: has converted its database");
  host_.log().warn("replica: cannot convert its database: {}; it keeps the old file, and tries again in {} min", problem_,
                   retry_.pause() / std::chrono::minutes{1});
  retry_.tried(now);
}

void file_conversion::describe(status_entries& to) const {
  auto is_outdated = needed_bytes_ != 0;
  to.flag("awaits conversion", is_outdated, "Whether the files of the database have an outdated format")
    .problem("conversion-blocked", lacks_space() || (is_outdated && !problem_.empty()),
             "the database of this node works, but has no checksums, because "
               + (lacks_space()
                    ? fmt::format("its conversion needs {} MiB of free space; enlarge the disk", (needed_bytes_ >> 20) + 1)
                    : "its conversion has failed: " + problem_ + "; remove the cause, and restart the node"));
}

} // namespace synod
