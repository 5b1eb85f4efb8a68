// Creates a new cluster from a backup, or from the data that has survived the loss of a majority.
#pragma once

#include "synod/apps/library/embedding/node.hpp"
#include "synod/apps/library/restore/restore_report.hpp"

namespace synod {

/// A restore has stopped at a gap, and has created nothing. Look for further directories, or set `restore_options::past_gaps`.
class gap_error : public start_error {
public:
  gap_error(const std::string& text, restore_report found)
    : start_error{text, true}, report_{std::make_shared<const restore_report>(std::move(found))} {}

  /// Returns the gaps, and what a restore past them would perform.
  const restore_report& report() const { return *report_; }

private:
  std::shared_ptr<const restore_report> report_; // Copying an exception must not throw.
};

/// \cond
restore_report restore_node(const registry* known, const basic_machine* described, const node_options& options,
                            const std::vector<std::filesystem::path>& sources, const restore_options& how);
/// \endcond

/// Creates `options.data_directory` as the only member of a new cluster, like `synod-ctl restore`. `sources` is one backup, or
/// the data directories of all stopped nodes that have survived; they never change. Blocks. With groups, restores
/// `options.group`.
///
/// **Stop all old nodes first, and restore only one node.** Then start a `node` with the same options, start the others with
/// empty directories, and add them. If the options name another acceptor or a seed, the node refuses writes until it has a second
/// acceptor.
///
/// Throws `gap_error`, or another `start_error`, for example if a directory is in use or the target has data. After any error or
/// a crash, the target is no data directory, and the call can be repeated.
template <class State>
restore_report restore(const machine<State>& described, const node_options& options,
                       const std::vector<std::filesystem::path>& sources, const restore_options& how = {}) {
  return restore_node(nullptr, &described, options, sources, how);
}

/// With further roles, as for `node`.
template <class State>
restore_report restore(const registry& known, const machine<State>& described, const node_options& options,
                       const std::vector<std::filesystem::path>& sources, const restore_options& how = {}) {
  return restore_node(&known, &described, options, sources, how);
}

/// With any state machine of `known`.
inline restore_report restore(const registry& known, const node_options& options,
                              const std::vector<std::filesystem::path>& sources, const restore_options& how = {}) {
  return restore_node(&known, nullptr, options, sources, how);
}

} // namespace synod
