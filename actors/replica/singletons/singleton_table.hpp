// The holders of singletons.
#pragma once

#include "synod/actors/role/machine/state_machine.hpp"
#include "synod/messages/reserved_commands.hpp"
#include "synod/messages/snapshot.capnp.h"

#include <map>
#include <string>

namespace synod {

/// Stores the fencing token of each singleton, as a part of the replicated state. The table ignores time, because log time can
/// jump. Candidates measure the ttl with their own clocks (library/singleton_election.hpp).
///
/// Bounds: `reserved::max_singletons` names; a further one gets an error. A name is never removed, so its tokens never repeat.
class singleton_table {
public:
  /// Performs `synod.holder`, `synod.acquire`, `synod.renew` or `synod.release`. Any other command gets an error.
  void apply(arguments command, reply result);
  /// Answers `synod.holder`. Any other command gets an error.
  void query(arguments command, reply result) const;
  /// Returns whether the singleton has a holder with this token.
  bool is_current(std::string_view name, std::string_view token) const;

  size_t size() const { return all_.size(); }
  /// Returns a hash of the table, which is 0 for an empty one.
  uint64_t digest() const;
  void write(schema::SnapshotHead::Builder to) const;
  void restore(schema::SnapshotHead::Reader from);

private:
  struct entry {
    int64_t token = 0;
    int64_t renewals = 0;
    int64_t ttl_ms = 0; // 0: no holder
  };

  void acquire(arguments command, reply result);
  entry entry_of(std::string_view name) const;

  std::map<std::string, entry, std::less<>> all_;
};

} // namespace synod
