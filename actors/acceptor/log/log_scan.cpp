#include "synod/actors/acceptor/log/log_scan.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/disk_errors.hpp"
#include "synod/actors/role/records/record_window.hpp"
#include "synod/actors/role/records/salvaged_file.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstring>
#include <deque>
#include <map>

namespace synod {

namespace {

constexpr uint64_t max_scanned_bytes = uint64_t{4} << 30;

bool is_log_kind(record_kind kind) {
  return kind >= record_kind::segment_start && kind <= record_kind::truncation;
}

/// Returns whether an invalid record with this header is probably the record `expected`, and not unused space. A torn write may
/// keep only the first part of a header, because a sector can end anywhere in it.
bool resembles_record(const record_header& header, record_number expected) {
  return header.sequence == expected || (is_log_kind(header.kind) && std::has_single_bit(header.sequence ^ expected));
}

class log_scanner {
public:
  log_scanner(disk& files, log_segments& segments, const record_visitor& visit, const progress& reading)
    : files_{files}, segments_{segments}, visit_{visit}, reading_{reading} {}

  caf::expected<scanned_log> run(const record_visitor& visit_torn) {
    if (auto failure = find_segments())
      return failure;
    for (; index_ < log_.segments.size(); ++index_)
      if (auto failure = read_segment(log_.segments[index_]))
        return failure;
    if (visit_torn)
      for (auto& record : held_)
        visit_torn(record.kind, record.content, record.where);
    finish();
    return std::move(log_);
  }

  caf::error first_missing() {
    if (find_segments())
      return caf::none;
    for (auto number : log_.segments)
      if (auto file = files_.open(segments_.path_of(number)); file && is_shortened(**file, number))
        return log_problem(segments_.path_of(number),
                           fmt::format("is only {} bytes long: the log is damaged (truncated)", (*file)->size()));
    // A failed read of the extent proves nothing.
    return log_.missing.empty() || log_.missing.front() != caf::sec::invalid_argument ? caf::error{} : log_.missing.front();
  }

private:
  struct intact_record {
    record_number number;
    record_kind kind;
    log_state before;
    block_ptr content;
    record_position where;
    std::string gap;          // the place of missing records directly before this one, or empty
    record_position previous; // of the intact record before this one
  };

  /// Intact records that surround missing ones.
  struct damaged_range {
    record_position after;
    record_position before;
  };

  caf::error find_segments() {
    auto extent = segments_.find_extent(files_);
    has_token_ = log_.has_extent = extent && *extent;
    auto numbers = segments_.list(files_, log_.has_extent ? (*extent)->first : 1);
    if (!numbers)
      return numbers.error();
    log_.segments = *numbers;
    if (!extent)
      log_.missing.push_back(extent.error());
    else if (!*extent && (!numbers->empty() || segments_.must_exist()))
      log_.missing.push_back(log_part_missing(segments_.extent_path(),
                                              numbers->empty() ? "this node has created a log before" : "there are segments"));
    auto expected = log_.has_extent ? (*extent)->first : numbers->empty() ? 1 : numbers->front();
    log_.last.segment = previous_.segment = expected;
    log_.end_offset = 0;
    proven_ = segments_.mark().record;
    for (auto number : *numbers)
      if (auto next = std::exchange(expected, number + 1); next != number)
        log_.missing.push_back(log_part_missing(segments_.path_of(next), "there are later segments"));
    if (log_.has_extent && expected <= (*extent)->last)
      log_.missing.push_back(
        log_part_missing(segments_.path_of(expected), fmt::format("the log extends to segment {}", (*extent)->last)));
    return caf::none;
  }

  bool is_shortened(disk::file& file, uint64_t number) {
    if (file.size() < log_segments::smallest_bytes)
      return true;
    salvaged_file salvaged{file};
    record_window bytes{salvaged, segments_.token()};
    auto first = record_at(bytes, salvaged, {number, 0}, true);
    if (!first || first->kind != record_kind::segment_start)
      return false;
    return message<schema::SegmentStart>{check(first->content, *schema_of(first->kind))}->getSize() > file.size();
  }

