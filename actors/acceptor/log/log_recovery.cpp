#include "synod/actors/acceptor/log/log_recovery.hpp"

#include "synod/actors/role/internal/record_window.hpp"
#include "synod/actors/role/simulator_hooks.hpp"

#include <algorithm>
#include <bit>
#include <cstring>

namespace synod {

namespace {

std::string at(size_t offset) {
  return "offset " + std::to_string(offset) + ": ";
}

/// Classifies a possible record header after the end of the log. `missing` is the number after the last valid record. An
/// `unfinished` header was written before that record was durable, and a `later` one afterwards. This cheap test precedes the
/// checksum, because any bytes in a value may resemble a header.
enum class header_class { nothing, unfinished, later };

header_class classify_header(std::span<const std::byte> bytes, record_number missing) {
  if (bytes.size() < record_header_bytes)
    return header_class::nothing;
  record_header header;
  std::memcpy(&header, bytes.data(), sizeof header);
  // Leftovers in a reused segment have lower sequence numbers.
  if (header.sequence < missing || header.durable >= header.sequence || !schema_of(header.kind))
    return header_class::nothing;
  if (header.durable < missing)
    return header_class::unfinished;
  return header.sequence > missing ? header_class::later : header_class::nothing;
}

/// Returns whether the bytes at `offset` are a torn or damaged version of the record `missing`.
caf::expected<bool> has_remains(record_window& records, size_t offset, record_number missing) {
  auto bytes = records.from(offset, record_header_bytes);
  if (!bytes)
    return bytes.error();
  if (bytes->size() < record_header_bytes)
    return false;
  record_header header;
  std::memcpy(&header, bytes->data(), sizeof header);
  if (!resembles_record(header, missing))
    return false;
  auto found = records.record(offset);
  if (!found)
    return found.error();
  return !*found; // A valid record is a leftover in a reused segment.
}

caf::error write_bytes(disk::file& to, size_t offset, std::span<const std::byte> bytes) {
  return to.write(offset, {&bytes, 1});
}

caf::error write_zeros(disk::file& to, size_t from, size_t end) {
  const std::vector<std::byte> zeros(std::min<size_t>(1u << 20, end - std::min(from, end)));
  for (; from < end; from += std::min(zeros.size(), end - from))
    if (auto failure = write_bytes(to, from, std::span{zeros}.first(std::min(zeros.size(), end - from))))
      return failure;
  return caf::none;
}

} // namespace

bool resembles_record(const record_header& header, record_number expected) {
  auto is_log_kind = header.kind >= record_kind::segment_start && header.kind <= record_kind::truncation;
  return header.sequence == expected || (is_log_kind && std::has_single_bit(header.sequence ^ expected));
}

caf::expected<log_end> log_recovery::run(const visitor& visit) {
  auto failure = files_.make_directory(segments_.directory());
  if (!failure)
    failure = find_segments();
  if (!failure && has_extent_) // An earlier process may have been killed before it synced the extent.
    failure = segments_.set_extent(files_, extent_);
  if (!failure)
    failure = segments_.clean_up(files_, numbers_.empty() ? 1 : numbers_.front());
  if (!failure && numbers_.empty())
    failure = create_log();
  if (!failure)
    failure = replay(visit);
  if (!failure)
    failure = scan_tail();
  if (!failure)
    failure = remove_unused();
  if (failure)
    return failure;
  return repair_end();
}

caf::error log_recovery::create_log() {
  if (!has_extent_)
    if (auto failure = segments_.set_extent(files_, {}))
      return failure;
  numbers_ = {1};
  return segments_.prepare(files_, 1, segments_.segment_bytes());
}

caf::expected<log_recovery::summary> log_recovery::inspect(const visitor& visit) {
  auto failure = find_segments();
  if (!failure)
    failure = replay(visit);
  if (!failure)
    failure = scan_tail();
  if (failure)
    return failure;
  if (numbers_.empty())
    return summary{};
  return summary{numbers_.front(), numbers_[end_.index], sequence_, result_.cut, end_.offset};
}

/// Opens the last segment and prepares it for appending.
caf::expected<log_end> log_recovery::repair_end() {
  auto number = numbers_[end_.index];
  auto last = segments_.open_to_append(files_, number);
  if (!last)
    return last.error();
  result_.segment = number;
  result_.segment_bytes = (*last)->size();
  result_.file = std::move(*last);
  auto failure = repair(*result_.file);
  if (!failure && sequence_ == 0)
    failure = write_first_record();
  if (failure)
    return failure;
  result_.sequence = sequence_;
  result_.offset = end_.offset;
  result_.first_segment = numbers_.front();
  return std::move(result_);
}

caf::error log_recovery::replay(const visitor& visit) {
  for (size_t index = 0; index < numbers_.size(); ++index) {
    auto continues = replay_segment(visit, index);
    if (!continues)
      return continues.error();
    if (!*continues)
      break; // No record of this segment continues the log: it ended in the segment before.
  }
  return caf::none;
}

caf::expected<bool> log_recovery::replay_segment(const visitor& visit, size_t index) {
  auto file = segments_.open(files_, numbers_[index]);
  if (!file)
    return file.error();
  record_window bytes{**file, segments_.token()};
  auto first_of_all = index == 0 && numbers_.front() > 1;
  for (size_t offset = 0;;) {
    auto found = bytes.record(offset);
    if (!found)
      return found.error();
    if (offset == 0 && first_of_all) {
      if (!*found)
        return log_problem(segments_.path_of(numbers_[index]),
                           "offset 0: does not begin with a segment start: the log is damaged");
      sequence_ = (*found)->sequence - 1; // Earlier segments were released.
    }
    if (!*found || (*found)->sequence != sequence_ + 1)
      return offset > 0;
    if (auto failure = replay_record(**found, {index, offset}, bytes.file_bytes(), visit))
      return failure;
    offset += (*found)->bytes();
    end_ = {index, offset};
    if (progress_)
      progress_(index * bytes.file_bytes() + offset, numbers_.size() * bytes.file_bytes());
  }
}

/// Validates the next record of the log and passes it to `visit`.
caf::error log_recovery::replay_record(const record_view& found, cursor where, size_t file_bytes, const visitor& visit) {
  auto number = numbers_[where.index];
  auto path = segments_.path_of(number);
  auto* expected = schema_of(found.kind);
  auto content = expected ? check(found.content, *expected) : nullptr;
  if (!content)
    return log_problem(path, at(where.offset) + "the record has a valid checksum, but this version cannot read its content");
  if ((found.kind == record_kind::segment_start) != (where.offset == 0))
    return log_problem(path, at(where.offset)
                               + (where.offset == 0 ? "does not begin with a segment start" : "segment start out of place")
                               + ": the log is damaged");
  if (found.kind == record_kind::segment_start) {
    message<schema::SegmentStart> start{content};
    if (auto wrong = segments_.check_start(*start, number, file_bytes))
      return wrong;
    if (start->getToken() != segments_.token())
      return log_problem(path, "offset 0: the segment belongs to another log");
  }
  if (found.kind != record_kind::closed)
    visit(found.kind, content, {number, where.offset, found.bytes()});
  if (where.offset == 0)
    not_synced_.clear(); // A segment is written only after the previous one is durable.
  sequence_ = found.sequence;
  durable_ = std::max(durable_, found.durable);
  closed_ = found.kind == record_kind::closed;
  not_synced_.emplace_back(sequence_, where.offset);
  while (!not_synced_.empty() && not_synced_.front().first <= durable_)
    not_synced_.pop_front();
  return caf::none;
}

/// Lists the segments, and checks that all segments of the extent exist.
caf::error log_recovery::find_segments() {
  auto extent = segments_.find_extent(files_);
  if (!extent)
    return extent.error();
  auto numbers = segments_.find(files_, *extent ? (*extent)->first : 1);
  if (!numbers)
    return numbers.error();
  numbers_ = std::move(*numbers);
  auto last = numbers_.empty() ? 0 : numbers_.back();
  if (!*extent && (last > 0 || segments_.must_exist()))
    return log_part_missing(segments_.extent_path(), last > 0 ? "there are segments" : "this node has created a log before");
  has_extent_ = static_cast<bool>(*extent);
  if (!*extent)
    return caf::none;
  extent_ = **extent;
  if ((*extent)->last > last)
    return log_part_missing(segments_.path_of(std::max(last + 1, (*extent)->first)),
                            "the log extends to segment " + std::to_string((*extent)->last));
  if (last > 0 && numbers_.front() > (*extent)->first)
    return log_part_missing(segments_.path_of((*extent)->first), "there are later segments");
  return caf::none;
}

/// Scans the bytes after the last valid record. A record there that counts the missing one as durable proves damage.
caf::error log_recovery::scan_tail() {
  for (auto index = end_.index; index < numbers_.size(); ++index)
    if (auto failure = scan_tail(index, index == end_.index ? end_.offset : 0))
      return failure;
  return caf::none;
}

caf::error log_recovery::scan_tail(size_t index, size_t begin) {
  auto file = segments_.open(files_, numbers_[index]);
  if (!file)
    return file.error();
  record_window bytes{**file, segments_.token()}, records{**file, segments_.token()};
  auto missing = sequence_ + 1;
  auto is_torn = has_remains(records, begin, missing);
  if (!is_torn)
    return is_torn.error();
  auto unfinished = *is_torn;
  for (auto offset = begin; offset + sizeof(uint64_t) <= bytes.file_bytes();) {
    auto part = bytes.from(offset, sizeof(uint64_t));
    if (!part)
      return part.error();
    for (; part->size() >= sizeof(uint64_t); offset += sizeof(uint64_t), *part = part->subspan(sizeof(uint64_t))) {
      uint64_t word;
      std::memcpy(&word, part->data(), sizeof word);
      // Test whether this word can be the sequence number in a record header.
      constexpr auto in_header = offsetof(record_header, sequence);
      if (word < missing || offset < begin + in_header)
        continue;
      auto header = records.from(offset - in_header, record_header_bytes);
      if (!header)
        return header.error();
      auto candidate = classify_header(*header, missing);
      if (scanned_bytes_ > max_scanned_bytes || candidate == header_class::nothing || content_bytes(*header) > record_limit_bytes)
        continue;
      scanned_bytes_ += content_bytes(*header);
      auto found = records.record(offset - in_header);
      if (!found)
        return found.error();
      auto start = *found && (*found)->kind == record_kind::segment_start; // Valid only at offset 0.
      if (!*found || (start && offset != in_header))
        continue;
      unfinished |= candidate == header_class::unfinished; // An intact record after the missing one.
      if (candidate == header_class::later)
        return log_problem(segments_.path_of(numbers_[end_.index]), at(end_.offset) + "record " + std::to_string(missing)
                                                                      + " is damaged: it was durable before record "
                                                                      + std::to_string((*found)->sequence) + " was written ("
                                                                      + segments_.path_of(numbers_[index]).filename().string()
                                                                      + ", offset " + std::to_string(offset - in_header) + ")");
    }
  }
  if (unfinished)
    result_.cut += (result_.cut.empty() ? "" : "; ") + segments_.path_of(numbers_[index]).string()
                   + ": cut an unfinished write at offset " + std::to_string(begin);
  return caf::none;
}

/// Removes the segments after the end of the log. They were prepared, but hold no durable records.
caf::error log_recovery::remove_unused() {
  if (numbers_.size() == end_.index + 1)
    return caf::none;
  if (auto failure = segments_.set_extent(files_, {numbers_.front(), numbers_[end_.index]}))
    return failure;
  for (; numbers_.size() > end_.index + 1; numbers_.pop_back()) {
    if (auto failure = files_.remove(segments_.path_of(numbers_.back())))
      return failure;
    // A power failure could keep only the second of two unsynced removals. That gap would look like damage.
    if (auto failure = files_.sync_directory(segments_.directory()))
      return failure;
  }
  return caf::none;
}

/// Makes the replayed end of the log durable. Rewrites records that may be unsynced, because the kernel does not retry a failed
/// writeback on a later sync. Zeroes the rest of the segment, so that new records are never followed by remains of a torn write.
/// A cleanly closed log has such remains only if the first write of the next process was torn.
caf::error log_recovery::repair(disk::file& last) {
  if (!not_synced_.empty()) {
    mark_rare<"log: rewrites records that may be unsynced">();
    auto begin = not_synced_.front().second;
    std::vector<std::byte> records(end_.offset - begin);
    if (auto failure = last.read(begin, records))
      return failure;
    if (auto failure = write_bytes(last, begin, records))
      return failure;
    if (auto failure = last.sync())
      return failure;
  }
  mark_rare<"log: repairs a torn write after a clean stop">(closed_ && !result_.cut.empty());
  mark_rare<"log: repairs a torn write after a crash">(!closed_ && !result_.cut.empty());
  if (closed_ && result_.cut.empty())
    return caf::none;
  if (auto failure = write_zeros(last, end_.offset, last.size()))
    return failure;
  return last.sync();
}

/// Writes the segment start of a new log.
caf::error log_recovery::write_first_record() {
  auto content = segments_.start_of(numbers_.front(), result_.segment_bytes, {});
  auto header = header_of(1, 0, record_kind::segment_start, content, segments_.token());
  std::span<const std::byte> parts[]{std::as_bytes(std::span{&header, 1}), std::as_bytes(content->words())};
  if (auto failure = result_.file->write(0, parts))
    return failure;
  if (auto failure = result_.file->sync())
    return failure;
  sequence_ = 1;
  end_.offset = record_bytes(content);
  return caf::none;
}

} // namespace synod
