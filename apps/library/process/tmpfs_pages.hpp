// Keeps the pages of replicas in files that live in memory.
#pragma once

#include "synod/actors/role/running/operation_page.hpp"

#include <filesystem>
#include <vector>

namespace synod {

/// Each page is a file `synod-page-TOKEN` that only this user may access. A file on a disk could stall the loop, and could have
/// an older content after a power cut, so the directory must be on a tmpfs. Forked children do not inherit the pages.
/// A page in use has a lock, which ends with its mapping.
/// Thread-safe.
class tmpfs_pages final : public shared_pages {
public:
  /// Returns the first directory in the variable `RUNTIME_DIRECTORY`, if that is set, and then `/dev/shm`.
  static std::vector<std::filesystem::path> usual_directories();

  /// Each directory is one place. If a later one cannot take a page, the first one gets it.
  explicit tmpfs_pages(std::vector<std::filesystem::path> directories) : directories_{std::move(directories)} {}

  caf::expected<named_page> create(uint64_t place) override;
  std::shared_ptr<const operation_page> find(uint64_t token) override;
  bool exists(uint64_t token) override;
  uint64_t boot_id() override;
  void remove(uint64_t token) override;

private:
  std::vector<std::filesystem::path> directories_;
};

} // namespace synod
