// Proves the age of reads that ask no acceptor.
#pragma once

#include "synod/messages/roles.hpp"

#include <algorithm>
#include <optional>
#include <utility>

namespace synod {

/// A single client of the replica's node may read without a round. This class says how old the results of that *reader* can be.
///
/// A node's probe is a linearizable read. Once it is answered, the state has every write that was acknowledged before the replica
/// handled the probe. A later state of this process is never older (R4), so the proof also holds after a fetched snapshot.
///
/// A new process has no proof. Its snapshot may lack slots that the previous process has shown, so it refuses local reads.
class local_reads {
public:
  using client = caf::strong_actor_ptr; ///< stored and returned; this class sends nothing

  /// Replaces the reader. Null means none. See `read_locally` for the slot.
  void set_reader(client reader, slot_number awaited_slot_out = 0) {
    reader_ = std::move(reader);
    awaited_slot_out_ = awaited_slot_out;
    reported_.reset();
  }
  const client& reader() const { return reader_; }

  /// `arrived` is the boot clock's time when the replica handled the probe. The time of the answer would prove nothing.
  void on_probe_answered(std::chrono::nanoseconds arrived) { proven_ = std::max(arrived, proven_.value_or(arrived)); }
  std::optional<std::chrono::nanoseconds> proven() const { return proven_; }

  /// Returns the message for the reader, or `nullopt` if the reader has the same one already.
  std::optional<local_proof> take_report(bool has_state, bool is_quarantined, slot_number slot_out = 0) {
    if (awaited_slot_out_ != 0 && has_state && slot_out >= awaited_slot_out_) { // A report for each slot would slow all writes.
      awaited_slot_out_ = 0;
      reached_slot_out_ = slot_out;
    }
    local_proof report{.time = proven_.value_or(std::chrono::nanoseconds{0}), .slot_out = reached_slot_out_};
    if (is_quarantined)
      report.refusal = "the replica of this node is quarantined";
    else if (!has_state)
      report.refusal = "the replica of this node is loading its state";
    else if (!proven_)
      report.refusal = "the replica of this node has not caught up with a majority since its start";
    return std::exchange(reported_, report) != report ? reported_ : std::nullopt;
  }

private:
  client reader_;
  slot_number awaited_slot_out_ = 0;
  slot_number reached_slot_out_ = 0;
  std::optional<std::chrono::nanoseconds> proven_;
  std::optional<local_proof> reported_;
};

} // namespace synod
