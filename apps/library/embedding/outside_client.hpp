// The actors of a client outside the cluster.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/apps/library/embedding/connect.hpp"

#include <caf/error.hpp>

namespace synod {

/// Starts a client that connects in the background. Its calls wait for a replica. `described` may be null. The callbacks may be
/// empty; see `replica_finder_options`. Throws `start_error` if the process has too few threads or descriptors.
std::shared_ptr<call_backend> start_outside_client(const cluster& config, const basic_machine* described,
                                                   const connect_options& options,
                                                   std::function<void(const caf::error&)> on_outcome = {},
                                                   std::function<void(bool)> on_contact = {},
                                                   std::function<std::vector<std::string>()> present_secrets = {});

} // namespace synod
