// What became of the load.
#pragma once

#include "latencies.hpp"

#include <map>
#include <string>

namespace synod::bench {

/// Of the commands that were due while it was measured.
struct results {
  latencies reads; ///< what was done; and what was lost, not answered or not sent, with the time that it was waited for
  latencies writes;
  latencies failed;                       ///< what was answered by an error
  std::map<std::string, uint64_t> errors; ///< error replies by their first word, and what was lost with a connection
  uint64_t lost_connections = 0;
  double seconds = 0;       ///< measured
  uint64_t in_time = 0;     ///< so many were answered within them
  uint64_t not_sent = 0;    ///< with a rate: so many more were due, and no connection was there that had room for them
  bool interrupted = false; ///< it was told to end before it was through

  static constexpr size_t max_kinds_of_errors = 64; ///< of further ones only the number is known
  void add_error(std::string kind) {
    if (errors.size() >= max_kinds_of_errors && !errors.contains(kind))
      kind = "others";
    ++errors[kind];
  }
};

} // namespace synod::bench
