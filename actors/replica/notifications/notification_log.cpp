#include "synod/actors/replica/notifications/notification_log.hpp"

#include <algorithm>

namespace synod {

void notification_log::begin_batch(uint64_t slot, int64_t log_time) {
  next_ = {slot, 1};
  log_time_ = log_time;
  batch_offset_ = end_offset_;
  if (log_time - burst_time_ > burst_ms)
    burst_bytes_ = 0;
}

position notification_log::emit(std::string_view content) {
  next_.checksum = checksum_of(next_, content);
  append({next_, content});
  ++next_.index;
  if (auto bytes = end_offset_ - batch_offset_; bytes >= min_burst_bytes) {
    burst_bytes_ = std::clamp(bytes, burst_bytes_, max_burst_bytes);
    burst_time_ = log_time_;
  }
  if (!before_tentative_)
    keep(max_kept_bytes_);
  return last_;
}

void notification_log::begin_tentative() {
  before_tentative_ = before_tentative_.value_or(log_end{next_, last_, end_offset_});
}

void notification_log::end_tentative(bool is_undone) {
  auto before = std::exchange(before_tentative_, std::nullopt);
  if (!before)
    return;
  if (!is_undone)
    return keep(max_kept_bytes_);
  next_ = before->next;
  last_ = before->last;
  end_offset_ = before->offset;
  while (!segments_.empty() && segments_.back().offset >= end_offset_)
    segments_.pop_back();
  if (!segments_.empty())
    segments_.back().packed->resize(end_offset_ - segments_.back().offset);
}

/// The result is never 0, which would disable the check.
uint64_t notification_log::checksum_of(const position& at, std::string_view content) const {
  auto seed = last_.checksum ^ (at.slot << 32 | at.slot >> 32) ^ at.index;
  for (auto era = eras_.rbegin(); era != eras_.rend() && era->slot > last_.slot; ++era)
    seed += era->slot <= at.slot ? era->id : 0;
  return hash_for_digest(content, seed) | 1;
}

void notification_log::append(const packed_notification& added) {
  if (segments_.empty() || segments_.back().packed->size() >= segment_bytes) {
    if (!segments_.empty())
      segments_.back().packed->shrink_to_fit();
    segments_.push_back({end_offset_, last_});
  }
  added.append_to(*segments_.back().packed);
  end_offset_ += packed_notification::header_bytes + added.content.size();
  last_ = added.at;
}

void notification_log::keep(size_t bytes) {
  max_kept_bytes_ = bytes;
  while (kept_bytes() > max_kept_bytes_) {
    auto oldest = segment_at(kept_offset_);
    auto rest = std::string_view{*oldest->packed}.substr(kept_offset_ - oldest->offset);
    auto dropped = *packed_notification::take_from(rest);
    last_dropped_ = dropped.at;
    kept_offset_ += packed_notification::header_bytes + dropped.content.size();
  }
  while (segments_.size() > 1 && segments_[1].offset <= kept_offset_
         && end_offset_ - segments_[1].offset >= buffer_bytes + burst_bytes_) {
    mark_rare<"notifications: a segment leaves the buffer">();
    segments_.pop_front();
  }
}

std::deque<notification_log::segment>::const_iterator notification_log::segment_at(uint64_t offset) const {
  return std::prev(
    std::partition_point(segments_.begin(), segments_.end(), [&](auto& stored) { return stored.offset <= offset; }));
}

notification_log::page notification_log::read(const position& after, uint64_t slot_out, bool may_use_buffer) const {
  using outcome = schema::Notifications::Outcome;
  if (after > end(slot_out))
    return {outcome::AHEAD, after};
  if (after < (may_use_buffer && !segments_.empty() ? segments_.front().before : last_dropped_))
    return {outcome::TRUNCATED, after};
  auto follows = [&](const position& previous) { return after.checksum == 0 || after.checksum == previous.checksum; };
  if (after >= last_)
    return follows(last_) ? page{outcome::DELIVERED, end(slot_out)} : page{outcome::UNKNOWN, after};

  auto next = std::partition_point(segments_.begin(), segments_.end(), [&](auto& stored) { return stored.before <= after; });
  auto previous = std::prev(next)->before;
  std::string_view wanted = *std::prev(next)->packed;
  for (auto rest = wanted;; wanted = rest) { // The segment has a later notification, because the next one starts after `after`.
    auto at = packed_notification::take_from(rest)->at;
    if (at > after)
      break;
    previous = at;
  }
  if (!follows(previous))
    return {outcome::UNKNOWN, after};
  std::string packed{wanted};
  for (; next != segments_.end() && packed.size() + next->packed->size() <= page_bytes; ++next)
    packed += *next->packed;
  mark_rare<"notifications: a page is full">(next != segments_.end());
  return {outcome::DELIVERED, next == segments_.end() ? end(slot_out) : next->before, std::move(packed)};
}

std::deque<notification_log::part> notification_log::kept() const {
  std::deque<part> parts;
  for (auto next = kept_bytes() > 0 ? segment_at(kept_offset_) : segments_.end(); next != segments_.end(); ++next)
    parts.push_back({next->packed, parts.empty() ? kept_offset_ - next->offset : 0, next->packed->size()});
  return parts;
}

void notification_log::write(schema::SnapshotHead::Builder to) const {
  last_dropped_.write(to.initLastDropped());
  if (eras_.empty())
    return;
  auto list = to.initEras(static_cast<unsigned>(eras_.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    list[i].setFirstSlot(eras_[i].slot);
    list[i].setId(eras_[i].id);
  }
}

void notification_log::begin_restore(schema::SnapshotHead::Reader from) {
  last_ = last_dropped_ = position::of(from.getLastDropped());
  eras_.clear();
  for (auto stored : from.getEras())
    eras_.push_back({stored.getFirstSlot(), stored.getId()});
}

bool notification_log::restore(std::string_view packed) {
  while (auto next = packed_notification::take_from(packed)) {
    if (next->at <= last_ || next->at.checksum != checksum_of(next->at, next->content))
      return false;
    append(*next);
  }
  return packed.empty();
}

} // namespace synod
