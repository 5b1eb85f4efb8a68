// What a replica's process leaves for the next one when it ends.
#pragma once

#include "synod/messages/interruption.hpp"

#include <array>
#include <optional>

namespace synod {

/// The *frontier* is the first operation that no process of a data directory has finished. Only a replica that knows its frontier
/// can abstain from an operation, because it must never have performed it (explanations/crashing-command.md).
///
/// A signal handler writes the note, so it has a fixed layout instead of a schema. A damaged note counts as none, which is safe.
struct frontier_note {
  /// An unfinished operation during which a process has ended.
  struct interruption {
    enum class stage : uint8_t {
      stuck,     ///< the replica waits before the operation
      suspected, ///< a process has died during it once, without a known cause
      released,  ///< it was stuck, and has started again, or an operator has stopped the node
      blameless, ///< it was only running when something else ended the process
    };

    operation_id operation;
    interruption_cause cause = interruption_cause::CRASH;
    uint32_t attempts = 1;                ///< that were interrupted since the latest clean stop
    bool was_performed_elsewhere = false; ///< the latest attempt has started after a peer had finished the operation
    stage at = stage::stuck;
    bool needs_exclusive_turn = false; ///< a second death has not counted, because other groups were running too

    bool is_blamed() const { return at == stage::stuck || at == stage::released; }
    /// Returns false if only a restore uses this entry. A clean stop means "try again".
    bool concerns_replica() const { return attempts > 0 || at == stage::suspected; }
    bool operator==(const interruption&) const = default;
  };

  std::optional<operation_id> frontier{}; ///< `nullopt` if it is unknown
  std::optional<interruption> interrupted{};

  /// Little-endian words, the first of which is a checksum. Zeros mean that there is no note.
  using words = std::array<uint64_t, 8>;
  /// Allocates no memory. The note is valid only for the node `owner`.
  words encode(node_id owner) const noexcept;
  /// Returns an empty note unless `encode` has produced the words for that node.
  static frontier_note decode(const words& stored, node_id owner);

  bool operator==(const frontier_note&) const = default;
};

} // namespace synod
