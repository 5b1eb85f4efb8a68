#include "synod/actors/acceptor/log/log_segments.hpp"

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/disk_errors.hpp"
#include "synod/actors/role/records/durable_message.hpp"
#include "synod/actors/role/records/overwritten_file.hpp"

#include <algorithm>

namespace synod {

namespace fs = std::filesystem;

namespace {

constexpr const char* suffix = ".log";
constexpr size_t digits = 12;

} // namespace

caf::error log_problem(const fs::path& file, const std::string& problem) {
  return caf::make_error(caf::sec::invalid_argument, file.string() + ": " + problem);
}

caf::error log_part_missing(const fs::path& file, const std::string& why) {
  return caf::make_error(caf::sec::invalid_argument, file.string() + ": is missing, although " + why + ": the log is damaged");
}

fs::path log_segments::path_of(uint64_t number) const {
  return options_.directory / numbered_name(number, digits, suffix);
}

block_ptr log_segments::start_of(uint64_t number, size_t bytes) const {
  builder<schema::SegmentStart> start;
  start->setFormatVersion(format_version);
  start->setCluster(options_.cluster);
  start->setClusterIdPrefix(cluster_id_prefix());
  start->setNode(options_.node);
  start->setSegment(number);
  start->setSize(bytes);
  start->setToken(options_.token);
  return start.finish().content();
}

caf::error log_segments::check_start(schema::SegmentStart::Reader start, uint64_t number, size_t file_bytes) const {
  auto path = path_of(number);
  if (start.getFormatVersion() != format_version)
    return log_problem(path, "has format version " + std::to_string(start.getFormatVersion()) + ", expected "
                               + std::to_string(format_version));
  if (start.getCluster() != options_.cluster.c_str() || start.getNode() != options_.node.c_str())
    return log_problem(path, "belongs to node '" + std::string{start.getNode().cStr()} + "' of cluster '"
                               + start.getCluster().cStr() + "', not to '" + options_.node + "' of '" + options_.cluster + "'");
  if (auto found = start.getClusterIdPrefix(); found != cluster_id_prefix() && !(found == 0 && options_.may_lack_cluster_id))
    return log_problem(
      path, "belongs to a cluster that was bootstrapped or restored separately; put the right directory back. Only if a "
            "majority runs, you can instead move the data directory aside, and start the node");
  if (start.getSize() > file_bytes)
    return log_problem(path, "is " + std::to_string(file_bytes) + " bytes long, expected " + std::to_string(start.getSize())
                               + ": the log is damaged (truncated at offset " + std::to_string(file_bytes) + ")");
  if (start.getSegment() != number)
    return log_problem(path,
                       "offset 0: the header belongs to segment " + std::to_string(start.getSegment()) + ": the log is damaged");
  return caf::none;
}

caf::expected<std::vector<uint64_t>> log_segments::list(disk& files, uint64_t first) const {
  auto names = files.list(options_.directory);
  if (!names)
    return names.error();
  std::vector<uint64_t> numbers;
  for (auto& name : *names)
    if (auto number = number_of_name(name, suffix); number >= std::max<uint64_t>(1, first)) // False for `nullopt`.
      numbers.push_back(*number);
  std::sort(numbers.begin(), numbers.end());
  return numbers;
}

caf::error log_segments::clean_up(disk& files, uint64_t first) const {
  auto names = files.list(options_.directory);
  if (!names)
    return names.error();
  for (auto& name : *names) {
    auto number = number_of_name(name, suffix);
    if (name.ends_with(unfinished_suffix) || (number > 0u && number < first))
      // Best effort: unfinished files and free segments are harmless.
      static_cast<void>(files.remove(options_.directory / name));
  }
  return caf::none;
}

log_segments::opened log_segments::open(disk& files, uint64_t number) const {
  return files.open(path_of(number));
}

log_segments::opened log_segments::open_to_append(disk& files, uint64_t number) const {
  return files.open_to_append(path_of(number));
}

caf::error log_segments::prepare(disk& files, uint64_t number, size_t bytes, uint64_t first, uint64_t reusable) {
  auto failure = reusable > 0 ? reuse(files, reusable, number, bytes) : write_zeros(files, number, bytes);
  // A release that has found the disk full may have deleted segments.
  return failure ? failure : set_extent(files, {std::max(first, extent_.first), number}, mark_);
}

caf::error log_segments::write_zeros(disk& files, uint64_t number, size_t bytes) const {
  const std::vector<std::byte> zeros(1u << 20);
  return create_for_overwrites(files, path_of(number), zeros, std::max(bytes, smallest_bytes));
}

caf::error log_segments::reuse(disk& files, uint64_t free, uint64_t number, size_t bytes) const {
  auto file = open(files, free);
  if (!file)
    return file.error();
  auto is_as_large = (*file)->size() == std::max(bytes, smallest_bytes);
  file->reset();
  if (!is_as_large) {
    mark_rare<"log: replaces a free segment of another size">();
    auto failure = files.remove(path_of(free));
    return failure ? failure : write_zeros(files, number, bytes);
  }
  mark_rare<"log: reuses a segment">();
  auto failure = files.rename(path_of(free), path_of(number));
  return failure ? failure : files.sync_directory(options_.directory);
}

caf::expected<std::optional<log_segments::extent>> log_segments::find_extent(disk& files) {
  auto names = files.list(options_.directory);
  if (!names)
    return names.error();
  if (std::find(names->begin(), names->end(), extent_path().filename().string()) == names->end())
    return std::optional<extent>{};
  auto found = read_message<schema::LogExtent>(files, extent_path());
  if (!found)
    return found.error();
  options_.token = (*found)->getToken();
  auto mark = (*found)->getMark();
  mark_ = {mark.getRecord(),
           mark.getSegment(),
           {ballot_of(mark.getPromised()), mark.getHighestSlot(), mark.getFirstKept()},
           doubt_of(mark.getDoubt())};
  extent_ = {std::max<uint64_t>(1, (*found)->getFirstSegment()), (*found)->getLastSegment()};
  return std::optional{extent_};
}

caf::error log_segments::set_extent(disk& files, const extent& range, const log_mark& latest) {
  extent_ = range;
  mark_ = latest;
  builder<schema::LogExtent> extent;
  extent->setFirstSegment(range.first);
  extent->setLastSegment(range.last);
  extent->setToken(options_.token);
  auto mark = extent->initMark();
  mark.setRecord(mark_.record);
  mark.setSegment(mark_.segment);
  write(mark_.state.promised, mark.initPromised());
  mark.setHighestSlot(mark_.state.highest);
  mark.setFirstKept(mark_.state.first_kept);
  write(mark_.lost, mark.initDoubt());
  return write_in_place(files, extent_path(), extent.finish().content());
}

caf::error log_segments::release(disk& files, uint64_t first, const log_mark& mark, uint64_t delete_from, uint64_t delete_end) {
  if (auto failure = set_extent(files, {first, extent_.last}, mark))
    return failure;
  for (auto number = delete_from; number < delete_end; ++number)
    if (auto failure = files.remove(path_of(number)); failure && !is_missing_file(failure))
      return failure;
  return delete_from < delete_end ? files.sync_directory(options_.directory) : caf::none;
}

caf::expected<std::vector<block_ptr>> log_segments::read(disk& files, const std::vector<record_position>& where) const {
  std::vector<block_ptr> found;
  found.reserve(where.size());
  std::unique_ptr<disk::file> file;
  uint64_t number = 0;
  for (auto& position : where) {
    if (!file || position.segment != number) { // Most reads stay within one segment.
      auto opened = files.open(path_of(position.segment));
      if (!opened)
        return opened.error();
      file = std::move(*opened);
      number = position.segment;
    }
    auto content = read_record(*file, path_of(number), position, options_.token);
    if (!content)
      return content.error();
    found.push_back(std::move(*content));
  }
  return found;
}

} // namespace synod
