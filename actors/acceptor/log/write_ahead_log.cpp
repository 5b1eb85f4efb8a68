#include "synod/actors/acceptor/log/write_ahead_log.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"

#include <algorithm>
#include <utility>

namespace synod {

caf::expected<std::unique_ptr<write_ahead_log>> write_ahead_log::open(disk& files, log_segments::options opts,
                                                                      const record_visitor& visit, const progress& on_progress) {
  auto segments = std::make_shared<log_segments>(std::move(opts));
  auto end = recover_log(files, *segments, visit, on_progress);
  if (!end)
    return end.error();
  return std::unique_ptr<write_ahead_log>{new write_ahead_log{files, std::move(segments), std::move(*end)}};
}

write_ahead_log::write_ahead_log(disk& files, std::shared_ptr<log_segments> segments, log_end end)
  : files_{files},
    segments_{std::move(segments)},
    cut_{std::move(end.cut)},
    damage_{std::move(end.damage)},
    unreadable_{std::move(end.unreadable)},
    last_{end.last.segment, end.file->size()},
    offset_{end.offset},
    sequence_{end.last.record},
    state_{end.last.state},
    open_segment_{end.last.segment},
    file_{std::move(end.file)},
    durable_{end.last},
    first_segment_{end.first_segment},
    released_before_{end.first_segment},
    first_free_{end.first_segment} {}

// -- appending ----------------------------------------------------------------

write_ahead_log::appended_record write_ahead_log::append(record_kind kind, const block_ptr& content) {
  check_invariant(content->size_bytes() <= record_limit_bytes, "record limit", "a record of {} bytes is too large",
                  content->size_bytes());
  if (auto bytes = record_bytes(content); offset_ + bytes > last_.bytes)
    enter_next(bytes);
  return enqueue(kind, content);
}

bool write_ahead_log::has_space(record_kind kind, size_t content_bytes, bool full) const {
  if (is_write_refused_)
    return false;
  if (!full && !lacks_segment_)
    return true;
  auto record = record_header_bytes + content_bytes;
  if (auto needs = segments_->start_bytes() + record;
      segment_exists(last_.number) && prepared_.number == last_.number + 1 && needs <= prepared_.bytes)
    return true;
  auto kept = kind == record_kind::pvalue ? last_.bytes / 2 : kind == record_kind::promise ? last_.bytes / 4 : 0;
  return segment_exists(last_.number) && offset_ + record + kept <= last_.bytes;
}

/// Continues in a new segment that is large enough for a record of `record` bytes.
void write_ahead_log::enter_next(size_t record) {
  last_ = {last_.number + 1, std::max(segments_->segment_bytes(), segments_->start_bytes() + record)};
  entered_.push_back(last_);
  offset_ = 0;
  enqueue(record_kind::segment_start, segments_->start_of(last_.number, last_.bytes));
}

write_ahead_log::appended_record write_ahead_log::enqueue(record_kind kind, const block_ptr& content) {
  record_position where{last_.number, offset_, record_bytes(content)};
  offset_ += where.bytes;
  queue_.push_back({++sequence_, kind, content, where, state_});
  state_.apply(kind, content);
  return {sequence_, where};
}

// -- disk work ----------------------------------------------------------------

std::optional<disk::records> write_ahead_log::next_write() {
  if (writing() || queue_.empty())
    return std::nullopt;
  auto number = queue_.front().where.segment;
  if (number != open_segment_) {
    if (prepared_.number != number || prepared_.bytes < entered_.front().bytes)
      return std::nullopt;
    entered_.pop_front();
    open_segment_ = number;
    previous_file_ = std::exchange(file_, std::move(*opened_));
    prepared_ = {};
  }
  std::vector<queued_record> batch;
  auto end = std::find_if(queue_.begin(), queue_.end(), [&](auto& queued) { return queued.where.segment != number; });
  if (end == queue_.end()) {
    batch.swap(queue_);
  } else {
    batch.assign(std::make_move_iterator(queue_.begin()), std::make_move_iterator(end));
    queue_.erase(queue_.begin(), end);
  }
  writing_ = {batch.back().number, number, queue_.empty() ? state_ : queue_.front().before, durable_.lost};
  batch_ = std::make_shared<written_batch>(std::move(batch));
  return to_write();
}

std::optional<disk::records> write_ahead_log::repeat_write() {
  return std::exchange(awaits_repetition_, false) ? std::optional{to_write()} : std::nullopt;
}

/// Returns the write in flight. The writing thread computes their headers and checksums.
disk::records write_ahead_log::to_write() const {
  auto& first = batch_->records.front().where;
  auto& last = batch_->records.back().where;
  disk::records item{file_, first.offset, last.offset + last.bytes - first.offset, {}};
  item.parts = [all = batch_, durable = durable(), token = segments_->token()] {
    std::vector<std::span<const std::byte>> parts;
    all->headers.clear();
    all->headers.reserve(all->records.size());
    parts.reserve(2 * all->records.size());
    for (auto& record : all->records) {
      all->headers.push_back(header_of(record.number, durable, record.kind, record.content, token, record.before));
      parts.push_back(std::as_bytes(std::span{&all->headers.back(), 1}));
      parts.push_back(std::as_bytes(record.content->words()));
    }
    return parts;
  };
  return item;
}

std::optional<disk_work> write_ahead_log::next_segment() {
  auto wanted = entered_.empty() ? segment{last_.number + 1, segments_->segment_bytes()} : entered_.front();
  if (awaits_retry_ || preparing_.number > 0 || (prepared_.number == wanted.number && prepared_.bytes >= wanted.bytes))
    return std::nullopt;
  opened_ = std::make_shared<file_ptr>();
  preparing_ = wanted;
  auto reusable = first_free_ < released_before_ ? first_free_++ : 0;
  return disk_work{disk::lane::background,
                   [&files = files_, segments = segments_, wanted, first = std::max(released_before_, releasing_before_),
                    reusable, into = opened_, left = std::exchange(previous_file_, nullptr)]() mutable -> caf::error {
                     left.reset();
                     if (auto failure = segments->prepare(files, wanted.number, wanted.bytes, first, reusable))
                       return failure;
                     auto opened = segments->open_to_append(files, wanted.number);
                     if (!opened)
                       return opened.error();
                     *into = std::move(*opened);
                     return caf::none;
                   }};
}

void write_ahead_log::segment_failed() {
  preparing_ = {};
  mark_rare<"log: cannot create a segment">();
  lacks_segment_ = awaits_retry_ = true;
}

void write_ahead_log::release_before(std::optional<uint64_t> segment) {
  auto needed = lacks_unreadable_records() ? std::min(unreadable_.first_segment, open_segment_) : open_segment_;
  first_segment_ = std::max(first_segment_, std::min(segment.value_or(needed), needed));
}

std::optional<disk_work> write_ahead_log::next_release() {
  auto too_many_free = released_before_ > first_free_ + max_free_;
  if (preparing_.number > 0 || is_release_refused_)
    return std::nullopt;
  if (releasing_before_ > 0 || (first_segment_ == released_before_ && !too_many_free))
    return std::nullopt;
  releasing_before_ = first_segment_;
  auto delete_from = first_undeleted_ = std::min(first_undeleted_, first_free_);
  first_free_ = std::max(first_free_, releasing_before_ - std::min(max_free_, releasing_before_ - first_free_));
  return disk_work{disk::lane::background,
                   [&files = files_, segments = segments_, first = releasing_before_, mark = durable_, delete_from,
                    delete_end = first_free_] { return segments->release(files, first, mark, delete_from, delete_end); }};
}

void write_ahead_log::written() {
  check_invariant(writing(), "log", "a write completed after record {}, but none was in flight", durable());
  durable_ = *std::exchange(writing_, std::nullopt);
  batch_.reset();
  is_write_refused_ = false;
}

void write_ahead_log::segment_prepared() {
  prepared_ = std::exchange(preparing_, {});
  lacks_segment_ = false;
}

void write_ahead_log::released() {
  released_before_ = std::exchange(releasing_before_, 0);
  first_undeleted_ = UINT64_MAX;
}

void write_ahead_log::release_failed() {
  releasing_before_ = 0;
  is_release_refused_ = true;
}

caf::error write_ahead_log::settle() {
  for (;;) {
    auto write = next_write();
    auto segment = write ? std::nullopt : next_segment();
    if (!write && !segment)
      return caf::none;
    if (auto failure = write ? write->append() : segment->run())
      return failure;
    if (write)
      written();
    else
      segment_prepared();
  }
}

disk_work write_ahead_log::read(std::vector<record_position> where, std::shared_ptr<std::vector<block_ptr>> into) const {
  return {disk::lane::background,
          [&files = files_, segments = segments_, where = std::move(where), into = std::move(into)]() -> caf::error {
            auto found = segments->read(files, where);
            if (!found)
              return found.error();
            *into = std::move(*found);
            return caf::none;
          }};
}

doubt write_ahead_log::lost() const {
  auto all = durable_.lost;
  all.merge(unreadable_.lost);
  return all;
}

// A read of a bad block may take seconds, so it must not delay the next segment.
disk_work write_ahead_log::retry_unreadable() {
  auto block = unreadable_.blocks.at(retries_++ % unreadable_.blocks.size());
  return {disk::lane::bulk, [&files = files_, segments = segments_, block, earlier = unreadable_.failure] {
            std::vector<std::byte> bytes(block.bytes);
            auto file = segments->open(files, block.segment);
            if (!file || (*file)->read(block.offset, bytes))
              return caf::error{};
            return runtime_failure("the log is readable again, and a restart recovers its votes; the start had failed to read "
                                   + text_of(earlier));
          }};
}

disk_work write_ahead_log::mark() const {
  return {disk::lane::background,
          [&files = files_, segments = segments_, mark = durable_] { return segments->set_mark(files, mark); }};
}

} // namespace synod
