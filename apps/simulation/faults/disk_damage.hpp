// Damages the files of a simulated host.
#pragma once

#include "synod/apps/simulation/hosts/simulated_host.hpp"

namespace synod::simulation {

/// Harms one bit of a file, or the block with that bit, and informs the checks.
void damage_file(run_context& context, simulated_host& host, const std::string& path, size_t bit,
                 simulated_disk::harm how = simulated_disk::harm::flipped_bit);

/// Harms a random place in a random kind of file. Returns false and does nothing if that place is outside the guarantees
/// (explanations/damaged-logs.md):
/// - log records that neither the mark nor a later record proves durable;
/// - the only current copy in a file with two copies;
/// - a snapshot that may be the last copy of truncated slots.
bool damage_any_file(run_context& context, simulated_host& host, random_stream& random);

/// Turns bad blocks into zeroed ones if one of them hides the end of the stopped host's log. The node would otherwise be replaced
/// like one with a lost disk, which a random run allows only while all other nodes are healthy.
void remap_end_of_log(run_context& context, simulated_host& host);

/// Kills the node, and then deletes its database, damages it, or puts the one from an `earlier` copy of its disk back, or
/// one from within a commit (`note_torn_files`). Returns false and does nothing unless the other replicas certainly have the lost
/// slots.
bool harm_database(run_context& context, simulated_host& host, const simulated_disk::image& earlier, random_stream& random);

} // namespace synod::simulation
