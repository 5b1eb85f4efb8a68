#include "synod/actors/node/restore/restore.hpp"

#include "synod/actors/node/members/membership.hpp"
#include "synod/actors/node/members/peer_identities.hpp"
#include "synod/actors/node/members/shared_settings.hpp"
#include "synod/actors/node/storage/data_directory.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

namespace fs = std::filesystem;

namespace {

caf::error cannot_restore(const fs::path& path, const std::string& what) {
  return caf::make_error(caf::sec::invalid_argument, path.string() + ": " + what);
}

} // namespace

caf::error check_empty(disk& files, const fs::path& directory) {
  auto names = files.list(directory);
  if (!names)
    return names.error();
  auto other = std::find_if(names->begin(), names->end(), [](auto& name) { return name != "lost+found"; });
  if (other != names->end())
    return cannot_restore(directory,
                          "is not empty (found '" + *other
                            + "'): restore never overwrites data; choose another directory, or rename this one and keep it");
  return caf::none;
}

std::string origin_of(const snapshot_description& backup) {
  return fmt::format("backup {:016x} of cluster '{}', every slot below {}", backup.info.token, backup.origin.cluster,
                     backup.info.slot_out);
}

caf::error restore_data_directory(const registry& known, disk& files, const fs::path& directory, const cluster& config,
                                  const node_description& self, const initial_state& from,
                                  const std::function<uint64_t()>& random,
                                  const std::function<progress(const std::string& label)>& writing) {
  if (from.machine != config.state_machine)
    return cannot_restore(from.snapshot, fmt::format("was written by state machine '{}', but the cluster file says '{}'",
                                                     from.machine, config.state_machine));
  if (auto failure = check_empty(files, directory))
    return failure;
  for (auto& name : self.roles)
    if (auto* role = known.role(name); role && role->restore) // Roles without this hook start empty.
      if (auto failure =
            role->restore({files, directory, config, self.name, from.snapshot, from.slot_out, random, writing, from.decided}))
        return failure;
  if (auto failure = peer_identities{}.open(files, directory))
    return failure;
  membership members;
  members.begin(config);
  if (auto failure = members.needs_storing() ? members.remember(files, directory)() : caf::error{})
    return failure;
  return data_directory{}.make(files, directory, {config.name, self.name, self.id, shared_settings_of(config)}, random(),
                               self.roles);
}

} // namespace synod
