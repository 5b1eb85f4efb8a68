#include "synod/apps/simulation/hosts/mounted_directory.hpp"

#include "synod/apps/library/embedding/storage_files.hpp"

namespace synod::simulation {

namespace {

std::vector<std::weak_ptr<mounted_directory>>& all_mounts() {
  static std::vector<std::weak_ptr<mounted_directory>> mounts;
  return mounts;
}

std::shared_ptr<mounted_directory> find_mount(const std::function<bool(const mounted_directory&)>& matches) {
  for (auto& one : all_mounts())
    if (auto found = one.lock(); found && matches(*found))
      return found;
  return nullptr;
}

} // namespace

std::shared_ptr<mounted_directory> mounted_directory::mount(const path& real, disk& files, path simulated) {
  simulator_hooks::disk_of = [](const path& name) -> std::shared_ptr<disk> { return of(name); };
  std::erase_if(all_mounts(), [](auto& one) { return one.expired(); });
  auto made = std::make_shared<mounted_directory>(real, files, std::move(simulated));
  all_mounts().emplace_back(made);
  return made;
}

std::shared_ptr<mounted_directory> mounted_directory::of(const path& name) {
  return find_mount([&](auto& one) { return one.real_ == name || one.real_ == name.parent_path(); });
}

std::shared_ptr<mounted_directory> mounted_directory::of(const disk& files) {
  return find_mount([&](auto& one) { return &one.files_ == &files; });
}

} // namespace synod::simulation
