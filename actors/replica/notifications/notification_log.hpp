// The latest notifications of a state machine.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/machine/state_machine.hpp"
#include "synod/messages/position.hpp"
#include "synod/messages/snapshot.capnp.h"

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace synod {

/// Numbers the notifications, and stores the latest ones. The *kept* notifications are part of the replicated state. Older ones
/// stay in a local buffer, only for subscribers that are already running. All subscribers read the same bytes, so a slow one
/// costs no memory.
///
/// A restored cluster uses the slots after its backup again, and may emit the same notifications in them. Its first batch
/// therefore starts an *era* with the new cluster id, which enters the next checksum, and so all later ones.
///
/// Bounds: one era for each restore; `machine_traits::kept_notification_bytes` or `buffer_bytes`, whichever is more. The oldest
/// notifications are dropped. Subscribers cannot read during a batch. A batch with many notifications therefore enlarges the
/// buffer by their size, up to `max_burst_bytes` and for `burst_ms` of log time. Tentative notifications are bounded only by the
/// limits of their operation.
class notification_log final : public notification_sink {
public:
  static constexpr auto& buffer_bytes = shrinkable<"notifications: buffered bytes", 16u << 20, 256, affects::results>();
  static constexpr auto& page_bytes = shrinkable<"notifications: bytes of a page", 256u << 10, 128>();
  static constexpr uint64_t min_burst_bytes = 4u << 20, max_burst_bytes = 512u << 20;
  static constexpr int64_t burst_ms = 60'000;

  static constexpr uint16_t first_rules_with_eras = 3;

  /// Call it before the first notification of `slot`. Ignores 0 and the id of the present era.
  void begin_era(uint64_t slot, uint64_t id) {
    if (id != 0 && id != era())
      eras_.push_back({slot, id});
  }
  /// Returns the id of the present era, or 0.
  uint64_t era() const { return eras_.empty() ? 0 : eras_.back().id; }
  /// Sets the slot of the following notifications.
  void begin_batch(uint64_t slot, int64_t log_time = 0);
  /// Sets the size of the kept notifications, and drops those beyond it.
  void keep(size_t bytes);
  position emit(std::string_view content) override;
  /// Makes the following notifications *tentative*, unless they are already. No notification is dropped meanwhile.
  void begin_tentative();
  /// Keeps or removes the tentative notifications, if there are any.
  void end_tentative(bool is_undone);

  /// Returns the position of a state that has performed the slots below `slot_out`.
  position end(uint64_t slot_out) const { return {slot_out, 0, last_.checksum}; }
  /// Returns the position of the last notification that is not kept.
  const position& last_dropped() const { return last_dropped_; }
  size_t kept_bytes() const { return end_offset_ - kept_offset_; }
  /// Returns a hash of all notifications so far, of which are kept, and of the era. The hash is 0 for a new log.
  uint64_t digest() const { return last_.checksum - origin.checksum + kept_bytes() + era(); }

  /// The reply to a subscriber. See `Notifications` in client.capnp.
  struct page {
    schema::Notifications::Outcome outcome;
    position next;
    std::string packed{};
  };
  /// Returns about `page_bytes` of the notifications that follow `after`.
  page read(const position& after, uint64_t slot_out, bool may_use_buffer) const;

  /// Packed notifications that stay valid while the log changes.
  struct part {
    std::shared_ptr<const std::string> segment;
    size_t begin;
    size_t end;

    std::string_view packed() const { return std::string_view{*segment}.substr(begin, end - begin); }
  };
  /// Returns the kept notifications, for a snapshot.
  std::deque<part> kept() const;
  /// Writes `last_dropped` and the eras.
  void write(schema::SnapshotHead::Builder to) const;
  /// Starts to load a snapshot into an empty log.
  void begin_restore(schema::SnapshotHead::Reader from);
  /// Appends kept notifications from a snapshot. Returns false if they are malformed or do not continue the log.
  bool restore(std::string_view packed);

private:
  // A read scans one segment.
  static constexpr auto& segment_bytes = shrinkable<"notifications: bytes of a segment", 16u << 10, 64>();
  static constexpr position origin{0, 0, 1};

  struct segment {
    uint64_t offset; // counts all bytes that the log has stored before
    position before; // of the last notification in the previous segment
    std::shared_ptr<std::string> packed = std::make_shared<std::string>();
  };

  struct era_start {
    uint64_t slot;
    uint64_t id;
  };
  struct log_end {
    position next, last;
    uint64_t offset;
  };

  void append(const packed_notification& added);
  std::deque<segment>::const_iterator segment_at(uint64_t offset) const;
  uint64_t checksum_of(const position& at, std::string_view content) const;

  std::deque<segment> segments_;
  std::vector<era_start> eras_;
  position next_;
  position last_ = origin;
  position last_dropped_ = origin;
  std::optional<log_end> before_tentative_;
  uint64_t kept_offset_ = 0;
  uint64_t end_offset_ = 0;
  size_t max_kept_bytes_ = 0;
  int64_t log_time_ = 0;
  uint64_t batch_offset_ = 0;
  uint64_t burst_bytes_ = 0;
  int64_t burst_time_ = 0;
};

} // namespace synod
