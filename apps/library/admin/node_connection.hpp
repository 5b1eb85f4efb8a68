// A connection with one node.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/actors/transport/connector.hpp"
#include "synod/messages/message.hpp"
#include "synod/messages/node.capnp.h"

#include <caf/all.hpp>

#include <cstdint>
#include <string>

namespace synod::ctl {

constexpr std::chrono::seconds reply_timeout{5};

/// A blocking connection to one node. Connecting and each request take at most `reply_timeout`.
class node_connection {
public:
  node_connection(caf::scoped_actor& self, const cluster& file, const endpoint& where);
  /// For a node actor of the same actor system.
  node_connection(caf::scoped_actor& self, caf::strong_actor_ptr node) : self_{self}, node_{std::move(node)} {}
  ~node_connection();
  node_connection(const node_connection&) = delete;
  node_connection& operator=(const node_connection&) = delete;

  /// Returns the last error of connecting or of a request.
  const caf::error& problem() const { return problem_; }
  caf::scoped_actor& self() const { return self_; }
  const caf::strong_actor_ptr& node() const { return node_; }

  /// These requests return null on failure, and set `problem`.
  message<schema::ChangeState> ask(const message<schema::Change>& what);
  message<schema::NodeStatus> status();
  message<schema::Hello> hello();
  /// Reports that a backup is complete, for the node's metrics. Sets `problem` on failure.
  void report_backup();

private:
  template <class Reply>
  Reply request(const auto& content);

  caf::scoped_actor& self_;
  connector_actor connector_;
  caf::strong_actor_ptr node_;
  caf::error problem_;
};

/// Returns the nodes of the file as `plan_changes` needs them.
configuration identify_nodes(caf::scoped_actor& self, const cluster& file);

} // namespace synod::ctl
