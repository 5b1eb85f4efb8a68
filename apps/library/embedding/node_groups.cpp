#include "synod/apps/library/embedding/node_groups.hpp"

#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/storage/group_directories.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/diagnostics/never_destroyed.hpp"
#include "synod/apps/library/embedding/cluster_source.hpp"
#include "synod/apps/library/embedding/hosting.hpp"
#include "synod/apps/library/embedding/outside_client.hpp"
#include "synod/apps/library/start_errors.hpp"

#include <spdlog/spdlog.h>

#include <unistd.h>

#include <future>
#include <set>

namespace synod {

namespace {

/// Calls `work` for all groups at the same time, so that a slow one delays no other. Waits for all calls, and then throws the
/// first exception.
void for_each_group(const std::vector<unsigned>& groups, const std::function<void(unsigned)>& work) {
  std::vector<std::future<void>> calls;
  calls.reserve(groups.size());
  auto policy = groups.size() > 1 ? std::launch::async | std::launch::deferred : std::launch::deferred;
  for (auto group : groups) // Without further threads, `wait` does the work.
    calls.push_back(std::async(policy, work, group));
  for (auto& call : calls)
    call.wait();
  for (auto& call : calls)
    call.get();
}

void add_status(node_status& all, const node_status& one, unsigned group) {
  auto prefix = fmt::format("group {}: ", group);
  if (!one.why_not_ready.empty())
    all.why_not_ready += (all.why_not_ready.empty() ? "" : "; ") + prefix + one.why_not_ready;
  if (!one.release.empty())
    all.release = one.release;
  all.is_ready &= one.is_ready;
  all.is_ready_for_writes &= one.is_ready_for_writes;
  all.failures_tolerated = std::min(all.failures_tolerated, one.failures_tolerated);
  for (auto& problem : one.problems)
    all.problems.push_back({problem.code, prefix + problem.text, problem.node});
}

} // namespace

/// Owns the nodes, and a thread for each that waits for its end.
class basic_node_groups::runner {
public:
  runner(const registry* known, const basic_machine* described, node_options options)
    : program_{known, described}, options_{with_absolute_paths(std::move(options))}, file_{cluster_of(program_, options_)} {
    backends = std::make_shared<group_backends>(file_.group_count);
    secrets->store(std::make_shared<const std::vector<std::string>>(file_.secrets));
    options_.on_fatal = once_only(std::move(options_.on_fatal));
  }

  void start(node_factory make, const process_factory& make_process) {
    auto local = choose_hosted_groups();
    std::map<unsigned, std::shared_ptr<process>> hosts;
    for (auto group : local) {
      auto config = group_of(file_, group);
      config.groups_in_process = static_cast<unsigned>(local.size());
      hosts[group] =
        make_process ? make_process(config, options_) : std::make_shared<process>(program_, config, process_options_of(options_));
      has_clients_ = hosts[group]->options().client.has_value();
      nodes[group] = nullptr;
    }
    for_each_group(local, [&](unsigned group) {
      auto& started = nodes.at(group) = make(hosts.at(group), options_);
      backends->set(group, started->backend());
    });
    for (unsigned group = 0; group < file_.group_count; ++group)
      if (!nodes.contains(group))
        connect(group);
    running_ = {local.begin(), local.end()};
    for (auto group : local)
      watchers_.push_back(std::async(std::launch::async, [this, group] { watch(group); }));
  }

  std::vector<unsigned> running() const {
    std::lock_guard guard{mutex_};
    return {running_.begin(), running_.end()};
  }

  void wait() const {
    check_may_wait("node_groups::wait");
    std::unique_lock guard{mutex_};
    ended_.wait(guard, [this] { return running_.empty(); });
    if (failure_)
      std::rethrow_exception(failure_);
  }

  void stop_nodes() {
    is_stopping_ = true;
    std::vector<unsigned> started;
    for (auto& [group, node] : nodes)
      if (node)
        started.push_back(group);
    auto stop_one = [this](unsigned group) { nodes.at(group)->stop(); };
    if (is_singleton_thread()) // In any other thread, a node would wait for the caller's function.
      std::ranges::for_each(started, stop_one);
    else
      for_each_group(started, stop_one);
  }

