// The files of the acceptor's log.
#pragma once

#include "synod/actors/role/records/record.hpp"
#include "synod/messages/ballot.hpp"
#include "synod/messages/log.capnp.h"

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

namespace synod {

/// Returns the error "FILE: WHAT" for a damaged or unusable log.
caf::error log_problem(const std::filesystem::path& file, const std::string& problem);
/// Returns the error for a missing log file. `why` is the evidence that the file should exist.
caf::error log_part_missing(const std::filesystem::path& file, const std::string& why);

/// Proves that a record was durable, so that damage at the end of the log is not mistaken for a torn write. The mark is stored
/// outside the segments, because it would otherwise share a block with the record that it protects.
struct log_mark {
  record_number record = 0;
  uint64_t segment = 0; ///< of the record
  log_state state;      ///< includes the record
  doubt lost;           ///< from the damage that any start has found
};

/// Names, creates, validates and removes the segment files of a log. Keeps no file open. After recovery, only the disk's
/// background lane may use the extent and the mark; all else is immutable. Functions with a `disk` parameter block.
///
/// A segment is a file `NNNNNNNNNNNN.log`. Numbers are consecutive, but need not start at 1. A new segment is filled with zeros
/// under a temporary name. Appends therefore never change the file size, and a sync costs one disk write. The records
/// (record.hpp) are followed by zeros or, in a reused segment, by old records with lower numbers. The first record is a
/// `SegmentStart` with the format version, cluster, node, segment number, size and log token.
///
/// The file `extent` (schema::LogExtent, see `write_in_place`) holds the token, the mark and the range of segments that must
/// exist. Segments below that range are free, and are reused under a new number.
class log_segments {
public:
  static constexpr uint32_t format_version = 5;
  static constexpr size_t smallest_bytes = 4096;

  struct options {
    std::filesystem::path directory;
    std::string cluster;
    std::string node;
    size_t segment_bytes = 16u << 20;
    log_token token = 0;     ///< a random number, used if the log is new
    bool must_exist = false; ///< an earlier incarnation created the log
    uint64_t cluster_id = 0;
    bool may_lack_cluster_id = false; ///< for a restore: release 0.9.0 wrote none
  };

  explicit log_segments(options opts) : options_{std::move(opts)} {}

  const std::filesystem::path& directory() const { return options_.directory; }
  /// Returns the normal segment size. A large record gets a larger segment.
  size_t segment_bytes() const { return options_.segment_bytes; }
  std::filesystem::path path_of(uint64_t number) const;
  /// Returns whether a missing log means lost data rather than a first start.
  bool must_exist() const { return options_.must_exist; }
  std::filesystem::path extent_path() const { return options_.directory / "extent"; }
  log_token token() const { return options_.token; }
  void adopt_token(log_token token) { options_.token = token; }

  /// Returns the content of a segment's first record. Its size is the same for all segments of a log.
  block_ptr start_of(uint64_t number, size_t bytes) const;
  /// Returns the size of a `segment_start` record.
  size_t start_bytes() const { return record_bytes(start_of(0, 0)); }

  /// Returns an error unless `start` matches the format version, cluster, node, segment number and file size.
  caf::error check_start(schema::SegmentStart::Reader start, uint64_t number, size_t file_bytes) const;

  /// The inclusive range of segments that must exist.
  struct extent {
    uint64_t first = 1;
    uint64_t last = 0; ///< 0 if the log has no segment
  };

  /// Returns the sorted numbers of the existing segments from `first` on.
  caf::expected<std::vector<uint64_t>> list(disk& files, uint64_t first) const;
  /// Removes temporary files and the segments before `first`.
  caf::error clean_up(disk& files, uint64_t first) const;

  caf::expected<std::unique_ptr<disk::file>> open(disk& files, uint64_t number) const;
  /// Opens a segment for sequential writes.
  caf::expected<std::unique_ptr<disk::file>> open_to_append(disk& files, uint64_t number) const;
  /// Creates or replaces the segment `number`, and sets the extent to [first, number]. Reuses the free segment `reusable` (0 for
  /// none) if its size matches, and otherwise deletes it.
  caf::error prepare(disk& files, uint64_t number, size_t bytes, uint64_t first = 1, uint64_t reusable = 0);
  /// Returns the stored extent, or `nullopt` if there is no extent file. Adopts the stored token and mark.
  caf::expected<std::optional<extent>> find_extent(disk& files);
  caf::error set_extent(disk& files, const extent& range, const log_mark& latest);
  const log_mark& mark() const { return mark_; }
  caf::error set_mark(disk& files, const log_mark& mark) { return set_extent(files, extent_, mark); }
  /// Stores the first segment together with the mark, then deletes the segments in [delete_from, delete_end).
  caf::error release(disk& files, uint64_t first, const log_mark& mark, uint64_t delete_from, uint64_t delete_end);
  /// Returns the contents of the records at `where`, which may be in different segments.
  caf::expected<std::vector<block_ptr>> read(disk& files, const std::vector<record_position>& where) const;

private:
  uint32_t cluster_id_prefix() const { return static_cast<uint32_t>(options_.cluster_id >> 32); }
  using opened = caf::expected<std::unique_ptr<disk::file>>;

  caf::error write_zeros(disk& files, uint64_t number, size_t bytes) const;
  caf::error reuse(disk& files, uint64_t free, uint64_t number, size_t bytes) const;

  options options_;
  extent extent_;
  log_mark mark_;
};

} // namespace synod
