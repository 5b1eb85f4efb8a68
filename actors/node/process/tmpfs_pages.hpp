// Keeps the pages of replicas in files that live in memory.
#pragma once

#include "synod/actors/role/running/operation_page.hpp"

#include <filesystem>
#include <vector>

namespace synod {

/// Each page is a file `synod-page-TOKEN` that only this user may access. A file on a disk could stall the loop, and could have
/// an older content after a power cut, so the directory must be on a tmpfs. Forked children do not inherit the pages.
/// Thread-safe.
class tmpfs_pages final : public shared_pages {
public:
  /// Returns the first directory in the variable `RUNTIME_DIRECTORY`, if that is set, and then `/dev/shm`.
  static std::vector<std::filesystem::path> usual_directories();

  /// New pages go into the first directory. The others may have the page of a process with other settings.
  explicit tmpfs_pages(std::vector<std::filesystem::path> directories) : directories_{std::move(directories)} {}

  caf::expected<named_page> create() override;
  std::shared_ptr<const operation_page> find(uint64_t token) override;
  void remove(uint64_t token) override;

private:
  std::vector<std::filesystem::path> directories_;
};

} // namespace synod
