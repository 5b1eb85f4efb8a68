#include "synod/actors/acceptor/log/log_recovery.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"

#include <algorithm>

namespace synod {

namespace {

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

caf::error create_log(disk& files, log_segments& segments, scanned_log& log) {
  if (!log.has_extent)
    if (auto failure = segments.set_extent(files, {}, {}))
      return failure;
  log.segments = {1};
  return segments.prepare(files, 1, segments.segment_bytes());
}

bool has_only_records(std::span<const std::byte> bytes, log_token token) {
  while (auto found = record_in(bytes, token))
    bytes = bytes.subspan(found->bytes());
  return bytes.empty();
}

/// A sync alone is not enough, because the kernel does not retry a failed writeback.
caf::error rewrite_unproven(disk& files, const log_segments& segments, const scanned_log& log) {
  if (!log.end_offset || log.proven_offset == *log.end_offset)
    return caf::none;
  mark_rare<"log: rewrites records that may be unsynced">();
  auto file = segments.open(files, log.last.segment);
  if (!file)
    return file.error();
  std::vector<uint64_t> words((*log.end_offset - log.proven_offset) / sizeof(uint64_t));
  auto records = std::as_writable_bytes(std::span{words});
  auto failure = (*file)->read(log.proven_offset, records);
  if (!failure && !has_only_records(records, segments.token())) // The kernel has evicted them since the scan.
    failure = runtime_failure(segments.path_of(log.last.segment).string()
                              + ": its last records were only in the page cache; the next start cuts them");
  if (!failure)
    failure = write_bytes(**file, log.proven_offset, records);
  return failure ? failure : (*file)->sync();
}

/// Removes the segments after the end of the log. They were prepared, but hold no durable records.
caf::error remove_unused(disk& files, const log_segments& segments, scanned_log& log) {
  for (; log.segments.back() > log.last.segment; log.segments.pop_back()) {
    if (auto failure = files.remove(segments.path_of(log.segments.back())))
      return failure;
    // A power failure could keep only the second of two unsynced removals, and a segment would then be missing.
    if (auto failure = files.sync_directory(segments.directory()))
      return failure;
  }
  return caf::none;
}

/// Writes the segment start of a new log.
caf::error write_first_record(const log_segments& segments, log_end& end) {
  auto content = segments.start_of(end.last.segment, end.file->size());
  auto header = header_of(++end.last.record, 0, record_kind::segment_start, content, segments.token());
  std::span<const std::byte> parts[]{std::as_bytes(std::span{&header, 1}), std::as_bytes(content->words())};
  end.offset = record_bytes(content);
  return end.file->append(0, parts);
}

/// Zeroes the rest of the last segment, so that new records are never followed by remains of a torn write.
caf::expected<log_end> open_end(disk& files, const log_segments& segments, scanned_log log) {
  auto file = segments.open_to_append(files, log.last.segment);
  if (!file)
    return file.error();
  mark_rare<"log: repairs a torn write">(!log.torn.empty());
  mark_rare<"log: continues after a damaged end">(!log.end_offset);
  auto offset = log.end_offset.value_or((*file)->size()); // A segment with a damaged end counts as full.
  auto cut = log.torn.empty() ? "" : log.torn + ": cut an unfinished write";
  log_end end{log.last, log.segments.front(), offset, std::move(*file), cut, std::move(log.damage), std::move(log.unreadable)};
  auto failure = write_zeros(*end.file, end.offset, end.file->size());
  if (!failure)
    failure = end.file->sync();
  if (!failure && end.last.record == 0)
    failure = write_first_record(segments, end);
  if (failure)
    return failure;
  return end;
}

} // namespace

caf::expected<log_end> recover_log(disk& files, log_segments& segments, const record_visitor& visit, const progress& reading) {
  if (auto failure = files.make_directory(segments.directory()))
    return failure;
  auto log = scan_log(files, segments, visit, reading);
  if (!log)
    return log.error();
  if (!log->missing.empty())
    return log->missing.front();
  auto failure = log->segments.empty() ? create_log(files, segments, *log) : rewrite_unproven(files, segments, *log);
  // The mark precedes all removals, because a record of a torn write may be the only other proof of earlier damage.
  if (!failure)
    failure = segments.set_extent(files, {log->segments.front(), log->last.segment}, log->last);
  if (!failure)
    failure = segments.clean_up(files, log->segments.front());
  if (!failure)
    failure = remove_unused(files, segments, *log);
  if (failure)
    return failure;
  return open_end(files, segments, std::move(*log));
}

} // namespace synod
