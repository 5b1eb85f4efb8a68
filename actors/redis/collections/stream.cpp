#include "synod/actors/redis/collections/stream.hpp"

#include <algorithm>

namespace synod::redis {

namespace {

constexpr size_t id_bytes = 16;

stream_id unpack_id(unpacker& from) {
  return {from.number<uint64_t>(), from.number<uint64_t>()};
}

} // namespace

std::optional<stream_id> stream_id::next() const {
  return *this == max() ? std::nullopt : std::optional{stream_id{time + (sequence == UINT64_MAX), sequence + 1}};
}

std::optional<stream_id> stream_id::previous() const {
  return *this == stream_id{} ? std::nullopt : std::optional{stream_id{time - (sequence == 0), sequence - 1}};
}

// -- searching ----------------------------------------------------------------

stream::header stream::read_header() const {
  if (items_.empty())
    return {};
  unpacker from{items_[0].value};
  return {unpack_id(from), unpack_id(from), from.number<uint64_t>()};
}

std::optional<item> stream::entry(stream_id id) const {
  auto found = items_.find(entry_key(id));
  return found.value ? std::optional{items_[found.rank]} : std::nullopt;
}

stream_id stream::first_id() const {
  auto all = entries();
  return all.size() == 0 ? stream_id{} : id_in(items_[all.first].key);
}

std::optional<stream::group_state> stream::group(std::string_view name) const {
  auto value = items_.find(group_key(name)).value;
  return value ? std::optional{unpack_group(*value)} : std::nullopt;
}

std::optional<stream::delivery> stream::pending(std::string_view group, stream_id id) const {
  auto value = items_.find(with_id(pending_prefix(group), id)).value;
  return value ? std::optional{unpack_delivery(*value)} : std::nullopt;
}

rank_range stream::with_prefix(std::string prefix) const {
  auto first = items_.find(prefix).rank;
  prefix.erase(prefix.find_last_not_of('\xff') + 1); // The tag always remains.
  prefix.back() = static_cast<char>(static_cast<uint8_t>(prefix.back()) + 1);
  return {first, items_.find(prefix).rank};
}

rank_range stream::between(std::string_view prefix, stream_id first, stream_id last) const {
  auto begin = items_.find(with_id(prefix, first)).rank;
  auto end = items_.find(with_id(prefix, last));
  return {begin, std::max(begin, end.rank + end.value.has_value())};
}

// -- the lag of groups --------------------------------------------------------

int64_t stream::entries_until(stream_id id) const {
  auto [last_id, max_deleted_id, entries_added] = read_header();
  auto length = entries().size();
  if (entries_added == 0 || id == last_id || (length == 0 && id < last_id))
    return static_cast<int64_t>(entries_added);
  auto first = first_id();
  auto is_dense = max_deleted_id == stream_id{} || max_deleted_id < first;
  if (id > last_id || id > first || !is_dense)
    return group_state::unknown;
  return static_cast<int64_t>(entries_added - length + (id == first));
}

bool stream::has_gaps_from(stream_id id) const {
  auto deleted = read_header().max_deleted_id;
  return deleted != stream_id{} && id <= deleted && entries().size() > 0 && first_id() <= deleted;
}

// -- packing ------------------------------------------------------------------

std::string stream::with_id(std::string_view prefix, stream_id id) {
  packer key;
  key.bytes.reserve(prefix.size() + id_bytes);
  return std::move(key.raw(prefix).number(id.time).number(id.sequence).bytes);
}

stream_id stream::id_in(std::string_view key) {
  unpacker from{key.substr(key.size() - id_bytes)};
  return unpack_id(from);
}

std::string stream::pack(const header& value) {
  return packer{with_id(with_id("", value.last_id), value.max_deleted_id)}.number(value.entries_added).bytes;
}

std::string stream::pack(const group_state& value) {
  return packer{with_id("", value.last_delivered)}.number(value.entries_read).bytes;
}

std::string stream::pack(const delivery& value) {
  return packer{}.number(value.time).varint(value.count).raw(value.consumer).bytes;
}

std::string stream::pack(std::span<const std::string_view> fields_and_values) {
  packer value;
  value.varint(fields_and_values.size());
  for (auto text : fields_and_values)
    value.text(text);
  return std::move(value.bytes);
}

stream::group_state stream::unpack_group(std::string_view value) {
  unpacker from{value};
  return {unpack_id(from), from.number<int64_t>()};
}

stream::delivery stream::unpack_delivery(std::string_view value) {
  unpacker from{value};
  return {from.number<int64_t>(), from.varint(), std::string{from.rest}};
}

} // namespace synod::redis
