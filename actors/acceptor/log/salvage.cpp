#include "synod/actors/acceptor/log/salvage.hpp"

#include "synod/actors/role/error_text.hpp"
#include "synod/actors/role/internal/record_window.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <cstring>
#include <set>

namespace synod {

namespace {

/// A view of a file whose `read` never fails: unreadable blocks read as zeros.
class salvaged_file : public disk::file {
public:
  explicit salvaged_file(const disk::file& source) : source_{source} {}

  size_t size() const override { return source_.size(); }
  caf::error write(size_t, std::span<const std::span<const std::byte>>) override {
    return runtime_failure("the file is read-only");
  }
  caf::error sync() override { return runtime_failure("the file is read-only"); }

  caf::error read(size_t offset, std::span<std::byte> into) const override {
    if (is_readable(offset, into.size()) && !source_.read(offset, into))
      return caf::none;
    while (!into.empty()) {
      auto part = into.first(std::min(into.size(), disk::block_bytes - offset % disk::block_bytes));
      if (is_readable(offset, part.size())) // A failing read may take seconds, so it is not repeated.
        if (auto failure = source_.read(offset, part)) {
          unreadable_.insert(offset / disk::block_bytes);
          last_failure_ = failure;
        }
      if (!is_readable(offset, part.size()))
        std::fill(part.begin(), part.end(), std::byte{0});
      offset += part.size();
      into = into.subspan(part.size());
    }
    return caf::none;
  }

  /// Returns false if reading a block of this range has failed.
  bool is_readable(size_t offset, size_t bytes) const {
    auto block = unreadable_.lower_bound(offset / disk::block_bytes);
    return block == unreadable_.end() || *block * disk::block_bytes >= offset + bytes;
  }
  const caf::error& last_failure() const { return last_failure_; }

private:
  const disk::file& source_;
  mutable std::set<size_t> unreadable_; // numbers of blocks
  mutable caf::error last_failure_;
};

class log_salvage {
public:
  log_salvage(disk& files, log_segments& segments, const log_recovery::visitor& visit, const progress& reading)
    : files_{files}, segments_{segments}, visit_{visit}, reading_{reading} {}

  caf::expected<std::vector<std::string>> run() {
    auto extent = segments_.find_extent(files_);
    has_token_ = extent && *extent;
    auto numbers = segments_.list(files_, has_token_ ? (*extent)->first : 1);
    if (!numbers)
      return numbers.error();
    if (!has_token_) // The segments suffice, but a missing first or last segment would not be noticed.
      damage_.push_back(segments_.extent_path().string() + ": is missing or damaged");
    auto expected = has_token_ ? (*extent)->first : numbers->empty() ? 1 : numbers->front();
    count_ = numbers->size();
    for (auto number : *numbers) {
      note_missing(std::exchange(expected, number + 1), number);
      if (auto failure = read_segment(number))
        return failure;
      ++index_;
    }
    if (has_token_)
      note_missing(expected, (*extent)->last + 1);
    if (invalid_)
      damage_.push_back(fmt::format("{}: the last record is damaged, or its write was interrupted", *invalid_));
    return std::move(damage_);
  }

private:
  void note_missing(uint64_t first, uint64_t end) {
    if (first < end)
      damage_.push_back(segments_.path_of(first).string() + ": is missing"
                        + (end - first > 1 ? fmt::format(", like the next {} segments", end - first - 1) : ""));
  }

  /// Returns only errors that make the whole log unusable.
  caf::error read_segment(uint64_t number) {
    auto file = files_.open(segments_.path_of(number));
    if (!file) {
      damage_.push_back(text_of(file.error()));
      return caf::none;
    }
    salvaged_file salvaged{**file};
    record_window bytes{salvaged, segments_.token()};
    if (bytes.file_bytes() < log_segments::smallest_bytes)
      damage_.push_back(fmt::format("{}: is only {} bytes long", segments_.path_of(number).string(), bytes.file_bytes()));
    for (size_t offset = 0, boundary = 0; offset + record_header_bytes <= bytes.file_bytes();) {
      auto found = next_record(bytes, number, offset, offset == boundary);
      // Zeros may complete a record by chance, but the caller could not read that record again.
      if (!found || !salvaged.is_readable(offset, found->bytes())) {
        offset += sizeof(uint64_t);
        continue;
      }
      if (auto failure = use(*found, {number, offset, found->bytes()}, bytes))
        return failure;
      boundary = offset += found->bytes();
      if (reading_)
        reading_(index_ * bytes.file_bytes() + offset, count_ * bytes.file_bytes());
    }
    if (salvaged.last_failure())
      damage_.push_back(text_of(salvaged.last_failure()));
    return caf::none;
  }

