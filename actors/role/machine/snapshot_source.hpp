// Snapshots that are written in steps.
#pragma once

#include <cstdint>
#include <string_view>
#include <variant>

namespace synod {

/// Produces a point-in-time snapshot in chunks while the state machine continues to perform commands. The replica uses it in the
/// state machine's thread, and destroys it before the state machine.
class snapshot_source {
public:
  /// Bytes in the state machine's own format, possibly none. Aim for `snapshot_chunk_bytes`.
  using chunk = std::string_view;
  /// The step has done some work, but has no output.
  struct pending {};
  /// The snapshot is complete.
  struct end {};
  using output = std::variant<chunk, pending, end>;

  virtual ~snapshot_source() = default;
  /// Takes one step, during which commands wait. A chunk is valid until the next call.
  virtual output next() = 0;
  /// Returns the memory used to preserve data that has changed since the snapshot started. The replica abandons the snapshot if
  /// this grows too large.
  virtual size_t held_bytes() const { return 0; }
  /// Returns whether this source still reads the live state, so that batches must wait. With
  /// `machine_traits::snapshots_may_delay_writes`, only `apply` waits, in `machine_context::pause`, and
  /// `machine_work::background_step` also runs during that pause.
  virtual bool delays_writes() const { return false; }
  /// Returns a hash of the whole state, after `next` has reached the end. Replicas compare these hashes, so equal states must
  /// give equal results, whatever the order and the sizes of the chunks were. Compute it in `next`, with `hash_for_digest`.
  virtual uint64_t digest() const = 0;
};

/// Returns a hash that is the same on every host and in every release. For a sequence, pass the previous result as `seed`. For a
/// set, add the hashes of its elements.
uint64_t hash_for_digest(std::string_view bytes, uint64_t seed = 0);

/// The recommended size of a snapshot chunk. Commands wait while a chunk is produced.
constexpr size_t snapshot_chunk_bytes = 256u << 10;

} // namespace synod
