// The main functions of synod-node and synod-dev, also for programs with their own roles or state machines.
#pragma once

#include "synod/actors/role/registry.hpp"
#include "synod/apps/library/embedding/node_groups.hpp"

#include <stop_token>

namespace synod {

/// Runs one node with the roles and state machines of `known`, as the command line specifies. With groups, it runs all those of
/// the node, or the one of --group. Returns an exit status after --help or bad arguments. Once the node is starting, exits the
/// process instead of returning. Call it before the program starts any thread.
///
/// The function raises the limit on open files, and reports to systemd. SIGHUP reloads the credentials. SIGTERM and SIGINT make
/// the node unready for `drain-time`, and then stop it within 8 s. So does its removal from the cluster, or from all its groups.
int run_node(const registry& known, int argc, char** argv);

/// The part of a program that uses its node. It runs in its own thread from the start of the node on, possibly before the cluster
/// serves. `stop` is requested after the drain time; the function then has 3 s to return, before the node stops anyway. If it
/// returns earlier, the node keeps running. If it throws, the process exits with status 1.
template <class State>
using node_function = std::type_identity_t<std::function<void(node_groups<State>& node, std::stop_token stop)>>;

/// \cond
namespace internal {

/// The steps of `run_program` that depend on the type of the state.
struct node_program {
  const registry* known;
  const basic_machine* described;
  client_options client;
  std::function<std::shared_ptr<basic_node_groups>(node_options, const basic_node_groups::process_factory&)> start;
  std::function<void(basic_node_groups&, std::stop_token)> serve; ///< may be empty

  template <class State>
  static node_program of(const registry* known, const basic_machine* described, node_function<State> serve,
                         client_options client) {
    node_program made{known, described, client, {}, {}};
    made.start = [=](node_options options, auto& make_process) {
      return std::make_shared<node_groups<State>>(known, described, std::move(options), make_process);
    };
    if (serve)
      made.serve = [serve = std::move(serve)](basic_node_groups& node, std::stop_token stop) {
        serve(static_cast<node_groups<State>&>(node), std::move(stop));
      };
    return made;
  }

  int run(int argc, char** argv) const;
};

} // namespace internal
/// \endcond

/// Like `run_node`, for a program with its own state machine and its own work. `serve` may be empty, and its clients get
/// `client`.
///
///     return synod::run_program(machine, argc, argv, [](auto& node, auto stop) { serve_http(node.clients(), stop); });
template <class State>
int run_program(const machine<State>& described, int argc, char** argv, node_function<State> serve = {},
                client_options client = {}) {
  return internal::node_program::of<State>(nullptr, &described, std::move(serve), client).run(argc, argv);
}

/// With further roles. `known` usually starts as `built_in()`.
template <class State>
int run_program(const registry& known, const machine<State>& described, int argc, char** argv, node_function<State> serve = {},
                client_options client = {}) {
  return internal::node_program::of<State>(&known, &described, std::move(serve), client).run(argc, argv);
}

/// Like `run_node`, but runs all nodes of a cluster in this process, with the options of synod-dev.
int run_dev(const registry& known, int argc, char** argv);

} // namespace synod
