// Routes calls to the groups of a cluster file.
#pragma once

#include "synod/actors/role/machine/key_groups.hpp"
#include "synod/apps/library/typed_client.hpp"

#include <mutex>

namespace synod {

/// \cond
/// The backend through which a process reaches each group at present. Thread-safe.
class group_backends {
public:
  explicit group_backends(size_t count) : all_(count) {}

  unsigned size() const { return static_cast<unsigned>(all_.size()); }
  std::shared_ptr<call_backend> get(unsigned group) const {
    std::lock_guard guard{mutex_};
    return all_.at(group);
  }
  void set(unsigned group, std::shared_ptr<call_backend> backend) {
    std::lock_guard guard{mutex_};
    all_.at(group).swap(backend);
  }

private:
  mutable std::mutex mutex_;
  std::vector<std::shared_ptr<call_backend>> all_;
};
/// \endcond

/// A `typed_client` for each group. Get one from `node_groups::clients`, `connect_groups` or `local_groups::clients`. Copies
/// share their sessions, and any thread may use them.
///
///     bank.of("alice").call(deposit{"alice", 5}).get();
///     for (auto& group : bank.all())
///       sum += group.call(total{}).get();
///
/// Synod does not look into commands, so pass the same key to `of` for the same data. Each group is a cluster of its own: the
/// order of calls, subscriptions and singletons belong to one group, and no call is atomic across groups.
///
/// Keep this object rather than the clients that it returns. When a group leaves the local node, this object reaches it over the
/// network, but its earlier clients fail with `stopped`.
template <class State = void>
class group_clients {
public:
  /// \cond
  group_clients(std::shared_ptr<const group_backends> backends, std::shared_ptr<const basic_machine> described)
    : backends_{std::move(backends)}, machine_{std::move(described)} {}
  /// \endcond

  /// Returns the number of groups, which is 1 for a cluster file without the key `groups`.
  unsigned size() const { return backends_->size(); }
  /// Returns the client of the group that has this key. See `group_of_key`.
  typed_client<State> of(std::string_view key) const { return (*this)[group_of_key(key, size())]; }
  /// Returns the client of a group. Throws `std::out_of_range` for a wrong number.
  typed_client<State> operator[](unsigned group) const { return {backends_->get(group), machine_}; }
  /// Returns the clients of all groups, in their order.
  std::vector<typed_client<State>> all() const {
    std::vector<typed_client<State>> clients;
    clients.reserve(size());
    for (unsigned group = 0; group < size(); ++group)
      clients.push_back((*this)[group]);
    return clients;
  }

private:
  std::shared_ptr<const group_backends> backends_;
  std::shared_ptr<const basic_machine> machine_;
};

} // namespace synod
