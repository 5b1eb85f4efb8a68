// Lets a database keep its own files on a simulated disk.
#pragma once

#include "synod/actors/role/disk.hpp"

namespace synod::simulation {

/// A view in which the path of a real, empty directory represents a directory of a simulated disk. All simulated hosts use the
/// same paths, so only the real path shows to which host a call of the database's engine belongs.
class mounted_directory final : public disk {
public:
  using path = std::filesystem::path;

  /// `files` must outlive the result. The mount ends with its last owner.
  static std::shared_ptr<mounted_directory> mount(const path& real, disk& files, path simulated);
  /// Returns the mount of that directory, or of the directory of that file, or null.
  static std::shared_ptr<mounted_directory> of(const path& name);
  /// Returns the mount of a process's view of its disk, or null.
  static std::shared_ptr<mounted_directory> of(const disk& files);

  mounted_directory(path real, disk& files, path simulated)
    : real_{std::move(real)}, files_{files}, simulated_{std::move(simulated)} {}

  const path& real_path() const { return real_; }

  caf::expected<std::vector<std::string>> list(const path& directory) override { return files_.list(inside(directory)); }
  caf::error make_directory(const path& directory) override { return files_.make_directory(inside(directory)); }
  caf::expected<std::unique_ptr<file>> open(const path& name) override { return files_.open(inside(name)); }
  caf::expected<std::unique_ptr<file>> open_to_append(const path& name) override { return files_.open_to_append(inside(name)); }
  caf::expected<std::unique_ptr<file>> create(const path& name) override { return files_.create(inside(name)); }
  caf::error rename(const path& from, const path& to) override { return files_.rename(inside(from), inside(to)); }
  caf::error remove(const path& name) override { return files_.remove(inside(name)); }
  caf::error sync_directory(const path& directory) override { return files_.sync_directory(inside(directory)); }
  caf::expected<uint64_t> free_bytes(const path& directory) override { return files_.free_bytes(inside(directory)); }
  void submit(lane where, std::function<caf::error()> work, completion done) override {
    files_.submit(where, std::move(work), std::move(done));
  }

  /// The engine's adapter sets this when the disk returns an error, because the engine drops the error's text.
  bool has_failed = false;

private:
  path inside(const path& name) const { return name == real_ ? simulated_ : simulated_ / name.filename(); }

  path real_;
  disk& files_;
  path simulated_;
};

} // namespace synod::simulation
