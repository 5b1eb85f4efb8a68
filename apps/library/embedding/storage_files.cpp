#include "synod/apps/library/embedding/storage_files.hpp"

#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/replica/snapshots/snapshot_file.hpp"
#include "synod/actors/role/cached_file.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/disk_errors.hpp"
#include "synod/actors/role/records/durable_message.hpp"
#include "synod/apps/library/errors.hpp"

#include <algorithm>

namespace synod {

namespace {

std::shared_ptr<disk> disk_of(const std::filesystem::path& path) {
  auto simulated = simulator_hooks::disk_of ? simulator_hooks::disk_of(path) : nullptr;
  return simulated ? simulated : std::make_shared<local_disk>();
}

void throw_failure(const caf::error& failure) {
  if (failure)
    throw error{text_of(failure)};
}

std::vector<std::string> names_in(disk& files, const std::filesystem::path& directory) {
  auto names = files.list(directory);
  return names ? std::move(*names) : throw error{text_of(names.error())};
}

} // namespace

std::optional<commit_position> position_of_mark(std::string_view mark) {
  auto described = read_mark(mark, {}, nullptr);
  return described ? std::optional{commit_position{described->origin.cluster_id, described->slot_out}} : std::nullopt;
}

record_file::record_file(std::filesystem::path path) : path_{std::move(path)}, files_{disk_of(path_)} {}

std::optional<std::string> record_file::read() const {
  if (!std::ranges::contains(names_in(*files_, path_.parent_path()), path_.filename().string()))
    return std::nullopt;
  auto content = read_message<schema::StoredValue>(*files_, path_);
  if (!content && content.error() == caf::sec::invalid_argument)
    throw decode_error{text_of(content.error())};
  if (!content)
    throw error{text_of(content.error())};
  return std::string{view((*content)->getBytes())};
}

bool record_file::write(std::string_view bytes) {
  builder<schema::StoredValue> content;
  content->setBytes(as_data(bytes));
  auto failure = write_in_place(*files_, path_, content.finish().content());
  if (failure && !is_disk_full(failure))
    throw error{text_of(failure)};
  return !failure;
}

void evict_from_cache(const std::filesystem::path& path) {
  auto files = disk_of(path);
  auto file = files->open(path);
  throw_failure(file ? evict(**file) : is_missing_file(file.error()) ? caf::error{} : file.error());
}

void rename_durably(const std::filesystem::path& from, const std::filesystem::path& to) {
  auto files = disk_of(to);
  throw_failure(files->rename(from, to));
  throw_failure(files->sync_directory(absolute(to).parent_path()));
}

void remove_durably(const std::filesystem::path& directory, const std::vector<std::string>& names) {
  auto files = disk_of(directory);
  for (auto& name : names_in(*files, directory))
    if (std::ranges::contains(names, name))
      throw_failure(files->remove(directory / name));
  throw_failure(files->sync_directory(directory));
}

} // namespace synod
