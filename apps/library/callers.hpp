// The actors that take the calls of a `call_queue`. Each one needs `peer` messages.
#pragma once

#include "synod/apps/library/call_queue.hpp"

namespace synod {

/// Spawns the actor for linearizable calls and subscriptions. `others` get its peers, and stop with it. After an exit message
/// with the reason `normal`, the actor waits up to `call_queue::drain_time` for the replies to its writes.
caf::actor spawn_cluster_caller(const environment_ptr& host, client::options options, std::shared_ptr<call_queue> queue,
                                std::vector<caf::actor> others = {});

/// Spawns the actor for local reads. It has its own limits and flow control, so that no read waits for one that needs a majority.
caf::actor spawn_local_caller(const environment_ptr& host, client::options options, std::shared_ptr<call_queue> queue);

} // namespace synod
