// The pvalues that an acceptor has accepted.
#pragma once

#include "synod/actors/role/records/record.hpp"
#include "synod/messages/ballot.hpp"

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <vector>

namespace synod {

/// The paper's `accepted`, reduced to the pvalue with the highest ballot for each slot (PMMC section 4.1). Consists of an index
/// of all kept slots and a cache of their values.
///
/// Slots that f+1 replicas hold durably are truncated (section 4.2). The index is complete from `first_kept()` on, except for
/// `lost()`. All lower slots are decided.
///
/// Bounds: the index needs about 150 bytes per kept slot. The newest `cache_bytes` of durable values stay in memory; callers read
/// older ones from the log. Values that are not durable always stay in memory; the leaders' `peer-limit` bounds them.
class accepted_pvalues {
public:
  struct entry {
    ballot under;             ///< the pvalue's ballot
    record_number record = 0; ///< the log record that holds the pvalue
    record_position where;
    message<schema::Pvalue> pvalue; ///< null if the value is only on disk
  };

  /// The slots for one p1b or Learned message. A chunk is a copy, so later accepts do not change it.
  struct chunk {
    struct item {
      slot_number slot = 0;
      ballot under;
      record_position where;
      message<schema::Pvalue> pvalue; ///< set if values were requested and this one is in memory
    };

    slot_number first = 1;
    slot_number next = 1; ///< the chunk covers [first, next)
    std::vector<item> items;
    record_number waits_for = 0; ///< send the chunk only after this record is durable
    size_t bytes = 0;            ///< size of the items in a message
  };

  /// The size of an item in a message, excluding its value.
  static constexpr size_t item_bytes = 64;

  explicit accepted_pvalues(size_t cache_bytes) : cache_bytes_{cache_bytes} {}

  /// Stores a pvalue, replacing the slot's earlier one. The ballot must not be lower than before (A3).
  void accept(const message<schema::Pvalue>& pvalue, record_number record, const record_position& where);
  /// Marks all records up to `record` as durable.
  void durable(record_number record);
  /// Drops all slots below `first_kept`. They must be decided and no longer needed.
  void truncate(slot_number first_kept);
  slot_number first_kept() const { return first_kept_; }
  /// Records that votes may be missing (D1). Their slots count as accepted, so that reads wait for them.
  void set_lost(const doubt& lost) {
    lost_ = lost;
    highest_durable_ = std::max(highest_durable_, lost.max_slot);
  }
  /// Returns the doubt, which ends when all its slots are truncated.
  doubt lost() const { return lost_.max_slot >= first_kept_ ? lost_ : doubt{}; }
  /// Returns the first log segment with a record of a kept slot, or `nullopt` if there is none.
  std::optional<uint64_t> first_segment() const { return first_segment(first_kept_); }
  /// Like `first_segment()`, for the slots from `first` on.
  std::optional<uint64_t> first_segment(slot_number first) const {
    auto found = std::find_if(segments_.begin(), segments_.end(), [&](auto& entry) { return entry.second >= first; });
    return found == segments_.end() ? std::nullopt : std::optional{found->first};
  }

  /// Returns the slot's entry, or null if nothing was accepted or the slot was truncated.
  const entry* find(slot_number slot) const {
    auto found = entries_.find(slot);
    return found == entries_.end() ? nullptr : &found->second;
  }
  const std::map<slot_number, entry>& entries() const { return entries_; }
  /// Returns the highest accepted or truncated slot, or 0 if there is none.
  slot_number highest() const { return std::max(highest_durable_, entries_.empty() ? 0 : entries_.rbegin()->first); }
  /// Like `highest`, but ignores pvalues that are not durable.
  slot_number highest_durable() const { return highest_durable_; }
  /// Returns the slot below which all slots are known to be decided, from accepted pvalues and from truncation.
  slot_number decided_below() const { return decided_below_; }

  /// A chunk has only the slots and ballots of its pvalues, or also their values.
  enum class detail { ballots, values };
  /// Returns the pvalues in [first, end) up to `limit_bytes`, but at least one if there is any. Does not read the disk.
  chunk chunk_of(slot_number first, slot_number end, detail wanted, size_t limit_bytes) const;
  /// Like `chunk_of`, but ends the chunk early so that its durable pvalues need not wait for a write.
  chunk durable_chunk_of(slot_number first, slot_number end, detail wanted, size_t limit_bytes) const;

  /// Returns the size of all values in memory. This includes `not_durable_bytes`, which the cache limit does not cover.
  size_t cached_bytes() const { return cached_bytes_; }
  size_t not_durable_bytes() const { return not_durable_bytes_; }
  size_t cache_limit_bytes() const { return cache_bytes_; }

private:
  struct logged {
    record_number record;
    slot_number slot;
  };

  enum class extent { all, durable };

  chunk gather(slot_number first, slot_number end, detail wanted, size_t limit_bytes, extent reach) const;
  void evict(entry& cached);
  void evict_oldest_values();

  std::map<slot_number, entry> entries_;
  slot_number first_kept_ = 1;
  doubt lost_;
  std::map<uint64_t, slot_number> segments_; // segment number -> highest slot with a record in it
  slot_number highest_durable_ = 0;
  slot_number decided_below_ = 1;
  record_number durable_ = 0;
  std::deque<logged> not_durable_; // in the order of records
  std::deque<logged> cached_;      // durable values in memory, oldest first; may include replaced ones
  size_t cache_bytes_;
  size_t cached_bytes_ = 0;
  size_t not_durable_bytes_ = 0;
};

} // namespace synod
