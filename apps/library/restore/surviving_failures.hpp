// Decides which operations a restore from surviving data directories leaves out.
#pragma once

#include "synod/actors/role/running/frontier_note.hpp"
#include "synod/apps/library/restore/surviving_commands.hpp"
#include "synod/apps/library/restore/surviving_nodes.hpp"
#include "synod/messages/operations.hpp"

#include <set>

namespace synod {

/// An old replica may have acknowledged any operation of the surviving logs, so the new cluster never fails one in place. Only
/// these fail (explanations/restores.md):
/// - those that a surviving replica has failed in place;
/// - one that has interrupted a replica, if the notes of all replicas of its slot name it as their frontier,
///   unless the cause was a database error, which the restore may have cured;
/// - those of a slot that the operator names. If a note names an operation of that slot, the operations before it stay.
class surviving_failures {
public:
  /// `named` has the slots of `--fail-slot`.
  explicit surviving_failures(std::set<slot_number> named = {}) : named_{std::move(named)} {}

  /// Reads the node's abstentions and its note. Blocks.
  caf::error read(disk& files, const surviving_node& node);

  /// An operation that has interrupted a replica, and that the new cluster will perform.
  struct danger {
    failed_operation subject;
    std::string node;
  };
  /// Call it for each slot that the new cluster will perform, after `read`. Returns the slot's first danger, or `nullopt`.
  std::optional<danger> judge(const surviving_slot& slot);

  /// Returns whether the slot's batch is marked as failed. That includes the slots of `--fail-slot` in an earlier restore.
  bool fails_as_whole(const surviving_slot& slot) const;
  /// Returns whether the slot may have an operation that fails.
  bool concerns(const surviving_slot& slot) const;
  /// Returns whether the new log omits the operation, which has this index in the request.
  bool leaves_out(request_position request, uint32_t index, const operation& subject) const;

private:
  struct replica_note {
    node_id node;
    std::string name;
    frontier_note content;
  };

  std::optional<danger> first_noted(slot_number slot, bool is_blamed) const;
  bool has_failed_in_place(const operation_id& id) const;
  bool is_unfinished_everywhere(const operation_id& id, uint64_t configuration_number) const;

  std::set<slot_number> named_;
  std::map<slot_number, operation_id> named_from_; // the named slots that fail only from this operation on
  std::map<slot_number, slot_failures> in_place_;
  std::vector<replica_note> notes_;
  std::vector<configurations> members_; // as each node knew them
};

} // namespace synod