  caf::error read_segment(uint64_t number) {
    auto file = files_.open(segments_.path_of(number));
    if (!file) {
      log_.missing.push_back(file.error());
      return caf::none;
    }
    salvaged_file salvaged{**file};
    record_window bytes{salvaged, segments_.token()}; // Reading a `salvaged_file` never fails.
    if (bytes.file_bytes() < log_segments::smallest_bytes)
      log_.missing.push_back(log_problem(
        segments_.path_of(number), fmt::format("is only {} bytes long: the log is damaged (truncated)", bytes.file_bytes())));
    for (size_t offset = 0, boundary = 0; offset + record_header_bytes <= bytes.file_bytes();) {
      auto found = record_at(bytes, salvaged, {number, offset}, offset == boundary);
      auto is_used = found ? use(*found, {number, offset, found->bytes()}, bytes) : caf::expected<bool>{false};
      if (!is_used)
        return is_used.error();
      if (!*is_used) {
        offset = next_candidate(bytes, offset + sizeof(uint64_t));
        continue;
      }
      boundary = offset += found->bytes();
      if (reading_)
        reading_(index_ * bytes.file_bytes() + offset, log_.segments.size() * bytes.file_bytes());
    }
    return note_unreadable(salvaged, number);
  }

  /// Returns an error unless the device has caused all failures. A lack of memory, for example, says nothing about the file.
  caf::error note_unreadable(const salvaged_file& file, uint64_t segment) {
    if (!is_unreadable(file.last_failure()))
      return file.last_failure();
    read_failures_[segment] = file.last_failure();
    for (auto block : file.unreadable_blocks()) {
      auto offset = block * disk::block_bytes;
      unreadable_.push_back({segment, offset, std::min(disk::block_bytes, file.size() - offset)});
    }
    return caf::none;
  }

  /// Returns the unreadable blocks that have bytes in the range.
  std::span<const record_position> unreadable_in(const damaged_range& range) const {
    auto start_of = [](const record_position& at) { return std::pair{at.segment, at.offset}; };
    auto end_of = [](const record_position& at) { return std::pair{at.segment, at.offset + at.bytes}; };
    auto first = std::ranges::upper_bound(unreadable_, end_of(range.after), {}, end_of);
    return {first, std::ranges::lower_bound(first, unreadable_.end(), start_of(range.before), {}, start_of)};
  }

  /// Skips the offsets at which a header would not have a later number, such as those of unused space.
  size_t next_candidate(record_window& bytes, size_t offset) const {
    while (offset + record_header_bytes <= bytes.file_bytes()) {
      auto part = *bytes.from(offset, record_header_bytes);
      for (auto *next = part.data(), *last = next + part.size() - record_header_bytes; next <= last; next += sizeof(uint64_t)) {
        record_number sequence;
        std::memcpy(&sequence, next + offsetof(record_header, sequence), sizeof sequence);
        if (sequence > sequence_)
          return offset;
        offset += sizeof(uint64_t);
      }
    }
    return offset;
  }

  /// Returns the record, or `nullopt` if it is invalid. Cheap tests precede the checksum, because any value may resemble a
  /// header.
  std::optional<record_view> record_at(record_window& bytes, const salvaged_file& file, record_position at, bool is_boundary) {
    record_header header;
    std::memcpy(&header, bytes.from(at.offset, record_header_bytes)->data(), sizeof header);
    auto size = size_t{header.words} * sizeof(uint64_t);
    // The checksum of a segment start lacks the token, so a client's value could imitate that record.
    auto is_plausible = is_log_kind(header.kind) && (header.kind == record_kind::segment_start) == (at.offset == 0)
                        && header.durable < header.sequence && size <= bytes.file_bytes() - at.offset;
    if (is_plausible && (is_boundary || scanned_bytes_ <= max_scanned_bytes)) {
      // Zeros may complete a record by chance, but the caller could not read that record again.
      if (auto found = *bytes.record(at.offset); found && file.is_readable(at.offset, found->bytes()))
        return found;
      scanned_bytes_ += size;
    }
    if (is_boundary && !invalid_ && (resembles_record(header, sequence_ + 1) || !file.is_readable(at.offset, sizeof header)))
      invalid_ = place(at.segment, at.offset);
    return std::nullopt;
  }

