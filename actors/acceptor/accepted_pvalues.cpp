#include "synod/actors/acceptor/accepted_pvalues.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"

namespace synod {

void accepted_pvalues::accept(const message<schema::Pvalue>& pvalue, record_number record, const record_position& where) {
  auto slot = pvalue->getSlot();
  auto under = ballot_of(pvalue->getBallot());
  auto& stored = entries_[slot];
  check_invariant(under >= stored.under, "A3",
                  "slot {} was accepted with ballot <{},{}.{}>, and now with the lower ballot <{},{}.{}>", slot,
                  stored.under.round, stored.under.leader, stored.under.incarnation, under.round, under.leader,
                  under.incarnation); // to_string would slow every accept.
  evict(stored);
  stored = {under, record, where, pvalue};
  cached_bytes_ += pvalue.size_bytes();
  not_durable_bytes_ += pvalue.size_bytes();
  not_durable_.push_back({record, slot});
  auto& last_there = segments_[where.segment];
  last_there = std::max(last_there, slot);
  decided_below_ = std::max(decided_below_, pvalue->getDecidedBelow());
}

void accepted_pvalues::durable(record_number record) {
  durable_ = record;
  for (; !not_durable_.empty() && not_durable_.front().record <= record; not_durable_.pop_front()) {
    auto& pending = not_durable_.front();
    highest_durable_ = std::max(highest_durable_, pending.slot);
    auto found = entries_.find(pending.slot);
    if (found == entries_.end() || found->second.record != pending.record)
      continue; // Replaced or truncated during the write.
    auto& stored = found->second;
    check_invariant(not_durable_bytes_ >= stored.pvalue.size_bytes(), "byte counters",
                    "not_durable_bytes={} cannot be reduced by {}", not_durable_bytes_, stored.pvalue.size_bytes());
    not_durable_bytes_ -= stored.pvalue.size_bytes();
    cached_.push_back(pending);
  }
  evict_oldest_values();
}

void accepted_pvalues::evict(entry& cached) {
  if (!cached.pvalue)
    return;
  auto bytes = cached.pvalue.size_bytes();
  check_invariant(cached_bytes_ >= bytes, "byte counters", "cached_bytes={} cannot be reduced by {}", cached_bytes_, bytes);
  cached_bytes_ -= bytes;
  if (cached.record > durable_) {
    check_invariant(not_durable_bytes_ >= bytes, "byte counters", "not_durable_bytes={} cannot be reduced by {}",
                    not_durable_bytes_, bytes);
    not_durable_bytes_ -= bytes;
  }
  cached.pvalue = {};
}

void accepted_pvalues::evict_oldest_values() {
  for (; cached_bytes_ - not_durable_bytes_ > cache_bytes_; cached_.pop_front())
    if (auto cached = entries_.find(cached_.front().slot);
        cached != entries_.end() && cached->second.record == cached_.front().record)
      evict(cached->second);
}

void accepted_pvalues::truncate(slot_number first_kept) {
  if (first_kept <= first_kept_)
    return;
  first_kept_ = first_kept;
  decided_below_ = std::max(decided_below_, first_kept);
  highest_durable_ = std::max(highest_durable_, first_kept - 1);
  auto end = entries_.lower_bound(first_kept);
  for (auto position = entries_.begin(); position != end; ++position)
    evict(position->second);
  entries_.erase(entries_.begin(), end);
  std::erase_if(cached_, [&](auto& entry) { return entry.slot < first_kept; });
  while (!segments_.empty() && segments_.begin()->second < first_kept)
    segments_.erase(segments_.begin());
}

accepted_pvalues::chunk accepted_pvalues::chunk_of(slot_number first, slot_number end, detail wanted, size_t limit_bytes) const {
  return gather(first, end, wanted, limit_bytes, extent::all);
}

accepted_pvalues::chunk accepted_pvalues::durable_chunk_of(slot_number first, slot_number end, detail wanted,
                                                           size_t limit_bytes) const {
  return gather(first, end, wanted, limit_bytes, extent::durable);
}

/// With `extent::durable`, a chunk that starts with durable pvalues ends before the first pvalue that is not durable.
accepted_pvalues::chunk accepted_pvalues::gather(slot_number first, slot_number end, detail wanted, size_t limit_bytes,
                                                 extent reach) const {
  auto with_values = wanted == detail::values;
  chunk found;
  found.first = first;
  found.next = end;
  for (auto i = entries_.lower_bound(first); i != entries_.end() && i->first < end; ++i) {
    auto& stored = i->second;
    auto bytes = item_bytes + (with_values ? stored.where.bytes - record_header_bytes : 0);
    auto waits_for = stored.record > durable_ ? stored.record : 0;
    auto is_full = found.bytes + bytes > limit_bytes || (reach == extent::durable && waits_for > 0 && found.waits_for == 0);
    if (is_full && !found.items.empty()) {
      found.next = i->first;
      break;
    }
    found.bytes += bytes;
    found.waits_for = std::max(found.waits_for, waits_for);
    found.items.push_back({i->first, stored.under, stored.where, with_values ? stored.pvalue : message<schema::Pvalue>{}});
  }
  return found;
}

} // namespace synod
