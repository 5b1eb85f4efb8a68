// Reads the intact records of a log that may be damaged.
#pragma once

#include "synod/actors/acceptor/log/log_recovery.hpp"

#include <string>
#include <vector>

namespace synod {

/// Passes every intact record to `visit`, in order, and continues after damage. A read error loses only the records in its block
/// (`disk::block_bytes`). Changes no files. Blocks.
///
/// Returns one line for each damaged record range and for each missing, shortened or unreadable file. An invalid last record is
/// among them, because a torn write looks like damage. Returns an error if the log belongs to another node or has another format.
///
/// Bound: as in `log_recovery`, at most `max_scanned_bytes` of invalid records are checksummed.
caf::expected<std::vector<std::string>> salvage_log(disk& files, log_segments& segments, const log_recovery::visitor& visit,
                                                    const progress& reading);

} // namespace synod
