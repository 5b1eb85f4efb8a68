#include "synod/actors/replica/snapshots/snapshot_sender.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/disk_errors.hpp"

#include <xxhash.h>

#include <algorithm>

namespace synod {

uint64_t chunk_checksum(capnp::Data::Reader bytes, log_token token, uint64_t offset) {
  return XXH3_64bits_withSeed(bytes.begin(), bytes.size(), token + offset);
}

bool reveals_loss(schema::SnapshotChunk::Reader chunk, uint32_t stream, log_token token, uint64_t received_bytes) {
  return chunk.getStream() == stream && chunk.getOffset() > (chunk.getToken() == token ? received_bytes : 0);
}

snapshot_sender::transfer* snapshot_sender::find(const requester& from) {
  auto found = std::find_if(transfers_.begin(), transfers_.end(), [&](auto& transfer) { return transfer.handle == from; });
  return found == transfers_.end() ? nullptr : &*found;
}

log_token snapshot_sender::token_for(const requester& to) const {
  auto found = std::find_if(transfers_.begin(), transfers_.end(), [&](auto& transfer) { return transfer.handle == to; });
  return found == transfers_.end() ? 0 : found->read.info.token;
}

message<schema::SnapshotChunk> snapshot_sender::on_ask(const requester& from, schema::AskSnapshot::Reader request,
                                                       snapshot_store& available, time_point now) {
  std::erase_if(transfers_, [&](auto& transfer) { return transfer.until <= now && !transfer.bytes; });
  auto* to = find(from);
  if (!to || to->end_offset == 0 || to->next.stream != request.getStream())
    return start(from, request, available, now);
  to->until = now + idle_timeout;
  available.pin(to->next.info, to->until);
  if (request.getToken() != to->next.info.token || request.getEndOffset() <= to->end_offset)
    return chunk_at(to->next, to->bytes ? schema::ReplyKind::WAITS_FOR_DISK : schema::ReplyKind::NOTHING_PENDING);
  to->end_offset = request.getEndOffset();
  return {};
}

message<schema::SnapshotChunk> snapshot_sender::start(const requester& from, schema::AskSnapshot::Reader request,
                                                      snapshot_store& available, time_point now) {
  auto refuse = [this](const char* reason) {
    refusal_reason_ = reason;
    return empty_reply();
  };
  // If the requested snapshot is gone, send the first chunk of the latest one.
  auto* wanted = request.getToken() != 0 ? available.find(request.getToken()) : nullptr;
  auto offset = wanted ? request.getOffset() : 0;
  auto* info = wanted ? wanted : available.latest();
  if (!info || info->slot_out <= request.getAbove() || offset >= info->bytes)
    return refuse(info ? "the snapshot is too old, or the offset is past its end" : "this replica has no snapshot");
  auto* to = find(from);
  if (!to && transfers_.size() >= max_transfers)
    return refuse("too many transfers are in progress");
  if (!to)
    to = &transfers_.emplace_back(transfer{from, now});
  if (offset == 0 || to->next.info != *info)
    to->checked = std::make_shared<uint64_t>(0);
  to->next = {request.getStream(), *info, offset};
  to->end_offset = wanted ? request.getEndOffset() : 1;
  to->until = now + idle_timeout;
  available.pin(*info, to->until);
  return {};
}

std::optional<disk_work> snapshot_sender::next_read(const requester& to, const snapshot_store& available) {
  auto* found = find(to);
  if (!found || found->bytes || found->next.offset >= std::min(found->end_offset, found->next.info.bytes))
    return std::nullopt;
  auto& where = found->read = found->next;
  found->bytes = std::make_shared<std::vector<std::byte>>(std::min<uint64_t>(chunk_bytes_, where.info.bytes - where.offset));
  auto read = [&files = files_, path = available.path_of(where.info), token = where.info.token, offset = where.offset,
               into = found->bytes, checked = found->checked]() -> caf::error {
    auto file = files.open(path);
    if (!file)
      return is_missing_file(file.error()) ? invalid_input(path.string() + ": was deleted") : file.error();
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

message<schema::SnapshotChunk> snapshot_sender::empty_reply() const {
  builder<schema::SnapshotChunk> chunk;
  chunk->setNode(own_node_);
  return chunk.finish();
}

message<schema::SnapshotChunk> snapshot_sender::preparing_reply(uint64_t bytes) const {
  builder<schema::SnapshotChunk> chunk;
  chunk->setNode(own_node_);
  chunk->setIsPreparing(true);
  chunk->setFileBytes(bytes);
  return chunk.finish();
}

message<schema::SnapshotChunk> snapshot_sender::done(const requester& to, const caf::error& failure) {
  auto* found = find(to);
  if (!found || !found->bytes)
    return empty_reply();
  auto bytes = std::exchange(found->bytes, nullptr);
  if (failure) {
    found->end_offset = 0;
    return empty_reply();
  }
  if (found->next == found->read) // Otherwise another stream has started during the job.
    found->next.offset += bytes->size();
  return chunk_at(found->read, schema::ReplyKind::CONTENT, {reinterpret_cast<const capnp::byte*>(bytes->data()), bytes->size()});
}

message<schema::SnapshotChunk> snapshot_sender::chunk_at(const position& where, schema::ReplyKind kind,
                                                         capnp::Data::Reader bytes) const {
  builder<schema::SnapshotChunk> chunk{bytes.size() + 128};
  chunk->setNode(own_node_);
  chunk->setStream(where.stream);
  chunk->setKind(kind);
  chunk->setToken(where.info.token);
  chunk->setSlotOut(where.info.slot_out);
  chunk->setFileBytes(where.info.bytes);
  chunk->setOffset(where.offset);
  if (kind == schema::ReplyKind::CONTENT) {
    chunk->setBytes(bytes);
    chunk->setChecksum(chunk_checksum(bytes, where.info.token, where.offset));
  }
  return chunk.finish();
}

} // namespace synod
