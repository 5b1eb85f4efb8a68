#include "synod/apps/library/embedding/local_cluster.hpp"

#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/role/running/crash_report.hpp"
#include "synod/apps/library/embedding/cluster_source.hpp"
#include "synod/apps/library/embedding/hosting.hpp"
#include "synod/apps/library/embedding/local_directories.hpp"
#include "synod/apps/library/process/own_thread.hpp"
#include "synod/apps/library/start_errors.hpp"

namespace synod {

basic_local_cluster::basic_local_cluster(const registry* known, const basic_machine* described, size_t size,
                                         local_cluster_options options) {
  const program_registry program{known, described};
  options = with_absolute_paths(std::move(options));
  start_all(program, value_or_throw(select_group(cluster_of(program, options, size), options.group)), options);
}

basic_local_cluster::basic_local_cluster(const program_registry& program, const cluster& config, local_cluster_options options) {
  start_all(program, config, std::move(options));
}

void basic_local_cluster::start_all(const program_registry& program, cluster config, local_cluster_options options) {
  check_may_wait("the constructor of a local_cluster");
  if (options.handles_crashes)
    report_crashing_commands();
  auto hosting = process_options_of(options);
  if (options.data_directory.empty())
    hosting.temporary_directory = options.data_directory = make_temporary_directory("synod-local");
  try {
    // During `exit`, the main thread has lost its buffer for writes.
    run_in_own_thread([&] { prepare_directories(config, options.data_directory); });
  } catch (...) {
    if (std::error_code ignored; !hosting.temporary_directory.empty())
      std::filesystem::remove_all(hosting.temporary_directory, ignored);
    throw;
  }
  for (auto& node : config.nodes)
    names_.push_back(node.name);
  process_ = std::make_shared<process>(program, config, hosting);
  process_->start([&](const std::string& name) { return directory_of(config, options.data_directory / name); });
}

basic_local_cluster::~basic_local_cluster() {
  process_->stop_at_end();
}

void basic_local_cluster::shut_down() {
  process_->stop();
}

void basic_local_cluster::set_running(size_t index, bool runs) {
  process_->with_system("local_cluster::stop or start", [&](auto&) { process_->set_running(names_.at(index), runs); });
}

} // namespace synod
