// All groups of a cluster in the user's process, for tests and development.
#pragma once

#include "synod/apps/library/embedding/group_clients.hpp"
#include "synod/apps/library/embedding/local_cluster.hpp"

namespace synod {

/// The part of a `local_groups` that does not depend on its state machine.
class basic_local_groups {
public:
  basic_local_groups(const basic_local_groups&) = delete;
  basic_local_groups& operator=(const basic_local_groups&) = delete;

  /// Returns the number of groups.
  unsigned size() const { return static_cast<unsigned>(groups_.size()); }

protected:
  /// \cond
  using cluster_factory = std::shared_ptr<basic_local_cluster> (*)(const program_registry&, const cluster&,
                                                                   local_cluster_options);

  basic_local_groups(const registry* known, const basic_machine* described, unsigned count, size_t size,
                     local_cluster_options options, cluster_factory make);
  ~basic_local_groups() = default;
  std::shared_ptr<const group_backends> backends(size_t index) const;

  std::vector<std::shared_ptr<basic_local_cluster>> groups_;
  std::shared_ptr<const basic_machine> described_;
  /// \endcond
};

/// Runs a `local_cluster` of `size` nodes for each of 1 to 64 groups. Each group has its own loop. `on_fatal` is called once, and
/// only the failed group stops. With `config_file`, `count` must be its number of groups. The constructors throw `start_error`.
///
///     synod::local_groups groups{machine, 4, 3};
///     groups.clients().of("alice").call(deposit{"alice", 5}).get();
///     groups[2].stop(0); // node a of group 2
template <class State = void>
class local_groups : public basic_local_groups {
public:
  local_groups(const machine<State>& described, unsigned count, size_t size, local_cluster_options options = {})
    : basic_local_groups{nullptr, &described, count, size, std::move(options), make_cluster} {}
  /// With further roles. `known` is copied, and usually starts as `built_in()`.
  local_groups(const registry& known, const machine<State>& described, unsigned count, size_t size,
               local_cluster_options options = {})
    : basic_local_groups{&known, &described, count, size, std::move(options), make_cluster} {}

  /// Returns the clients of the node with this index in each group. Throws `std::out_of_range` for a wrong index.
  group_clients<State> clients(size_t index = 0) const { return {backends(index), described_}; }
  /// Throws `std::out_of_range` for a wrong number.
  local_cluster<State>& operator[](unsigned group) const { return static_cast<local_cluster<State>&>(*groups_.at(group)); }

private:
  static std::shared_ptr<basic_local_cluster> make_cluster(const program_registry& program, const cluster& config,
                                                           local_cluster_options options) {
    return std::make_shared<local_cluster<State>>(program, config, std::move(options));
  }
};

} // namespace synod
