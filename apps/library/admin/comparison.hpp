// Compares the states of all replicas.
#pragma once

#include "synod/apps/library/admin/comparison_report.hpp"
#include "synod/apps/library/admin/goals.hpp"

namespace synod::ctl {

/// Makes all replicas take a snapshot at the same slot, and collects their digests. Waits for as long as a replica makes
/// progress, so it ignores `options.patience`. Blocks, and uses an actor system of its own.
comparison_report compare_replicas(const cluster& file, const goal_options& options);

} // namespace synod::ctl
