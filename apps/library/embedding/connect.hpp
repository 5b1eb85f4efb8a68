// A client in a process outside the cluster.
#pragma once

#include "synod/apps/library/embedding/group_clients.hpp"
#include "synod/apps/library/embedding/node.hpp"

namespace synod {

/// The options of `connect`.
struct connect_options {
  std::filesystem::path secret_file{};       ///< overrides `secret-file` of the cluster file
  std::chrono::milliseconds timeout{10'000}; ///< for reaching the first replica; a frozen node can add 4 s
  std::shared_ptr<spdlog::logger> logger{};  ///< null: no log
  client_options client{};
  std::optional<unsigned> group{}; ///< the group that `connect` reaches, if the cluster file has groups
  /// Replaces the certificate of `[node-tls]`, usually by that of a client.
  std::filesystem::path certificate{};
  std::filesystem::path key{}; ///< of `certificate`
};

/// \cond
std::shared_ptr<call_backend> connect_backend(const cluster_options& listed, const basic_machine* described,
                                              const connect_options& options);
std::shared_ptr<call_backend> connect_backend(const std::filesystem::path& config_file, const basic_machine* described,
                                              const connect_options& options);
std::shared_ptr<group_backends> connect_backends(const std::filesystem::path& config_file, const basic_machine* described,
                                                 const connect_options& options);
/// \endcond

/// Connects to the replicas that a cluster file names, and waits for the first one. The process needs a client's certificate, or
/// the cluster's secret, with which it is trusted like a node. The client then reconnects by itself, and learns of new members.
/// Its threads stop with the last copy of the client and of its subscriptions.
///
/// After a restore of the cluster, its sessions have other ids. The client then stops, and its calls fail with `not_performed`.
/// Connect again to use the restored cluster.
///
/// Throws `start_error` if the file is wrong, if the cluster has another state machine, or if no replica accepts the client
/// within the timeout.
template <class State>
typed_client<State> connect(const std::filesystem::path& config_file, const machine<State>& described,
                            const connect_options& options = {}) {
  return {connect_backend(config_file, &described, options), std::make_shared<const basic_machine>(described)};
}

/// The same for any state machine. The client offers `call_words` and `query_words`.
inline typed_client<> connect(const std::filesystem::path& config_file, const connect_options& options = {}) {
  return {connect_backend(config_file, nullptr, options), nullptr};
}

/// The same, with the cluster in code. One running member suffices, in `nodes` or in `seeds`.
template <std::same_as<cluster_options> Options, class State>
typed_client<State> connect(const Options& listed, const machine<State>& described, const connect_options& options = {}) {
  return {connect_backend(listed, &described, options), std::make_shared<const basic_machine>(described)};
}

/// Like `connect`, for each group of the cluster file. Waits only until it has reached one group, so that a group which is down
/// delays no call to the others. Calls to such a group wait for it, within their timeouts. Ignores `options.group`.
template <class State>
group_clients<State> connect_groups(const std::filesystem::path& config_file, const machine<State>& described,
                                    const connect_options& options = {}) {
  return {connect_backends(config_file, &described, options), std::make_shared<const basic_machine>(described)};
}

/// The same for any state machine.
inline group_clients<> connect_groups(const std::filesystem::path& config_file, const connect_options& options = {}) {
  return {connect_backends(config_file, nullptr, options), nullptr};
}

} // namespace synod
