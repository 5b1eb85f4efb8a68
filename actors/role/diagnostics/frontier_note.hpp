// What a replica's process leaves for the next one when it ends.
#pragma once

#include "synod/messages/interruption.hpp"

#include <array>
#include <optional>

namespace synod {

/// The *frontier* is the first operation that no process of a data directory has finished. Only a replica that knows its frontier
/// can promise that it has never performed an operation (messages/protocol.md, "Failing an operation in place").
///
/// A signal handler writes the note, so it has a fixed layout instead of a schema. A damaged note counts as none, which is safe.
struct frontier_note {
  /// The operation that has ended the process.
  struct interruption {
    operation_id operation;
    interruption_cause cause = interruption_cause::CRASH;
    uint32_t attempts = 1;                ///< that were interrupted in a row; 0 after a clean stop, so only a restore uses it
    bool was_performed_elsewhere = false; ///< the latest attempt has started after a peer had finished the operation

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
