// A whole cluster in the user's process, for tests.
#pragma once

#include "synod/apps/library/embedding/node.hpp"

namespace synod {

struct cluster;
struct program_registry;

/// The options of a `local_cluster`.
struct local_cluster_options : embedding_options {
  std::filesystem::path data_directory{}; ///< gets a directory for each node; empty: a temporary directory, deleted at the end
  std::vector<std::string> roles{};       ///< run on every node, in addition to replica, leader and acceptor
  std::string settings{};                 ///< tables of a cluster file, such as "[replica]\nsnapshot-after = 4096"
  std::filesystem::path config_file{}; ///< runs the nodes of this file, with their ports, instead of the size and the above two
  bool handles_crashes = true; ///< installs handlers for the fatal signals that have none, to name the command that has crashed
  std::optional<unsigned> group{}; ///< the group to run, if `config_file` has groups
};

/// The part of a `local_cluster` that does not depend on its state machine. Any thread but the loop's may call its functions.
class basic_local_cluster {
public:
  /// `known` and `described` may be null.
  basic_local_cluster(const registry* known, const basic_machine* described, size_t size, local_cluster_options options);
  /// \cond
  /// Runs the nodes of `config`, which may be one of several groups.
  basic_local_cluster(const program_registry& program, const cluster& config, local_cluster_options options);
  /// \endcond
  basic_local_cluster(const basic_local_cluster&) = delete;
  basic_local_cluster& operator=(const basic_local_cluster&) = delete;
  ~basic_local_cluster();

  size_t size() const { return names_.size(); }

  /// Stops a node as a crash would: it transfers neither leadership nor singletons, and keeps its data. Its clients fail until
  /// the node starts again, and its tenures expire. Does nothing if the node is stopped. Throws `std::out_of_range` for a wrong
  /// index.
  void stop(size_t index) { set_running(index, false); }
  /// Starts a stopped node with its data. Throws `start_error`.
  void start(size_t index) { set_running(index, true); }
  /// Stops all nodes for good, as the destructor does.
  void shut_down();

protected:
  /// \cond
  friend class basic_local_groups;
  std::shared_ptr<process> process_;
  std::vector<std::string> names_;
  /// \endcond

private:
  void start_all(const program_registry& program, cluster config, local_cluster_options options);
  void set_running(size_t index, bool runs);
};

/// Runs 1 to 9 real nodes in this process, named a, b, c and so on. They write real files, but need no ports. All nodes share one
/// loop, so a fatal error stops all of them. The constructors throw `start_error`.
///
///     synod::local_cluster cluster{machine, 3};
///     cluster[0].client().call(add{5}).get();
///     cluster.stop(0);
///     assert(cluster[1].client().call(value{}).get() == 5);
template <class State = void>
class local_cluster : public basic_local_cluster {
public:
  local_cluster(const machine<State>& described, size_t size, local_cluster_options options = {})
    : basic_local_cluster{nullptr, &described, size, std::move(options)} {}
  /// With further roles. `known` is copied, and usually starts as `built_in()`.
  local_cluster(const registry& known, const machine<State>& described, size_t size, local_cluster_options options = {})
    : basic_local_cluster{&known, &described, size, std::move(options)} {}
  /// With any state machine of `known`. Clients then offer `call_words` and `query_words`.
  local_cluster(const registry& known, size_t size, local_cluster_options options = {})
    requires std::is_void_v<State>
    : basic_local_cluster{&known, nullptr, size, std::move(options)} {}
  /// \cond
  local_cluster(const program_registry& program, const cluster& config, local_cluster_options options)
    : basic_local_cluster{program, config, std::move(options)} {}
  /// \endcond

  /// A node of the cluster. The member and its clients stay valid when the node stops and starts.
  class member : public basic_member {
  public:
    typed_client<State> client() const { return {backend(), described()}; }
    /// See `node::read_local`.
    template <class Query>
    future<local_result<result_of<State, Query>>> read_local(const Query& query,
                                                             std::chrono::milliseconds max_age = no_timeout) const {
      return local_reader<State>{local_backend(), described()}.read(query, max_age);
    }
    template <class Query>
    future<local_result<result_of<State, Query>>> read_local(const Query& query, const position& after,
                                                             const call_options& options = {}) const {
      return local_reader<State>{local_backend(), described()}.read(query, no_timeout, after, options);
    }

  private:
    friend local_cluster;
    member(std::shared_ptr<process> host, std::string name) : basic_member{std::move(host), std::move(name)} {}
  };

  /// Throws `std::out_of_range` for a wrong index.
  member operator[](size_t index) const { return {process_, names_.at(index)}; }
};

} // namespace synod