  void stop() {
    check_may_wait("node_groups::stop");
    stop_nodes();
    if (!is_singleton_thread())
      for (auto& watcher : watchers_)
        std::shared_future{watcher}.wait(); // Each thread needs its own copy.
  }

  /// Returns whether the node needs the group of other processes, and reaches none of its replicas.
  bool lacks(unsigned group) const { return !options_.group && is_unreached_->at(group); }
  const std::shared_ptr<const basic_machine>& described() const { return program_.described; }

  std::map<unsigned, std::shared_ptr<basic_node>> nodes; ///< constant after `start`
  std::shared_ptr<group_backends> backends;
  using shared_secrets = std::atomic<std::shared_ptr<const std::vector<std::string>>>;
  std::shared_ptr<shared_secrets> secrets =
    std::make_shared<shared_secrets>(); ///< for the clients, which may outlive this object
  const pid_t process_id = ::getpid();

private:
  std::vector<unsigned> choose_hosted_groups() const {
    auto& self = is_alone(options_) ? file_.nodes.front() : *file_.find(options_.name);
    if (options_.group)
      return {group_of_node(file_, self.name, options_.group).group.value_or(0)};
    std::vector<unsigned> local;
    for (unsigned group = 0; group < file_.group_count; ++group)
      if (runs_group(self, group))
        local.push_back(group);
    if (local.size() > 1 && (options_.on_leader || options_.exports_state))
      throw start_error{fmt::format("{} applies to one group: select it with --group, or in C++ with the option `group`",
                                    options_.on_leader ? "on_leader" : "--export-state"),
                        true};
    return has_groups(file_) ? without_left_groups(std::move(local), self.name) : local;
  }

  /// The operator edits the file only after remove-node. A restart in between must not undo that move.
  std::vector<unsigned> without_left_groups(std::vector<unsigned> listed, const std::string& name) const {
    local_disk files;
    auto directory = [this](unsigned group) { return directory_of(group_of(file_, group), options_.data_directory); };
    auto remaining = listed;
    std::erase_if(remaining, [&](unsigned group) {
      return value_or_throw(is_retired(files, directory(group), *group_of(file_, group).find(name)));
    });
    if (remaining.empty()) // The start then fails, as for a node without groups.
      return listed;
    for (auto group : listed)
      if (!std::ranges::contains(remaining, group))
        logger_or_none(options_.logger)
          ->warn(
            "this node was removed from group {0}, and does not run it; delete the group from its key 'groups', or delete {1} "
            "to join again; group={0}",
            group, directory(group).string());
    return remaining;
  }

  /// Prefers the present file, because the members at the start may all have gone.
  void connect(unsigned group) {
    if (!has_clients_)
      return;
    auto file = file_;
    try {
      if (auto edited = read_cluster_file(program_, options_.config_file, options_.secret_file);
          edited.group_count == file.group_count)
        file = std::move(edited);
    } catch (const start_error&) { // The operator may be editing it.
    }
    auto note_contact = [flags = is_unreached_, group](bool is_connected) { flags->at(group) = !is_connected; };
    note_contact(false);
    const connect_options outside{.logger = options_.logger, .client = options_.client};
    std::function<std::vector<std::string>()> present_secrets;
    if (file.secret_file.empty())
      file.secrets = (present_secrets = [given = secrets] { return *given->load(); })();
    backends->set(group,
                  start_outside_client(group_of(file, group), described().get(), outside, {}, note_contact, present_secrets));
  }

  void watch(unsigned group) {
    std::exception_ptr failure;
    try {
      nodes.at(group)->wait();
      if (!is_stopping_ && has_groups(file_))
        connect(group);
      nodes.at(group)->stop();
    } catch (const error&) {
      failure = std::current_exception();
      stop_nodes();
    }
    std::lock_guard guard{mutex_};
    if (!failure_)
      failure_ = failure;
    running_.erase(group);
    ended_.notify_all();
  }

