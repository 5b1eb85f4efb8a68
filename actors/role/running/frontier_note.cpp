#include "synod/actors/role/running/frontier_note.hpp"

#include <xxhash.h>

namespace synod {

namespace {

uint64_t checksum_of(const frontier_note::words& stored, node_id owner) {
  return XXH3_64bits_withSeed(&stored[1], sizeof stored - sizeof stored[0], owner);
}

uint64_t offset_of(const operation_id& id) {
  return uint64_t{id.request} << 32 | id.index;
}

operation_id operation_at(slot_number slot, uint64_t offset) {
  return {slot, static_cast<uint32_t>(offset >> 32), static_cast<uint32_t>(offset)};
}

} // namespace

frontier_note::words frontier_note::encode(node_id owner) const noexcept {
  auto first = frontier.value_or(operation_id{}); // No operation has the slot 0.
  auto last = interrupted.value_or(interruption{});
  words stored{0,
               first.slot,
               offset_of(first),
               last.operation.slot,
               offset_of(last.operation),
               static_cast<uint64_t>(last.cause),
               last.attempts,
               uint64_t{last.was_performed_elsewhere} | uint64_t{last.needs_exclusive_turn} << 1
                 | static_cast<uint64_t>(last.at) << 2};
  stored[0] = checksum_of(stored, owner);
  return stored;
}

frontier_note frontier_note::decode(const words& stored, node_id owner) {
  auto [checksum, frontier_slot, frontier_offset, slot, offset, cause, attempts, flags] = stored;
  frontier_note found;
  if (checksum != checksum_of(stored, owner))
    return found;
  if (frontier_slot != 0)
    found.frontier = operation_at(frontier_slot, frontier_offset);
  if (slot != 0)
    found.interrupted =
      interruption{operation_at(slot, offset), static_cast<interruption_cause>(cause),       static_cast<uint32_t>(attempts),
                   (flags & 1) != 0,           static_cast<interruption::stage>(flags >> 2), (flags & 2) != 0};
  return found;
}

} // namespace synod