  /// Returns the record at `offset`, or `nullopt` if it is invalid or a leftover in a reused segment.
  std::optional<record_view> next_record(record_window& bytes, uint64_t number, size_t offset, bool is_boundary) {
    auto part = *bytes.from(offset, record_header_bytes); // Reading a `salvaged_file` never fails.
    record_header header;
    std::memcpy(&header, part.data(), sizeof header);
    // Records with these kinds have checksums without the token, so a client's value could imitate them.
    auto is_log_kind = header.kind == record_kind::segment_start
                         ? offset == 0
                         : header.kind > record_kind::segment_start && header.kind <= record_kind::truncation;
    auto is_plausible = is_log_kind && header.durable < header.sequence && content_bytes(part) <= bytes.file_bytes() - offset;
    if (!is_boundary && (!is_plausible || header.sequence <= sequence_ || scanned_bytes_ > log_recovery::max_scanned_bytes))
      return std::nullopt;
    auto found = *bytes.record(offset);
    if (found && is_log_kind && header.sequence > sequence_)
      return found;
    scanned_bytes_ += is_plausible ? header.words * sizeof(uint64_t) : 0;
    if (is_boundary && !found && !invalid_ && resembles_record(header, sequence_ + 1))
      invalid_ = place(number, offset);
    return std::nullopt;
  }

  caf::error use(const record_view& found, const record_position& where, record_window& bytes) {
    auto content = check(found.content, *schema_of(found.kind));
    if (!content)
      return log_problem(segments_.path_of(where.segment), "has a record with a valid checksum that this version cannot read");
    if (found.kind == record_kind::segment_start) {
      message<schema::SegmentStart> start{content};
      if (auto wrong = segments_.check_start(*start, start->getSegment(), SIZE_MAX))
        return wrong;
      if (!std::exchange(has_token_, true)) {
        segments_.adopt_token(start->getToken());
        bytes.set_token(start->getToken());
      }
      if (start->getToken() != segments_.token())
        return log_problem(segments_.path_of(where.segment), "offset 0: the segment belongs to another log");
      if (auto wrong = segments_.check_start(*start, start->getSegment(), bytes.file_bytes()))
        damage_.push_back(text_of(wrong));
    }
    // The first record has any number, because earlier segments were released.
    if (sequence_ == 0 ? where.offset > 0 || index_ > 0 : found.sequence != sequence_ + 1)
      damage_.push_back(fmt::format("{}: {} damaged or missing", invalid_.value_or(place(where.segment, where.offset)),
                                    sequence_ == 0 ? std::string{"the first records are"}
                                    : found.sequence == sequence_ + 2
                                      ? fmt::format("record {} is", sequence_ + 1)
                                      : fmt::format("records {} to {} are", sequence_ + 1, found.sequence - 1)));
    invalid_.reset();
    sequence_ = found.sequence;
    if (found.kind != record_kind::closed)
      visit_(found.kind, content, where);
    return caf::none;
  }

  std::string place(uint64_t number, size_t offset) const {
    return fmt::format("{}: offset {}", segments_.path_of(number).string(), offset);
  }

  disk& files_;
  log_segments& segments_;
  const log_recovery::visitor& visit_;
  const progress& reading_;
  std::vector<std::string> damage_;
  bool has_token_ = false;
  size_t index_ = 0; // of the current segment
  size_t count_ = 0; // of the segments
  record_number sequence_ = 0;
  std::optional<std::string> invalid_; // the place of an invalid record that follows the last valid one
  uint64_t scanned_bytes_ = 0;
};

} // namespace

caf::expected<std::vector<std::string>> salvage_log(disk& files, log_segments& segments, const log_recovery::visitor& visit,
                                                    const progress& reading) {
  return log_salvage{files, segments, visit, reading}.run();
}

} // namespace synod
