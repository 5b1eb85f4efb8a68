// Builds the log of a cluster that is restored from surviving data directories.
#pragma once

#include "synod/actors/role/definition.hpp"
#include "synod/apps/library/restore/surviving_failures.hpp"

namespace synod {

struct restored_log_options {
  node_id node;           ///< of the new cluster's only acceptor
  uint64_t configuration; ///< number of the new cluster's first configuration
  slot_number first;      ///< first slot of the new log
  const surviving_failures& failures;
  const session_table& sessions; ///< of the snapshot
};

/// Passes the pvalues of the new log to `append`, one per slot, in order. A slot keeps its number and its time, or is marked as
/// lost. Its only requests are the selected commands. They all belong to one session that every request opens if necessary, so
/// replicas perform each of them. Commands that do not fit into their slot move to the next one. Blocks, and throws
/// `start_error`.
void write_restored_log(const surviving_slots& slots, std::span<const surviving_commands::piece> pieces,
                        const restored_log_options& options, const restore_context::append& append, const progress& writing);

} // namespace synod
