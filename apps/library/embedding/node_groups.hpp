// The groups of one node, in the user's process.
#pragma once

#include "synod/apps/library/embedding/group_clients.hpp"
#include "synod/apps/library/embedding/node.hpp"

namespace synod {

struct cluster;

/// The part of a `node_groups` that does not depend on its state machine. Any thread may call its functions, but those that wait
/// throw `std::logic_error` in the loop of any group.
class basic_node_groups {
public:
  /// \cond
  /// Creates the process of a local group. Gets all those groups before any of them starts.
  using process_factory = std::function<std::shared_ptr<process>(cluster group, const node_options& options)>;
  /// \endcond

  basic_node_groups(const basic_node_groups&) = delete;
  basic_node_groups& operator=(const basic_node_groups&) = delete;
  ~basic_node_groups();

  /// Returns the numbers of the groups that this process runs, without those that have left it.
  std::vector<unsigned> hosted_groups() const;
  /// Asks these groups at the same time. The node is ready if all of them are, and if it reaches a replica of each other
  /// group, unless `node_options::group` is set. It survives as many failures as the weakest local group. Problems and reasons
  /// name their group. With several groups, ask `group(g)` for the leader, the members and the versions.
  node_status status() const;
  /// Asks all local groups, like `node::why_not_stop`. A reason names its group.
  std::optional<std::string> why_not_stop() const;
  /// Like `node::set_secrets`, for all local groups and for the clients of the other groups.
  void set_secrets(const std::vector<std::string>& secrets) const;

  /// Waits until another thread has called `stop`, or until an operator has removed the node from all its groups. Throws `error`
  /// after a fatal error.
  void wait() const;
  /// Stops all local groups at the same time, like `node::stop`. Later calls do nothing.
  void stop();

protected:
  /// \cond
  using node_factory = std::shared_ptr<basic_node> (*)(const std::shared_ptr<process>&, const node_options&);

  basic_node_groups(const registry* known, const basic_machine* described, node_options options, node_factory make,
                    const process_factory& make_process = {});
  basic_node& node_of(unsigned group) const;
  std::shared_ptr<const group_backends> backends() const;
  std::shared_ptr<const basic_machine> described() const;
  /// \endcond

private:
  class runner;
  std::shared_ptr<runner> runner_;
};

/// Runs a `node` for each group that the cluster file gives to this node, or only for `node_options::group`. A file without
/// groups counts as one group. The constructor needs no other node, and the destructor calls `stop`. This class leaves signals
/// and limits to its program; `run_program` handles those too.
///
///     synod::node_groups node{machine, synod::node_options::parse(argc, argv)};
///     node.clients().of("alice").call(deposit{"alice", 5}).get();
///
/// Each group has its own loop and runs the node's roles once. Callbacks and `apply` of different groups therefore run at the
/// same time, so they must not share static variables without a lock. The groups share the process's memory and open files.
///
/// A fatal error or a crash in one group stops all groups of the process. `on_fatal` is called once, and may run before the other
/// groups have stopped. To isolate groups, run a process for each.
///
/// The constructors throw `start_error`, before any group has started if a directory does not match the cluster file. They refuse
/// `on_leader` and `exports_state` for several local groups.
template <class State = void>
class node_groups : public basic_node_groups {
public:
  node_groups(const machine<State>& described, node_options options)
    : basic_node_groups{nullptr, &described, std::move(options), make_node} {}
  /// With further roles. `known` is copied, and usually starts as `built_in()`.
  node_groups(const registry& known, const machine<State>& described, node_options options)
    : basic_node_groups{&known, &described, std::move(options), make_node} {}
  /// With any state machine of `known`. The clients then offer `call_words` and `query_words`.
  node_groups(const registry& known, node_options options)
    requires std::is_void_v<State>
    : basic_node_groups{&known, nullptr, std::move(options), make_node} {}
  /// \cond
  node_groups(const registry* known, const basic_machine* described, node_options options, const process_factory& make_process)
    : basic_node_groups{known, described, std::move(options), make_node, make_process} {}
  /// \endcond

  /// Returns the clients of all groups. They reach the groups of other processes as `connect` does, also after `stop`.
  group_clients<State> clients() const { return {backends(), described()}; }
  /// Returns the node of a group, which lives as long as this object. Throws `std::out_of_range` if the group was not local at
  /// the start.
  node<State>& group(unsigned number) const { return static_cast<node<State>&>(node_of(number)); }

private:
  static std::shared_ptr<basic_node> make_node(const std::shared_ptr<process>& host, const node_options& options) {
    return std::make_shared<node<State>>(host, options);
  }
};

} // namespace synod
