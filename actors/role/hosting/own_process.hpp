// Shows libraries whether they may change settings of the whole process.
#pragma once

namespace synod {

/// True if `run_node` or `run_dev` is the whole program. Otherwise the process belongs to a host, which may use the same
/// libraries with its own settings. Set before any thread starts.
inline constinit bool is_own_process = false;

} // namespace synod
