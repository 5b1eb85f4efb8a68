// Asks a cluster whether it can spare a node.
#pragma once

#include "synod/actors/role/cluster.hpp"

namespace synod::ctl {

struct stop_verdict {
  std::optional<unsigned> group;
  bool has_node = false;
  std::optional<std::string> refusal{}; ///< `nullopt`: the node may stop
  bool is_lasting = false;              ///< waiting does not end the refusal
};

/// Asks all nodes once, and applies `why_not_stop`. Blocks, and uses an actor system of its own.
stop_verdict ask_about_stop(const cluster& config, const std::string& name);

} // namespace synod::ctl