  /// Returns false for a leftover in a reused segment.
  caf::expected<bool> use(const record_view& found, const record_position& where, record_window& bytes) {
    auto content = check(found.content, *schema_of(found.kind));
    if (!content)
      return invalid_input(place(where.segment, where.offset)
                           + ": the record has a valid checksum, but this version cannot read its content");
    if (found.kind == record_kind::segment_start) {
      message<schema::SegmentStart> start{content};
      if (start->getSegment() < where.segment)
        return false;
      if (auto wrong = check_start(*start, found.sequence, where.segment, bytes))
        return wrong;
    }
    if (found.sequence <= sequence_)
      return false;
    // The first record has any number, because earlier segments were released.
    auto follows = found.sequence == sequence_ + 1 || (index_ == 0 && where.offset == 0);
    held_.push_back({found.sequence, found.kind, found.before, content, where, follows ? "" : gap_before(where), previous_});
    invalid_.reset();
    previous_ = where;
    sequence_ = found.sequence;
    proven_ = std::max(proven_, found.durable);
    for (; !held_.empty() && (held_.front().gap.empty() || log_.last.record < proven_); held_.pop_front())
      add(held_.front());
    while (!unproven_.empty() && unproven_.front().first <= proven_)
      unproven_.pop_front();
    return true;
  }

  caf::error check_start(schema::SegmentStart::Reader start, record_number sequence, uint64_t number, record_window& bytes) {
    if (auto wrong = segments_.check_start(start, start.getSegment(), SIZE_MAX))
      return wrong;
    if (!std::exchange(has_token_, true)) {
      segments_.adopt_token(start.getToken());
      bytes.set_token(start.getToken());
    }
    if (start.getToken() != segments_.token())
      return log_problem(segments_.path_of(number), "offset 0: the segment belongs to another log");
    if (auto wrong = segments_.check_start(start, number, bytes.file_bytes()))
      log_.missing.push_back(wrong);
    else if (sequence <= sequence_) // Records after the mark were unreadable at an earlier start, and have returned.
      log_.missing.push_back(
        log_problem(segments_.path_of(number), "repeats the numbers of earlier records: the log is damaged"));
    return caf::none;
  }

  void add(const intact_record& record) {
    if (!record.gap.empty())
      add_damage(record.gap, record.number - 1, record.before, {record.previous, record.where});
    log_.last = {record.number, record.where.segment, record.before, {}};
    log_.last.state.apply(record.kind, record.content);
    log_.end_offset = record.where.offset + record.where.bytes;
    unproven_.emplace_back(record.number, record.where.offset);
    if (visit_)
      visit_(record.kind, record.content, record.where);
  }

  void add_damage(const std::string& where, record_number last, const log_state& after, const damaged_range& range) {
    auto first = log_.last.record + 1;
    auto records = first == last ? fmt::format("record {} is", last)
                   : first == 1  ? fmt::format("the records up to {} are", last)
                                 : fmt::format("records {} to {} are", first, last);
    log_.damage.push_back({fmt::format("{}: {} damaged", where, records), {after.promised, after.highest}});
    damaged_ranges_.push_back(range);
  }

  void finish() {
    auto& mark = segments_.mark();
    log_.proven_offset = unproven_.empty() ? *log_.end_offset : unproven_.front().second;
    const damaged_range rest{held_.empty() ? previous_ : held_.front().previous, {UINT64_MAX}};
    if (log_.last.record < mark.record) {
      add_damage(gap_before({mark.segment, 1}), mark.record, mark.state, rest);
      log_.last = {mark.record, std::max(mark.segment, log_.last.segment), mark.state, {}};
      log_.end_offset.reset();
    } else {
      log_.torn = held_.empty() ? invalid_.value_or("") : held_.front().gap;
    }
    // A readable end proves that nothing follows, because a write starts only when the previous one is durable.
    // The mark describes all records in the segments before its own, so those segments cannot hide the end.
    const damaged_range end{rest.after.segment < mark.segment ? record_position{mark.segment} : rest.after, rest.before};
    if (auto blocks = unreadable_in(end); !blocks.empty() && (!log_.end_offset || !log_.torn.empty()))
      refuse_end(blocks.front());
    log_.last.lost = mark.lost;
    for (size_t i = 0; i < log_.damage.size(); ++i)
      add_doubt(log_.damage[i], damaged_ranges_[i]);
    if (log_.last.lost.max_slot < log_.last.state.first_kept)
      log_.last.lost = {};
  }

