// The names of operations, and of the reasons for which they fail in place.
#pragma once

#include "synod/messages/ballot.hpp"
#include "synod/messages/interruption.capnp.h"

#include <compare>
#include <span>
#include <string>
#include <vector>

namespace synod {

/// The first version of the rules under which an operation that interrupts every replica fails.
constexpr uint16_t first_rules_with_failures = 2;

/// Names a command or a whole transaction. Ids are ordered like the log. `{slot}` is the point before all operations of a slot.
struct operation_id {
  slot_number slot = 0;
  uint32_t request = 0; ///< index within the batch
  uint32_t index = 0;   ///< within the request

  auto operator<=>(const operation_id&) const = default;

  /// Both functions take any schema with these three fields.
  static operation_id of(auto reader) { return {reader.getSlot(), reader.getRequest(), reader.getIndex()}; }
  void write(auto builder) const {
    builder.setSlot(slot);
    builder.setRequest(request);
    builder.setIndex(index);
  }
};

/// Returns "slot=12 request=0 index=3".
std::string to_string(const operation_id& id);

using interruption_cause = schema::InterruptionCause;

/// Returns the event as a verb phrase, such as "has crashed".
const char* text_of(interruption_cause cause);

/// Starts the reply to an operation that has failed in place.
constexpr std::string_view interrupted_prefix = "INTERRUPTED ";

/// An operation that no replica performs.
struct failed_operation {
  operation_id operation;
  interruption_cause cause = interruption_cause::CRASH;

  bool operator==(const failed_operation&) const = default;
};

/// The failed operations of one slot, in order. Each of them has stopped all replicas for seconds. To limit that outage, the last
/// of `max_size` failures also covers the rest of its batch. No replica can have finished those later operations,
/// and their error allows a retry.
class slot_failures {
public:
  static constexpr size_t max_size = 16;

  /// Requires an operation of the same slot, after all present ones.
  void add(const failed_operation& failed) { all_.push_back(failed); }
  /// Returns the failure that covers the operation, or null if there is none.
  const failed_operation* find(const operation_id& id) const;
  /// Returns the error reply, or an empty text if the operation does not fail. Sessions keep it, so it must never change.
  std::string error_of(const operation_id& id) const;

  bool empty() const { return all_.empty(); }
  /// Returns 0 if there is no failure.
  slot_number slot() const { return all_.empty() ? 0 : all_.front().operation.slot; }
  std::span<const failed_operation> all() const { return all_; }
  bool operator==(const slot_failures&) const = default;

  /// Skips entries that would break the order or the bound.
  static slot_failures of(capnp::List<schema::Failure>::Reader list);
  /// `list` must have the size of `all()`.
  void write(capnp::List<schema::Failure>::Builder list) const;

private:
  std::vector<failed_operation> all_;
};

} // namespace synod
