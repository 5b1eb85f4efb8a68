// Recognizes a node that keeps crashing.
#pragma once

#include "synod/actors/role/disk.hpp"

#include <chrono>
#include <functional>

namespace synod {

/// A node is in a *crash loop* if its last `min_crashes` processes have crashed in a row, and the present one has not run for
/// `stable_after`. The cluster must not rely on such a node. A process that runs for that time ends the row. A clean stop neither
/// extends nor ends it.
///
/// A crash cannot write a file. The optional file `crashes` therefore has the count that applies if the process is gone.
class crash_count {
public:
  static constexpr const char* file_name = "crashes";
  static constexpr uint32_t min_crashes = 3;
  static constexpr std::chrono::seconds stable_after{60};

  /// Returns the stored count, or 0 if the file is missing or damaged. Blocks.
  static uint32_t read(disk& files, const std::filesystem::path& directory);
  /// Returns the disk job that stores `count`.
  static std::function<caf::error()> store(disk& files, const std::filesystem::path& directory, uint32_t count);
  /// Notes the clean stop of a node that is still starting. `before` is the count that this process has found. Blocks.
  static void take_back_start(disk& files, const std::filesystem::path& directory, uint32_t before);

  explicit crash_count(uint32_t stored) : crashes_{stored} {}

  /// Returns true if the row ends now. The caller must then store `after_crash` again.
  bool on_uptime(std::chrono::milliseconds uptime) { return uptime >= stable_after && std::exchange(crashes_, 0) > 0; }

  /// Returns the number of crashes during a crash loop, or else 0.
  uint32_t in_loop() const { return crashes_ >= min_crashes ? crashes_ : 0; }
  /// Returns the count to store while the process runs.
  uint32_t after_crash() const { return crashes_ + 1; }
  uint32_t after_clean_stop() const { return crashes_; }

private:
  uint32_t crashes_;
};

} // namespace synod
