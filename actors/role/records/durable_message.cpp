#include "synod/actors/role/records/durable_message.hpp"

#include "synod/actors/role/disk_errors.hpp"
#include "synod/actors/role/records/overwritten_file.hpp"
#include "synod/actors/role/records/salvaged_file.hpp"

#include <xxhash.h>

#include <algorithm>
#include <optional>
#include <span>

namespace synod {

caf::error damaged_message(const std::filesystem::path& path) {
  return caf::make_error(caf::sec::invalid_argument, path.string() + ": is damaged: checksum mismatch or invalid content");
}

caf::error write_message(disk& files, const std::filesystem::path& path, const block_ptr& content) {
  if (content->size_bytes() + sizeof(uint64_t) > durable_message_limit_bytes) // Readers would refuse the file.
    return caf::make_error(caf::sec::runtime_error,
                           path.string() + ": would be larger than " + std::to_string(durable_message_limit_bytes) + " bytes");
  std::vector<uint64_t> words{XXH3_64bits(content->words().data(), content->size_bytes())};
  words.insert(words.end(), content->words().begin(), content->words().end());
  return write_atomically(files, path, std::as_bytes(std::span{words}));
}

namespace {

constexpr size_t head_words = 2; // of a copy: checksum and number of words
constexpr size_t unit_words = copy_unit_bytes / sizeof(uint64_t);
constexpr size_t words_to_grow = 64;

uint64_t sum_of(std::span<const uint64_t> words) {
  return XXH3_64bits(words.data(), words.size_bytes());
}

/// Returns the message in one copy, or `nullopt` if the copy is damaged.
std::optional<std::vector<uint64_t>> words_of_copy(std::span<const uint64_t> copy) {
  auto count = copy[1];
  if (count == 0 || count > copy.size() - head_words || copy[0] != sum_of(copy.subspan(1, count + 1)))
    return std::nullopt;
  auto words = copy.subspan(head_words, count);
  return std::vector<uint64_t>{words.begin(), words.end()};
}

/// Returns the message in the first intact copy, or `nullopt` if the file has none.
std::optional<std::vector<uint64_t>> words_of_copies(std::span<const uint64_t> file) {
  if (file.empty() || file.size() % (2 * unit_words) != 0)
    return std::nullopt;
  auto first = words_of_copy(file.first(file.size() / 2));
  return first ? first : words_of_copy(file.last(file.size() / 2));
}

/// Reads the whole file. Returns an error if its size is impossible for a message file.
caf::expected<std::vector<uint64_t>> read_all(const disk::file& file, const std::filesystem::path& path) {
  std::vector<uint64_t> words(std::min(file.size(), durable_message_limit_bytes) / sizeof(uint64_t));
  if (auto failure = file.read(0, std::as_writable_bytes(std::span{words})))
    return failure;
  if (file.size() != words.size() * sizeof(uint64_t) || words.size() < 2)
    return damaged_message(path);
  return words;
}

struct stored_copies {
  std::vector<uint64_t> words; // of the whole file; empty if it has no intact copy
  bool second_is_intact = false;
};

caf::expected<stored_copies> copies_of(const disk::file& file, const std::filesystem::path& path) {
  const salvaged_file salvaged{file};
  auto words = read_all(salvaged, path);
  if (salvaged.last_failure() && !is_unreadable(salvaged.last_failure()))
    return salvaged.last_failure();
  if (!words || !words_of_copies(*words))
    return stored_copies{};
  auto second_is_intact = words_of_copy(std::span{*words}.last(words->size() / 2)).has_value();
  return stored_copies{std::move(*words), second_is_intact};
}

caf::error write_and_sync(disk::file& to, size_t offset, std::span<const std::byte> bytes) {
  auto failure = to.write(offset, {&bytes, 1});
  return failure ? failure : to.sync();
}

/// Returns whether an interrupted write could leave neither the old nor the new content. A disk writes each sector atomically.
bool may_tear(std::span<const std::byte> before, std::span<const std::byte> after) {
  constexpr size_t sector_bytes = 512;
  return !std::ranges::equal(before.subspan(sector_bytes), after.subspan(sector_bytes));
}

caf::error overwrite_copies(disk::file& file, const stored_copies& stored, std::span<const std::byte> copy) {
  auto before = std::as_bytes(std::span{stored.words});
  auto first = stored.second_is_intact ? 0 : copy.size(); // Never overwrite the only intact copy.
  auto second = copy.size() - first;
  // After a kill or a failed sync, a copy may be intact only in the page cache.
  if (may_tear(before.subspan(first, copy.size()), copy))
    if (auto failure = write_and_sync(file, second, before.subspan(second, copy.size())))
      return failure;
  auto failure = write_and_sync(file, first, copy); // A crash must not tear both copies.
  return failure ? failure : write_and_sync(file, second, copy);
}

std::vector<uint64_t> encode_copy(std::span<const uint64_t> words, size_t copy_words) {
  std::vector<uint64_t> copy(copy_words);
  copy[1] = words.size();
  std::copy(words.begin(), words.end(), copy.begin() + head_words);
  copy[0] = sum_of(std::span{copy}.subspan(1, words.size() + 1));
  return copy;
}

} // namespace

caf::error write_in_place(disk& files, const std::filesystem::path& path, const block_ptr& content) {
  auto words = content->words();
  auto file = files.open(path);
  if (!file && !is_missing_file(file.error()))
    return file.error();
  auto stored = file ? copies_of(**file, path) : stored_copies{};
  if (!stored)
    return stored.error();
  auto copy_words = stored->words.size() / 2;
  auto is_in_place = head_words + words.size() <= copy_words;
  if (!is_in_place)
    copy_words = (head_words + words.size() + words_to_grow + unit_words - 1) / unit_words * unit_words;
  if (2 * copy_words * sizeof(uint64_t) > durable_message_limit_bytes)
    return write_message(files, path, content);
  auto encoded = encode_copy(words, copy_words);
  auto copy = std::as_bytes(std::span{encoded});
  return is_in_place ? overwrite_copies(**file, *stored, copy) : create_for_overwrites(files, path, copy, 2 * copy.size());
}

caf::expected<std::vector<uint64_t>> read_message_words(disk& files, const std::filesystem::path& path) {
  auto file = files.open(path);
  if (!file)
    return file.error();
  const salvaged_file readable{**file};
  auto words = read_all(readable, path);
  if (!words)
    return words.error();
  if (words->front() == sum_of(std::span{*words}.subspan(1))) {
    words->erase(words->begin());
    return words;
  }
  auto found = words_of_copies(*words);
  if (!found)
    return readable.last_failure() ? readable.last_failure() : damaged_message(path);
  return std::move(*found);
}

} // namespace synod
