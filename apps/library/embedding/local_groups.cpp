#include "synod/apps/library/embedding/local_groups.hpp"

#include "synod/actors/node/config/groups.hpp"
#include "synod/apps/library/embedding/cluster_source.hpp"
#include "synod/apps/library/embedding/hosting.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

basic_local_groups::basic_local_groups(const registry* known, const basic_machine* described, unsigned count, size_t size,
                                       local_cluster_options options, cluster_factory make) {
  if (count < 1 || count > max_groups)
    throw start_error{fmt::format("expected 1 to {} groups, found {}", max_groups, count), true};
  options = with_absolute_paths(std::move(options));
  if (count > 1)
    options.settings = fmt::format("groups = {}\n{}", count, options.settings);
  const program_registry program{known, described};
  auto file = cluster_of(program, options, size);
  if (file.group_count != count)
    throw start_error{fmt::format("expected {} groups, but the cluster has {}", count, file.group_count), true};
  described_ = program.described;
  options.on_fatal = once_only(std::move(options.on_fatal));
  for (auto& config : groups_of(file)) {
    config.groups_in_process = count;
    groups_.push_back(make(program, config, options));
  }
}

std::shared_ptr<const group_backends> basic_local_groups::backends(size_t index) const {
  auto all = std::make_shared<group_backends>(groups_.size());
  for (unsigned group = 0; group < size(); ++group)
    all->set(group, groups_[group]->process_->queue_of(groups_[group]->names_.at(index)));
  return all;
}

} // namespace synod
