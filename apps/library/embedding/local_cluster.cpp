#include "synod/apps/library/embedding/local_cluster.hpp"

#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/role/running/crash_report.hpp"
#include "synod/apps/library/embedding/embedding.hpp"
#include "synod/apps/library/embedding/local_directories.hpp"
#include "synod/apps/library/process/memory_limits.hpp"

#include <deque>

namespace synod {

basic_local_cluster::basic_local_cluster(const registry* known, const basic_machine* described, size_t size,
                                         local_cluster_options options, const program_hooks* hooks, const cluster* derived)
  : process_{std::make_shared<embedding>(program_registry{known, described}, options, hooks)} {
  check_may_wait("the constructor of a local_cluster");
  if (!hooks)
    options = with_absolute_paths(std::move(options));
  if (hooks && hooks->config)
    derived = &*hooks->config;
  auto config = derived ? *derived : value_or_throw(select_group(cluster_of(process_->program(), options, size), options.group));
  process_->name_group_in_log(config);
  if (options.handles_crashes)
    report_crashing_commands();
  if (options.data_directory.empty())
    process_->own_directory(options.data_directory = make_temporary_directory("synod-local"));
  config.memory_bytes = memory_limits{}.part_of(config, nullptr);
  try {
    // During `exit`, the main thread has lost its buffer for writes.
    run_in_own_thread([&] { prepare_directories(config, options.data_directory); });
  } catch (...) {
    process_->stop(); // Deletes a temporary directory.
    throw;
  }
  for (auto& node : config.nodes)
    names_.push_back(node.name);
  auto shared = std::make_shared<const cluster>(std::move(config));
  process_->start(shared, [&](process& running) {
    for (auto& name : names_)
      if (auto problem = running.start({shared, name, directory_of(*shared, options.data_directory / name)}, false))
        return problem;
    auto problem = running.introduce();
    return problem ? problem : running.publish();
  });
}

basic_local_cluster::~basic_local_cluster() {
  process_->stop_at_end();
}

void basic_local_cluster::shut_down() {
  process_->stop();
}

void basic_local_cluster::set_running(size_t index, bool runs) {
  process_->with_process("local_cluster::stop or start",
                         [&](process& running) { throw_if(running.set_running(names_.at(index), runs)); });
}

} // namespace synod
