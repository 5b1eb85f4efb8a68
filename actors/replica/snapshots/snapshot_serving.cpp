#include "synod/actors/replica/snapshots/snapshot_serving.hpp"

#include "synod/actors/role/error_text.hpp"

#include <xxhash.h>

#include <algorithm>

namespace synod {

namespace {

bool is_missing(disk& files, const std::filesystem::path& path) {
  auto names = files.list(path.parent_path());
  return names && std::ranges::count(*names, path.filename().string()) == 0;
}

} // namespace

uint64_t chunk_checksum(capnp::Data::Reader bytes, log_token token, uint64_t offset) {
  return XXH3_64bits_withSeed(bytes.begin(), bytes.size(), token + offset);
}

/// Returns the requester's transfer, which is created if necessary, or null if there are too many.
snapshot_serving::transfer* snapshot_serving::find(const requester& from, time_point now) {
  std::erase_if(transfers_, [&](auto& transfer) { return transfer.until <= now && !transfer.reading; });
  auto known = std::find_if(transfers_.begin(), transfers_.end(), [&](auto& transfer) { return transfer.handle == from; });
  if (known != transfers_.end())
    return &*known;
  if (transfers_.size() >= max_transfers)
    return nullptr;
  return &transfers_.emplace_back(transfer{from, {}, now, false, 0, nullptr});
}

log_token snapshot_serving::token_for(const requester& to) const {
  auto found = std::find_if(transfers_.begin(), transfers_.end(), [&](auto& transfer) { return transfer.handle == to; });
  return found == transfers_.end() ? 0 : found->info.token;
}

bool snapshot_serving::is_reading_for(const requester& from) const {
  return std::any_of(transfers_.begin(), transfers_.end(),
                     [&](auto& transfer) { return transfer.handle == from && transfer.reading; });
}

std::optional<disk_work> snapshot_serving::on_ask(const requester& from, schema::AskSnapshot::Reader request,
                                                  snapshots& available, time_point now) {
  auto refuse = [this](const char* reason) {
    refusal_reason_ = reason;
    return std::nullopt;
  };
  auto* wanted = request.getToken() != 0 ? available.find(request.getToken()) : nullptr;
  auto offset = wanted ? request.getOffset() : 0; // If the requested snapshot is gone, send the latest from its start.
  auto* info = wanted ? wanted : available.latest();
  if (!info || info->slot_out <= request.getAbove() || offset >= info->bytes)
    return refuse(info ? "the snapshot is too old, or the offset is past its end" : "this replica has no snapshot");
  auto* to = find(from, now);
  if (!to || to->reading)
    return refuse(to ? "a chunk is already being read" : "too many transfers are in progress");
  if (offset == 0 || to->info != *info)
    to->checked = std::make_shared<uint64_t>(0);
  to->info = *info;
  to->until = now + idle_timeout;
  to->offset = offset;
  to->reading = true;
  to->bytes = std::make_shared<std::vector<std::byte>>(std::min<uint64_t>(chunk_bytes_, info->bytes - offset));
  available.pin(*info, to->until);
  auto read = [&files = files_, path = available.path_of(*info), token = info->token, offset, into = to->bytes,
               checked = to->checked]() -> caf::error {
    auto file = files.open(path);
    if (!file)
      return is_missing(files, path) ? invalid_input(path.string() + ": was deleted") : file.error();
    // A transfer that has expired knows no record boundary. If its receiver finds damage, the next transfer starts at offset 0.
    if (*checked >= offset) {
      auto next = check_snapshot_part(**file, path, token, *checked, offset + into->size());
      if (!next)
        return next.error();
      *checked = *next;
    }
    return (*file)->read(offset, *into);
  };
  return disk_work{disk::lane::bulk, std::move(read)};
}

message<schema::SnapshotChunk> snapshot_serving::empty_reply() const {
  builder<schema::SnapshotChunk> chunk;
  chunk->setNode(here_);
  return chunk.finish();
}

message<schema::SnapshotChunk> snapshot_serving::done(const requester& to, const caf::error& failure) {
  auto found =
    std::find_if(transfers_.begin(), transfers_.end(), [&](auto& transfer) { return transfer.handle == to && transfer.reading; });
  if (found == transfers_.end())
    return empty_reply();
  found->reading = false;
  auto bytes = std::move(found->bytes);
  if (failure)
    return empty_reply();
  capnp::Data::Reader data{reinterpret_cast<const capnp::byte*>(bytes->data()), bytes->size()};
  builder<schema::SnapshotChunk> chunk{bytes->size() + 128};
  chunk->setNode(here_);
  chunk->setToken(found->info.token);
  chunk->setSlotOut(found->info.slot_out);
  chunk->setFileBytes(found->info.bytes);
  chunk->setOffset(found->offset);
  chunk->setBytes(data);
  chunk->setChecksum(chunk_checksum(data, found->info.token, found->offset));
  return chunk.finish();
}

} // namespace synod
