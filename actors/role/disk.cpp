#include "synod/actors/role/disk.hpp"

#include "synod/messages/roles.hpp"

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <utility>

namespace synod {

caf::error disk_full_error(std::string text) {
  return caf::make_error(caf::sec::runtime_error, std::move(text), static_cast<int32_t>(ENOSPC));
}

bool is_disk_full(const caf::error& failure) {
  if (!failure)
    return false; // `context()` requires an error.
  auto& context = failure.context();
  return context.size() == 2 && context.match_element<int32_t>(1) && context.get_as<int32_t>(1) == ENOSPC;
}

caf::error disk::file::append(size_t offset, std::span<const std::span<const std::byte>> parts) {
  if (has_failed_)
    return caf::make_error(caf::sec::runtime_error, "an earlier write to the file has failed");
  auto failure = write(offset, parts);
  if (!failure)
    failure = sync();
  return appended(std::move(failure));
}

caf::error disk::file::truncate(size_t) {
  return caf::make_error(caf::sec::runtime_error, "this kind of file cannot be truncated");
}

caf::error disk::file::appended(caf::error outcome) {
  has_failed_ = has_failed_ || (outcome && !is_disk_full(outcome)); // The caller may repeat that very append.
  return outcome;
}

void disk::completion::notify(caf::error failure) const {
  if (role)
    caf::anon_send(role, io_completed{then, std::move(failure)});
}

uint64_t disk::used_bytes(const std::filesystem::path& directory) {
  uint64_t sum = 0;
  if (auto names = list(directory))
    for (auto& name : *names) {
      auto opened = open(directory / name);
      sum += opened ? (*opened)->size() : used_bytes(directory / name);
    }
  return sum;
}

void disk::append(records batch, completion done) {
  submit(lane::durable, [batch = std::move(batch)] { return batch.append(); }, std::move(done));
}

unfinished_file::unfinished_file(disk& files, const std::filesystem::path& path, const char* kind)
  : files_{files}, path_{path}, temporary_{path} {
  temporary_ += kind;
  temporary_ += unfinished_suffix;
}

caf::error unfinished_file::create() {
  auto file = files_.create(temporary_);
  if (!file)
    return file.error();
  file_ = std::move(*file);
  if (is_cached_)
    if (auto cached = files_.open(temporary_)) // The first handle works too, and is only slower.
      file_ = std::move(*cached);
  is_created_ = true;
  return caf::none;
}

caf::error unfinished_file::append(std::span<const std::span<const std::byte>> parts) {
  if (!is_created_)
    if (auto failure = create())
      return failure;
  for (auto part : parts)
    while (!part.empty()) {
      auto fitting = part.first(std::min(part.size(), buffer_bytes - buffer_.size()));
      buffer_.insert(buffer_.end(), fitting.begin(), fitting.end());
      part = part.subspan(fitting.size());
      if (buffer_.size() < buffer_bytes)
        continue;
      if (auto failure = write_buffer())
        return failure;
    }
  if (size_ - synced_ < sync_bytes)
    return caf::none;
  synced_ = size_;
  return file_->sync();
}

caf::error unfinished_file::write_buffer() {
  const std::span<const std::byte> chunk = buffer_;
  auto failure = file_->write(size_, {&chunk, 1});
  size_ += buffer_.size();
  buffer_.clear();
  return failure;
}

caf::expected<std::filesystem::path> unfinished_file::flush() {
  if (is_created_)
    if (auto failure = write_buffer())
      return failure;
  return temporary_;
}

caf::error unfinished_file::finish() {
  if (!is_created_) // Nothing was appended.
    if (auto failure = create())
      return failure;
  if (auto failure = write_buffer())
    return failure;
  if (auto failure = file_->sync())
    return failure;
  file_.reset();
  if (auto failure = files_.rename(temporary_, path_))
    return failure;
  is_created_ = false;
  return files_.sync_directory(path_.parent_path());
}

void unfinished_file::discard() {
  if (!std::exchange(is_created_, false))
    return;
  file_.reset();
  static_cast<void>(files_.remove(temporary_)); // Best effort: the next start removes leftovers.
}

caf::error write_atomically(disk& files, const std::filesystem::path& path,
                            const std::function<std::span<const std::byte>()>& next) {
  unfinished_file file{files, path};
  caf::error failure;
  for (auto chunk = next(); !chunk.empty() && !failure; chunk = next())
    failure = file.append({&chunk, 1});
  if (!failure)
    failure = file.finish();
  if (failure)
    file.discard();
  return failure;
}

caf::error write_atomically(disk& files, const std::filesystem::path& path, std::span<const std::byte> content) {
  return write_atomically(files, path, [&] { return std::exchange(content, {}); });
}

std::string numbered_name(uint64_t number, size_t digits, std::string_view suffix) {
  auto text = std::to_string(number);
  return std::string(digits - std::min(digits, text.size()), '0') + text + std::string{suffix};
}

std::optional<uint64_t> number_of_name(std::string_view name, std::string_view suffix) {
  uint64_t number = 0;
  auto* end = name.data() + name.size() - std::min(name.size(), suffix.size());
  auto [rest, failure] = std::from_chars(name.data(), end, number);
  return name.ends_with(suffix) && failure == std::errc{} && rest == end ? std::optional{number} : std::nullopt;
}

} // namespace synod