  const program_registry program_;
  node_options options_;
  cluster file_;
  bool has_clients_ = true;
  // By group. Shared, because the clients may outlive this object.
  std::shared_ptr<std::array<std::atomic<bool>, max_groups>> is_unreached_ =
    std::make_shared<std::array<std::atomic<bool>, max_groups>>();
  std::atomic<bool> is_stopping_ = false;

  mutable std::mutex mutex_; // for the next three members
  mutable std::condition_variable ended_;
  std::set<unsigned> running_;
  std::exception_ptr failure_;

  std::vector<std::shared_future<void>> watchers_; // constant after `start`; last, because their destructors wait
};

basic_node_groups::basic_node_groups(const registry* known, const basic_machine* described, node_options options,
                                     node_factory make, const process_factory& make_process) {
  check_may_wait("the constructor of node_groups");
  runner_ = std::make_shared<runner>(known, described, std::move(options));
  try {
    runner_->start(make, make_process);
  } catch (const std::system_error&) { // There are no further threads.
    runner_->stop();
    throw start_error{text_of(std::current_exception()), false};
  } catch (...) {
    runner_->stop();
    throw;
  }
}

basic_node_groups::~basic_node_groups() {
  if (::getpid() != runner_->process_id) // After `fork`, the threads and the files belong to the parent.
    never_destroyed(runner_);
  else if (loop_activity::current || is_singleton_thread())
    std::thread{[kept = std::move(runner_)] { kept->stop(); }}.detach();
  else
    runner_->stop();
}

std::vector<unsigned> basic_node_groups::hosted_groups() const {
  return runner_->running();
}

node_status basic_node_groups::status() const {
  check_may_wait("node_groups::status");
  if (runner_->backends->size() == 1)
    return node_of(0).status();
  std::vector<std::optional<node_status>> parts(runner_->backends->size());
  for_each_group(hosted_groups(), [&](unsigned group) {
    try {
      parts[group] = node_of(group).status();
    } catch (const stopped&) { // The group has just left.
    }
  });
  if (std::ranges::none_of(parts, [](auto& part) { return part.has_value(); }))
    throw stopped{"the node has stopped"};
  node_status all;
  all.is_ready = all.is_ready_for_writes = true;
  all.failures_tolerated = UINT_MAX;
  for (unsigned group = 0; group < parts.size(); ++group)
    if (parts[group])
      add_status(all, *parts[group], group);
    else if (runner_->lacks(group))
      add_status(all,
                 {.why_not_ready = "no replica of the other nodes answers",
                  .leader{},
                  .failures_tolerated = UINT_MAX,
                  .members{},
                  .problems{}},
                 group);
  return all;
}

std::optional<std::string> basic_node_groups::why_not_stop() const {
  check_may_wait("node_groups::why_not_stop");
  auto groups = hosted_groups();
  if (groups.empty())
    throw stopped{"the node has stopped"};
  std::vector<std::optional<std::string>> reasons(runner_->backends->size());
  for_each_group(groups, [&](unsigned group) { reasons[group] = node_of(group).why_not_stop(); });
  for (auto group : groups)
    if (reasons[group])
      return reasons.size() == 1 ? reasons[group] : fmt::format("group {}: {}", group, *reasons[group]);
  return std::nullopt;
}

void basic_node_groups::set_secrets(const std::vector<std::string>& secrets) const {
  auto groups = hosted_groups();
  if (groups.empty())
    throw stopped{"the node has stopped"};
  for (auto group : groups)
    node_of(group).set_secrets(secrets);
  runner_->secrets->store(std::make_shared<const std::vector<std::string>>(secrets));
}

void basic_node_groups::wait() const {
  auto kept = runner_; // Another thread may destroy this object as soon as it has stopped.
  kept->wait();
}

void basic_node_groups::stop() {
  auto kept = runner_;
  kept->stop();
}

basic_node& basic_node_groups::node_of(unsigned group) const {
  if (!runner_->nodes.contains(group))
    throw std::out_of_range{fmt::format("this process does not run group {}", group)};
  return *runner_->nodes.at(group);
}

std::shared_ptr<const group_backends> basic_node_groups::backends() const {
  return runner_->backends;
}

std::shared_ptr<const basic_machine> basic_node_groups::described() const {
  return runner_->described();
}

} // namespace synod
