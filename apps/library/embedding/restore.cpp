#include "synod/apps/library/embedding/restore.hpp"

#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/apps/library/embedding/cluster_source.hpp"
#include "synod/apps/library/restore/local_restore.hpp"
#include "synod/apps/library/start_errors.hpp"

namespace synod {

namespace {

/// The restore checks the directory again, but its errors name only paths.
void check_unused(const std::filesystem::path& directory) try {
  local_disk files;
  if (directory_lock lock; files.list(directory))
    throw_if(lock.acquire(directory));
  check_target(files, directory);
} catch (const start_error& why) {
  throw start_error{std::string{"node_options::data_directory: "} + why.what(), why.is_bad_input()};
}

} // namespace

restore_report restore_node(const registry* known, const basic_machine* described, const node_options& options,
                            const std::vector<std::filesystem::path>& sources, const restore_options& how) {
  check_may_wait("restore");
  if (sources.empty() || std::ranges::contains(sources, std::filesystem::path{}))
    throw bad_input("sources: expected the path of a backup, or those of data directories, found none or an empty one");
  const program_registry program{known, described};
  auto own = with_absolute_paths(options);
  auto config = group_of_node(cluster_of(program, own), own.name, own.group);
  std::ranges::stable_partition(config.nodes, [&](auto& node) { return node.name == own.name; });
  for (auto* role : {"acceptor", "leader", "replica"})
    if (!config.nodes.front().has(role))
      throw bad_input(fmt::format("node_options::name: node '{}' has no role {}: a restored node needs it", own.name, role));
  check_unused(directory_of(config, own.data_directory));
  restore_report found;
  try {
    std::vector<std::filesystem::path> paths;
    std::ranges::transform(sources, std::back_inserter(paths), absolute_or_empty);
    return local_restore{config, paths, own.data_directory, how}.run(program.known, [&](auto& report) { found = report; });
  } catch (const start_error& why) {
    if (!found.gaps.empty() && !how.past_gaps)
      throw gap_error{why.what(), std::move(found)};
    throw start_error{std::string{why.is_bad_input() ? "sources: " : ""} + why.what(), why.is_bad_input()};
  }
}

} // namespace synod