  void refuse_end(const record_position& block) {
    log_.torn.clear();
    log_.unknown_end = file_error(text_of(read_failures_.at(block.segment))
                                    + ": the end of the log is unreadable, and may hold acknowledged votes; check the disk",
                                  EIO);
    log_.missing.push_back(log_.unknown_end);
  }

  void add_doubt(log_damage& damage, const damaged_range& range) {
    auto blocks = unreadable_in(range);
    if (blocks.empty())
      return log_.last.lost.merge(damage.lost);
    damage.text += " or unreadable";
    if (damage.lost.max_slot < log_.last.state.first_kept)
      return;
    auto& all = log_.unreadable;
    all.lost.merge(damage.lost);
    if (all.blocks.empty())
      all.first_segment = range.after.segment;
    all.blocks.insert(all.blocks.end(), blocks.begin(), blocks.end());
    all.failure = read_failures_.at(blocks.front().segment);
  }

  std::string gap_before(const record_position& next) const {
    auto starts_segment = next.segment != previous_.segment && next.offset > 0;
    return invalid_.value_or(starts_segment ? place(next.segment, 0)
                                            : place(previous_.segment, previous_.offset + previous_.bytes));
  }

  std::string place(uint64_t number, size_t offset) const {
    return fmt::format("{}: offset {}", segments_.path_of(number).string(), offset);
  }

  disk& files_;
  log_segments& segments_;
  const record_visitor& visit_;
  const progress& reading_;
  scanned_log log_;
  bool has_token_ = false;
  size_t index_ = 0;                                      // of the current segment
  record_number sequence_ = 0;                            // of the last intact record
  record_position previous_;                              // of that record
  std::optional<std::string> invalid_;                    // the place of an invalid record that follows it
  record_number proven_ = 0;                              // all records up to this one were durable
  std::deque<intact_record> held_;                        // follow a missing record that may be torn
  std::deque<std::pair<record_number, size_t>> unproven_; // number and offset of each added record above proven_
  uint64_t scanned_bytes_ = 0;
  std::vector<damaged_range> damaged_ranges_;    // one for each entry of log_.damage
  std::vector<record_position> unreadable_;      // blocks, in order
  std::map<uint64_t, caf::error> read_failures_; // by segment
};

bool can_read_all(const disk::file& file) {
  std::vector<std::byte> buffer(std::min<size_t>(file.size(), 256u << 10));
  for (size_t offset = 0; offset < file.size(); offset += buffer.size())
    if (file.read(offset, std::span{buffer}.first(std::min(buffer.size(), file.size() - offset))))
      return false;
  return true;
}

} // namespace

caf::expected<scanned_log> scan_log(disk& files, log_segments& segments, const record_visitor& visit, const progress& reading,
                                    const record_visitor& visit_torn) {
  return log_scanner{files, segments, visit, reading}.run(visit_torn);
}

caf::error missing_log_file(disk& files, const std::filesystem::path& directory) {
  log_segments segments{{.directory = directory, .cluster = {}, .node = {}, .must_exist = true}};
  return segments.find_extent(files) ? log_scanner{files, segments, {}, {}}.first_missing() : caf::error{};
}

caf::error unreadable_log_end(disk& files, log_segments::options of) {
  log_segments segments{std::move(of)};
  auto extent = segments.find_extent(files);
  auto numbers = extent ? segments.list(files, segments.mark().segment) : extent.error();
  auto is_readable = [&](uint64_t number) {
    auto file = segments.open(files, number);
    return !file || can_read_all(**file);
  };
  if (!numbers || std::ranges::all_of(*numbers, is_readable))
    return caf::none;
  auto log = scan_log(files, segments, {});
  return log ? log->unknown_end : caf::error{};
}

} // namespace synod
