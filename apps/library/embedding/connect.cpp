#include "synod/apps/library/embedding/connect.hpp"

#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/config/credentials.hpp"
#include "synod/actors/node/config/groups.hpp"
#include "synod/apps/library/embedding/cluster_source.hpp"
#include "synod/apps/library/embedding/outside_client.hpp"
#include "synod/apps/library/process/built_in.hpp"
#include "synod/apps/library/start_errors.hpp"

#include <condition_variable>

namespace synod {

namespace {

/// Collects the outcomes of several attempts to connect. Thread-safe.
class first_success {
public:
  explicit first_success(size_t attempts) : missing_{attempts} {}

  void add(const caf::error& problem) {
    std::lock_guard guard{mutex_};
    if (missing_ == 0)
      return;
    missing_ = problem ? missing_ - 1 : 0;
    if (problem_ != caf::sec::invalid_argument || !problem) // A refusal explains more than a timeout.
      problem_ = problem;
    changed_.notify_one();
  }

  /// Waits until one attempt has succeeded, or all have failed. Returns one of their errors in the second case.
  caf::error wait() {
    std::unique_lock guard{mutex_};
    changed_.wait(guard, [this] { return missing_ == 0; });
    return problem_;
  }

private:
  std::mutex mutex_;
  std::condition_variable changed_;
  size_t missing_;
  caf::error problem_;
};

cluster read_for_client(const std::filesystem::path& config_file, const connect_options& options) {
  check_may_wait("connect");
  return value_or_throw(
    read_cluster(absolute_or_empty(config_file), built_in().accept_unknown(), absolute_or_empty(options.secret_file)));
}

std::shared_ptr<group_backends> connect_to_any(std::vector<cluster> groups, const basic_machine* described,
                                               const connect_options& options) {
  for (auto& group : groups)
    throw_if(use_own_certificate(group, absolute_or_empty(options.certificate), absolute_or_empty(options.key),
                                 "connect_options::certificate"));
  auto backends = std::make_shared<group_backends>(groups.size());
  auto outcomes = std::make_shared<first_success>(groups.size());
  for (unsigned i = 0; i < groups.size(); ++i)
    backends->set(i, start_outside_client(groups[i], described, options, [outcomes](auto& problem) { outcomes->add(problem); }));
  throw_if(outcomes->wait());
  return backends;
}

} // namespace

std::shared_ptr<call_backend> connect_backend(const std::filesystem::path& config_file, const basic_machine* described,
                                              const connect_options& options) {
  return connect_to_any({value_or_throw(select_group(read_for_client(config_file, options), options.group))}, described, options)
    ->get(0);
}

std::shared_ptr<call_backend> connect_backend(const cluster_options& listed, const basic_machine* described,
                                              const connect_options& options) {
  check_may_wait("connect");
  auto given = listed;
  auto has_only_seeds = given.nodes.empty() && !given.seeds.empty();
  if (has_only_seeds) // The checks of a cluster need a node.
    given.nodes.push_back({"any", "127.0.0.1:1"});
  auto file = cluster_of(given, built_in().accept_unknown(), absolute_or_empty(options.secret_file));
  auto config = value_or_throw(select_group(file, options.group));
  if (has_only_seeds)
    config.nodes.clear();
  return connect_to_any({config}, described, options)->get(0);
}

std::shared_ptr<group_backends> connect_backends(const std::filesystem::path& config_file, const basic_machine* described,
                                                 const connect_options& options) {
  return connect_to_any(groups_of(read_for_client(config_file, options)), described, options);
}

} // namespace synod
